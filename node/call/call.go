package call

import (
	"log/slog"
	"time"

	"tandem/chaos/plant"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/node/call/carry"
	"tandem/node/call/internal/credit"
	"tandem/node/call/internal/presence"
	"tandem/node/call/internal/saved"
	"tandem/node/call/legid"
	"tandem/sip"
	"tandem/sip/auth"
)

// Call is one call. Only its shard (goroutine) may use it. Events enter through the step method, and all effects leave
// as the actions that step returns. Media sessions are the exception: their methods take effect immediately and never
// block.
//
// A Call consists of parts, such as setup and hunt (route failover). Each part has its own files, state and deadlines.
// A part embeds its Call to reach the shared fields and the other parts.
type Call struct {
	id       core.CallID
	kit      *kit
	listener *Listener
	phase    phase
	epoch    core.Epoch
	plan     calls.Plan
	asks     int // number of our requests that await a reply
	actions  []action

	answeredAt time.Time // when the callee's 200 arrived; billing starts here
	shortened  bool      // the state machine has reduced a grant of this call

	interruption calls.Interruption // the latest interruption, if any; see absence.go
	reports      uint8              // the number of heartbeats that will still list the interruption

	setup    setup
	hunt     hunt
	legs     [2]party
	media    mediaPath
	offers   offerExchange
	credit   credit.Meter
	presence presence.Monitor
	teardown teardown
	journal  journal
	takeover takeover
	steering steering

	announcer announcer
	carry     carry.Call
}

// kit holds the read-only data that all calls of a node share.
type kit struct {
	cfg   *Config
	names legid.Names
	plain *directory.Profile // the empty profile, shared to save memory

	trunks *auth.Trunks

	// Only these parts are written. Each shard has its own kit.
	rules   carry.Engine
	encoder saved.Encoder
	webRTC  bool // see allowsWebRTC
}

// newCall returns a call in its initial state.
func newCall(id core.CallID, k *kit, l *Listener) *Call {
	c := &Call{id: id, kit: k, listener: l}
	c.setup.Call, c.hunt.Call, c.media.Call, c.offers.Call = c, c, c, c
	c.teardown.Call, c.journal.Call, c.takeover.Call, c.steering.Call = c, c, c, c
	c.announcer.Call, c.carry = c, carry.Call{Engine: &k.rules, Owner: c, Plan: &c.plan}
	c.legs = [2]party{{Call: c, side: media.A}, {Call: c, side: media.B}}
	return c
}

// step applies one event to the call and returns the actions that the shard must execute.
func (c *Call) step(now time.Time, ev event) []action {
	c.actions = c.actions[:0]
	c.setup.noteProof(now) // the event may close the media session, which holds a proof
	c.handle(now, ev)
	c.setup.followProof(now)
	c.setup.followRejection(now)
	c.hunt.followOpenLegs(now)
	if c.journal.drained() && c.phase != ending {
		c.hunt.acknowledgeFailures()
	}
	c.media.reportRefusals()
	if c.phase > hunting {
		c.media.Shrink()
	}
	if c.phase == over {
		c.steering.closeStreams()
	}
	for i := range c.legs {
		if err := c.legs[i].Fault(); err != nil {
			c.do(bug{err})
		}
	}
	return c.actions
}

