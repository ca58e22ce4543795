package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster/wire"
)

const (
	whoisName   = "cluster.whois"
	readmitName = "cluster.readmit"
	// askTimeout bounds the questions before the start, asked all at once.
	askTimeout = time.Second
	// readmitFor is how long a node that lost its disk looks for a leader, which
	// may just be being elected.
	readmitFor   = 10 * time.Second
	readmitPause = 250 * time.Millisecond
)

// whois is what a peer knows about a node.
type whois struct {
	addr  string // where it is seen alive; empty: nowhere
	voter bool   // raft counts on its vote
}

func (w *whois) code(c *wire.Codec) {
	c.String(&w.addr, maxName)
	c.Bool(&w.voter)
}

// inquire asks the peers about this node before raft starts, for two things must
// not happen then. Another live node uses this node's name, as after the copy of a
// data directory: two that vote in one name can elect two leaders. Or the
// cluster counts on votes and entries that this node has lost with its disk:
// it could help to elect a leader that lacks what was acknowledged; so it becomes
// a nonvoter first. Nobody to ask is no reason to wait.
func (c *Cluster) inquire(empty bool) error {
	lost := false
	answers, removed := c.askPeers()
	if removed && len(answers) == 0 {
		return ErrRemoved
	}
	for _, w := range answers {
		lost = lost || empty && w.voter
		if w.addr == "" || w.addr == c.cfg.Advertise {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
		self, err := c.askWhois(ctx, w.addr)
		cancel()
		if err == nil && self.addr == w.addr {
			return fmt.Errorf("%w: %s is alive at %s", ErrDuplicate, c.cfg.ID, w.addr)
		}
	}
	if lost {
		return c.readmit()
	}
	return nil
}

// elects says whether a candidate may have the vote of this node, which was empty when it
// started. A voter with a new disk that is up before all others finds nobody who tells it
// that it has lost something, and could elect who lacks what was acknowledged. So until it
// has a state again it votes for those only who have never seen anything committed: they
// found the cluster.
func (c *Cluster) elects(candidate string) bool {
	if empty, err := neverStored(c.cfg); err != nil || !empty {
		return err == nil
	}
	select {
	case <-c.ready:
	default:
		return false // it will ask again
	}
	m, known := c.gossip.find(candidate)
	return known && !m.meta.Joined
}

// neverStored says whether the stores hold neither entries nor a snapshot.
func neverStored(cfg Config) (bool, error) {
	last, err := cfg.Log.LastIndex()
	if err != nil || last > 0 {
		return false, err
	}
	list, err := cfg.Snapshots.List()
	return len(list) == 0, err
}

// askPeers asks all configured peers at once. Removed: one says that this node is.
func (c *Cluster) askPeers() (answers []whois, removed bool) {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, peer := range c.cfg.Join {
		if peer == c.cfg.Advertise {
			continue
		}
		all.Go(func() {
			w, err := c.askWhois(ctx, peer)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				c.log.Debug("peer not asked", "addr", peer, "err", err)
				var said RemoteError
				removed = removed || errors.As(err, &said) && string(said) == ErrRemoved.Error()
				return
			}
			answers = append(answers, w)
		})
	}
	all.Wait()
	return answers, removed
}

// askWhois asks one peer what it knows about this node.
func (c *Cluster) askWhois(ctx context.Context, peer string) (w whois, err error) {
	b, err := c.rpc.call(ctx, peer, whoisName, nil)
	if err != nil {
		return w, err
	}
	return w, decoded(b, w.code)
}

// serveWhois says what this node knows about the one that asks. A node that asks
// itself is another one of its name.
func (c *Cluster) serveWhois(_ context.Context, from string, _ []byte) ([]byte, error) {
	var w whois
	if from == c.cfg.ID {
		w.addr = c.cfg.Advertise
	} else if m, ok := c.gossip.find(from); ok && m.alive {
		w.addr = m.addr
	}
	for _, s := range c.servers() {
		w.voter = w.voter || string(s.ID) == from && s.Suffrage == raft.Voter
	}
	return encoded(w.code), nil
}

// readmit asks for the demotion of this node, whose stores are empty or damaged
// although it has a vote. As a nonvoter it catches up and is promoted like a new node.
func (c *Cluster) readmit() error {
	ctx, cancel := context.WithTimeout(context.Background(), readmitFor)
	defer cancel()
	last := ErrNoLeader
	for {
		for _, peer := range c.cfg.Join {
			if peer == c.cfg.Advertise {
				continue
			}
			if _, err := c.rpc.call(ctx, peer, readmitName, nil); err != nil {
				last = err
				continue
			}
			c.log.Warn("joined again as a nonvoter, to get the state of the others")
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ErrLostStores, last)
		case <-time.After(readmitPause):
		}
	}
}

// serveReadmit demotes the node that asks, if this one leads and the rest can
// do without it.
func (c *Cluster) serveReadmit(ctx context.Context, from string, _ []byte) ([]byte, error) {
	if _, leads := c.sequencer.leads(); !leads {
		return nil, ErrNoLeader
	}
	if err := c.removable(from, true); err != nil {
		return nil, err
	}
	c.log.Warn("membership", "node", from, "change", "demoted: it lost its stores")
	return nil, c.wait(ctx, c.raft.DemoteVoter(raft.ServerID(from), 0, changeTimeout))
}
