package call

import (
	"cmp"
	"log/slog"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/call/callerid"
	"tandem/node/call/verdict"
	"tandem/sip"
)

// maxRedirects limits the number of 3xx Contacts that one call follows.
const maxRedirects = 5

// redirection is a target from the Contact header of a 3xx.
type redirection struct {
	candidate int
	addr      netip.AddrPort
	callee    string
	q         int // q-value in thousandths
}

// redirected handles a 3xx as the gateway's profile says. If it returns false, the 3xx counts as a failure.
func (h *hunt) redirected(now time.Time, t *attempt, res *sip.Response) bool {
	switch h.plan.Candidates[t.candidate].Profile.Redirect {
	case directory.RedirectPass:
		h.count(Failed)
		h.redirects = nil
		h.contacts = res.Headers.List("Contact")
		h.teardown.fail(now, core.EndRejected, res.Status, 23)
		return true
	case directory.RedirectRecurse:
		h.redirects = append(h.redirects, h.namedBy(t, res)...)
		if len(h.redirects) == 0 {
			return h.divert(now, t, res)
		}
		h.proceed(now)
		return true
	}
	return false
}

// divert asks the state machine to route the call to a different number named in a 3xx. That number has not been rated
// yet, and may be forbidden or more expensive than the dialled one. A contact with a short-lived credential cannot do this,
// because the phone's account would pay beyond the credential's limits.
func (h *hunt) divert(now time.Time, t *attempt, res *sip.Response) bool {
	if h.followed >= maxRedirects || h.plan.Candidates[t.candidate].Flow.Credential != "" {
		return false
	}
	sent := callerid.DigitsOf(t.cdr.Callee)
	for _, value := range res.Headers.List("Contact") {
		a, err := sip.ParseAddress(value)
		if err != nil {
			continue
		}
		callee := callerid.Subscriber(a.URI)
		if len(callee) > maxRaw || callerid.DigitsOf(callee) == "" || callerid.DigitsOf(callee) == sent {
			continue
		}
		if h.forks() {
			return h.forward(now, directory.ForwardDeflected, callee)
		}
		h.followed++
		body := &calls.DivertCall{Call: h.id, Epoch: h.epoch, Candidate: t.candidate, Callee: callee}
		h.journal.commit(now, cluster.PriorityExtend, body)
		return true
	}
	return false
}

// diverted continues a call once the cluster has decided whether to follow a SIP redirect (DivertCall). If so, it dials
// the gateways for the new number. If not, it tries the next gateway of the original route.
func (h *hunt) diverted(now time.Time, body *calls.DivertCall, ev committed) {
	if !h.continues(now, ev) {
		return
	}
	h.next = place{candidate: int(body.Candidate) + 1}
	if ev.err != nil || ev.result.Code != core.OK || ev.result.Plan == nil {
		h.note(slog.LevelInfo, "redirect not followed", "callee", body.Callee, "code", ev.result.Code, "why", ev.result.Detail, "err", ev.err)
	} else {
		h.plan.Candidates, h.plan.Ported, h.plan.Identity = ev.result.Plan.Candidates, ev.result.Plan.Ported, ev.result.Plan.Identity
		h.plan.Media, h.plan.MayRecord = ev.result.Plan.Media, ev.result.Plan.MayRecord
		if body.Why != "" {
			h.best, h.forwarded = verdict.Outcome{}, false
		}
	}
	h.proceed(now)
}

// namedBy returns the usable Contacts of a 3xx, highest q-value first. A Contact may change the address but not the
// called number, because only the original number has been rated.
func (h *hunt) namedBy(t *attempt, res *sip.Response) (list []redirection) {
	candidate := &h.plan.Candidates[t.candidate]
	for _, value := range res.Headers.List("Contact") {
		a, err := sip.ParseAddress(value)
		if err != nil || callerid.DigitsOf(a.URI.User) == "" || callerid.DigitsOf(a.URI.User) != callerid.DigitsOf(candidate.Callee) {
			continue
		}
		addr, ok := h.kit.locate(a.URI.String(), res.Source)
		if !ok || h.listener.relay.Check(addr) != nil || !h.kit.cfg.Policy.Reaches(candidate.Gateway, false, addr.Addr().Unmap()) || h.wasTried(t.candidate, addr) {
			continue
		}
		r := redirection{candidate: int(t.candidate), addr: addr, callee: candidate.Callee, q: 1000}
		if q, ok := a.Param("q"); ok {
			n, err := strconv.ParseFloat(q, 64)
			if err != nil || n < 0 || n > 1 {
				continue
			}
			r.q = int(n * 1000)
		}
		list = append(list, r)
	}
	slices.SortStableFunc(list, func(a, b redirection) int { return cmp.Compare(b.q, a.q) })
	left := max(maxRedirects-h.followed-len(h.redirects), 0)
	return list[:min(len(list), left)]
}

// wasTried reports whether an address was already dialled or is queued. This prevents redirect loops.
func (h *hunt) wasTried(candidate uint8, addr netip.AddrPort) bool {
	for _, t := range h.attempts {
		if t.req != nil && t.candidate == candidate && netAddr(t.cdr.Address) == addr {
			return true
		}
	}
	return slices.ContainsFunc(h.redirects, func(r redirection) bool { return r.addr == addr })
}

// followRedirect dials the next queued redirect target and reports whether there was one.
func (h *hunt) followRedirect(now time.Time) bool {
	for len(h.redirects) > 0 {
		r := h.redirects[0]
		h.redirects = h.redirects[1:]
		number, ok := h.number(r.candidate)
		if !ok {
			return false
		}
		h.followed++
		if h.dial(now, dialing{place: place{r.candidate, number}, addr: r.addr, callee: r.callee}) {
			return true
		}
	}
	return false
}
