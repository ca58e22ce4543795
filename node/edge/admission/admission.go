// Package admission rejects unwanted traffic cheaply, before it is parsed, proposed to the log or charged for. It
// rejects packets from addresses that belong to no gateway, and new calls or REGISTERs above the rate limit of a
// mapping gateway, a phone or an address.
//
// It works from a local view of the replicated configuration. It never authorizes anything: the state machine decides
// on all traffic that passes. Rejections are counted and reported to the log in bounded, aggregated batches, so that a
// flood costs the cluster only a few commands per second and still leaves records (RULES.md, rule 9).
//
// A [Throttle] limits the total load from all mapping gateways, so that an overloaded node serves a call promptly or
// rejects it at once.
package admission

import (
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster/pace"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/node/data/replica"
	"tandem/node/edge/internal/claims"
)

// Limits for the reports of rejections, which are sent in rounds of one second.
const (
	reportEvery = time.Second
	// maxReports limits how many source addresses are listed individually in each periodic report of rejected traffic.
	// The counts of all other sources are added up in an entry without an address.
	maxReports = 32
	// maxSources is the maximum number of source addresses whose rejected requests are counted separately in one
	// reporting interval.
	maxSources = 4096
	// maxSeen is the maximum number of packets remembered to distinguish a retransmission from a new call. Beyond this
	// limit, every packet counts as new. seenFor is how long a caller retransmits an unanswered INVITE (RFC 3261 timer
	// B).
	maxSeen = 8192
	seenFor = 32 * time.Second
	// DefaultCPS is the limit on new calls per second through this node for a mapping gateway that sets no limit.
	DefaultCPS = 200
)

// Submit proposes a report of rejections to the replicated log. It must not block.
type Submit func(calls.Refused)

// Control is the admission control of one node.
type Control struct {
	Limits Limits

	submit Submit
	seed   maphash.Seed

	known   claims.Networks[*bucket] // the bucket is nil for a peer that is not a mapping gateway
	buckets claims.Owners[*bucket]
	trust   atomic.Pointer[trust]

	senders senders

	mu      sync.Mutex // guards the counters below
	counts  map[key]*count
	totals  map[core.EndReason]uint64
	dropped uint64             // total rejections that were reported without their source address
	seen    [2]map[uint64]bool // packets rejected in the current and the previous seenFor period
	turned  time.Time          // when the period covered by seen[0] began
}

type key struct {
	source  netip.Addr
	reason  core.EndReason
	entry   fraud.Key
	notCall bool
}

type count struct {
	n              uint32
	first, last    time.Time
	port           uint16
	protocol       directory.Protocol
	caller, callee string
	status         uint16
	detail         string
}

// New returns a Control that treats every address as unknown until it is given gateways.
func New(submit Submit) *Control {
	g := &Control{
		submit: submit, seed: maphash.MakeSeed(),
		counts: map[key]*count{}, totals: map[core.EndReason]uint64{}, seen: [2]map[uint64]bool{{}, {}},
	}
	g.known.Descending = true
	g.Trust(nil, false)
	return g
}

// Known reports whether src belongs to any gateway. It is called for every packet, so it takes no lock and does not
// allocate.
func (g *Control) Known(src netip.Addr) bool {
	_, ok := g.known.Lookup(src.Unmap())
	return ok
}

// Trusted reports whether the source address is trusted. A trusted source gets a response when we reject its request.
func (g *Control) Trusted(src netip.Addr) bool {
	t := g.trust.Load()
	return t.all || t.contains(src.Unmap())
}

// Admit takes a token for one new call from the mapping gateway that src belongs to. It returns false if that gateway
// is over its rate limit or if src is unknown. Routing gateways have no limit.
func (g *Control) Admit(now time.Time, src netip.Addr) bool {
	b, ok := g.known.Lookup(src.Unmap())
	if !ok || b == nil || b.take(now) {
		return ok
	}
	if b.unset.Load() {
		g.Limits.Note(LimitCalls, b.id)
	}
	return false
}

// Refusal describes a call or packet that this node rejected locally, without asking the state machine.
type Refusal struct {
	Source         netip.AddrPort
	Protocol       directory.Protocol
	Reason         core.EndReason
	Caller, Callee string // as received; may be empty
	Status         uint16 // SIP status of the response; 0 if none was sent
	Detail         string // human-readable reason; may be empty
	// Packet holds the raw request, or its identifiers, if it was dropped without a response. It is used to recognise
	// retransmissions, so that they are not counted as further rejections. If Packet is nil, the rejection is always counted.
	Packet  []byte
	Entry   fraud.Key // the blacklist entry that has blocked the source, if any
	NotCall bool      // the attempt counts only against Entry, because it is a registration, a connection or another request
}

