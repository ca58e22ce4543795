package call

import (
	"cmp"
	"encoding/binary"
	"errors"
	"log/slog"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/fsm/number"
	"tandem/media"
	"tandem/sip"
)

// place is where hunting goes on: the next address of a candidate.
type place struct{ candidate, address int }

// params are the system's parameters at this moment.
func (c *Call) params() *fsm.Params { return c.kit.cfg.Params() }

// hunt dials the next address of the plan, or ends the call when none is left.
func (c *Call) hunt(now time.Time) {
	if c.followRedirect(now) || c.dialNext(now) {
		for c.forks() && c.phase == hunting && c.dialNext(now) {
		}
		return
	}
	c.failWith(now, c.best)
}

// dialNext dials the next address of the plan, or asks for room there, and reports
// whether there was one.
func (c *Call) dialNext(now time.Time) bool {
	for ; c.next.candidate < len(c.plan.Candidates) && len(c.attempts) < maxAttempts; c.next = (place{candidate: c.next.candidate + 1}) {
		candidate := &c.plan.Candidates[c.next.candidate]
		addrs := c.addresses(candidate)
		if len(addrs) == 0 {
			c.skip(candidate, "unresolved")
			continue
		}
		if c.next.address == 0 && candidate.Contact == "" && !c.mayTurn() {
			break
		}
		if c.next.address == 0 && candidate.Limited && c.next.candidate != c.seized {
			c.seize(now)
			return true
		}
		for c.next.address < len(addrs) {
			number := c.next.address
			c.next.address++
			if c.passOver(candidate, addrs, number) {
				continue
			}
			if c.dial(now, dialing{place: place{c.next.candidate, c.firstNumber() + number}, addr: addrs[number], callee: candidate.Callee}) {
				return true
			}
		}
	}
	return false
}

// dialing is one INVITE to be sent.
type dialing struct {
	place    // its name: candidate, and number within it
	addr     netip.AddrPort
	callee   string
	interval time.Duration // least Session-Expires, from a 422; 0: ours
}

// mayTurn counts the turn from one gateway to another and reports whether there
// may be one more. The first gateway is none.
func (c *Call) mayTurn() bool {
	last := -1
	turns := uint32(0)
	for _, t := range c.attempts {
		if t.req == nil { // never dialled
			continue
		}
		if last >= 0 && int(t.candidate) != last {
			turns++
		}
		last = int(t.candidate)
	}
	return last < 0 || turns < c.params().SwitchLimit
}

// passOver reports that one address of a gateway is down, and that one behind it
// is not.
func (c *Call) passOver(candidate *fsm.Candidate, addrs []netip.AddrPort, number int) bool {
	down := c.kit.cfg.PeerDown
	if down == nil || !down(addrs[number], candidate.Via) {
		return false
	}
	for _, addr := range addrs[number+1:] {
		if !down(addr, candidate.Via) {
			return true
		}
	}
	return false
}

// skip records a candidate that is not tried. Its line has no request.
func (c *Call) skip(candidate *fsm.Candidate, reason string) {
	c.attempts = append(c.attempts, &attempt{done: true, cdr: fsm.Attempt{Gateway: candidate.Gateway, Skipped: reason}})
}

// addresses are the candidate's, or those of its name.
func (c *Call) addresses(candidate *fsm.Candidate) []netip.AddrPort {
	if len(candidate.Addrs) == 0 && candidate.Host != "" && c.kit.cfg.Resolve != nil {
		// The call's own order, so that a survivor finds an address by its number.
		return c.kit.cfg.Resolve(candidate.Host, candidate.Via, binary.BigEndian.Uint64(c.id[:8]))
	}
	addrs := make([]netip.AddrPort, 0, len(candidate.Addrs))
	for _, a := range candidate.Addrs {
		addrs = append(addrs, netAddr(a))
	}
	return addrs
}

// ringTime is how long a candidate may ring.
func (c *Call) ringTime(candidate *fsm.Candidate) time.Duration {
	return cmp.Or(candidate.Ring, c.kit.cfg.Ring, c.params().RingTime)
}

