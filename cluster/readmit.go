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
	// askTimeout is the timeout for the concurrent queries that a node sends to its peers before it starts.
	askTimeout = time.Second
	// readmitFor is how long a node that lost its disk looks for a leader. An election may be in progress.
	readmitFor   = 10 * time.Second
	readmitPause = 250 * time.Millisecond
)

// whois is a peer's response to a starting node that asks about its own status in the cluster.
type whois struct {
	addr   string // address at which the node is alive, or empty
	voter  bool   // the node is a Raft voter
	leader string // address of the leader, or empty
}

func (w *whois) code(c *wire.Codec) {
	c.String(&w.addr, maxName)
	c.Bool(&w.voter)
	c.String(&w.leader, maxName)
}

// inquire asks the peers about this node before Raft starts. If no peer answers, the node starts without waiting.
//
// It returns ErrDuplicate if another live node uses this node's name, for example because a data directory was copied.
// Two nodes that vote under one name could elect two leaders.
//
// If this node has lost its disk but is still listed as a voter, inquire has it demoted to a nonvoter. Otherwise its
// vote could elect a leader that lacks committed log entries.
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

// elects reports whether this node, which started with empty Raft stores, may vote for a candidate. While its stores
// are empty, the node votes only for candidates that are founding a new cluster, that is, candidates that have never
// seen a committed Raft configuration.
//
// The reason is that the node may be a former voter whose disk was replaced. If all peers were down when it started, it
// cannot know that. Its vote could then elect a leader that lacks acknowledged log entries.
func (c *Cluster) elects(candidate string) bool {
	if empty, err := neverStored(c.cfg); err != nil || !empty {
		return err == nil
	}
	if !c.assembled() {
		return false // the candidate will ask again
	}
	m, known := c.gossip.find(candidate)
	return known && !m.meta.Joined
}

// neverStored reports whether the stores hold neither entries nor a snapshot.
func neverStored(cfg Config) (bool, error) {
	last, err := cfg.Log.LastIndex()
	if err != nil || last > 0 {
		return false, err
	}
	list, err := cfg.Snapshots.List()
	return len(list) == 0, err
}

// askPeers queries all configured peers concurrently. The result removed is true if a peer says that this node has been
// removed.
func (c *Cluster) askPeers() (answers []whois, removed bool) {
	peers := Resolve(context.Background(), c.cfg.Join)
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, peer := range peers {
		if peer == c.cfg.Advertise {
			continue
		}
		all.Go(func() {
			w, err := c.askWhois(ctx, peer)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				c.log.Debug("querying a peer failed", "addr", peer, "err", err)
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

// serveWhois answers a node that asks about its own membership. The response gives the leader's address, the address
// known for the requester's name, and whether that name is a Raft voter. If the requester has this node's name, it gets
// this node's address and so learns that the name is taken.
func (c *Cluster) serveWhois(_ context.Context, from string, _ []byte) ([]byte, error) {
	leader, _ := c.leader.get()
	w := whois{leader: leader.addr}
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

// readmit asks the leader to demote this node, which is a voter whose stores are empty or damaged. As a nonvoter, the
// node catches up and is then promoted like a new node.
func (c *Cluster) readmit() error {
	ctx, cancel := context.WithTimeout(context.Background(), readmitFor)
	defer cancel()
	last := ErrNoLeader
	for {
		answers, _ := c.askPeers()
		for _, w := range answers { // the leader may have joined after this node's list of peers was written
			if w.leader == "" || w.leader == c.cfg.Advertise {
				continue
			}
			if _, err := c.rpc.call(ctx, w.leader, readmitName, nil); err != nil {
				last = err
				continue
			}
			c.log.Warn("rejoined as a nonvoter to fetch the state from the other nodes")
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ErrLostStores, last)
		case <-time.After(readmitPause):
		}
	}
}

// serveReadmit handles a request from a node that has lost its data, by demoting that node to a Raft non-voter. It
// fails if this node is not the leader, or if the remaining voters would have no quorum.
func (c *Cluster) serveReadmit(ctx context.Context, from string, _ []byte) ([]byte, error) {
	if _, leads := c.sequencer.leads(); !leads {
		return nil, ErrNoLeader
	}
	if err := c.removable(from, true); err != nil {
		return nil, err
	}
	c.log.Warn("membership changed", "node", from, "change", "demoted after losing its data")
	return nil, c.wait(ctx, c.raft.DemoteVoter(raft.ServerID(from), 0, changeTimeout))
}
