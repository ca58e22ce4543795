package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/members"
	"tandem/node/data/cdr"
)

const rpcLacks = "history.lacks"

// Loss is a part of the history of which no intact copy exists.
type Loss struct {
	*history.Segment
	// Revert is not nil if an earlier revision exists. It commits that revision, which undoes purges and erasures.
	Revert func(context.Context) error
}

// earlierCopy is a [Source] for the earlier revisions on this node.
type earlierCopy struct{ store *cdr.Store }

// Open implements [Source].
func (e earlierCopy) Open(_ context.Context, g *history.Segment) (io.ReadCloser, error) {
	return e.store.OpenEarlier(g)
}

// Unrecoverable returns the parts of the history of which no intact copy exists, for [history.AbandonSegment]. It fails
// unless every node, the bucket and the backups can be asked.
func (k *Maintainer) Unrecoverable(ctx context.Context) (lost []Loss, _ error) {
	c := k.CDRs.Catalogue()
	suspects := slices.DeleteFunc(c.All(), func(g *history.Segment) bool { return g.Lost || g.InBucket() })
	for stream := range history.Streams {
		if gaps := k.tailGaps(stream); len(gaps) > 0 && gaps[0].First == c.Sealed(stream)+1 {
			g := &history.Segment{Stream: stream, First: gaps[0].First, Last: gaps[0].Last}
			if before := c.Find(stream, g.First-1); before != nil {
				g.From = before.From
			}
			next, _ := k.CDRs.Booked(ctx, stream, g.Last+1) // 0 if there is no such row
			g.To = cmp.Or(next, k.Now())
			g.Booked = g.To
			suspects = append(suspects, g)
		}
	}
	for _, g := range suspects {
		if k.CDRs.Has(g) {
			continue
		}
		if loss, err := k.examine(ctx, g); err != nil {
			return nil, err
		} else if loss != nil {
			lost = append(lost, *loss)
		}
	}
	return lost, nil
}

// examine returns nil if a copy of the segment exists.
func (k *Maintainer) examine(ctx context.Context, g *history.Segment) (*Loss, error) {
	loss := &Loss{Segment: g}
	if k.CDRs.HasUnedited(g) {
		loss.Revert = func(ctx context.Context) error { return k.reseal(ctx, g) }
	}
	for _, from := range append(k.externalSources(), earlierCopy{k.CDRs}) {
		if err := k.copyOrAdopt(ctx, from, g); !lacks(err) {
			return nil, err
		} else if errors.Is(err, cdr.ErrEarlier) {
			loss.Revert = func(ctx context.Context) error { return k.adopt(ctx, from, g, true) }
		}
	}
	var nodes []members.Member
	k.State.View(func(s *fsm.State) { nodes = s.Members.List() })
	var onWitness error
	for _, m := range nodes {
		if m.Node == k.Node {
			continue
		}
		switch has, err := k.Cluster.Call(ctx, string(m.Node), rpcLacks, core.Encode(nil, g)); {
		case err != nil:
			return nil, fmt.Errorf("node %s may have a copy, but does not answer: %w", m.Node, err)
		case len(has) == 0:
			return nil, nil
		case has[0] == hasEarlier && loss.Revert == nil && m.Witness:
			onWitness = fmt.Errorf("only the witness %s has an earlier revision of %s: save its data directory and remove it from the cluster first", m.Node, g.Name())
		case has[0] == hasEarlier && loss.Revert == nil:
			return nil, fmt.Errorf("node %s has an earlier revision of %s, so send this request to that node", m.Node, g.Name())
		}
	}
	if k.hasAny(g) {
		return nil, nil
	}
	return loss, onWitness
}

// hasAny reports whether this node has a segment's file, or unsealed rows that must not be given up with it.
func (k *Maintainer) hasAny(g *history.Segment) bool {
	if g.Bytes > 0 {
		return k.CDRs.Scrub(g) == nil || k.CDRs.InTail(g) && !k.Witness // a witness cannot seal its rows
	}
	return !slices.ContainsFunc(k.CDRs.Gaps(g.Stream, g.Last), func(gap cdr.Span) bool { return gap.First <= g.First && gap.Last == g.Last })
}

// The responses of serveLacks.
const (
	hasNothing = iota
	hasEarlier
)

// serveLacks responds with one byte if this node lacks the current revision of a segment.
func (k *Maintainer) serveLacks(_ context.Context, _ string, req []byte) ([]byte, error) {
	var g history.Segment
	if err := core.Decode(req, &g); err != nil || k.hasAny(&g) {
		return nil, err
	}
	if k.hasEarlier(&g) {
		return []byte{hasEarlier}, nil
	}
	return []byte{hasNothing}, nil
}

// hasEarlier reports whether this node has the rows of a segment as they were before its last rewrite.
func (k *Maintainer) hasEarlier(g *history.Segment) bool {
	if k.CDRs.HasUnedited(g) {
		return true
	}
	f, err := k.CDRs.OpenEarlier(g)
	return err == nil && f.Close() == nil
}