// dial sends the INVITE of a new try. It returns false if it cannot be made.
func (c *Call) dial(now time.Time, d dialing) bool {
	candidate := &c.plan.Candidates[d.candidate]
	// Another try is another peer: nothing is known of it, and it gets keys of its own.
	c.legs[media.B].sent = nil
	c.forgetCallee()
	c.treat(media.B, &candidate.Profile)
	c.know(candidate, d.addr)
	if !c.openMedia(now, candidate) {
		return c.phase != hunting // the call has been ended
	}
	t := &attempt{candidate: uint8(d.candidate), number: uint8(d.address), started: now, interval: d.interval, cdr: fsm.Attempt{
		Gateway: candidate.Gateway, Address: fsmAddr(d.addr), Callee: d.callee, Caller: candidate.Caller,
		Start: now.Sub(c.arrived),
	}}
	if c.session != nil {
		t.heard = c.session.Stats().From[media.B].Packets
	}
	c.anew(now, t)
	req, err := c.inviteTo(t, candidate, d.addr)
	if err != nil {
		c.note(slog.LevelWarn, "invite cannot be made", "gateway", candidate.Gateway, "err", err)
		if o := (outcome{status: 488, cause: 88}); errors.Is(err, media.ErrNoAudio) && o.better(c.best) {
			c.best = o // no codec that both gateways allow
			c.say("no codec that the caller offers (%s first) is allowed at gateway %s and at his own", c.codec, candidate.Gateway)
		}
		t.done, t.cdr.Skipped = true, "invalid"
		c.attempts = append(c.attempts, t)
		return false
	}
	c.proofAhead(candidate.Gateway, d.addr.Addr(), req)
	t.req, t.cdr.CallID = req, req.CallID
	c.attempts = append(c.attempts, t)
	c.count(Attempts)
	c.sendInvite(now, t)
	return true
}

// sendInvite sends the INVITE of an attempt and starts its clocks.
func (c *Call) sendInvite(now time.Time, t *attempt) {
	candidate := &c.plan.Candidates[t.candidate]
	wait := c.ringTime(candidate)
	c.timers.set(timerRing, now.Add(cmp.Or(candidate.Profile.Progress, wait)))
	c.timers.set(timerC, now.Add(c.params().TimerC))
	var resend []time.Duration
	if t.req.Dest.Transport == sip.UDP {
		resend, _ = fsm.ParseResend(candidate.Profile.Resend) // checked when it was set
	}
	first := cmp.Or(candidate.FirstTry, lasts(resend), c.kit.cfg.FirstTry, c.params().FirstResponse)
	c.do(dial{attempt: t, first: min(first, wait), resend: resend})
}

// lasts is how long a gateway has that is invited by a list of pauses: as long again
// after the last one, and then the next gateway gets the call.
func lasts(pauses []time.Duration) (all time.Duration) {
	for i, pause := range pauses {
		all += pause
		if i == len(pauses)-1 {
			all += pause
		}
	}
	return all
}

// number is the name of the next attempt of a candidate beyond its addresses: of a
// redirection, or of an INVITE that is sent again with other headers.
func (c *Call) number(candidate int) (int, bool) {
	next := c.firstNumber() + len(c.addresses(&c.plan.Candidates[candidate]))
	for _, t := range c.attempts {
		if t.req != nil && int(t.candidate) == candidate {
			next = max(next, int(t.number)+1)
		}
	}
	return next, next <= math.MaxUint8 && len(c.attempts) < maxAttempts
}

