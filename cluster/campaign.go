package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster/wire"
)

// A leader that has died for certain is replaced without waiting for the election timeout: one
// survivor is asked to campaign at once, which takes 1.3 ms instead of 0.8 s. It must be one,
// since two split the vote, and the best, since voters refuse who lacks entries that they
// have.
const (
	rankName     = "cluster.rank"
	campaignName = "cluster.campaign"
	// rankTimeout bounds the comparison of the survivors' logs.
	rankTimeout = 50 * time.Millisecond
)

// candidate is what is compared.
type candidate struct {
	ID       string
	LastTerm uint64 // of its newest entry
	Last     uint64 // index of its newest entry
	Witness  bool
}

func (k *candidate) code(c *wire.Codec) {
	c.String(&k.ID, maxName)
	c.Uint(&k.LastTerm)
	c.Uint(&k.Last)
	c.Bool(&k.Witness)
}

// behind says whether k's log ends before o's: then o's vote is refused to k.
func (k candidate) behind(o candidate) bool {
	return cmp.Or(cmp.Compare(k.LastTerm, o.LastTerm), cmp.Compare(k.Last, o.Last)) < 0
}

// choose returns the survivor that should campaign among voters of raft: one that
// a majority can elect, a full node rather than a witness, then the one with the
// longest log, then the first by name. Empty: nobody can be elected.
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

// candidate describes this node.
func (c *Cluster) candidate() candidate {
	k := candidate{ID: c.cfg.ID, Last: c.raft.LastIndex(), Witness: c.cfg.Witness}
	k.LastTerm, _ = strconv.ParseUint(c.raft.Stats()["last_log_term"], 10, 64) // raft writes a number there
	return k
}

// succeed lets the best survivor follow a leader that has died. The first
// survivor sees to it, the next ones in turn if that was in vain.
func (fd *detector) succeed(dead string) {
	term := fd.c.raft.CurrentTerm()
	info, _ := fd.c.leader.get()
	now := fd.c.cfg.Boot()
	m := fd.lease.members()
	place := slices.Index(fd.lease.fresh(now, m, dead), fd.c.cfg.ID)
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
		if (place == 0 || fd.rest(time.Duration(place)*turn)) && fd.c.leaderless(dead, term) {
			fd.elect(dead, term, m)
		}
	}()
}

// leaderless says whether nobody has followed a leader of a term yet.
func (c *Cluster) leaderless(dead string, term uint64) bool {
	_, id := c.raft.LeaderWithID()
	return c.raft.CurrentTerm() == term && (id == "" || string(id) == dead)
}

// elect compares the survivors' logs and lets the best one campaign.
func (fd *detector) elect(dead string, term uint64, m membership) {
	ctx, cancel := context.WithTimeout(context.Background(), rankTimeout)
	defer cancel()
	var mu sync.Mutex
	survivors := []candidate{fd.c.candidate()}
	voters := 0
	var all sync.WaitGroup
	for _, s := range fd.c.servers() {
		id := string(s.ID)
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if id == dead || id == fd.c.cfg.ID {
			continue
		}
		all.Go(func() {
			var k candidate
			b, err := fd.lease.rpc.call(ctx, string(s.Address), rankName, nil)
			if err == nil && decoded(b, k.code) == nil && k.ID == id {
				mu.Lock()
				defer mu.Unlock()
				survivors = append(survivors, k)
			}
		})
	}
	all.Wait()
	best := choose(survivors, voters)
	call := summons{Dead: dead, Term: term}
	var err error
	switch addr, known := fd.c.addrOf(best); {
	case best == fd.c.cfg.ID:
		err = fd.c.campaign(call)
	case known:
		_, err = fd.lease.rpc.call(ctx, addr, campaignName, encoded(call.code))
	}
	fd.c.log.Info("leader is dead", "node", dead, "term", term, "campaigns", best, "err", err)
}

// serveRank tells what this node would bring to an election.
func (c *Cluster) serveRank(context.Context, string, []byte) ([]byte, error) {
	k := c.candidate()
	return encoded(k.code), nil
}

// serveCampaign hears from another survivor that this node is the best one.
func (c *Cluster) serveCampaign(_ context.Context, _ string, b []byte) ([]byte, error) {
	var s summons
	if err := decoded(b, s.code); err != nil {
		return nil, err
	}
	return nil, c.campaign(s)
}

// summons asks for a campaign against a leader that died.
type summons struct {
	Dead string
	Term uint64
}

func (s *summons) code(c *wire.Codec) {
	c.String(&s.Dead, maxName)
	c.Uint(&s.Term)
}

var errNoCampaign = errors.New("there is another leader or term, or this node has campaigned already")

// campaign makes this node's raft stand for election at once, past the vote
// before the vote; at most once in a term.
func (c *Cluster) campaign(s summons) error {
	fd := c.detector
	fit := c.raft.State() == raft.Follower && c.leaderless(s.Dead, s.Term)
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
	return c.link.campaign()
}
