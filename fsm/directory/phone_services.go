package directory

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// PhoneServices holds the settings for calls that a phone does not answer, such as call forwarding. Each target in a
// forwarding list is a number or [Voicemail]. ForwardOrder says in which order the targets are tried.
type PhoneServices struct {
	DoNotDisturb     bool
	ForwardAlways    []string
	ForwardBusy      []string
	ForwardNoAnswer  []string
	ForwardOffline   []string
	ForwardAfter     time.Duration // ringing time before the next target is tried; 0 means 20 s
	ForwardScheduled []string
	ForwardHours     string
	ForwardCalendar  string
	VoicemailTo      []string
	Greeting         string // a sound; empty: the built-in prompt
	NoTransfer       bool
	ForwardOrder     ForwardOrder
}

// ForwardOrder says how the targets of a forwarding list are tried.
type ForwardOrder uint8

// The orders in which forwarding targets can be tried. With ForwardAtRandom and ForwardAllAtOnce, voicemail is tried
// only after all numbers, because voicemail answers at once.
const (
	ForwardInOrder ForwardOrder = iota
	ForwardAtRandom
	ForwardAllAtOnce
)

// ForwardReason says why a call is forwarded. Each value is a reason of the Diversion header (RFC 5806 section 4).
type ForwardReason string

// The reasons for forwarding.
const (
	ForwardAlways      ForwardReason = "unconditional"
	ForwardScheduled   ForwardReason = "time-of-day"
	ForwardUndisturbed ForwardReason = "do-not-disturb"
	ForwardBusy        ForwardReason = "user-busy"
	ForwardNoAnswer    ForwardReason = "no-answer"
	ForwardOffline     ForwardReason = "unavailable"
	ForwardDeflected   ForwardReason = "deflection" // the phone has responded with 302
)

const (
	// Voicemail is the forwarding target that records a message.
	Voicemail = "voicemail"
	// MaxForwardTargets limits the targets in one forwarding list.
	MaxForwardTargets = 5
	// MaxForwardings is how many phones in a row may forward one call.
	MaxForwardings = 5
	// MaxForwardedCalls limits the total number of forwarded calls that one original call can cause.
	MaxForwardedCalls = 25

	defaultForwardAfter = 20 * time.Second
	// longestForward is the ringing timeout for the last target in a forwarding list. It is long, because the forwarded
	// call has its own ringing timeouts and may be forwarded again.
	longestForward = 5 * time.Minute
	// forwardResponse is how long to wait for the first response to a forwarded call. It allows time for committing the
	// new call to the log.
	forwardResponse = 8 * time.Second
)

var (
	forwardTargets = schema.List(core.NumberOrWord(validForwardTarget), MaxForwardTargets)
	forwardOrder   = schema.Enum[ForwardOrder]("in-order", "random", "all").
			Captioned("One after the other", "In random order", "All at once")
)

func validForwardTarget(target string) error {
	if target != Voicemail && validPhoneNumber(target) != nil {
		return fmt.Errorf("%q is not a forwarding target: enter a number, or the word %s", target, Voicemail)
	}
	return nil
}

func (v *PhoneServices) describe(d *schema.Description) {
	d.Group("forwarding and voicemail")
	schema.Add(d, 100, "do_not_disturb", &v.DoNotDisturb, schema.Bool,
		"The phone does not ring. Calls are handled as if the phone were busy").
		Label("Do not disturb")
	schema.Add(d, 101, "forward_always", &v.ForwardAlways, forwardTargets,
		"Forward all calls to these numbers. Enter \"voicemail\" to let the caller leave a message. The phone's "+
			"account pays for forwarded calls").
		Label("Always forward to").Example("442079460001,voicemail")
	schema.Add(d, 102, "forward_busy", &v.ForwardBusy, forwardTargets,
		"Forward calls to these numbers if the phone is busy, declines the call or is set to do not disturb").
		Label("Forward when busy").Example("442079460001,voicemail")
	schema.Add(d, 103, "forward_no_answer", &v.ForwardNoAnswer, forwardTargets,
		"Forward calls to these numbers if the phone rings and nobody answers").
		Label("Forward when unanswered").Example("442079460001,voicemail")
	schema.Add(d, 104, "forward_offline", &v.ForwardOffline, forwardTargets,
		"Forward calls to these numbers if the phone is not registered or cannot be reached").
		Label("Forward when offline").Example("442079460001,voicemail")
	schema.Add(d, 105, "forward_after", &v.ForwardAfter, schema.Duration,
		"How long the phone or a forwarding number rings before the call is forwarded to the next number").
		Label("Ringing time before forwarding").Default("20s")
	schema.Add(d, 106, "forward_scheduled", &v.ForwardScheduled, forwardTargets,
		"Forward all calls to these numbers during the forwarding hours").
		Label("Forward by schedule").Example("442079460001,voicemail")
	schema.Add(d, 107, "forward_hours", &v.ForwardHours, core.LongText,
		"The hours during which scheduled forwarding applies. Enter days and times, or the name of a period in the calendar").
		Label("Forwarding hours").Example("mon-fri 08:00-18:00")
	schema.Add(d, 108, "forward_calendar", &v.ForwardCalendar, core.CalendarRef,
		"The calendar that supplies the time zone, holidays and named periods").
		Label("Calendar for hours").Default("the system time zone, no holidays")
	schema.Add(d, 109, "voicemail_to", &v.VoicemailTo, core.MailRecipients,
		"Mail each voice message to these addresses, as a WAV file").
		Label("Voicemail addresses").Example("alice@example.com")
	schema.Add(d, 110, "voicemail_greeting", &v.Greeting, core.NameText,
		"The name of the sound that callers hear before they leave a message").
		Label("Voicemail greeting").Example("alice").Default("the built-in greeting")
	schema.Add(d, 111, "no_transfer", &v.NoTransfer, schema.Bool,
		"Reject the phone's requests to transfer a call (SIP REFER)").
		Label("Block call transfers")
	schema.Add(d, 112, "forward_order", &v.ForwardOrder, forwardOrder,
		"The order in which the numbers of a forwarding list are called. The value \"all\" rings them together, and"+
			" the first to answer gets the call. With the values \"random\" and \"all\", voicemail is tried last").
		Label("Forwarding order").Default("in-order")
}

