package call

import (
	"cmp"
	"log/slog"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/call/internal/presence"
	"tandem/node/call/leg"
	"tandem/sip"
)

// This file describes the call to its presence.Monitor, and performs the monitor's steps.

func (c *Call) presenceView(now time.Time) presence.View {
	session, host := c.media.Session(), c.kit.cfg.Host
	v := presence.View{
		Now: now, Talking: c.phase == talking, Relayed: session != nil, DetourFailed: c.legs[media.B].detourFailed(),
		LastRTP: c.media.lastRTP(), Stagger: spread(c.id),
		CheckAfter: c.params().LivenessCheck, Serving: host.Serving(), ServedFor: host.ServedFor(), Arrival: c.listener.arrival(now),
	}
	for i := range c.legs {
		l := &c.legs[i]
		v.Parties[i] = presence.Party{
			FirstMedia: l.firstMedia(), LastMedia: l.lastMedia(), Ended: l.Ended(), Acked: l.Acked(), Busy: l.Busy(), MayOffer: l.mayOffer(),
			Vacant: l.vacant(), Internal: l.internal(), Fax: l.remote().Opaque, Missing: session != nil && session.Missing(l.side),
			Connection: l.at.Transport.Stream() && !l.vacant() || l.detourFailed(),
			Trunk:      l.Dialog().Transport.Stream() && l.Device() == "" && c.takeover.displaced == nil,
		}
	}
	return v
}

// findings returns what the monitor concludes about a call that has moved. For other calls, it saves the cost of a view.
func (c *Call) findings(now time.Time) presence.Findings {
	if c.presence.Facts().Adopted.IsZero() {
		return presence.Findings{}
	}
	return c.presence.Assess(new(c.presenceView(now)))
}

// resumedAfter returns the talk time at which an outage of an adopted call has ended, or 0 if there was no outage.
func (c *Call) resumedAfter(f *presence.Findings) time.Duration {
	if f.Resumed.IsZero() {
		return 0
	}
	return f.Resumed.Sub(c.answeredAt)
}

// presenceDue returns when the monitor must run next. A call that ends is not probed any more. Nor is the call of a voice
// agent without a caller, which ends with its stream or with the bridged call.
func (c *Call) presenceDue() time.Time {
	if c.phase >= ending || c.legs[media.A].vacant() && c.legs[media.B].vacant() {
		return time.Time{}
	}
	return c.presence.Due()
}

func (c *Call) advancePresence(now time.Time) {
	if due := c.presenceDue(); due.IsZero() || due.After(now) {
		return
	}
	v := c.presenceView(now)
	v.Held = c.legs[media.A].held() || c.legs[media.B].held() // too costly for every view, because it parses the SDP
	c.followPresence(now, c.presence.Tick(&v))
}

// followPresence performs a step of the monitor.
func (c *Call) followPresence(now time.Time, step presence.Step) {
	for side, probe := range step.Probes {
		c.legs[side].sendProbe(probe)
	}
	switch {
	case step.End == presence.NoEnd, c.phase != talking: // the reply to a probe can arrive after the call has ended
	case step.End == presence.HungUp:
		c.teardown.gone(now, step.Side)
	default:
		c.teardown.reap(now, step.End, &c.legs[step.Side])
	}
}

func (l *party) sendProbe(probe presence.Probe) {
	switch probe {
	case presence.NoProbe:
	case presence.Reinvite:
		l.begin(leg.Refresh, sip.INVITE, nil)
	default:
		timeout := cmp.Or(l.responseTimeout(), presence.Timeout)
		l.sendRequest(ask{leg: l.side, to: forProbe, probe: probe, req: l.Request(sip.OPTIONS), timeout: timeout})
	}
}

// reap ends a call whose party has left without a BYE. The rate at which such calls are ended is limited (see pace.Reaper). If
// that limit is reached, the call stays up and is probed again later.
func (td *teardown) reap(now time.Time, why presence.End, l *party) {
	if wait := td.listener.control.askReaper(now); wait > 0 {
		td.presence.Postpone(why, now.Add(wait))
		return
	}
	end := &calls.EndCall{How: calls.EndDecision, Reason: core.EndReaped, By: core.ByCaller + core.Party(l.side)}
	switch why {
	case presence.Dead:
		td.count(Reaped)
		td.decide(now, core.EndReaped)
		return
	case presence.Missed:
		td.count(Reaped)
		l.End()
	default:
		td.note(slog.LevelInfo, "a party stopped responding", "leg", l.side, "since", now.Sub(later(l.lastHeard(), td.answeredAt)).Round(time.Second))
		td.count(Vanished)
		end.Detail = "the " + partyName(l.side) + " stopped sending RTP and SIP, and did not answer three probes"
	}
	if why != presence.Vanished {
		end.Seen = seenGone(l.side)
	}
	td.offers.abort()
	td.finish(now, end, now)
}

// askReaper returns how long to wait before ending a call that seems dead. It returns 0 if the call may be ended now.
func (c *Control) askReaper(now time.Time) time.Duration {
	dryRun := c.cfg.Policy.ReaperDryRun()
	if dryRun {
		c.stats.add(ReapSkipped)
	}
	return c.reaper.Ask(now, dryRun)
}

// requestEvent returns the event that stands for a party's request.
func requestEvent(m sip.Method) presence.Event {
	switch m {
	case sip.BYE:
		return presence.Bye
	case sip.ACK:
		return presence.Ack
	case sip.PRACK:
		return presence.Prack
	}
	return presence.Request
}

// spread returns a delay derived from the call ID, so that calls adopted together do not all send their requests at once.
func spread(id core.CallID) time.Duration {
	return time.Duration(uint(id[2])<<8|uint(id[3])) * presence.Spread / (1 << 16)
}
