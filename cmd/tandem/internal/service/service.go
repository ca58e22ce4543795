// Package service tells systemd whether the process is ready, alive or stopping.
//
// It only sends the messages of sd_notify(3). It feeds systemd's watchdog only when the process has shown that it makes
// progress, so systemd ends a process that hangs even if it still handles signals. Without systemd, the package does
// nothing.
//
//	m := service.New(log)
//	go m.Run(ctx, node)   // READY=1 when the node serves, WATCHDOG=1 while it makes progress
//	m.Stopping(30 * time.Second)
package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"tandem/node/failover"
)

// Process is the process whose health a Manager reports.
type Process interface {
	// Ready returns nil if the process is serving, or else the reason why it is not.
	Ready() error
	// Pulse returns nil once the process has shown that it makes progress. If ctx ends first, the error says which part
	// hangs.
	Pulse(ctx context.Context) error
}

// Manager sends status notifications to systemd.
type Manager struct {
	log *slog.Logger
	// notify sends a message. It returns false if the process does not run under systemd.
	notify func(state string) (bool, error)
	// interval returns how often systemd expects a keep-alive, or 0 if systemd expects none.
	interval func() (time.Duration, error)
}

// New returns a Manager for this process.
func New(log *slog.Logger) *Manager {
	return &Manager{
		log:      log,
		notify:   func(state string) (bool, error) { return daemon.SdNotify(false, state) },
		interval: func() (time.Duration, error) { return daemon.SdWatchdogEnabled(false) },
	}
}

const (
	// readyPoll is how often Run checks whether the process is serving.
	readyPoll = 100 * time.Millisecond
	// margin is a safety margin for shutdown. The node asks systemd to wait for the expected shutdown time plus this
	// margin.
	margin = 15 * time.Second
)

// Run notifies systemd when the process first becomes ready. It also sends keep-alives to systemd's watchdog, from the
// start until ctx ends.
func (m *Manager) Run(ctx context.Context, p Process) error {
	interval, err := m.interval()
	if err != nil {
		return fmt.Errorf("watchdog: %w", err)
	}
	there, err := m.notify("STATUS=starting")
	if err != nil || !there {
		return err
	}
	ready := time.NewTicker(readyPoll)
	defer ready.Stop()
	var feed <-chan time.Time
	if interval > 0 {
		t := time.NewTicker(interval / 4)
		defer t.Stop()
		feed = t.C
	}
	reported := ""
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-feed:
			m.feed(ctx, p, interval/4)
		case <-ready.C:
			status, err := "serving", p.Ready()
			if err != nil {
				status = err.Error()
			}
			if status == reported {
				continue
			}
			reported = status
			message := "STATUS=" + status
			// An upgrade undrains a node only after "systemctl restart" has returned.
			if err == nil || errors.Is(err, failover.ErrDraining) {
				message = daemon.SdNotifyReady + "\n" + message
			}
			m.send(message)
		}
	}
}

// feed sends a keep-alive to systemd's watchdog if the process shows progress within the given time.
func (m *Manager) feed(ctx context.Context, p Process, within time.Duration) {
	pulse, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	err := p.Pulse(pulse)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		m.log.Error("skipping the keep-alive to systemd because the node is unhealthy", "err", err)
	default:
		m.send(daemon.SdNotifyWatchdog)
	}
}

// Stopping tells systemd that the process will end within the given time.
func (m *Manager) Stopping(within time.Duration) {
	m.send(fmt.Sprintf("%s\nSTATUS=stopping\nEXTEND_TIMEOUT_USEC=%d", daemon.SdNotifyStopping, (within + margin).Microseconds()))
}

// Status sets the line that "systemctl status" shows.
func (m *Manager) Status(text string) { m.send("STATUS=" + text) }

func (m *Manager) send(state string) {
	if _, err := m.notify(state); err != nil {
		m.log.Warn("notifying systemd failed", "state", state, "err", err)
	}
}
