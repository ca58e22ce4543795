package call

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/node/call/callerid"
	"tandem/node/call/internal/presence"
	"tandem/node/call/internal/saved"
	"tandem/node/call/stream"
)

// A voice agent is a callee without a dialog. If a menu or a transfer has dialled it, its call has no caller either, and the
// agent talks to the party of the bridged call.

// outlets holds the connections that carry a call's audio to other servers. Most calls have none.
type outlets struct {
	agent   *stream.Stream // nil unless a voice agent is being called or is connected
	started bool           // the agent takes part in the call
	seated  bool           // leg B is the agent, although the vacant leg is A
	// farewell is the end of the agent's stream, if it came while the agent's transfer was ringing.
	farewell *agentEvent
	copies   []copier
	copied   bool // the copies have been started
}

// launch is the action that runs a stream in a goroutine of its own.
type launch struct{ run func(context.Context) }

// agentEvent comes from the stream to a voice agent.
type agentEvent struct {
	from  *stream.Stream
	event stream.Event
}

func (st *steering) needStreams() *outlets {
	st.streams = cmp.Or(st.streams, &outlets{})
	return st.streams
}

// agent returns the stream of the voice agent that takes part in the call, or nil.
func (st *steering) agent() *stream.Stream {
	if st.streams == nil || !st.streams.started {
		return nil
	}
	return st.streams.agent
}

// agentTalks reports whether the caller hears a voice agent.
func (st *steering) agentTalks() bool { return st.agent() != nil && st.streams.farewell == nil }

// openAgent creates the stream to the voice agent of a route.
func (st *steering) openAgent(route *calls.Candidate) (s *stream.Stream) {
	control, call := st.listener.control, st.Call
	cfg := st.streamConfig(route.Gateway, route.URL, route.FirstTry)
	cfg.Agent, cfg.Notify = true, func(ev stream.Event) {
		control.countStream(ev)
		post := func(bool) {
			control.shard(call.id).post(item{id: call.id, call: call, ev: agentEvent{s, ev}, sure: true})
		}
		if ev.Kind == stream.HungUp {
			control.cfg.Host.Confirm(post) // the agent may just have transferred the call through another node
		} else {
			post(true)
		}
	}
	s = stream.New(cfg)
	st.needStreams().agent = s
	return s
}

// streamConfig describes the call's stream to a gateway. Every owner of the call derives the same ID.
func (st *steering) streamConfig(gateway, url string, timeout time.Duration) stream.Config {
	cfg, id := st.kit.cfg, sha256.Sum256(append(st.id[:], gateway...))
	out := stream.Config{URL: url, ID: "MZ" + hex.EncodeToString(id[:16]), Timeout: st.connectTime(timeout), Dial: cfg.Dial, Logger: cfg.Logger}
	if g, _ := cfg.Records.RoutingGateway(gateway); g.Login.Password != "" {
		var err error
		if out.Secret, err = cfg.Vault.Open(gateway, g.Login.Password); err != nil {
			st.note(slog.LevelError, "cannot decrypt a gateway's password", "gateway", gateway, "err", err)
		}
	}
	return out
}

// streamStart describes an answered call to a server.
func (st *steering) streamStart(rec *calls.Call) stream.Start {
	return stream.Start{
		Call: idText(st.id), Account: rec.Account, From: rec.Caller, To: rec.Callee,
		Answered: st.answeredAt, Epoch: uint64(st.epoch), Resumed: !st.presence.Facts().Adopted.IsZero(),
	}
}

// anonymous replaces a caller number that a server must not learn.
const anonymous = "anonymous"

// discloses reports whether a gateway with the given profile may learn the caller number of a call, as it would from an INVITE.
func discloses(p *directory.Profile, rec *calls.Call) bool {
	r, err := saved.ReadInvite(rec.Invite)
	private := err != nil || callerid.ReadIdentity(r.Invite.From, r.Invite.To, r.Pass).Private
	return p.Trusted || p.Privacy == directory.PrivacyPass || !p.Hides(private)
}

func (c *Control) countStream(ev stream.Event) {
	switch ev.Kind {
	case stream.Connected:
		c.stats.add(AudioConnections)
	case stream.Interrupted, stream.Failed:
		c.stats.add(AudioFailures)
	case stream.Overflowed:
		c.stats.add(AgentOverflows)
	}
}

// seatAgent marks leg B as a voice agent in a call that has no caller.
func (st *steering) seatAgent(now time.Time) {
	st.needStreams().seated = true
	b := &st.legs[media.B]
	if !b.Ended() {
		b.End()
	}
	b.confirm()
	b.markMoved()
	st.presence.Note(now, media.B, presence.Released)
}

