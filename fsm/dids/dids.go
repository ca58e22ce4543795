// Package dids owns the inventory of DIDs, which are the numbers that we rent from carriers and rent out to customers.
// It knows who rents each number and where its calls go, and it books the set-up fees and monthly fees.
//
// It does not handle calls. Package calls looks up a dialled number with [State.Find], and then prices and routes the
// call. Operators change the inventory like any other entity or with [Import], and customers change it with [Order].
//
// Apply books a DID's monthly fees and advances their due time in one step. A command that changes a DID first books
// the months that are already due, so a backlog never changes who pays.
package dids

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/fsm/table"
)

// MaxDIDs is the highest number of records in the inventory. A range counts as one record.
const MaxDIDs = 1_000_000

// Menus is the interface through which the inventory reaches the access numbers. They belong to package ivr, which
// this package may not import.
type Menus interface {
	// MenuOwner returns the account that pays for the outgoing calls of an access number's menu, or "" if there
	// is no such account. It reports false if the access number does not exist or does not answer calls.
	MenuOwner(access string) (account string, answers bool)
}

// State holds the inventory.
type State struct {
	env       *core.Env
	rates     *rates.State
	ledger    *ledger.State
	directory *directory.State
	menus     Menus

	dids    table.Table[string, DID]
	deleted table.Table[string, Prepaid] // of the DIDs that were deleted in a month that is booked

	// The following indexes are derived from the tables.
	spans   table.Ranks[span]               // all records, by their last number
	rented  map[string]*table.Ranks[string] // the assigned records, by customer
	counts  map[string]int                  // the number of records in rented, by customer
	offered table.Ranks[string]             // the unassigned records that are offered in the portal
	due     core.Schedule[string]           // when the next monthly fees of each record are due

	deferred table.Ranks[string]   // the records whose fees are deferred
	rechecks core.Schedule[string] // when each of them is next checked
	forget   core.Schedule[string] // when each record of deleted expires
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env, r *rates.State, books *ledger.State, d *directory.State) *State {
	s := &State{env: env, rates: r, ledger: books, directory: d}
	s.dids = core.AddStore(env, core.RecordDID, Entity, core.StoreRules[DID]{
		Limit: MaxDIDs, ValidID: validNumber, Workable: s.check, Admit: s.admit, Release: s.release,
	})
	s.deleted = table.Add(&env.Tables, table.Shape[string, Prepaid]{
		Kind: core.RecordDeletedDID, Value: (*Prepaid).Fields, Order: strings.Compare,
		Key: func(number *string, c *wire.Codec) { core.WireName(c, number) },
	})
	return s
}

// Connect gives the inventory access to the access numbers. It must be called before the first command.
func (s *State) Connect(menus Menus) { s.menus = menus }

// Verify checks the loaded records for faults that would make Reindex or a command panic.
func (s *State) Verify() error {
	first := ""
	s.dids.Each(func(id string, d *DID) {
		if d.Number != id || d.checkRange() != nil {
			first = core.MinNonEmpty(first, id)
		}
	})
	if first != "" {
		return fmt.Errorf("the stored numbers of DID %q are invalid", first)
	}
	return nil
}

// Reindex builds the indexes from the table. It must be called after the table has been loaded.
func (s *State) Reindex(_ *core.Tx) {
	s.spans, s.offered = table.Ranks[span]{Order: span.compare}, table.Ranks[string]{Order: strings.Compare}
	s.rented, s.counts, s.due = map[string]*table.Ranks[string]{}, map[string]int{}, core.NewSchedule(strings.Compare)
	s.deferred, s.rechecks = table.Ranks[string]{Order: strings.Compare}, core.NewSchedule(strings.Compare)
	s.forget = core.NewSchedule(strings.Compare)
	s.deleted.Each(func(number string, p *Prepaid) { s.forget.Add(p.Until, number) })
	table.Ranked(s.dids).Above(nil, func(id string) bool { // in order, because sorted keys are the cheapest to insert
		d := s.dids.Get(id)
		if s.index(d); d.Due != 0 {
			s.due.Add(d.Due, id)
		}
		if d.Recheck != 0 {
			s.rechecks.Add(d.Recheck, id)
		}
		return true
	})
}

func (s *State) index(d *DID) {
	s.spans.Add(d.span())
	if d.Deferral != DeferNothing {
		s.deferred.Add(d.Number)
	}
	switch {
	case d.Account != "":
		if s.counts[d.Account]++; s.rented[d.Account] == nil {
			s.rented[d.Account] = &table.Ranks[string]{Order: strings.Compare}
		}
		s.rented[d.Account].Add(d.Number)
	case d.Offered:
		s.offered.Add(d.Number)
	}
}

