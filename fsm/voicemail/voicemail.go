// Package voicemail owns the voice messages that have not been mailed yet. The node that serves a call stores the audio
// in parts with [Record] while the caller speaks, so a message survives the death of that node. After the call has
// ended, the leader mails the message and removes it with [Mail]. The package does not decode audio and sends nothing.
//
// A part is 2 s long, and the last part is committed before the call ends. A message is removed only after a mail
// server has accepted it, or after three days.
package voicemail

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
)

// Limits on the voicemail messages that have not been mailed yet. Every node keeps these messages in memory.
const (
	// Longest is the maximum length of a message.
	Longest = 2 * time.Minute
	// MaxPart is the maximum size in bytes of one part of a message.
	MaxPart = 160 << 10
	// Lease is how long a node that has claimed a message has the exclusive right to mail it. It is also the delay
	// before the first retry.
	Lease = time.Minute
	// Lifetime is how long a message is retried before it is dropped.
	Lifetime = 72 * time.Hour

	maxParts    = 256
	maxSize     = 2 << 20  // bytes of one message; G.711 needs half of it
	maxAllSizes = 64 << 20 // about two hours of G.711
	maxMessages = 2000
	maxOfPhone  = 20
	// The total size and the total number of voice messages are limited. One account may use 1/8 of each limit. A
	// reseller and all its customers together may use 1/2, so that a reseller cannot take everything by creating more
	// accounts.
	accountShare, resellerShare = 8, 2

	longestWait = time.Hour // between two retries
)

// Message is a voice message that is being recorded or is waiting to be mailed.
type Message struct {
	Call   core.CallID
	Phone  string
	Caller string // empty if the caller has withheld its number
	At     core.Time
	Parts  [][]byte // encrypted audio
	Tries  uint32
	Wait   core.Time // no attempt to mail the message starts before this time

	Keys    []string // the sealed keys of Parts, one for each node that has recorded the message
	Account string   // the phone's account
	Branch  string   // the highest reseller above Account, or else Account
}

// Fields implements [core.Encodable].
func (m *Message) Fields(c *wire.Codec) {
	core.WireCallID(c, &m.Call)
	core.WireDigits(c, &m.Phone)
	core.WireDigits(c, &m.Caller)
	wire.Int(c, &m.At)
	wire.Slice(c, &m.Parts, maxParts, func(c *wire.Codec, part *[]byte) { c.Bytes(part, MaxPart) })
	c.U32(&m.Tries)
	wire.Int(c, &m.Wait)
	x := c.Extra()
	wire.AddSlice(&x, 220, &m.Keys, maxParts, wireKey)
	wire.Add(&x, 221, &m.Account, core.WireName)
	wire.Add(&x, 222, &m.Branch, core.WireName)
	x.End()
}

func wireKey(c *wire.Codec, key *string) { c.String(key, core.MaxSealed) }

// Owner returns a label that identifies the voicemail message of a call. The label is an input to the encryption and
// decryption of the message's keys and audio.
func Owner(call core.CallID) string { return fmt.Sprintf("voicemail %x", call) }

// usage holds the number and total size of the messages that are waiting to be mailed.
type usage struct{ messages, size int }

func (u *usage) add(m *Message) { u.messages, u.size = u.messages+1, u.size+m.size() }

// exceeds reports whether the stored voicemail is above a fraction of the limit, by message count or by total size. The
// argument is the fraction's denominator, so 2 means half of the limit.
func (u *usage) exceeds(share int) bool {
	return u.messages > maxMessages/share || u.size > maxAllSizes/share
}

func (m *Message) size() (n int) {
	for _, part := range m.Parts {
		n += len(part)
	}
	return n
}

// State holds the waiting messages.
type State struct {
	env      *core.Env
	calls    *calls.State
	ledger   *ledger.State
	messages table.Table[core.CallID, Message]
}

// New returns an empty state and adds its table to env.
func New(env *core.Env, c *calls.State, books *ledger.State) *State {
	return &State{env: env, calls: c, ledger: books, messages: table.Add(&env.Tables, table.Shape[core.CallID, Message]{
		Kind: core.RecordVoicemail, Key: (*core.CallID).Fields, Value: (*Message).Fields, Order: core.CallID.Compare,
	})}
}

// Record is the command that appends a piece of audio to the voicemail message that a caller is leaving.
type Record struct {
	Call    core.CallID
	Part    []byte
	Private bool   // the caller has withheld its number
	Key     string // the sealed key with which Part is encrypted
}

// Kind returns [core.KindRecordVoicemail].
func (*Record) Kind() core.Kind { return core.KindRecordVoicemail }

// Fields implements [core.Encodable].
func (b *Record) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	c.Bytes(&b.Part, MaxPart)
	c.Bool(&b.Private)
	x := c.Extra()
	wire.Add(&x, 220, &b.Key, wireKey)
	x.End()
}