// handle passes an event to the part of the call that it concerns.
func (c *Call) handle(now time.Time, ev event) {
	switch ev := ev.(type) {
	case invite:
		c.setup.open(now, ev)
	case canceled:
		c.carry.ReceiveRequest(ev.cancel)
		c.setup.callerCanceled(now, ev)
	case withdrawn:
		c.carry.ReceiveRequest(ev.cancel)
		c.offers.withdraw(ev)
	case request:
		c.legs[ev.leg].request(now, ev)
	case response:
		c.hunt.response(now, ev)
	case cancelSeen:
		ev.attempt.cancelSeen = true
	case cancelAccepted:
		c.takeover.endLostDialog(ev)
	case reply:
		c.legs[ev.leg].reply(now, ev)
	case unmatched:
		c.hunt.unmatched(now, ev)
	case committed:
		c.journal.committed(now, ev)
	case stored:
		c.teardown.endStored(now)
	case timeUp:
		c.advance(now)
	case mediaEvent:
		c.media.event(now, ev.event)
	case adopted:
		c.adopt(now, ev)
	case bridgedOffer:
		c.offers.offered(now, ev)
	case bridgedAnswer:
		c.offers.answered(now, ev)
	case bridgedCancel:
		c.offers.canceled(ev)
	case faxHeard:
		c.media.switchToFax(now)
	case agentEvent:
		c.steering.heardAgent(now, ev)
	case controlled:
		c.steering.changed(now)
	case endedElsewhere:
		c.teardown.endedElsewhere(now)
	case flush:
		c.steering.markForMove()
		c.journal.flush(now)
		c.setup.proposeProof()
	case orphaned:
		c.takeover.endOrphan(now, ev)
	case moved:
		c.drop()
	case shortened:
		c.shortenGrant()
	case addressMoved:
		c.detourMoved(now, ev.ip)
	case funded:
		c.accountFunded(now, ev.account)
	}
}

// adopt resumes a call that this node has taken over, and carries out the orders in its record.
func (c *Call) adopt(now time.Time, ev adopted) {
	c.takeover.adopt(now, ev)
	if ev.record.Control != nil {
		c.steering.changed(now)
	} else {
		c.steering.follow(now)
	}
	if plant.On(plant.DroppedCall) {
		c.teardown.decide(now, core.EndInternal)
	}
}

func (c *Call) do(a action) { c.actions = append(c.actions, a) }

// sendRequest sends an in-dialog request. The call stays in memory until the response arrives, even if it ends first.
func (c *Call) sendRequest(a ask) {
	c.asks++
	c.do(a)
}

func (c *Call) count(n Counter) { c.do(count{n}) }

func (c *Call) note(level slog.Level, text string, args ...any) {
	c.do(note{level: level, text: text, args: args})
}

// idle reports whether the call has nothing left to wait for, so that the shard can forget it.
func (c *Call) idle() bool {
	return c.phase == over && c.journal.drained() && c.asks == 0 && !c.hunt.dialling() && !c.teardown.pendingBye() &&
		c.announcer.refusal == nil
}

// drop discards a call that has moved to another node, without sending any SIP message (RULES.md, rule 6). The
// exception is a failed call that is playing an announcement: no node takes it over, so drop sends its final response.
func (c *Call) drop() {
	c.announcer.refuse(false)
	c.teardown.keepBye()
	c.steering.leaveStreams()
	c.media.retire()
	c.journal.inflight, c.journal.queue, c.hunt.attempts, c.hunt.unacked, c.asks = nil, nil, nil, nil, 0
	c.legs[media.A].End()
	c.legs[media.B].End()
	c.enter(over)
	c.stopDeadlines()
}

// suspend returns the actions that the shard must execute before the node shuts down. The call continues on another node.
func (c *Call) suspend(now time.Time) []action {
	c.actions = nil
	c.setup.noteProof(now)
	c.steering.leaveStreams()
	c.storeReports()
	return c.actions
}

// storeReports puts the uncommitted facts about a call into the outbox. It must run whenever this node gives up a call that
// has not ended.
func (c *Call) storeReports() {
	c.teardown.keepBye()
	c.setup.storeProof()
}

// params returns the current system parameters.
func (c *Call) params() *core.Params { return c.kit.cfg.Gateways.Params() }

// deny rejects an in-dialog request. The call continues.
func (c *Call) deny(ev request, status int, headers ...sip.Header) {
	c.count(Denied)
	res := ev.req.Response(status, "")
	res.Headers = append(res.Headers, headers...)
	c.do(respond{ev.tx, res})
}

// movable reports whether the call is in a stable state, in which a new owner could take it over without loss.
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