func (c *Call) inviteTo(t *attempt, candidate *fsm.Candidate, addr netip.AddrPort) (*sip.Request, error) {
	if c.broken(media.B) {
		return nil, errInsecure
	}
	dest := sip.Peer{Transport: transportOf(candidate.Via), Addr: addr}
	route := c.through(candidate, &dest)
	own := c.kit.names.legB(c.id, t.candidate, t.number)
	from, identity := c.present(candidate)
	callee, host, hostPort := userPart(cmp.Or(t.cdr.Callee, candidate.Callee)), hostOf(addr.Addr()), addr.String()
	if candidate.Host != "" && slices.Contains(c.addresses(candidate), addr) { // and not where it has sent us on to
		// Who serves several domains at one address tells them apart by this name.
		hostPort = candidate.Host
		host, _, _ = strings.Cut(hostPort, ":")
	}
	uri := "sip:" + callee + "@" + hostPort
	if ported := c.portedTo(candidate); ported != "" { // RFC 3261 section 19.1.6: as of a tel URI
		uri = "sip:" + callee + ported + "@" + hostPort + ";user=phone"
	}
	uri = c.promised(uri)
	if candidate.Contact != "" {
		uri = candidate.Contact // of a registered phone (RFC 3261 section 16.5)
	}
	spec := sip.InviteSpec{
		URI: uri, Dest: dest,
		From: from, To: "<sip:" + callee + "@" + host + ">",
		CallID: own.callID, FromTag: own.fromTag, Branch: c.kit.names.branch(c.id, t.candidate, t.number, t.turn), CSeq: uint32(t.turn) + 1,
		Contact: c.promised(c.listener.contact(candidate.Profile.OurName, own.contact, dest.Transport)), MaxForwards: c.invite.MaxForwards - 1,
		Pass: append(append(passedOn(c.pass), identity...), c.extensions(t, candidate)...),
	}
	c.legs[media.B].tried = [2]uint8{t.candidate, t.number}
	t.offerless = c.late || t.restored && c.settled18x
	if onlyCanceled := t.restored && c.displaced != nil; !c.late && !onlyCanceled {
		body, err := c.offerTo(candidate)
		if err != nil {
			return nil, err
		}
		spec.ContentType, spec.Body = sdpType, body
	}
	for i := len(candidate.Path) - 1; i >= 0; i-- { // RFC 3327 section 5.5
		spec.Pass = append(sip.Headers{{Name: "Route", Value: "<" + candidate.Path[i] + ">"}}, spec.Pass...)
	}
	if route != "" {
		spec.Pass = append(sip.Headers{{Name: "Route", Value: route}}, spec.Pass...)
	}
	req, err := sip.NewInvite(spec)
	if err == nil && candidate.Contact != "" && route == "" {
		req.Flow = addr // the phone's own connection, if it came by one
	}
	return req, err
}

// hostOf is an address as a URI has it.
func hostOf(ip netip.Addr) string {
	if ip.Is6() {
		return "[" + ip.WithZone("").String() + "]"
	}
	return ip.String()
}

// domain is the host of the caller's addresses towards a gateway: ours, or the gateway's
// own where we have an account, whose address of record is there (RFC 3261 section 8.1.1.3).
func (c *Call) domain(candidate *fsm.Candidate) string {
	if login := c.kit.cfg.Login; login != nil && candidate.Host != "" {
		if _, ok := login(candidate.Gateway); ok {
			host, _, _ := strings.Cut(candidate.Host, ":")
			return host
		}
	}
	return cmp.Or(candidate.Profile.OurName, c.listener.host())
}

// from is the From of leg B.
func from(name, caller, host string) string {
	if caller == "" {
		return `"Anonymous" <sip:anonymous@anonymous.invalid>`
	}
	return quoted(name) + "<sip:" + userPart(caller) + "@" + host + ">"
}

// portedTo is what a gateway is told of a ported number, behind the number, so that it need
// not ask the database again (RFC 4694 section 5).
func (c *Call) portedTo(candidate *fsm.Candidate) (parameters string) {
	if !candidate.Profile.Porting.Or(c.params().RoutePorted) {
		return ""
	}
	if c.plan.Ported.Dipped {
		parameters = ";npdi"
	}
	if rn := c.plan.Ported.Routing; number.Bare(rn) == rn && rn != "" {
		parameters += ";rn=+" + rn
	}
	return parameters
}

// userPart escapes what our number alphabet has beyond RFC 3261's user part.
func userPart(number string) string { return strings.ReplaceAll(number, "#", "%23") }

func transportOf(via string) sip.Transport {
	t, _ := sip.ParseTransport(via)
	return t
}

// cancelAttempt cancels an attempt; a 200 that crosses is ended by accepted.
func (c *Call) cancelAttempt(t *attempt, headers ...sip.Header) {
	if t.done || t.canceled {
		return
	}
	t.canceled = true
	c.timers.stop(timerRing, timerC)
	c.do(cancel{attempt: t, headers: headers})
}

// attemptRecords are the lines of the CDR.
func (c *Call) attemptRecords() []fsm.Attempt {
	records := make([]fsm.Attempt, 0, len(c.attempts))
	for _, t := range c.attempts {
		records = append(records, t.cdr)
	}
	return records
}
