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
	"tandem/sip"
)

// maxRedirects bounds the Contacts of redirections that one call follows.
const maxRedirects = 5

// redirection is a place that a gateway has named.
type redirection struct {
	candidate int
	addr      netip.AddrPort
	callee    string
	q         int // thousandths
}

// redirected takes a 3xx by the gateway's profile. It reports whether it has dealt
// with it; if not, the gateway has failed.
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

// divert asks the state machine for the way to another number that a gateway has named:
// it was not rated, may be forbidden, or cost more than the one that was dialled.
func (h *hunt) divert(now time.Time, t *attempt, res *sip.Response) bool {
	if h.followed >= maxRedirects {
		return false
	}
	sent := digitsOf(t.cdr.Callee)
	for _, value := range res.Headers.List("Contact") {
		a, err := sip.ParseAddress(value)
		if err != nil {
			continue
		}
		callee := subscriber(a.URI)
		if len(callee) > maxRaw || digitsOf(callee) == "" || digitsOf(callee) == sent {
			continue
		}
		h.followed++
		body := &calls.DivertCall{Call: h.id, Epoch: h.epoch, Candidate: t.candidate, Callee: callee}
		h.journal.commit(now, cluster.PriorityExtend, body)
		return true
	}
	return false
}

// diverted goes on at the gateways of the other number, or, where the call may not go
// there, as after any failure of the one that has named it.
func (h *hunt) diverted(now time.Time, body *calls.DivertCall, ev committed) {
	if h.phase != hunting {
		return
	}
	h.next = place{candidate: int(body.Candidate) + 1}
	switch {
	case ev.err == nil && ev.result.Code == core.StaleEpoch:
		h.drop()
		return
	case ev.err != nil || ev.result.Code != core.OK || ev.result.Plan == nil:
		h.note(slog.LevelInfo, "redirection is not followed", "callee", body.Callee, "code", ev.result.Code, "why", ev.result.Detail, "err", ev.err)
	default:
		h.plan.Candidates, h.plan.Ported = ev.result.Plan.Candidates, ev.result.Plan.Ported
	}
	h.proceed(now)
}

// namedBy reads the Contacts of a 3xx, best first. A gateway may say where it wants
// the call, and not whom: the number was rated, and another one was not.
func (h *hunt) namedBy(t *attempt, res *sip.Response) (list []redirection) {
	candidate := &h.plan.Candidates[t.candidate]
	for _, value := range res.Headers.List("Contact") {
		a, err := sip.ParseAddress(value)
		if err != nil || digitsOf(a.URI.User) == "" || digitsOf(a.URI.User) != digitsOf(candidate.Callee) {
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

// wasTried reports a place where the call has been, so that two gateways cannot
// send it to and fro.
func (h *hunt) wasTried(candidate uint8, addr netip.AddrPort) bool {
	for _, t := range h.attempts {
		if t.req != nil && t.candidate == candidate && netAddr(t.cdr.Address) == addr {
			return true
		}
	}
	return slices.ContainsFunc(h.redirects, func(r redirection) bool { return r.addr == addr })
}

// followRedirect dials the best place that a gateway has named.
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