// Blocked reports whether an operator has blocked an address. If so, it counts the attempt against the blacklist entry,
// and the caller must drop the attempt without a response. Only then does it call describe, which may be expensive.
func (g *Control) Blocked(state *replica.Replica, from netip.Addr, describe func() Refusal) bool {
	entry, blocked := state.SourceBlock(from)
	if blocked {
		attempt := describe()
		attempt.Reason, attempt.Entry = core.EndBlocked, entry
		g.Refused(time.Now(), attempt)
	}
	return blocked
}

// Refused counts a request that admission control has rejected. The counts are reported to the cluster periodically.
func (g *Control) Refused(now time.Time, r Refusal) {
	var print uint64
	if r.Packet != nil {
		print = maphash.Bytes(g.seed, r.Packet)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if r.Packet != nil && g.again(now, print) {
		return
	}
	k := key{reason: r.Reason, entry: r.Entry, notCall: r.NotCall}
	if !r.NotCall {
		g.totals[r.Reason]++
		k.source = r.Source.Addr().Unmap()
	}
	c := g.counts[k]
	if c == nil {
		if len(g.counts) >= maxSources {
			k.source = netip.Addr{}
			g.dropped++
		}
		if c = g.counts[k]; c == nil {
			c = &count{first: now, port: r.Source.Port(), protocol: r.Protocol, caller: r.Caller, callee: r.Callee, status: r.Status, detail: r.Detail}
			if r.Packet != nil && !r.NotCall && r.Caller+r.Callee == "" {
				c.caller, c.callee = numbersIn(r.Packet)
			}
			g.counts[k] = c
		}
	}
	c.n++
	c.last = now
}

// again records the hash of a packet and reports whether it was seen recently. The caller must hold mu.
func (g *Control) again(now time.Time, print uint64) bool {
	if now.Sub(g.turned) > seenFor {
		g.seen[1], g.seen[0], g.turned = g.seen[0], map[uint64]bool{}, now
	}
	if g.seen[0][print] || g.seen[1][print] {
		return true
	}
	if len(g.seen[0]) < maxSeen {
		g.seen[0][print] = true
	}
	return false
}

// Totals returns the number of rejections for each reason since the node started.
func (g *Control) Totals() map[core.EndReason]uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	out := make(map[core.EndReason]uint64, len(g.totals))
	maps.Copy(out, g.totals)
	return out
}

// Run submits the reports of rejections once per second until ctx ends.
func (g *Control) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-pace.After(reportEvery):
			for _, r := range g.round(now) {
				g.submit(r)
			}
		}
	}
}

// round resets the counters and returns them as reports. The sources with the most rejections are reported
// individually, and the other sources are combined into one report for each reason and blacklist entry. If there are
// too many such reports, the counts of the remaining blacklist entries wait for the next round.
func (g *Control) round(now time.Time) []calls.Refused {
	g.mu.Lock()
	counts := g.counts
	g.counts = make(map[key]*count)
	g.mu.Unlock()

	keys := make([]key, 0, len(counts))
	for k := range counts {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b key) int {
		if d := int(counts[b].n) - int(counts[a].n); d != 0 {
			return d
		}
		if d := a.source.Compare(b.source); d != 0 {
			return d
		}
		return cmp.Or(cmp.Compare(a.reason, b.reason), a.entry.Compare(b.entry), counts[a].first.Compare(counts[b].first))
	})
	var out []calls.Refused
	rest := map[key]int{} // index into out
	for i, k := range keys {
		r := counts[k].report(k, now)
		if i >= maxReports || !k.source.IsValid() {
			r.Source, k.source = core.Addr{}, netip.Addr{}
			if at, ok := rest[k]; ok {
				out[at].Count += r.Count
				out[at].First = max(out[at].First, r.First)
				out[at].Last = min(out[at].Last, r.Last)
				continue
			}
			if len(rest) >= maxReports && k.entry != (fraud.Key{}) {
				g.postpone(k, counts[keys[i]])
				continue
			}
			rest[k] = len(out)
		}
		out = append(out, r)
	}
	return out
}

// postpone adds a count to the next round.
func (g *Control) postpone(k key, c *count) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if other := g.counts[k]; other != nil {
		c.n, c.last = c.n+other.n, other.last
	}
	g.counts[k] = c
}

func (c *count) report(k key, now time.Time) calls.Refused {
	return calls.Refused{
		Source: core.Addr{IP: k.source.As16(), Port: c.port}, Protocol: c.protocol, Reason: k.reason, Count: c.n,
		First: now.Sub(c.first), Last: now.Sub(c.last),
		Caller: c.caller, Callee: c.callee, Status: c.status, Detail: c.detail, Entry: k.entry, NotCalls: k.notCall,
	}
}
