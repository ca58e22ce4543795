package calls

import (
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
)

// Recording says whether a call is recorded. The zero value means that the call will not be recorded, whichever gateway
// or phone answers it.
type Recording struct {
	Possible bool // at least one candidate would be recorded or copied, so the relay must be able to read the media
	On       bool // the call is recorded; final once the call is answered
	Announce Legs // the parties that are told about the recording
	// Copies names the routing gateways that receive a copy of the audio, separated by spaces. It is final once the call is
	// answered.
	Copies string
}

// maxCopies limits Recording.Copies. Each party's device and account can name one gateway.
const maxCopies = 4

// Captures reports whether the call is recorded or copied.
func (r *Recording) Captures() bool { return r.On || r.Copies != "" }

// Fields implements [core.Encodable].
func (r *Recording) Fields(c *wire.Codec) {
	c.Bool(&r.Possible)
	c.Bool(&r.On)
	wire.Enum(c, &r.Announce, bothLegs)
	x := c.Extra()
	wire.Add(&x, 1, &r.Copies, func(c *wire.Codec, v *string) { c.String(v, maxCopies*(core.MaxName+1)) })
	x.End()
}

// selected reports whether the call is among the percentage of calls (r.Percent) that are recorded. The choice depends
// only on the call's ID.
func (c *Call) selected(r core.Recording) bool {
	return r.Percent > 0 && number.Seed(c.ID[:], "recording")>>16%100 < uint64(r.Percent) // the low bits of FNV are weak
}

// planRecording applies the recording settings of the cluster, the caller's gateway and the caller's account to a new
// call. If these settings or any candidate's settings select the call for recording, its media must use the relay.
func (s *domains) planRecording(c *Call) {
	caller := s.env.Params.Recording.Or(c.Profile.Recording)
	if a := s.ledger.FindAccount(c.Account); a != nil {
		caller = caller.Or(a.Recording)
	}
	widest := caller
	for i := range c.Candidates {
		widest = widest.Or(s.recordingOf(&c.Candidates[i]))
	}
	if c.selected(widest) || widest.CopyTo != "" {
		c.Recording.Possible, c.MediaMode = true, directory.MediaMustOn
		c.Recording.add(c.selected(caller), caller)
	}
}

// startRecording is called when a call is answered. It applies the recording settings of the gateway or phone that has
// answered, in addition to the recording settings of the caller's side.
func (s *domains) startRecording(c *Call) {
	if !c.Recording.Possible {
		return
	}
	callee := s.recordingOf(c.candidate())
	if c.Recording.add(c.selected(callee), callee); !c.Recording.Captures() || c.Emergency() {
		c.Recording.Announce = 0 // an announcement must not delay an emergency call
	}
}

func (r *Recording) add(on bool, settings core.Recording) {
	r.On, r.Announce = r.On || on, r.Announce|Legs(settings.Announce)
	for gateway := range strings.FieldsSeq(settings.CopyTo) {
		if known := strings.Fields(r.Copies); len(known) < maxCopies && !slices.Contains(known, gateway) {
			r.Copies = strings.Join(append(known, gateway), " ")
		}
	}
}

// recordingOf returns the recording settings of a candidate. For a phone, they are combined with the recording settings
// of the phone's account.
func (s *domains) recordingOf(to *Candidate) core.Recording {
	if to.Phone != "" {
		if p := s.directory.FindPhone(to.Phone); p != nil {
			if a := s.ledger.FindAccount(p.Account); a != nil {
				return to.Profile.Recording.Or(a.Recording)
			}
		}
	}
	return to.Profile.Recording
}

// NoticeTime returns when the party on one leg of an answered call begins to hear the recording announcement, or 0 if it
// hears none. That is the answer if the call's own recording is announced to the leg. Otherwise it is the moment at which
// the party is bridged to a recorded call, in place of a leg to which that recording is announced.
func (s *State) NoticeTime(id core.CallID, leg Legs) core.Time {
	c := s.live.Get(id)
	switch {
	case c == nil || c.Answered == 0:
		return 0
	case c.Recording.Captures() && c.Recording.Announce&leg != 0:
		return c.Answered
	}
	peer, entry := s.beyond(c, leg)
	if c.Controlled().Vacant != bothLegs&^leg || peer == nil || c.Emergency() || peer.Emergency() {
		return 0
	}
	joined := max(c.Answered, peer.Answered, c.Control.Joined)
	for range 4 * maxChain { // the voice can pass through forwardings and further bridges
		if peer.Recording.Captures() && peer.Controlled().Settled == 0 && peer.Recording.Announce&entry != 0 {
			return joined
		}
		if peer, entry = s.beyond(peer, entry); peer == nil {
			break
		}
	}
	return 0
}

// beyond follows the voice that enters a call on the given leg. It returns the next answered call that the voice enters, if
// any, and the leg on which it does so.
func (s *State) beyond(c *Call, entry Legs) (next *Call, nextEntry Legs) {
	switch k, exit := c.Controlled(), bothLegs&^entry; {
	case k.Vacant == exit:
		if next = s.live.Get(k.Peer); next == nil || next.Controlled().Peer != c.ID {
			return nil, 0
		}
		nextEntry = next.Control.Vacant
	case exit == LegA:
		next, nextEntry = s.live.Get(c.Forwarded), LegB
	case len(c.Forwards) == 1:
		next, nextEntry = s.live.Get(c.Forwards[0]), LegA
	}
	if next == nil || next.Answered == 0 {
		return nil, 0
	}
	return next, nextEntry
}
