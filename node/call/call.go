package call

import (
	"log/slog"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/sip"
	"tandem/sip/auth"
)

// phase is how far a call is, as its owner sees it.
type phase uint8

const (
	starting  phase = 1 + iota // StartCall is under way; nothing has been dialled
	hunting                    // candidates are being tried
	answering                  // a 200 is here, AnswerCall is under way
	talking                    // both sides know that they are connected
	ending                     // EndCall is under way
	over                       // only late messages are waited for
)

// Call is one call. It belongs to its shard: step is the only way in, and the actions that
// step returns are the only way out (besides the media sessions, whose methods take effect
// at once and never wait).
//
// The work is done by its parts, each in the files of its name, with its own state and
// deadlines. A part embeds its Call to reach the shared fields and the other parts.
type Call struct {
	id       core.CallID
	kit      *kit
	listener *Listener
	phase    phase
	epoch    core.Epoch
	plan     calls.Plan
	asks     int // requests of ours without a reply
	actions  []action

	setup    setup
	hunt     hunt
	legs     [2]leg
	media    mediaPath
	offers   offerExchange
	credit   credit
	liveness liveness
	teardown teardown
	journal  journal
	takeover takeover
	steering steering
}

// kit is what all calls of a node share. It is read only.
type kit struct {
	cfg   *Config
	names names
	plain *directory.Profile // that asks for nothing

	trunks *auth.Trunks
}

// newCall makes a call in which nothing has happened.
func newCall(id core.CallID, k *kit, l *Listener) *Call {
	c := &Call{id: id, kit: k, listener: l}
	c.setup.Call, c.hunt.Call, c.credit.Call, c.media.Call, c.offers.Call = c, c, c, c, c
	c.liveness.Call, c.teardown.Call, c.journal.Call, c.takeover.Call, c.steering.Call = c, c, c, c, c
	c.legs = [2]leg{{Call: c, side: media.A}, {Call: c, side: media.B}}
	return c
}

// step lets one event happen at now and returns what is to be done about it.
func (c *Call) step(now time.Time, ev event) []action {
	c.actions = nil
	switch ev := ev.(type) {
	case invite:
		unpack(&ev.req.Headers, &ev.req.Body)
		c.setup.open(now, ev)
	case canceled:
		c.setup.callerCanceled(now, ev)
	case withdrawn:
		c.offers.withdraw(ev)
	case request:
		c.legs[ev.leg].request(now, ev)
	case response:
		c.hunt.response(now, ev)
	case cancelAccepted:
		c.takeover.endLostDialog(ev)
	case reply:
		c.legs[ev.leg].reply(now, ev)
	case unmatched:
		c.hunt.unmatched(now, ev)
	case committed:
		c.journal.committed(now, ev)
	case stored:
		c.teardown.endStored(now, ev)
	case timeUp:
		c.advance(now)
	case mediaEvent:
		c.media.event(now, ev.event)
	case adopted:
		c.takeover.adopt(now, ev)
		if ev.record.Control != nil {
			c.steering.changed(now)
		}
	case controlled:
		c.steering.changed(now)
	case endedElsewhere:
		c.teardown.endedElsewhere(now)
	case flush:
		c.journal.flush(now)
	case orphaned:
		c.takeover.endOrphan(now, ev)
	case moved:
		c.drop()
	case shortened:
		c.credit.shorten()
	case funded:
		c.credit.funded(now, ev.account)
	}
	return c.actions
}

func (c *Call) do(a action) { c.actions = append(c.actions, a) }

// sendRequest sends a request inside a dialog. The call stays until its reply has come.
func (c *Call) sendRequest(a ask) {
	c.asks++
	c.do(a)
}

func (c *Call) count(n Counter) { c.do(count{n}) }

func (c *Call) note(level slog.Level, text string, args ...any) {
	c.do(note{level: level, text: text, args: args})
}

// idle reports that nothing is left to wait for: the shard forgets the call.
func (c *Call) idle() bool {
	return c.phase == over && c.journal.drained() && c.asks == 0 && !c.hunt.dialling() && !c.teardown.pendingBye()
}

// drop forgets a call that has another owner now, in silence (RULES.md, rule 6).
func (c *Call) drop() {
	c.media.retire()
	c.stopDeadlines()
	c.journal.inflight, c.journal.queue, c.hunt.attempts, c.asks = nil, nil, nil, 0
	c.legs[media.A].hangup = false
	c.phase = over
}

// params are the system's parameters at this moment.
func (c *Call) params() *core.Params { return c.kit.cfg.Gateways.Params() }

// deny refuses a request inside of a call, which goes on.
func (c *Call) deny(ev request, status int, headers ...sip.Header) {
	c.count(Denied)
	res := ev.req.Response(status, "")
	res.Headers = append(res.Headers, headers...)
	c.do(respond{ev.tx, res})
}

// movable says that a new owner would know as much of the call as this one.
func (c *Call) movable() bool {
	switch c.phase {
	case starting, answering, ending:
		return false
	case hunting:
		return c.hunt.someRing() && c.journal.inflight == nil
	case talking:
		return c.offers.pending == nil
	}
	return true
}
