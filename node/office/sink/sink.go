// Package sink delivers CDRs, events and SIP messages to the sinks of the replicated state.
//
// The state names one node for each sink. That node reads what follows the sink's cursor, writes
// it to the target, and commits the new cursor after the target has acknowledged it. Whatever dies
// in between, the batch is sent again, and the target recognises it by its ids.
//
// It never makes a call wait, and never skips a CDR that a target refuses.
//
//	sinks := sink.New(config)
//	err := sinks.Run(ctx)
package sink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"path/filepath"
	"sync/atomic"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/node/data/cdr"
	"tandem/node/data/events"
	"tandem/node/host/vault"
	"tandem/node/notify/alarm"
	"tandem/node/office/sink/target"
)

// Node is what sinks need of the node.
type Node interface {
	View(func(*fsm.State))
	Propose(ctx context.Context, class cluster.Priority, key string, body fsm.Body) (fsm.Result, error)
	// Serving reports whether the node has caught up and holds its lease.
	Serving() bool
	LogTime() fsm.Time
}

// Limits are what the owner of the machine allows, whatever is asked for through the API.
type Limits struct {
	Dir   string         // has a directory for each file sink; empty: no files
	Allow []netip.Prefix // see [target.Dialer]
}

// Config is what the service is made of. All of it is required.
type Config struct {
	Limits
	ID     fsm.NodeID
	Node   Node
	CDRs   *cdr.Store
	Events *events.Feed
	Vault  *vault.Vault
	Alarms *alarm.List
	// CallOf returns the call that a Call-ID of ours belongs to.
	CallOf func(sipCallID string) (fsm.CallID, bool)
	Logger *slog.Logger
}

// Service runs the sinks of one full node.
type Service struct {
	cfg      Config
	workers  map[string]*worker // belongs to Run
	captures atomic.Pointer[[]*capture]
}

// worker is the goroutine of one sink.
type worker struct {
	version version
	capture *capture // nil unless the sink takes SIP messages
	cancel  context.CancelFunc
	done    chan struct{}
}

// version changes when a sink has to be opened again.
type version struct {
	revision uint64
	epoch    fsm.Time
	password string // sealed again when the cluster's key changes
}

// reconcileEvery is how often the workers are compared with the state.
const reconcileEvery = time.Second

// New returns a service that is not running yet.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, workers: map[string]*worker{}}
	s.captures.Store(new([]*capture))
	return s
}

// Run delivers until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	for sleep(ctx, reconcileEvery) {
		s.reconcile(ctx)
		s.reportAlarms()
	}
	for _, w := range s.workers {
		<-w.done
	}
	return nil
}

// reconcile starts and stops workers. It waits for none, so a sink that hangs holds up no other.
func (s *Service) reconcile(ctx context.Context) {
	var mine []fsm.Sink
	versions, serving := map[string]version{}, s.cfg.Node.Serving()
	s.cfg.Node.View(func(st *fsm.State) {
		for _, k := range st.Sinks() {
			if serving && !k.Paused && (k.Type == fsm.SinkHEP || st.SinkRunner(&k) == s.cfg.ID) {
				mine, versions[k.ID] = append(mine, k), version{st.Revision(k.Subject()), k.Progress.Epoch, k.Password}
			}
		}
	})
	maps.DeleteFunc(s.workers, func(id string, w *worker) bool {
		if v, wanted := versions[id]; !wanted || v != w.version {
			w.cancel()
		}
		select {
		case <-w.done:
			return true
		default:
			return false
		}
	})
	var captures []*capture
	for _, k := range mine {
		if s.workers[k.ID] == nil {
			s.workers[k.ID] = s.start(ctx, k, versions[k.ID])
		}
		if c := s.workers[k.ID].capture; c != nil {
			captures = append(captures, c)
		}
	}
	s.captures.Store(&captures)
}

func (s *Service) start(ctx context.Context, k fsm.Sink, v version) *worker {
	w := &worker{version: v, done: make(chan struct{})}
	var run func(context.Context)
	switch k.Type {
	case fsm.SinkHEP:
		w.capture = newCapture(&s.cfg, &k)
		run = w.capture.run
	case fsm.SinkEvents:
		run = (&delivery{cfg: &s.cfg, sink: k, stream: eventStream{&s.cfg}, every: eventsEvery}).run
	default:
		run = (&delivery{cfg: &s.cfg, sink: k, stream: &cdrStream{cfg: &s.cfg}, every: cdrsEvery}).run
	}
	ctx, w.cancel = context.WithCancel(ctx)
	go func() {
		defer close(w.done)
		defer w.cancel()
		run(ctx)
	}()
	return w
}

// targetOf opens a sink's password and confines it to this node's limits.
func (c *Config) targetOf(k *fsm.Sink) (t target.Config, err error) {
	t = target.Config{
		Type: k.Type, Username: k.Username, Dialer: target.Dialer(c.Allow), Table: k.Table, Subject: k.NATSSubject,
		Dir: filepath.Join(c.Dir, k.ID), Format: k.Format, Epoch: int64(k.Progress.Epoch),
	}
	if owner, sealed := k.Sealed(); *sealed != "" {
		if t.Password, err = c.Vault.Open(owner, *sealed); err != nil {
			return t, fmt.Errorf("set the password again: %w", err)
		}
	}
	if k.Type != fsm.SinkFile {
		t.URL, err = target.ParseURL(k.URL)
	} else if c.Dir == "" {
		err = errors.New("this node has no directory for files: set sinks.dir")
	}
	return t, err
}

// sleep reports whether the time has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
