package service

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// process is a fake Process that can be made to hang.
type process struct {
	mu    sync.Mutex // guards the fields below
	ready error
	hangs bool
}

func (p *process) set(ready error, hangs bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ready, p.hangs = ready, hangs
}

func (p *process) Ready() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ready
}

func (p *process) Pulse(ctx context.Context) error {
	p.mu.Lock()
	hangs := p.hangs
	p.mu.Unlock()
	if hangs {
		<-ctx.Done()
		return errors.New("it hangs")
	}
	return nil
}

// systemd is a fake that records the notifications that it receives.
type systemd struct {
	mu       sync.Mutex // guards told
	reported []string
}

func (s *systemd) take() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	reported := s.reported
	s.reported = nil
	return reported
}

func (s *systemd) manager(interval time.Duration) *Manager {
	return &Manager{
		log: slog.New(slog.DiscardHandler), interval: func() (time.Duration, error) { return interval, nil },
		notify: func(state string) (bool, error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.reported = append(s.reported, strings.Split(state, "\n")...)
			return true, nil
		},
	}
}

// systemd is notified when the process becomes ready, and gets keep-alives only while the process makes progress.
func TestRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := &systemd{}, &process{ready: errors.New("catching up")}
		m := s.manager(20 * time.Second)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- m.Run(ctx, p) }()
		time.Sleep(6 * time.Second)
		if reported := s.take(); !slices.Equal(reported, []string{"STATUS=starting", "STATUS=catching up", "WATCHDOG=1"}) {
			t.Error(reported)
		}
		p.set(nil, false)
		time.Sleep(time.Second)
		if reported := s.take(); !slices.Equal(reported, []string{"READY=1", "STATUS=serving"}) {
			t.Error(reported)
		}
		p.set(nil, true)
		time.Sleep(40 * time.Second)
		if reported := s.take(); len(reported) != 0 {
			t.Error(reported)
		}
		p.set(nil, false)
		time.Sleep(6 * time.Second)
		if reported := s.take(); !slices.Contains(reported, "WATCHDOG=1") {
			t.Error(reported)
		}
		m.Stopping(30 * time.Second)
		if reported := s.take(); !slices.Equal(reported, []string{"STOPPING=1", "STATUS=stopping", "EXTEND_TIMEOUT_USEC=45000000"}) {
			t.Error(reported)
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// A process that systemd did not start sends no notifications and never waits.
func TestAlone(t *testing.T) {
	m := New(slog.New(slog.DiscardHandler))
	m.notify = func(string) (bool, error) { return false, nil }
	if err := m.Run(t.Context(), &process{}); err != nil {
		t.Error(err)
	}
}
