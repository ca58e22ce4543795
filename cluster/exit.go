package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"tandem/cluster/wire"
)

// exitedName is the rpc by which a node's watchdog tells that the node's
// process has ended. Its request is an exited; only a connection with the
// certificate of that same node may send it.
const exitedName = "cluster.exited"

// exited is the proof that an incarnation of the sending node is over: the kernel said
// so to a process on the same machine.
type exited struct {
	Incarnation uint64
}

func (e *exited) code(c *wire.Codec) { c.Uint(&e.Incarnation) }

// ExitNotifierConfig is what an ExitNotifier is made of.
type ExitNotifierConfig struct {
	// ID, ClusterID and Generation are those of the node it speaks for.
	ID         string
	ClusterID  string
	Generation uint32
	// Network only has to dial, with the node's certificate.
	Network Network
	Logger  *slog.Logger // nil discards
}

// ExitNotifier lets a watchdog report the exit of its node. It keeps a connection to each
// peer, so that the report needs no handshake.
type ExitNotifier struct {
	rpc *rpc
}

// NewExitNotifier returns an ExitNotifier without connections. Close ends it.
func NewExitNotifier(cfg ExitNotifierConfig) *ExitNotifier {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	self := hello{node: cfg.ID, cluster: cfg.ClusterID, generation: cfg.Generation}
	return &ExitNotifier{rpc: newRPC(self, cfg.Network, cfg.Logger)}
}

// Greet makes sure that there is a live connection to each of the peers, given by
// their advertised addresses. The error joins those of the peers that could not
// be reached before ctx ended.
func (h *ExitNotifier) Greet(ctx context.Context, peers []string) error {
	return each(peers, func(addr string) error {
		_, err := h.rpc.call(ctx, addr, pingName, nil)
		var answered RemoteError
		if errors.As(err, &answered) {
			return nil // whatever it says, it is there
		}
		return err
	})
}

// Exited tells all peers at once that this incarnation of the node is over, and returns
// when each has answered or ctx has ended.
func (h *ExitNotifier) Exited(ctx context.Context, incarnation uint64, peers []string) error {
	e := exited{Incarnation: incarnation}
	return each(peers, func(addr string) error {
		_, err := h.rpc.call(ctx, addr, exitedName, encoded(e.code))
		return err
	})
}

// Close ends all connections and waits.
func (h *ExitNotifier) Close() { h.rpc.close(nil) }

// each does something for all peers at the same time.
func each(peers []string, do func(addr string) error) error {
	errs := make([]error, len(peers))
	var all sync.WaitGroup
	for i, addr := range peers {
		all.Go(func() {
			if err := do(addr); err != nil {
				errs[i] = fmt.Errorf("peer %s: %w", addr, err)
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// serveExited hears from a member's watchdog that the member's process has ended.
func (fd *detector) serveExited(_ context.Context, from string, b []byte) ([]byte, error) {
	var e exited
	if err := decoded(b, e.code); err != nil {
		return nil, err
	}
	fd.c.Exited(from, e.Incarnation)
	return nil, nil
}

// farewell tells all members that this incarnation is over: nothing of it will be sent
// any more, and nobody has to wait for its lease to run out.
func (l *lease) farewell() {
	if l.c.cfg.Peers == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), farewellTimeout)
	defer cancel()
	var addrs []string
	for _, p := range l.members().set {
		if addr, ok := l.c.addrOf(p.ID); ok && p.Up && p.ID != l.c.cfg.ID {
			addrs = append(addrs, addr)
		}
	}
	e := exited{Incarnation: l.c.Incarnation()}
	err := each(addrs, func(addr string) error {
		_, err := l.rpc.call(ctx, addr, exitedName, encoded(e.code))
		return err
	})
	if err != nil {
		l.c.log.Debug("farewell", "err", err)
	}
}
