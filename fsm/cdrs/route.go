package cdrs

import (
	"cmp"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/route"
)

// Limits on the lists in a CDR and in the record of a live call.
const (
	MaxAttempts = route.MaxCandidates * core.MaxAddrs // one for each address of each candidate
	MaxOwners   = 256                                 // entries in the owner history
	// MaxOutages limits the number of audio outages recorded for one call. Any further outage is merged with the last
	// recorded outage.
	MaxOutages = 16
	// MaxSkips limits the skipped gateways listed in a CDR, because CDRs are kept for a year.
	MaxSkips = 8
)

// Porting holds the number portability parameters of an INVITE (RFC 4694).
type Porting struct {
	Routing string // routing number, used for routing and rating; empty: use the callee
	Dipped  bool   // the number portability database has been queried
}

// String returns " (routed as NUMBER)" for appending to the callee in a message, or "" if there is no routing number.
func (p Porting) String() string {
	if p.Routing == "" {
		return ""
	}
	return " (routed as " + p.Routing + ")"
}

// Routed returns the number used to route and rate a call: the routing number if there is one, and otherwise the
// callee.
func (p Porting) Routed(callee string) string { return cmp.Or(p.Routing, callee) }

// WirePorting encodes or decodes number portability parameters.
func WirePorting(c *wire.Codec, p *Porting) {
	core.WireDigits(c, &p.Routing)
	c.Bool(&p.Dipped)
}

// WireSide encodes or decodes the name of a call's source or destination, which is a gateway ID or "phone:NUMBER". It
// has its own length limit, because the phone number alone can be nearly as long as the limit for names.
func WireSide(c *wire.Codec, v *string) { c.String(v, core.MaxSide) }

// Skip records a gateway that was not chosen for a call, and the reason.
type Skip struct {
	Gateway string
	Reason  string
}

// Fields implements [core.Encodable].
func (s *Skip) Fields(c *wire.Codec) {
	core.WireName(c, &s.Gateway)
	core.WireMemo(c, &s.Reason)
	c.Extra().End()
}

// Owner records that a node became the owner of a call, and when.
type Owner struct {
	Node  core.NodeID
	Epoch core.Epoch
	Since core.Time
}

// Fields implements [core.Encodable].
func (o *Owner) Fields(c *wire.Codec) {
	core.WireNode(c, &o.Node)
	wire.Uint(c, &o.Epoch)
	wire.Int(c, &o.Since)
	c.Extra().End()
}

// LastAttempt returns the last INVITE that was sent to a gateway, or nil.
func LastAttempt(attempts []Attempt, gateway string) *Attempt {
	for i := len(attempts) - 1; i >= 0; i-- {
		if a := &attempts[i]; a.Gateway == gateway && a.Skipped == "" {
			return a
		}
	}
	return nil
}

// Tried fills in the CDR's outbound address, outbound Call-ID and post-dial delay. It takes them from the last INVITE
// that was sent to the given gateway.
func (r *CDR) Tried(gateway string) {
	if t := LastAttempt(r.Attempts, gateway); t != nil {
		r.DestinationAddr, r.SIPCallIDB, r.PDD = t.Address, t.CallID, t.PDD
		return
	}
	if r.Ringing != 0 {
		r.PDD = r.Ringing.Sub(r.Started)
	}
}

// Note appends text to the CDR's Detail, to record something that could not be done.
func (r *CDR) Note(text string) {
	if r.Detail != "" {
		text = r.Detail + "; " + text
	}
	r.Detail = core.ClipDetail(text)
}

// StoppedAsFraud reports whether a fraud rule rejected or ended the call.
func (r *CDR) StoppedAsFraud() bool {
	return r.Reason == core.EndBlocked && strings.HasPrefix(r.Detail, fraud.DetailPrefix)
}
