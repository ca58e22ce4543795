package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster/wire"
)

// When the leader is known to be dead, it is replaced without waiting for the election timeout. One survivor is asked
// to campaign at once, so the election takes 1.3 ms instead of 0.8 s. Only one survivor may campaign, because two would
// split the vote. The candidate must have the most complete log, because a voter rejects any candidate whose log is
// behind its own.
const (
	rankName     = "cluster.rank"
	campaignName = "cluster.campaign"
	replaceName  = "cluster.replace"
	// When the leader dies, the surviving nodes compare their Raft logs to choose a candidate. rankTimeout is the
	// timeout of the first try. A busy node may answer too late, so there are up to rankTries tries, and the timeout
	// doubles each time.
	rankTimeout = 50 * time.Millisecond
	rankTries   = 6
)

// candidate describes the Raft log of a surviving node. It is used to choose the node that starts a leader election.
type candidate struct {
	ID       string
	LastTerm uint64 // term of its newest entry
	Last     uint64 // index of its newest entry
	Witness  bool
}

func (k *candidate) code(c *wire.Codec) {
	c.String(&k.ID, maxName)
	c.Uint(&k.LastTerm)
	c.Uint(&k.Last)
	c.Bool(&k.Witness)
}

// behind reports whether k's log ends before o's log. In that case, node o would not vote for node k.
func (k candidate) behind(o candidate) bool {
	return cmp.Or(cmp.Compare(k.LastTerm, o.LastTerm), cmp.Compare(k.Last, o.Last)) < 0
}

// choose returns the surviving node that should start a leader election, or "" if none could win a majority of the
// given number of voters. Among the nodes that could win, it prefers a full node to a witness, then the longest log,
// then the name that sorts first.
func choose(survivors []candidate, voters int) string {
	var able []candidate
	for _, k := range survivors {
		votes := 0
		for _, o := range survivors {
			if !k.behind(o) {
				votes++
			}
		}
		if votes > voters/2 {
			able = append(able, k)
		}
	}
	if len(able) == 0 {
		return ""
	}
	return slices.MinFunc(able, func(a, b candidate) int {
		switch {
		case a.Witness != b.Witness:
			if b.Witness {
				return -1
			}
			return 1
		case a.behind(b):
			return 1
		case b.behind(a):
			return -1
		}
		return cmp.Compare(a.ID, b.ID)
	}).ID
}

// candidate describes this node as a candidate for the election.
func (c *Cluster) candidate() candidate {
	k := candidate{ID: c.cfg.ID, Last: c.raft.LastIndex(), Witness: c.cfg.Witness}
	k.LastTerm, _ = strconv.ParseUint(c.raft.Stats()["last_log_term"], 10, 64) // Raft always writes a valid number there
	return k
}

// succeed arranges the election of a new leader if the dead node was the leader. The surviving voters try in name order.
// The first acts at once, and each later node acts only if no election has started in the meantime.
func (fd *detector) succeed(dead string) {
	term := fd.c.raft.CurrentTerm()
	info, _ := fd.c.leader.get()
	now := fd.c.cfg.Boot()
	place := slices.Index(fd.lease.fresh(now, fd.c.roster(), dead), fd.c.cfg.ID)
	if info.id != dead || place < 0 {
		return
	}
	fd.lease.mu.Lock()
	if fd.lease.over {
		fd.lease.mu.Unlock()
		return
	}
	fd.probing.Add(1)
	fd.lease.mu.Unlock()
	go func() {
		defer fd.probing.Done()
		if place > 0 && !fd.rest(time.Duration(place)*turn) {
			return
		}
		for try := 0; try < rankTries && fd.c.leaderless(dead, term); try++ {
			if fd.elect(dead, term, rankTimeout<<try) || !fd.rest(probeEvery) {
				return
			}
		}
	}()
}

// leaderless reports whether a dead leader has not been replaced yet. That is the case if Raft has not passed the dead
// leader's term and knows no other leader.
func (c *Cluster) leaderless(dead string, term uint64) bool {
	_, id := c.raft.LeaderWithID()
	return c.raft.CurrentTerm() <= term && (id == "" || string(id) == dead)
}