// Record stores a part of a message. It returns Full if a limit has been reached.
func (s *State) Record(_ *core.Tx, b *Record) core.Outcome {
	c, ok := s.calls.Call(b.Call)
	if !ok || c.Controlled().Service != calls.ServiceVoicemail {
		return core.Reject(core.UnknownCall, "the call is not recording a voice message")
	}
	m, ok := table.Copy(s.messages, b.Call)
	if !ok {
		m = (Message{Call: b.Call, Phone: c.Callee, At: c.Answered, Account: c.Account, Branch: c.Account})
		if !b.Private {
			m.Caller = c.Caller
		}
		for reseller := range s.ledger.ResellersOf(s.ledger.FindAccount(c.Account)) {
			m.Branch = reseller.ID
		}
	}
	m.Parts = append(slices.Clip(m.Parts), b.Part) // snapshots share the old slices
	if !slices.Contains(m.Keys, b.Key) {
		m.Keys = append(slices.Clip(m.Keys), b.Key)
	}
	if why := s.overLimit(&m); why != "" {
		return core.Reject(core.Full, why)
	}
	s.messages.Put(b.Call, m)
	return core.Outcome{}
}

// overLimit returns the reason why a new or longer message cannot be stored, or "" if there is room for it.
func (s *State) overLimit(m *Message) string {
	var all, branch, account, phone usage
	count := func(other *Message) {
		if all.add(other); other.Branch == m.Branch {
			branch.add(other)
		}
		if other.Account == m.Account {
			account.add(other)
		}
		if other.Phone == m.Phone {
			phone.add(other)
		}
	}
	count(m)
	s.messages.Each(func(id core.CallID, other *Message) {
		if id != m.Call {
			count(other)
		}
	})
	switch {
	case len(m.Parts) > maxParts || m.size() > maxSize:
		return "the voice message is too large"
	case phone.messages > maxOfPhone:
		return "too many voice messages for this phone are waiting to be mailed"
	case account.exceeds(accountShare), branch.exceeds(resellerShare):
		return "the waiting voice messages of this account or its reseller have used up their share of the queue"
	case all.exceeds(1):
		return "too many voice messages are waiting to be mailed"
	}
	return ""
}

// Keys calls visit for the encryption keys of all voicemail messages, in no particular order. The keys are passed in
// their stored, encrypted form.
func (s *State) Keys(visit func(call core.CallID, key string)) {
	s.messages.Each(func(id core.CallID, m *Message) {
		for _, key := range m.Keys {
			visit(id, key)
		}
	})
}

// Reseal replaces one of a message's encrypted keys with its re-encrypted value. The message is identified by its call
// ID in hexadecimal. Reseal reports whether the message had the old key.
func (s *State) Reseal(_ *core.Tx, call, old, resealed string) bool {
	var id core.CallID
	raw, _ := hex.DecodeString(call) // an invalid ID names no message
	copy(id[:], raw)
	m, _ := table.Copy(s.messages, id)
	i := slices.Index(m.Keys, old)
	if i < 0 || len(resealed) > core.MaxSealed {
		return false
	}
	m.Keys = slices.Clone(m.Keys)
	m.Keys[i] = resealed
	s.messages.Put(id, m)
	return true
}

// Mail is the command that a node commits before each attempt to email a voice message. If Done is set, the command
// removes the message instead.
type Mail struct {
	Call core.CallID
	Done bool
}

// Kind returns [core.KindMailVoicemail].
func (*Mail) Kind() core.Kind { return core.KindMailVoicemail }

// Fields implements [core.Encodable].
func (b *Mail) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	c.Bool(&b.Done)
	c.Extra().End()
}

// Mail reserves a voicemail message for one attempt to email it. If b.Done is set, it removes the message instead. It
// returns LostRace if the message no longer exists or the next attempt is not due yet.
//
// Each reservation also schedules the next retry, so a failed attempt need not be reported. The delay doubles with each
// attempt.
func (s *State) Mail(_ *core.Tx, b *Mail) core.Outcome {
	switch m := s.messages.Get(b.Call); {
	case m == nil || !b.Done && m.Wait > s.env.Now:
		return core.Reject(core.LostRace, "it is not yet time to mail the voice message")
	case b.Done:
		s.messages.Remove(b.Call)
	default:
		m = s.messages.Edit(b.Call)
		m.Wait = s.env.Now.Add(min(Lease<<min(m.Tries, 10), longestWait))
		m.Tries++
	}
	return core.Outcome{}
}

// Finished returns the messages whose calls have ended, oldest first. The caller must not change their parts.
func (s *State) Finished() (all []Message) {
	s.messages.Each(func(id core.CallID, m *Message) {
		if _, live := s.calls.Call(id); !live {
			all = append(all, *m)
		}
	})
	slices.SortFunc(all, func(a, b Message) int { return cmp.Or(cmp.Compare(a.At, b.At), a.Call.Compare(b.Call)) })
	return all
}

// Bounds returns the number of stored voicemail messages and the limit on that number.
func (s *State) Bounds() []core.Bound {
	return []core.Bound{{Name: "voice_message", Used: s.messages.Len(), Most: maxMessages}}
}