// agentIsJoined reports whether an attended transfer has released the caller of a voice agent, although this node has not yet
// rebuilt the call. It reports false while a REFER waits for its response.
func (st *steering) agentIsJoined(rec *calls.Call) bool {
	k := rec.Controlled()
	return k.Service == calls.ServiceAgent && k.Vacant == calls.LegA && (st.streams == nil || !st.streams.seated) &&
		(st.orders == nil || len(st.orders.referring) == 0)
}

// followAgent connects the voice agent of an answered call, also after a node failover, and releases it after a transfer.
func (st *steering) followAgent(now time.Time, rec *calls.Call) {
	k := rec.Controlled()
	switch {
	case k.Service != calls.ServiceAgent:
		if agent := st.agent(); agent != nil {
			agent.Close()
			st.streams.agent = nil
		}
		return
	case st.needStreams().farewell != nil:
		ev := *st.streams.farewell
		ev.event.Since = now // the caller has listened to the ringing since
		st.heardAgent(now, ev)
		return
	case st.media.Session() == nil || st.streams.started:
		return
	}
	route, start := &rec.Candidates[rec.Candidate], st.streamStart(rec)
	if st.streams.agent == nil {
		st.do(launch{st.openAgent(route).Run}) // it runs after this step, and so after Start
	}
	start.From, start.To = route.Caller, route.Callee
	if !discloses(&route.Profile, rec) {
		start.From = anonymous
	}
	if k.Peer != (core.CallID{}) { // the agent transfers or hangs up the call that has the party
		start.Call = idText(k.Peer)
	}
	st.streams.started = true
	st.streams.agent.Start(start)
	st.media.Session().Connect(st.streams.agent)
}

// heardAgent handles an event of the stream to a voice agent.
func (st *steering) heardAgent(now time.Time, ev agentEvent) {
	if t := st.hunt.current(); t != nil && t.agent == ev.from {
		st.hunt.agentResponded(now, t, ev.event)
		return
	}
	if st.phase != talking || ev.from != st.agent() {
		return
	}
	end := &calls.EndCall{How: calls.EndDecision, Reason: core.EndNormal, By: core.ByCallee}
	switch rec, _ := st.kit.cfg.Records.Call(st.id); {
	case ev.event.Kind == stream.Interrupted:
		st.note(slog.LevelInfo, "connecting to the voice agent again", "err", ev.event.Err)
	case ev.event.Kind != stream.HungUp && ev.event.Kind != stream.Failed:
	case rec.Controlled().Service != calls.ServiceAgent: // a transfer has just released the agent
	case rec.Control.Pending != core.CallID{} && rec.Control.Keep == core.ByCaller:
		if st.streams.farewell == nil { // the caller waits for the outcome of the agent's transfer
			st.streams.farewell = &ev
			st.follow(now)
		}
	case st.partnerIsTransferred(&rec):
		st.streams.farewell = cmp.Or(st.streams.farewell, &ev)
		st.followAt.set(now.Add(farewellPoll))
	case ev.event.Kind == stream.HungUp:
		st.teardown.finish(now, end, ev.event.Since)
	default:
		end.Reason, end.By = core.EndMediaTimeout, core.ByServer
		end.Detail = clipped("the connection to the voice agent was lost: " + ev.event.Err.Error())
		st.teardown.finish(now, end, ev.event.Since)
	}
}

// farewellPoll is how often an agent's own call checks a transfer of the bridged call, whose failure sends it no event.
const farewellPoll = 200 * time.Millisecond

// partnerIsTransferred reports whether the call that is bridged to this call waits for the answer to a transfer.
func (st *steering) partnerIsTransferred(rec *calls.Call) bool {
	partner, ok := st.kit.cfg.Records.Call(rec.Control.Peer)
	k := partner.Controlled()
	return ok && k.Peer == st.id && k.Pending != core.CallID{} && k.Pending != st.id
}

// passKey sends a key press to the call's voice agent, and reports whether the call has one.
func (st *steering) passKey(d media.Digit) bool {
	agent := st.agent()
	if agent != nil {
		agent.Press(d.Key)
	}
	return agent != nil
}

// closeStreams tells the call's voice agent and the receivers of its copies that the call has ended.
func (st *steering) closeStreams() { st.endStreams(copier.Close) }

// leaveStreams gives up the streams of a call that another node continues.
func (st *steering) leaveStreams() { st.endStreams(copier.Leave) }

func (st *steering) endStreams(end func(copier)) {
	if st.streams == nil {
		return
	}
	if st.streams.agent != nil {
		end(st.streams.agent)
	}
	for _, c := range st.streams.copies {
		end(c)
	}
	st.streams.agent, st.streams.copies = nil, nil
}