// elect compares the Raft logs of the surviving nodes and lets the most up-to-date node start a leader election. It
// reports whether an election has started.
func (fd *detector) elect(dead string, term uint64, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var mu sync.Mutex
	var survivors []candidate
	voters := 0
	var all sync.WaitGroup
	for _, s := range fd.c.servers() {
		id := string(s.ID)
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if id == dead {
			continue
		}
		all.Go(func() {
			var k candidate
			if id == fd.c.cfg.ID {
				k = fd.c.candidate()
			} else if b, err := fd.lease.rpc.call(ctx, string(s.Address), rankName, nil); err != nil || decoded(b, k.code) != nil {
				return
			}
			if k.ID == id {
				mu.Lock()
				defer mu.Unlock()
				survivors = append(survivors, k)
			}
		})
	}
	all.Wait()
	best := choose(survivors, voters)
	call := electionRequest{Dead: dead, Term: term}
	var err error
	switch addr, known := fd.c.addrOf(best); {
	case best == fd.c.cfg.ID:
		err = fd.c.campaign(call)
	case known:
		_, err = fd.lease.rpc.call(ctx, addr, campaignName, encoded(call.code))
	}
	fd.c.log.Info("leader is gone", "node", dead, "term", term, "campaigns", best, "err", err)
	return best != "" && err == nil
}

// serveRank responds with the position of this node's newest log entry.
func (c *Cluster) serveRank(context.Context, string, []byte) ([]byte, error) {
	k := c.candidate()
	return encoded(k.code), nil
}

// serveCampaign starts a Raft election at the request of another node. After the leader has died, the surviving nodes
// send this request to the node with the most complete log.
func (c *Cluster) serveCampaign(_ context.Context, _ string, b []byte) ([]byte, error) {
	var s electionRequest
	if err := decoded(b, s.code); err != nil {
		return nil, err
	}
	return nil, c.campaign(s)
}

// askForSuccessor tells the other voters that this node has lost the leadership of a term, so that they elect one of
// themselves at once. Otherwise this node's delayed messages would keep restarting their election timers, and it would
// often be elected again despite its poor links. This node starts no election until a voter has tried, or until
// the others cannot be a majority.
func (c *Cluster) askForSuccessor(ctx context.Context, term uint64) {
	c.link.abstains.Store(true)
	defer c.link.abstains.Store(false)
	ctx, cancel := context.WithTimeout(ctx, abstainFor)
	defer cancel()
	request := encoded((&electionRequest{Dead: c.cfg.ID, Term: term}).code)
	var all sync.WaitGroup
	var failed atomic.Int32
	voters := c.Voters()
	for _, id := range voters {
		if addr, known := c.addrOf(id); known && id != c.cfg.ID {
			all.Go(func() {
				_, err := c.rpc.call(ctx, addr, replaceName, request)
				if err == nil || len(voters)-1-int(failed.Add(1)) <= len(voters)/2 {
					cancel()
				}
			})
		}
	}
	all.Wait()
}

// serveReplace arranges the election of a new leader at the request of the former leader.
func (c *Cluster) serveReplace(_ context.Context, _ string, b []byte) ([]byte, error) {
	var s electionRequest
	err := decoded(b, s.code)
	if err == nil && c.leaderless(s.Dead, s.Term) {
		c.detector.elect(s.Dead, s.Term, c.cfg.Timing.Lease)
	}
	return nil, err
}

// electionRequest asks a node to start an election, in order to replace the leader that died or stepped down in the
// given term.
type electionRequest struct {
	Dead string
	Term uint64
}

func (s *electionRequest) code(c *wire.Codec) {
	c.String(&s.Dead, maxName)
	c.Uint(&s.Term)
}

var errNoCampaign = errors.New("the term or leader has changed, or this node has already started an election")

// campaign makes this node start an election at once, skipping PreVote. It does so at most once per term.
func (c *Cluster) campaign(s electionRequest) error {
	fd := c.detector
	fit := c.leaderless(s.Dead, s.Term)
	fd.lease.mu.Lock()
	fit = fit && !fd.lease.over && fd.campaigned < s.Term
	if fit {
		fd.campaigned = s.Term
	}
	fd.lease.mu.Unlock()
	if !fit {
		return errNoCampaign
	}
	fd.campaigns.Add(1)
	if c.raft.State() != raft.Follower || c.raft.CurrentTerm() < s.Term {
		// Only a follower obeys at once. A heartbeat that names no leader makes this node a follower in the given term.
		heartbeat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: s.Term}
		c.link.deliver(raft.RPC{Command: heartbeat, RespChan: make(chan raft.RPCResponse, 1)})
	}
	return c.link.campaign(c.link.self)
}
