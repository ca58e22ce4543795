package recovery

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/cluster/format"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/node/data/backup"
	"tandem/node/data/bucket/buckettest"
	"tandem/node/data/releasetest"
)

// paying returns a build that books payments of the given amount differently.
func paying(amount billing.Amount) fsm.Features {
	return fsm.Features{Bug: func(_ uint64, _ core.Step, cmd *core.Command) {
		if cmd == nil {
			return
		}
		if p, ok := cmd.Body.(*ledger.TopUp); ok && p.Amount == amount {
			p.Amount += 1000
		}
	}}
}

// renaming returns a build that changes the state in the entry at index, but no CDR or transfer.
func renaming(index uint64) fsm.Features {
	return fsm.Features{Bug: func(at uint64, _ core.Step, cmd *core.Command) {
		if cmd == nil || at != index {
			return
		}
		if put, ok := cmd.Body.(*fsm.Put); ok {
			put.Record.(*ledger.Account).Currency = "EUR"
		}
	}}
}

// The backup has an entry every 20 minutes, with a payment whose amount is its index. Its bases are at 1, 4 and 7.
func TestRestoreComparesItsReplay(t *testing.T) {
	const step = 20 * time.Minute
	for name, c := range map[string]struct {
		digests bool // false: the backup is like those of version 0.1.0
		build   fsm.Features
		at      int    // the last entry to restore; 0: all nine
		want    string // part of the error
		before  int    // the last entry that --at is offered for
		warns   bool
	}{
		"same build":                         {digests: true},
		"payment":                            {digests: true, build: paying(9), want: "log entry 9 differs", before: 8},
		"payment after the moment":           {digests: true, build: paying(9), at: 8},
		"payment before the base":            {digests: true, build: paying(5)},
		"only the state":                     {digests: true, build: renaming(9), want: "log entry 9 differs", before: 8},
		"0.1.0, same build":                  {warns: true},
		"0.1.0, same build, earlier moment":  {at: 5},
		"0.1.0, a later base has the row":    {build: paying(5), at: 6, want: "log entry 5 differs from its first run: transfer 5 has the amount", before: 4},
		"0.1.0, payment after the moment":    {build: paying(6), at: 5},
		"0.1.0, a later base has the hash":   {build: renaming(6), at: 6, want: "log entries 5 to 7 differ", before: 4},
		"0.1.0, the last period shows it":    {build: paying(6), want: "log entry 6 differs", before: 7},
		"0.1.0, nothing can show it":         {build: paying(9), warns: true},
		"level has ended":                    {build: fsm.Features{MinLevel: 2}, want: "run Tandem 0.2 first"},
		"level has ended, but a base serves": {build: fsm.Features{MinLevel: 2}, at: 7},
	} {
		t.Run(name, func(t *testing.T) {
			r := &recovery{log: slog.New(slog.DiscardHandler), keys: [][]byte{make([]byte, 32)}, features: c.build}
			r.id.ClusterID = "c1"
			o := newOrigin(t, r.repository(new(buckettest.Server).Bucket()), step)
			o.plain = !c.digests
			o.ship(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level},
				&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"}}, &ledger.TopUp{Account: "acme", Amount: 1})
			for i := 2; i <= 9; i++ {
				o.ship(&ledger.TopUp{Account: "acme", Amount: billing.Amount(i)},
					&fsm.Put{Record: &ledger.Account{ID: fmt.Sprint("c", i), Type: ledger.Customer, Currency: "USD"}})
			}
			from := Source{Storage: o.shipper.Storage}
			if c.at > 0 {
				from.At = time.UnixMicro(0).Add(time.Duration(c.at) * step)
			}
			_, _, err := r.checkedMoment(t.Context(), from)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) || (len(r.out.Doubts) > 0) != c.warns {
				t.Fatalf("got %v with the warnings %q, want %q", err, r.out.Doubts, c.want)
			}
			if errors.Is(err, format.ErrMismatch) && !strings.Contains(err.Error(), "--at 1970-01-01T02:20:00Z loses the changes from then until 1970-01-01T03:00:00Z") {
				t.Error(err)
			}
			if d, differs := errors.AsType[*Difference](err); differs {
				checkWaysOut(t, r, from, d, uint64(c.before))
			}
		})
	}
}

// Version 0.1.0 has stored no results with the log of its backup, but a surviving data directory has them.
func TestSurvivorShowsADifferenceInAnOldBackup(t *testing.T) {
	release, err := releasetest.Open("0.1.0", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	shorterCalls := fsm.Features{Bug: func(_ uint64, _ core.Step, cmd *core.Command) {
		if cmd != nil && cmd.Body.Kind() == core.KindEndCall {
			cmd.Age = time.Second
		}
	}}
	survivor := []string{release.DataDir(1).Root}
	for name, c := range map[string]struct {
		build     fsm.Features
		survivors []string
		differs   bool
	}{"same build": {survivors: survivor}, "other build": {shorterCalls, survivor, true}, "no survivor": {build: shorterCalls}} {
		file, errFile := release.Config(0)
		r, err := readRecovery(file, slog.New(slog.DiscardHandler))
		if err := errors.Join(errFile, err); err != nil {
			t.Fatal(err)
		}
		r.features, r.survivors = c.build, c.survivors
		_, _, err = r.checkedMoment(t.Context(), Source{Storage: backup.Directory(release.Repository())})
		if errors.As(err, new(*Difference)) != c.differs || (err != nil) != c.differs {
			t.Errorf("%s: %v", name, err)
		}
		if doubts := strings.Join(r.out.Doubts, " "); c.survivors == nil && !strings.Contains(doubts, "nothing shows that this binary bills") {
			t.Errorf("%s: the doubts are %q", name, doubts)
		}
	}
}

// checkWaysOut checks that the offered moment can be restored, and that the override works and warns.
func checkWaysOut(t *testing.T, r *recovery, from Source, d *Difference, before uint64) {
	if _, head, err := r.checkedMoment(t.Context(), Source{Storage: from.Storage, At: d.Before}); err != nil || head.Index != before {
		t.Errorf("--at %v leads to entry %d instead of %d: %v", d.Before, head.Index, before, err)
	}
	from.Unchecked, r.out.Doubts = true, nil
	if _, _, err := r.checkedMoment(t.Context(), from); err != nil || len(r.out.Doubts) != 1 || !strings.Contains(r.out.Doubts[0], d.Error()) {
		t.Errorf("with the override: %v, %q", err, r.out.Doubts)
	}
}
