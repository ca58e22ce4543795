package admission

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/gaissmai/bart"

	"tandem/fsm/core"
)

// Ingress holds the settings of a mapping gateway that admission control needs.
type Ingress struct {
	ID   string
	From []netip.Prefix // if empty, admission control forgets the gateway
	CPS  uint32         // new calls per second; 0 means DefaultCPS
}

// SetIngress adds, changes or removes a mapping gateway. If its rate limit is unchanged, it keeps its token bucket. If
// several gateways have the same network, the one with the highest ID applies.
func (g *Control) SetIngress(in Ingress, now time.Time) {
	owner, cps := core.Subject{Kind: core.SubjectMapping, ID: in.ID}, cmp.Or(in.CPS, DefaultCPS)
	b, _ := g.buckets.Get(owner)
	if b == nil || b.rate != cps {
		b = newBucket(in.ID, cps, now)
	}
	b.unset.Store(in.CPS == 0)
	g.buckets.Set(owner, len(in.From) > 0, b)
	g.known.Set(owner, in.From, b)
}

// SetPeer replaces the networks from which a routing gateway, or the cluster itself, may send to this node.
func (g *Control) SetPeer(peer core.Subject, from []netip.Prefix) { g.known.Set(peer, from, nil) }

// trust says which sources get a response to a rejected request. It is never modified, only replaced.
type trust struct {
	contains func(netip.Addr) bool
	all      bool
}

// Trust replaces the networks to which the node sends an error response when it rejects a request. Rejected requests from
// other networks are dropped silently, unless all is true (SS_REPLY_UNAUTHORIZED).
func (g *Control) Trust(networks []netip.Prefix, all bool) {
	var set bart.Lite
	for _, p := range networks {
		set.Insert(p.Masked())
	}
	g.trust.Store(&trust{set.Contains, all})
}
