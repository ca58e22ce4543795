package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/original"
	"tandem/node/data/replica"
)

// Checked says how much of a replay has been compared with the results of the first run.
type Checked struct {
	Entries uint64 `json:"entries"` // log entries that were replayed
	Rows    uint64 `json:"rows"`    // CDRs and transfers that equal their stored copies
	Calls   uint64 `json:"calls"`   // CDRs of answered calls that a stored row or hash has confirmed
	Hashes  uint64 `json:"hashes"`  // state hashes that equal the stored hashes
	// Uncompared counts the newest entries, for which no result is stored.
	Uncompared uint64    `json:"uncompared"`
	From       time.Time `json:"from"` // log time of the first entry
	To         time.Time `json:"to"`
}

// Proven reports whether the replay has reproduced any stored result.
func (c Checked) Proven() bool { return c.Entries > 0 && c.Rows+c.Hashes > 0 }

func (c *Checked) add(o Checked) {
	if c.Entries == 0 {
		c.From = o.From
	}
	if o.Entries > 0 {
		c.To, c.Uncompared = o.To, o.Uncompared
	}
	c.Calls += o.Calls
	c.Entries, c.Rows, c.Hashes = c.Entries+o.Entries, c.Rows+o.Rows, c.Hashes+o.Hashes
}

// Difference is the error of a replay that has another result than the first run of the same log entries.
type Difference struct {
	First, Last uint64    // the first entry that differs is in this range of indexes
	Text        string    // what differs
	Before      time.Time // the last moment of a backup that the difference cannot affect, or zero

	same   history.Positions // the last rows that the difference does not affect
	failed bool              // the entry has no result at all
}

// Error implements error.
func (d *Difference) Error() string {
	if d.First == d.Last {
		return (&cluster.Failure{Index: d.First, Text: d.Text, Differs: true}).Error()
	}
	return fmt.Sprintf("the replay of log entries %d to %d differs from their first run: %s", d.First, d.Last, d.Text)
}

// checker applies log entries to a state, and compares the results with whatever the first run has stored.
type checker struct {
	recovery *recovery
	state    *fsm.State
	rows     *original.Rows
	hashes   map[uint64]core.Hash // the stored state hashes, by log index
	digest   *original.Digest     // of the piece of the log that is being replayed

	checked    Checked
	agreed     uint64            // the index of the last state that had its stored hash
	agreedAt   core.Time         // the log time of that state
	agreedRows history.Positions // the last rows of that state
	calls      uint64            // the answered calls that nothing has confirmed yet
	uncompared []uint64          // the later entries whose results nothing could confirm
}

func (r *recovery) newChecker(state *fsm.State, rows *original.Rows) *checker {
	return &checker{
		recovery: r, state: state, rows: rows, hashes: map[uint64]core.Hash{}, digest: new(original.Digest),
		agreed: state.Index(), agreedAt: state.At(), agreedRows: state.History.Newest(),
	}
}

// expect takes the digest of the entries that follow.
func (c *checker) expect(d *original.Digest) error {
	if c.digest = d; d.State.Index != 0 {
		c.hashes[d.State.Index] = d.State.Hash
	}
	return c.compareHash()
}

// apply applies the next entry. The error is a [*Difference] if a result differs from the first run.
func (c *checker) apply(e cluster.Entry) error {
	same := c.state.History.Newest()
	differs := func(text string, failed bool) error {
		before := max(c.agreedAt, core.Time(e.At)-1).Std()
		return &Difference{First: e.Index, Last: e.Index, Text: text, Before: before, same: same, failed: failed}
	}
	entry, err := replica.Decode(e)
	if err != nil {
		return differs("it cannot be decoded: "+err.Error(), true)
	}
	if err := c.rows.Load(e.Index, same); err != nil {
		return err
	}
	applied, err := c.recovery.apply(c.state, e.Index, entry)
	if p, ok := errors.AsType[*contain.Panic](err); ok {
		return differs("it fails with an "+p.Error(), true)
	} else if err != nil {
		return err
	}
	before := c.rows.Compared
	if text := cmp.Or(c.rows.Compare(&applied), c.digest.Compare(&applied)); text != "" {
		return differs(text, false)
	}
	booked, compared := uint64(len(applied.CDRs)+len(applied.Transfers)), c.rows.Compared-before
	for i := range applied.CDRs {
		if applied.CDRs[i].Answered != 0 {
			c.calls++
		}
	}
	switch {
	case c.digest.Covers(e.Index):
		compared = booked
		c.confirmCalls()
	case booked == 0 || compared < booked:
		c.uncompared = append(c.uncompared, e.Index)
	default: // equal sequence numbers show that no earlier entry has lost a row
		c.uncompared = nil
		c.confirmCalls()
	}
	c.checked.add(Checked{Entries: 1, Rows: compared, From: applied.At.Std(), To: applied.At.Std()})
	return c.compareHash()
}

// confirmCalls counts the answered calls so far as checked.
func (c *checker) confirmCalls() { c.checked.Calls, c.calls = c.checked.Calls+c.calls, 0 }

// result returns what has been checked.
func (c *checker) result() Checked {
	c.checked.Uncompared = uint64(len(c.uncompared))
	return c.checked
}

// compareHash compares the hash of the state with the stored hash for its index, if there is one.
func (c *checker) compareHash() error {
	index := c.state.Index()
	want, stored := c.hashes[index]
	if delete(c.hashes, index); !stored || index <= c.agreed {
		return nil
	}
	if c.state.Hash() != want {
		return &Difference{First: c.agreed + 1, Last: index, Text: "the state has another hash afterwards", Before: c.agreedAt.Std(), same: c.agreedRows}
	}
	c.checked.Hashes++
	c.confirmCalls()
	c.agreed, c.agreedAt, c.agreedRows, c.uncompared = index, c.state.At(), c.state.History.Newest(), nil
	return nil
}

// uncomparedUpTo counts the entries up to an index whose results nothing has confirmed.
func (c *checker) uncomparedUpTo(index uint64) int {
	n, _ := slices.BinarySearch(c.uncompared, index+1)
	return n
}
