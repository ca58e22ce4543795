package original

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm"
)

// booking summarises the CDRs and transfers of one log entry.
type booking struct {
	index  uint64
	rows   uint64
	amount billing.Amount // the sum of all transfers, in whichever currencies; it may wrap around
	link   uint64         // the start of the last CDR's link in the hash chain
}

func bookingOf(a *fsm.Applied) booking {
	b := booking{index: a.Index, rows: uint64(len(a.CDRs) + len(a.Transfers))}
	for i := range a.Transfers {
		b.amount += a.Transfers[i].Amount
	}
	if n := len(a.CDRs); n > 0 {
		b.link = binary.BigEndian.Uint64(a.CDRs[n-1].Link[:])
	}
	return b
}

// position returns where the bookings of the entries after an index begin.
func position(bookings []booking, after uint64) int {
	i, _ := slices.BinarySearchFunc(bookings, after+1, func(b booking, index uint64) int { return cmp.Compare(b.index, index) })
	return i
}

const (
	// journalEntries is the number of bookings that a Journal keeps at least. A busy cluster needs minutes for them.
	journalEntries = 1 << 14
	// digestEntries limits the bookings of a Digest, so that its encoding is shorter than 64 KiB.
	digestEntries = 1500
)

// Journal remembers what the most recent log entries have booked. The zero value starts with an empty log.
type Journal struct {
	after    uint64 // the journal knows all entries after this index
	bookings []booking
}

// Reset forgets all entries, because a snapshot at the given index has replaced the state.
func (j *Journal) Reset(index uint64) { *j = Journal{after: index} }

// Add records the next entry.
func (j *Journal) Add(a *fsm.Applied) {
	if len(a.CDRs)+len(a.Transfers) == 0 {
		return
	}
	if len(j.bookings) == 2*journalEntries {
		j.after = j.bookings[journalEntries-1].index
		j.bookings = slices.Delete(j.bookings, 0, journalEntries)
	}
	j.bookings = append(j.bookings, bookingOf(a))
}

// Digest returns what the journal knows about the entries after one index, up to last. The caller adds the state's hash.
func (j *Journal) Digest(after, last uint64) Digest {
	d := Digest{after: min(max(after, j.after), last), last: last}
	bookings := j.bookings[position(j.bookings, d.after):position(j.bookings, last)]
	if len(bookings) > digestEntries {
		bookings = bookings[:digestEntries]
		d.last = bookings[digestEntries-1].index
	}
	d.bookings = slices.Clone(bookings)
	return d
}

// Digest holds the results of a range of log entries. The zero value covers no entry.
type Digest struct {
	// State is a hash of the whole state, at or soon after the end of the range.
	State fsm.Checkpoint

	after, last uint64
	bookings    []booking // of all entries in the range that have written rows
}

// Fields encodes or decodes the digest.
func (d *Digest) Fields(c *wire.Codec) {
	c.Uint(&d.State.Index)
	c.Fixed(d.State.Hash[:])
	c.Uint(&d.after)
	c.Uint(&d.last)
	wire.Slice(c, &d.bookings, digestEntries, func(c *wire.Codec, b *booking) {
		c.Uint(&b.index)
		c.Uint(&b.rows)
		wire.Int(c, &b.amount)
		c.Uint(&b.link)
	})
	c.Extra().End()
}

// Covers reports whether the digest knows what the entry at an index has booked.
func (d *Digest) Covers(index uint64) bool { return d.after < index && index <= d.last }

// Compare describes how a replayed entry differs from its first run. It returns "" if it does not differ, or if the digest
// does not cover it.
func (d *Digest) Compare(a *fsm.Applied) string {
	was, now := booking{index: a.Index}, bookingOf(a)
	if i := position(d.bookings, a.Index-1); i < len(d.bookings) && d.bookings[i].index == a.Index {
		was = d.bookings[i]
	}
	switch {
	case !d.Covers(a.Index) || now == was:
		return ""
	case now.amount != was.amount:
		return fmt.Sprintf("its transfers add up to %s instead of %s", now.amount, was.amount)
	case now.rows != was.rows:
		return fmt.Sprintf("it writes %d CDRs and transfers instead of %d", now.rows, was.rows)
	}
	return "its CDRs have other times or details"
}
