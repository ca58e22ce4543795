package reconcile

import (
	"strings"
	"time"

	"tandem/billing"
)

// Call is a call as recorded by one side, either by us or by the carrier.
type Call struct {
	Number            uint64 // our CDR number, or the row in the carrier's file; 0 if there is no call
	CallID            string
	Caller, Callee    string
	Started, Answered int64         // Unix milliseconds; equal in a carrier's list, which has only one time
	Duration, Billed  time.Duration // equal in a carrier's list, which has only one duration
	Cost              billing.Amount
}

// List holds either our calls or the carrier's calls. It packs them without pointers, because a node compares millions
// of records while it also serves calls. The zero value is an empty list.
type List struct {
	blocks []*block
	count  int32
}

const (
	blockCalls = 1024
	maxText    = 255 // phone numbers and Call-IDs are truncated to this many bytes
	unpaired   = -1
)

type block struct {
	texts   strings.Builder
	records [blockCalls]record
}

type record struct {
	number                    uint64
	answered                  int64
	cost                      billing.Amount
	ringing, duration, billed uint32 // milliseconds
	other                     int32  // index of the paired call in the other side's list, or unpaired
	text                      uint32 // offset of the Call-ID, caller and callee in the block's texts
	lengths                   [3]uint8
}

// Len returns the number of calls.
func (l *List) Len() int { return int(l.count) }

// Add appends a call. It normalizes the caller and callee by removing non-digits and leading zeros, which carriers
// write in different ways.
func (l *List) Add(c Call) {
	if l.count%blockCalls == 0 {
		b := new(block)
		if n := len(l.blocks); n > 0 {
			b.texts.Grow(l.blocks[n-1].texts.Len() + blockCalls)
		}
		l.blocks = append(l.blocks, b)
	}
	texts, r := &l.blocks[len(l.blocks)-1].texts, l.record(l.count)
	*r = record{
		number: c.Number, answered: c.Answered, cost: c.Cost, other: unpaired, text: uint32(texts.Len()),
		ringing: uint32(c.Answered - c.Started), duration: uint32(c.Duration.Milliseconds()), billed: uint32(c.Billed.Milliseconds()),
	}
	for i, text := range [...]string{c.CallID, digits(c.Caller), digits(c.Callee)} {
		r.lengths[i] = uint8(min(len(text), maxText))
		texts.WriteString(text[:r.lengths[i]])
	}
	l.count++
}

func digits(number string) string {
	number, _, _ = strings.Cut(number, "@")
	return strings.TrimLeft(strings.Map(func(c rune) rune {
		if c < '0' || c > '9' {
			return -1
		}
		return c
	}, strings.TrimPrefix(number, "+")), "0")
}

func (l *List) record(i int32) *record { return &l.blocks[i/blockCalls].records[i%blockCalls] }

func (l *List) paired(i int32) bool { return l.record(i).other != unpaired }

// at decodes and returns the call at index i. If i is the constant unpaired, which means that no matching call was
// found, it returns the zero Call.
func (l *List) at(i int32) Call {
	if i == unpaired {
		return Call{}
	}
	r := l.record(i)
	text, n := l.blocks[i/blockCalls].texts.String()[r.text:], r.lengths
	return Call{
		Number: r.number, CallID: text[:n[0]], Caller: text[n[0]:][:n[1]], Callee: text[n[0]:][n[1]:][:n[2]],
		Started: r.answered - int64(r.ringing), Answered: r.answered, Cost: r.cost,
		Duration: time.Duration(r.duration) * time.Millisecond, Billed: time.Duration(r.billed) * time.Millisecond,
	}
}
