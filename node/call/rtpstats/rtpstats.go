// Package rtpstats fetches the packet counts, loss and jitter of a live call from the node that relays it. These values
// change fifty times per second, so they are written to the replicated state only when the call ends.
//
// It owns one RPC between nodes. It never stores or commits anything, and never delays a call: a busy owner leaves the
// request unanswered.
//
//	stats := rtpstats.New("n1", cluster, calls)
//	sides, err := stats.Of(ctx, call.Owner, call.ID)
package rtpstats

import (
	"context"
	"errors"
	"time"

	"tandem/cluster"
	"tandem/cluster/wire"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/call"
)

const (
	rpcName = "call.rtpstats"
	// maxWait is the timeout of a request. It is short, because showing a call without its statistics is better than
	// showing it late.
	maxWait = 500 * time.Millisecond
)

// Fetcher requests RTP statistics from the nodes that own the calls.
type Fetcher struct {
	self  core.NodeID
	peers *cluster.Cluster
	calls *call.Control
}

// New returns a Fetcher and registers the handler for requests from other nodes. On a witness, calls is nil.
func New(self core.NodeID, peers *cluster.Cluster, calls *call.Control) *Fetcher {
	f := &Fetcher{self, peers, calls}
	peers.Handle(rpcName, f.answer)
	return f
}

// Of returns the statistics of the RTP that the caller and the callee have sent to the call's current owner.
func (f *Fetcher) Of(ctx context.Context, owner core.NodeID, id core.CallID) (sides [2]calls.MediaStats, _ error) {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	if owner == f.self {
		if f.calls == nil {
			return sides, errors.New("a witness relays no calls")
		}
		return f.calls.MediaStats(ctx, id)
	}
	answer, err := f.peers.Call(ctx, string(owner), rpcName, id[:])
	if err != nil {
		return sides, err
	}
	d := wire.Decoder(answer)
	fields(d, &sides)
	return sides, d.Finish()
}

func (f *Fetcher) answer(ctx context.Context, _ string, request []byte) ([]byte, error) {
	if len(request) != len(core.CallID{}) {
		return nil, errors.New("not the id of a call")
	}
	sides, err := f.Of(ctx, f.self, core.CallID(request))
	if err != nil {
		return nil, err
	}
	e := wire.Encoder(nil)
	fields(e, &sides)
	return e.Buffer(), e.Err()
}

func fields(c *wire.Codec, sides *[2]calls.MediaStats) {
	for i := range sides {
		sides[i].Fields(c)
	}
}