// checkServices rejects forwarding settings that cannot work together.
func (s *State) checkServices(v *PhoneServices) core.Outcome {
	all := slices.Concat(v.ForwardAlways, v.ForwardBusy, v.ForwardNoAnswer, v.ForwardOffline, v.ForwardScheduled)
	switch {
	case slices.Contains(all, Voicemail) && len(v.VoicemailTo) == 0:
		return core.Invalidf("voicemail_to", "enter a mail address, because calls are forwarded to voicemail")
	case v.ForwardAfter != 0 && (v.ForwardAfter < time.Second || v.ForwardAfter > 2*time.Minute):
		return core.Invalidf("forward_after", "must be between 1s and 2m")
	case v.ForwardHours != "":
		return s.rates.CheckHours(v.ForwardCalendar, v.ForwardHours)
	case len(v.ForwardScheduled) > 0:
		return core.Invalidf("forward_hours", "enter the hours during which calls are forwarded by schedule")
	}
	return core.Outcome{}
}

// Targets returns the phone's forwarding targets for the given condition, such as busy or no answer.
func (v *PhoneServices) Targets(why ForwardReason) []string {
	switch why {
	case ForwardAlways:
		return v.ForwardAlways
	case ForwardScheduled:
		return v.ForwardScheduled
	case ForwardBusy, ForwardUndisturbed:
		return v.ForwardBusy
	case ForwardNoAnswer:
		return v.ForwardNoAnswer
	case ForwardOffline:
		return v.ForwardOffline
	}
	return nil
}

// ForwardsLater describes how a call may be forwarded if the phone is busy, is offline or does not answer. It returns
// the length of the longest list of forwarding targets, and how long the phone rings before the call is forwarded. The
// ringing time is zero if forwarding on no answer is not configured.
func (v *PhoneServices) ForwardsLater() (targets int, ring time.Duration) {
	if len(v.ForwardNoAnswer) > 0 {
		ring = cmp.Or(v.ForwardAfter, defaultForwardAfter)
	}
	return max(len(v.ForwardNoAnswer), len(v.ForwardBusy), len(v.ForwardOffline)), ring
}

// NotRinging returns the reason why a new call is forwarded or rejected without ringing the phone. It returns "" if the
// phone rings.
func (s *State) NotRinging(p *Phone) ForwardReason {
	switch {
	case len(p.ForwardAlways) > 0:
		return ForwardAlways
	case len(p.ForwardScheduled) > 0 && s.rates.InHours(p.ForwardCalendar, p.ForwardHours, s.env.Now):
		return ForwardScheduled
	case p.DoNotDisturb:
		return ForwardUndisturbed
	case p.MaxIn > 0 && p.LiveIn >= p.MaxIn, p.Full():
		return ForwardBusy
	case len(s.Reachable(p.Number)) == 0:
		return ForwardOffline
	}
	return ""
}

// Forwarding yields a phone's forwarding targets with their routes, in the order in which a call tries them. If the
// phone uses random order, the call's ID is the seed. If the phone rings all targets at once, voicemail is left out.
// Each route then has Egress.Forwards set, so that the call can still go to voicemail if nobody answers.
func (p *Phone) Forwarding(call core.CallID, why ForwardReason, targets []string) iter.Seq2[string, *Egress] {
	numbers := slices.DeleteFunc(slices.Clone(targets), func(target string) bool { return target == Voicemail })
	voicemail, together := len(numbers) < len(targets), p.ForwardOrder == ForwardAllAtOnce && len(numbers) > 1
	if p.ForwardOrder == ForwardAtRandom {
		number.Shuffle(numbers, number.Seed(call[:], "forwarding"))
	}
	if p.ForwardOrder != ForwardInOrder {
		targets = numbers
		if voicemail && !together {
			targets = append(targets, Voicemail)
		}
	}
	return func(yield func(string, *Egress) bool) {
		for i, target := range targets {
			to := &Egress{
				Gateway: core.PhoneID(p.Number), Phone: p.Number, Via: "udp", Media: MediaMustOn, Profile: ForwardingProfile(false),
				Forward: why, Together: together, Forwards: together && voicemail,
				Ring: cmp.Or(p.ForwardAfter, defaultForwardAfter), FirstTry: forwardResponse,
			}
			if !to.Forwards && (together || i == len(targets)-1) {
				to.Ring = longestForward
			}
			if !yield(target, to) {
				return
			}
		}
	}
}

// ForwardingProfile returns the SIP profile used for call forwarding. To forward a call, the switch sends an INVITE to
// itself, which starts a second call. This internal leg passes the caller's identity on unchanged.
func ForwardingProfile(noTranscoding bool) Profile {
	return Profile{Trusted: true, Diversion: true, Timer: SupportOff, Reliable: SupportOff, NoTranscoding: noTranscoding}
}

// MayTransfer reports whether a phone or mapping gateway may transfer calls, and returns the account that pays for its
// transfers. The argument side is the ID of a mapping gateway or phone (see [core.PhoneID]).
func (s *State) MayTransfer(side string) (account string, ok bool) {
	if g, p := s.Device(side); p != nil {
		return p.Account, !p.NoTransfer
	} else if g != nil {
		return g.Account, g.AllowTransfer
	}
	return "", false
}