func (s *State) unindex(d *DID) {
	s.spans.Remove(d.span())
	s.deferred.Remove(d.Number)
	if d.Account == "" {
		s.offered.Remove(d.Number)
		return
	}
	s.rented[d.Account].Remove(d.Number)
	if s.counts[d.Account]--; s.counts[d.Account] == 0 {
		delete(s.counts, d.Account)
		delete(s.rented, d.Account)
	}
}

// span is a range of numbers. Each end is stored as an integer with an extra leading 1 (0049 becomes 10049), so that
// numbers of different lengths never compare as equal.
type span struct{ first, last uint64 }

func (a span) compare(b span) int { return cmp.Compare(a.last, b.last) }

func (a span) id() string { return strconv.FormatUint(a.first, 10)[1:] }

// Limits on the length of a DID. E.164 numbers have at most 15 digits.
const minDigits, maxDigits = 3, 18

// valueOf returns a number as an end of a [span], or 0 if it cannot be a DID.
func valueOf(number string) uint64 {
	if len(number) < minDigits || len(number) > maxDigits {
		return 0
	}
	value := uint64(1)
	for i := range len(number) {
		if number[i]-'0' > 9 {
			return 0
		}
		value = value*10 + uint64(number[i]-'0')
	}
	return value
}

func validNumber(number string) error {
	if valueOf(number) == 0 {
		return fmt.Errorf("%q is not a valid DID: enter %d to %d digits without a plus sign, such as 442079460000", number, minDigits, maxDigits)
	}
	return nil
}

// overlapping returns the first stored range that shares a number with the given range, or the zero span. It ignores
// the range that starts at the value skip.
func (s *State) overlapping(with span, skip uint64) (found span) {
	s.spans.Above(&span{last: with.first - 1}, func(next span) bool {
		if next.first != skip && next.first <= with.last {
			found = next
		}
		return next.first == skip
	})
	return found
}

// Find returns the record that contains a number, or nil if the number is not in the inventory or is gone. The caller
// must not change the record, or keep it after the current log entry.
func (s *State) Find(number string) *DID {
	if s.dids.Len() == 0 {
		return nil
	}
	d := s.dids.Get(number)
	if value := valueOf(number); d == nil && value != 0 {
		if in := s.overlapping(span{value, value}, 0); in.first != 0 {
			d = s.dids.Get(in.id())
		}
	}
	if d == nil || d.Gone {
		return nil
	}
	return d
}

// Within returns up to limit records that have a number from first to last and whose first numbers sort after the given
// number. It skips DIDs that are gone. The caller must not change the records.
func (s *State) Within(first, last, after string, limit int) (out []*DID) {
	s.spans.Above(&span{last: max(valueOf(first), valueOf(after), 1) - 1}, func(next span) bool {
		if next.first > valueOf(last) {
			return false
		}
		if d := s.dids.Get(next.id()); !d.Gone && d.Number > after {
			out = append(out, d)
		}
		return len(out) < limit
	})
	return out
}

// Holder implements [directory.DIDs].
func (s *State) Holder(number string) string {
	if d := s.Find(number); d != nil {
		return d.Account
	}
	return ""
}

// Rented returns the numbers of up to limit of a customer's records that sort after the given number, in order.
func (s *State) Rented(account, after string, limit int) []string {
	if own := s.rented[account]; own != nil {
		return own.Page(&after, limit)
	}
	return nil
}

// Available returns copies of up to limit records that a customer can pick. Their numbers start with the given prefix
// and sort after the given number. It examines at most [table.MaxPage] records. The result next is the number after
// which the search continues, or "" if there are no more records.
func (s *State) Available(a *ledger.Account, prefix, after string, limit int) (out []DID, next string) {
	from, seen := after, 0
	if after < prefix { // start just before the prefix, which may itself be a number
		from = prefix[:len(prefix)-1] + string(prefix[len(prefix)-1]-1) + "\xff"
	}
	s.offered.Above(&from, func(id string) bool {
		if !strings.HasPrefix(id, prefix) {
			return false
		}
		if d := s.dids.Get(id); s.offeredTo(d, a) {
			out = append(out, *d)
		}
		if seen++; len(out) == limit || seen == table.MaxPage {
			next = id
		}
		return next == ""
	})
	return out, next
}

// Incompatible implements [ledger.DIDs].
func (s *State) Incompatible(a *ledger.Account, number string) bool {
	d, old := s.dids.Get(number), s.ledger.FindAccount(a.ID)
	return a.Type != old.Type || a.Currency != old.Currency || d.Account == a.ID && s.ledger.CheckPayer(a, d.RateTable).Code != core.OK
}
