package fsm

import (
	"strings"
	"time"

	"tandem/billing"
)

// NoticeType identifies a kind of notice. It has the form "topic.event", such as "call.started".
type NoticeType string

// The notice types. In addition, each [AlarmChange] has a type that consists of "alarm." and the name of the change.
const (
	NoticeCallStarted  NoticeType = "call.started"
	NoticeCallRinging  NoticeType = "call.ringing"
	NoticeCallAnswered NoticeType = "call.answered"
	NoticeCallEnded    NoticeType = "call.ended"      // also sent for a rejected call, which never started
	NoticeBalance      NoticeType = "balance.changed" // a balance changed for a reason other than a call
	NoticeCharge       NoticeType = "charge.booked"   // a call has changed a balance
	NoticePhoneOnline  NoticeType = "phone.online"
	NoticePhoneOffline NoticeType = "phone.offline"
)

// Topics returns the topics that subscribers can choose from.
func Topics() []string { return []string{"call", "balance", "charge", "phone", "alarm"} }

// Topic returns the topic of the notice type, which is one of [Topics].
func (t NoticeType) Topic() string {
	topic, _, _ := strings.Cut(string(t), ".")
	return topic
}

// Notice is an output of Apply that external systems can subscribe to, whereas an [Event] is for the nodes themselves.
// Notices are identical on all replicas and are not part of the state.
type Notice struct {
	Type            NoticeType
	Account         string
	Subject         string // phone number, or the subject of an alarm
	Reason          string // end reason, kind of transfer, or text of an alarm
	Call            CallID
	Caller, Callee  string
	Ingress, Egress string
	CDR             uint64 // serial number
	Duration        time.Duration
	Amount, Balance billing.Amount
	Currency        string
	Alarm           uint64
	Severity        Severity
}

// Notices returns the notices produced by the last applied entry. To avoid allocation, the next Apply overwrites the
// slice.
func (s *State) Notices() []Notice { return s.notices }

func (s *State) notify(n Notice) { s.notices = append(s.notices, n) }

func (s *State) notifyCall(t NoticeType, c *Call) {
	s.notify(Notice{Type: t, Account: c.Account, Call: c.ID, Caller: c.Caller, Callee: c.Callee, Ingress: c.Ingress, Egress: c.gateway()})
}

func (s *State) notifyEnd(r *CDR) {
	if r.Amends != 0 || r.Mode == ModeExternal || r.Aggregate != 0 {
		return
	}
	s.notify(Notice{
		Type: NoticeCallEnded, Account: r.Account, Call: r.Call, Caller: r.Caller, Callee: r.Callee, Ingress: r.Ingress, Egress: r.Egress,
		Reason: r.Reason.String(), CDR: s.Serials().CDR(r.Seq), Duration: r.Duration, Amount: r.Fee, Currency: r.Currency,
	})
}

// notifyBalance emits a notice for one side of a transfer if that side is a customer or carrier account.
func (s *State) notifyBalance(t *Transfer, side book, change billing.Amount) {
	role, account, _ := strings.Cut(side.name, ":")
	if role != "client" && role != "vendor" {
		return
	}
	n := Notice{
		Type: NoticeBalance, Account: account, Reason: t.Kind.String(), Call: t.Call, CDR: s.Serials().CDR(t.CDR),
		Amount: change, Balance: side.balance.Funds, Currency: t.Currency,
	}
	if t.CDR != 0 {
		n.Type = NoticeCharge
	}
	s.notify(n)
}

// notifyPhone emits a notice when a phone gains its first contact or loses its last contact.
func (s *State) notifyPhone(t NoticeType, number string) {
	if last := len(s.notices) - 1; last >= 0 && s.notices[last].Type == NoticePhoneOffline && s.notices[last].Subject == number {
		s.notices = s.notices[:last] // one contact has replaced another
		return
	}
	n := Notice{Type: t, Subject: number}
	if p := s.phones.get(number); p != nil {
		n.Account = p.Account
	}
	s.notify(n)
}

func (s *State) notifyAlarm(change AlarmChange, a *Alarm) {
	s.notify(Notice{Type: NoticeType("alarm." + change.String()), Alarm: a.ID, Severity: a.Cause.Severity, Subject: a.Cause.Subject, Reason: a.Cause.Text})
}
