package call

import (
	"log/slog"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/fsm"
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

// Call is one call and its two legs. It belongs to its shard: step is the only
// way in, and the actions that step returns are the only way out (besides the
// media session, whose methods take effect at once and never wait).
type Call struct {
	id       fsm.CallID
	kit      *kit
	listener *Listener
	phase    phase
	epoch    fsm.Epoch
	plan     fsm.Plan

	// The caller's INVITE.
	invite     sip.InviteState
	tx         *sip.ServerTx // nil: the transaction is not here
	replied    bool          // some response went out
	final      bool          // a final one did
	pass       sip.Headers   // of the INVITE, that a survivor needs as well
	progress   progress      // of 18x
	offer      []byte        // its SDP
	settled18x bool          // it had none, and the answer came with the PRACK of a 18x
	late       bool          // it had none: B's 200 has the offer, the caller's ACK the answer
	arrived    time.Time

	legs      [2]leg
	attempts  []*attempt
	next      place           // where hunting goes on
	seized    int             // candidate at which the cluster has made room for the call
	best      outcome         // best final answer so far
	redirects []redirection   // places that gateways have named
	followed  int             // how many were dialled
	warning   string          // why the INVITE cannot be used (RFC 3261 section 20.43)
	contacts  []string        // of a 3xx that goes on to the caller
	dead      []sip.DialogKey // dialogs of callees that were ended before any had won
	winner    *attempt        // whose 200 is taken
	answer    *sip.Response
	since     time.Time // when the winner's 200 came: the call is charged from there
	stream              // the voice
	secondary []*stream // see streams.go
	relayed   bool      // RTP goes through us
	rings     bool      // counted among the calls that have ports and no answer
	codec     string
	rtp       [2]netip.AddrPort // signalled media addresses, for the CDR

	grant  fsm.Grant
	last   bool // the grant is the last until the account is funded
	cutDue bool // the grant ends while ExtendCall is under way

	inflight *Command  // one command at a time (RULES.md, rule 4)
	queue    []Command // behind it
	end      *fsm.EndCall
	endSince time.Time
	waiting  []respond // go out once the end is committed
	outboxed bool
	early    *request      // a BYE that came while AnswerCall was under way
	wish     fsm.EndReason // a decision that came then
	update   *update
	tells    tells
	watched  time.Time    // since when the sides are watched, see life.go
	words    string       // why it ends, for the CDR
	salt     [16]byte     // of our SRTP keys
	deferred *deferredBye // of the callee
	claimed  path         // of a caller who has not proven it
	probe    probe
	asks     int // requests of ours without a reply

	inherited bool          // it was being set up by another owner, who may have sent INVITEs
	displaced *displacement // nil unless its service address is on no node

	timers  timers
	actions []action
}

// kit is what all calls of a node share. It is read only.
type kit struct {
	cfg   *Config
	names names
	plain *fsm.Profile // that asks for nothing

	trunks *auth.Trunks
}

// leg is what we know of one party once a dialog with it exists.
type leg struct {
	dialog   sip.Dialog
	open     bool   // the dialog is confirmed: it must be ended with a BYE
	acked    bool   // our 2xx was acknowledged; always true for a dialog that we opened
	hangup   bool   // send the BYE as soon as the ACK is here
	closed   bool   // a BYE was sent or received
	sent     []byte // newest SDP sent to it
	version  uint64 // its o= version
	received uint64 // hash of the newest SDP from it; 0: none came
	changed  bool   // since the last commit
	answered uint32 // CSeq of its INVITE that our last 2xx was for; 0: not known
	inAck    uint32 // CSeq of our INVITE whose ACK had the SDP that was sent last
	update   bool   // it takes UPDATE
	timing   timing
	events   uint8        // payload type of its telephone events; 0: none
	tried    [2]uint8     // candidate and number of the attempt that it is
	profile  *fsm.Profile // of its gateway; nil: the ingress's
	source   media.Source
	reason   []sip.Header // of the BYE that waits
	moved    bool         // it has followed a displaced call
	at       sip.Peer     // where the callee is called
	moving   bool         // it is being asked to
	moves    int          // how often it was
	behind   netip.Addr   // who it is, where its messages pass another service address of ours
	device   string       // names the phone's contact that it is; empty: none that is known
	lost     string       // name of its connection that has ended
	missed   bool         // a BYE has found no way to it
	seen     time.Time    // when its newest message came
	asked    int          // questions without an answer, see life.go
}

// newCall makes a call in which nothing has happened.
func newCall(id fsm.CallID, k *kit, l *Listener) *Call {
	return &Call{id: id, kit: k, listener: l}
}

// step lets one event happen at now and returns what is to be done about it.
func (c *Call) step(now time.Time, ev event) []action {
	c.actions = nil
	switch ev := ev.(type) {
	case invite:
		unpack(&ev.req.Headers, &ev.req.Body)
		c.open(now, ev)
	case canceled:
		c.callerCanceled(now, ev)
	case withdrawn:
		c.withdraw(ev)
	case request:
		c.request(now, ev)
	case response:
		c.response(now, ev)
	case reply:
		c.reply(now, ev)
	case unmatched:
		c.unmatched(now, ev)
	case committed:
		c.committed(now, ev)
	case stored:
		c.endStored(now, ev)
	case timeUp:
		c.timeUp(now, ev.timer)
	case mediaEvent:
		c.mediaEvent(now, ev.event)
	case adopted:
		c.adopt(now, ev)
	case endedElsewhere:
		c.endedElsewhere(now)
	case flush:
		c.flush(now)
	case orphaned:
		c.tellLegs(now, ev)
	case moved:
		c.drop()
	case funded:
		c.funded(now, ev.account)
	case hangup:
		c.decide(now, ev.reason)
	}
	return c.actions
}

func (c *Call) do(a action) { c.actions = append(c.actions, a) }

func (c *Call) count(n Counter) { c.do(count{n}) }

func (c *Call) note(level slog.Level, text string, args ...any) {
	c.do(note{level: level, text: text, args: args})
}

// propose commits a command, after the one that is under way.
func (c *Call) propose(class cluster.Priority, body fsm.Body, since, until time.Time) {
	cmd := Command{Priority: class, Body: body, Since: since, Until: until}
	if class == cluster.PriorityStart {
		cmd.Flow = c.invite.Source.Addr.Addr().String()
	}
	if c.inflight != nil {
		c.queue = append(c.queue, cmd)
		return
	}
	c.inflight = &cmd
	c.do(submit{cmd})
}

// committed takes the answer to the command under way and sends the next one.
func (c *Call) committed(now time.Time, ev committed) {
	cmd := c.inflight
	if cmd == nil {
		return
	}
	c.inflight = nil
	switch body := cmd.Body.(type) {
	case *fsm.StartCall:
		c.started(now, body, ev)
	case *fsm.AnswerCall:
		c.answered(now, ev)
	case *fsm.ExtendCall:
		c.extended(now, ev)
	case *fsm.EndCall:
		c.ended(now, body, ev)
	case *fsm.UpdateLegs:
		c.legsKept(now, ev)
	case *fsm.DivertCall:
		c.diverted(now, body, ev)
	case *fsm.SeizeGateway:
		c.seizeDecided(now, body, ev)
	case *fsm.Progress:
		// Not waited for: a lost race or a stale epoch shows at the answer.
	}
	if c.inflight == nil && len(c.queue) > 0 {
		next := c.queue[0]
		c.queue = c.queue[1:]
		c.inflight = &next
		c.do(submit{next})
	}
}

// timeUp handles a timer that has run out. The shard has disarmed it.
func (c *Call) timeUp(now time.Time, t timer) {
	switch t {
	case timerStart:
		c.commitTimedOut(now)
	case timerRing:
		c.ringTimeout(now)
	case timerAnswer:
		c.unanswerable(now)
	case timerAck:
		c.ackMissing(now)
	case timerExtend:
		c.extend(now)
	case timerCut:
		c.cut(now)
	case timerSilence:
		c.grantOver()
	case timerLongest:
		c.count(CutLimit)
		c.decide(now, fsm.EndLimit)
	case timerEnd:
		c.endLate(now)
	case timerSave:
		c.saveAgain(now)
	case timerLiveness:
		c.livenessDue(now)
	case timerTell:
		c.tellNow()
	case timerProbe:
		c.probeDue(now)
	case timerMove:
		c.moveDue(now)
	case timerC:
		c.ringTimeout(now)
	case timerReliable:
		c.tellAgain(now)
	case timerSessionA:
		c.sessionDue(now, media.A)
	case timerSessionB:
		c.sessionDue(now, media.B)
	case timerBye:
		c.hangUpAgain(now)
	case timerLinger:
		c.asks, c.attempts, c.legs[media.A].hangup = 0, nil, false
		c.legs[media.A].missed, c.legs[media.B].missed = false, false
	}
}

// mediaEvent reacts to the media session. Silence alone is only reported: the
// relay raises EventTimeout where the policy says that it ends the call.
func (c *Call) mediaEvent(now time.Time, ev media.Event) {
	switch ev.Kind {
	case media.EventLearned:
		c.learned(now, ev.Side)
	case media.EventSilent:
		c.note(slog.LevelWarn, "no rtp", "leg", ev.Side)
	case media.EventAnySource:
		c.note(slog.LevelWarn, "rtp source believed without proof", "leg", ev.Side)
	case media.EventDigit:
		c.pressed(ev.Side, ev.Digit)
	case media.EventTimeout:
		if c.phase == talking && c.interrupted(now, ev.Side) {
			c.count(MediaTimeouts)
			c.decide(now, fsm.EndMediaTimeout)
		}
	}
}

// idle reports that nothing is left to wait for: the shard forgets the call.
func (c *Call) idle() bool {
	return c.phase == over && c.inflight == nil && len(c.queue) == 0 && c.asks == 0 && !c.dialling() && !c.pendingBye()
}

// dialling reports whether an INVITE of ours may still be answered.
func (c *Call) dialling() bool {
	for _, t := range c.attempts {
		if !t.done {
			return true
		}
	}
	return false
}

// pendingBye reports whether a BYE waits for the caller's ACK, or for its phone.
func (c *Call) pendingBye() bool {
	a := &c.legs[media.A]
	return a.hangup && !a.closed || a.missed || c.legs[media.B].missed
}

// drop forgets a call that has another owner now, in silence (RULES.md, rule 6).
func (c *Call) drop() {
	if c.session != nil && c.phase < over {
		c.free()
		for s := range c.openStreams {
			c.do(retire{s.session})
		}
		c.session, c.secondary = nil, nil
	}
	c.timers = timers{}
	c.queue, c.attempts, c.asks = nil, nil, 0
	c.legs[media.A].hangup = false
	c.inflight = nil
	c.phase = over
}
