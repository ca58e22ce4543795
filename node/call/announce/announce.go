// Package announce decides what the parties of a call hear from the switch itself: the reason for a rejection, the
// remaining talk time, local ringback and music on hold. Its results are phrases (see package prompt) and SDP. It plays
// nothing and sends nothing.
//
// # Announcements in a failover
//
//   - The reason for a failure is announced only after the call's rejection or end is committed. The call then has no
//     record and no reservation, so it cannot be connected or charged. If the node dies, its failover target sends the
//     final response (RULES.md, rule 1).
//   - Before a routed call hears the talk time or local ringback, its SDP and its RTP sequence number are committed. A
//     new owner does not repeat the talk time, and dials at once.
//   - The warning before the cut-off is committed with the caller's leg, 300 ms before it starts. A new owner plays the
//     rest of the warning. The announced time is an estimate from the local replica. Only the grant decides when the
//     call ends (RULES.md, rule 3).
//   - Music on hold follows from the committed SDP of the party that holds the call, so it needs no state of its own.
package announce

import (
	"cmp"
	"slices"
	"strconv"
	"sync"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media/codec"
	"tandem/media/prompt"
	"tandem/media/sdp"
	"tandem/node/call/codecs"
)

const (
	// Lead is the pause before an announcement or tone starts. During the pause, the caller can start receiving RTP
	// and the cluster can commit any pending command of the call.
	Lead = 300 * time.Millisecond
	// Longest is the maximum length of an announcement before the answer. If this node dies, another node has 32 s to
	// send the caller its final response, so the announcement must be much shorter than that.
	Longest = 20 * time.Second
	// Endless is the length given to a sound that plays until it is stopped. It exceeds the longest call.
	Endless = 30 * 24 * time.Hour
)

// In tags a voice prompt phrase with the language in which to play it. The language comes from the profile of the
// gateway or phone. If the profile has none, the system's default language is used.
func In(p *directory.Profile, params *core.Params, phrase string) string {
	return prompt.In(cmp.Or(p.Language, params.Language), phrase)
}

// Rejection returns the name of the voice prompt that tells the caller why the call failed. It returns "" if the call
// is rejected without a prompt. No prompt is played when the switch is overloaded or the call's source is unknown.
func Rejection(r core.Refusal) string {
	const ringTimeout = 19 // Q.850: no answer from user
	switch r.Reason {
	case core.EndNoMoney:
		return "no-balance"
	case core.EndBadNumber, core.EndNoRate, core.EndNoRoute:
		return "unknown-number"
	case core.EndOverLimit:
		return "lines-busy"
	case core.EndBlocked, core.EndForbidden, core.EndLocked, core.EndExpired, core.EndDoNotOriginate, core.EndInvalidCaller, core.EndIdentity:
		return "blocked"
	case core.EndOffline:
		return "unreachable"
	case core.EndNoAnswer:
		if r.Q850 != ringTimeout {
			return "unreachable"
		}
	case core.EndRejected, core.EndFailed:
		switch r.Status {
		case 404, 410, 484, 604:
			return "unknown-number"
		case 408, 500, 502, 503, 504:
			return "lines-busy"
		}
	}
	return ""
}

// TalkTime returns the phrase that announces the remaining talk time at the start of a call. A time of ten minutes or
// more is rounded down to whole minutes.
func TalkTime(talk time.Duration) string {
	if talk >= 10*time.Minute {
		talk = talk.Truncate(time.Minute)
	}
	return "time-left,duration:" + strconv.Itoa(int(talk/time.Second))
}

// Warning describes the announcement that tells a caller that the call will soon be cut off. It is replicated with the
// caller's leg, so that a node that takes over the call finishes the announcement instead of repeating it. The zero
// value means that no warning has been played.
type Warning struct {
	At   time.Duration // when the warning starts, counted from the answer
	Left time.Duration // the talk time that it announces
}

// Due returns when to warn a party that the call will be cut off, measured from the answer. Its arguments are the
// maximum talk time and how early to warn. It returns false if the previous warning w is still accurate.
func (w Warning) Due(talk, before time.Duration) (time.Duration, bool) {
	return talk - before, talk > 0 && (w == Warning{} || talk > w.At+w.Left+before)
}

// NewWarning returns the warning that tells a party when the call will be cut off. The arguments are the talk time so
// far and the maximum talk time.
func NewWarning(elapsed, talk time.Duration) Warning {
	return Warning{At: elapsed + Lead, Left: max(talk-elapsed, time.Second).Round(time.Second)}
}

// Phrase returns the list of prompts that tells a party how much talk time is left.
func (w Warning) Phrase() string {
	return "time-warning,duration:" + strconv.Itoa(int(w.Left/time.Second))
}

// Format selects the caller's format for an announcement, preferably one that the callee's profile also allows. Without
// a callee it prefers G.711, which takes the least CPU time.
func Format(formats sdp.Formats, caller, callee *directory.Profile) sdp.Format {
	own := codecs.Allowed(formats, caller)
	if callee != nil {
		return cmp.Or(codecs.Allowed(own, callee)[0], own[0])
	}
	return cmp.Or(own.Find(codec.PCMA), own.Find(codec.PCMU), own[0])
}

// Status returns the status code to send to the caller for a provisional response from the callee. The profiles'
// Ringing setting can convert 183 to 180 or the reverse; the caller's profile takes precedence. A 180 without SDP never
// becomes a 183, because the caller would hear nothing.
func Status(caller, callee *directory.Profile, status int, sdp bool) int {
	switch mode := cmp.Or(caller.Ringing, callee.Ringing); {
	case mode == directory.Ringing180 && status == 183:
		return 180
	case mode == directory.Ringing183 && status == 180 && sdp:
		return 183
	}
	return status
}

// Limits on how many rejected calls may hear an announcement on one node at the same time.
const (
	MaxPerAccount = 10
	MaxPerNode    = 200
)

// Slots limits how many rejected calls may hear an announcement at once. Such calls are free and count towards no other
// limit. Each announcement takes a slot for its full length, even if the caller hangs up early. This also limits how
// quickly media ports are opened and closed.
type Slots struct {
	mu    sync.Mutex // guards taken
	taken []slot
}

type slot struct {
	account string
	until   time.Time
}

// Take reserves a slot for an announcement of the given length, and reports whether a slot was free. The argument
// "room" is the number of additional calls for which the node has free media ports. At most room/4 announcements may
// play at once.
func (s *Slots) Take(account string, now time.Time, length time.Duration, room int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken = slices.DeleteFunc(s.taken, func(t slot) bool { return !t.until.After(now) })
	own := 0
	for _, t := range s.taken {
		if t.account == account {
			own++
		}
	}
	if own >= MaxPerAccount || len(s.taken) >= min(MaxPerNode, room/4) {
		return false
	}
	s.taken = append(s.taken, slot{account, now.Add(max(length, time.Second))})
	return true
}
