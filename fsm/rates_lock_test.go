package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/rates"
)

// barred reports whether a table's lock bars a call from France now.
func (p *story) barred(table, callee string) bool {
	row, _, _ := p.state.Rates.LookupRate(table, rates.QueryFor(number.Plain(callee), "33612345678"), p.now)
	return row.Kind == rates.KindLocked
}

// Each case starts with a deck for 49 and 4990 in the tables of the customer and of the carrier. The stories say whether
// calls to 499012 are barred afterwards, at level 1 and at level 2.
func TestOnlyACommandLiftsALockThatWasSetByHand(t *testing.T) {
	const lock, next = "price T 4990!:0\n", "import T 49:0.1 4990:0.1 version=3\nactivate T version=3 rows=2"
	for name, c := range map[string]struct {
		lines      string
		old, fixed bool
	}{
		"the next deck":        {lock + next, false, true},
		"a deck without it":    {lock + "import T 49:0.1 version=3\nactivate T version=3", false, true},
		"a future deck":        {lock + next + " from=1h\n+2h", false, true},
		"a deck that waited":   {next + " from=1h\n" + lock + "+2h", false, true},
		"a longer prefix":      {lock + "import T 49:0.1 4990!:0 49901:0.1 version=3\nactivate T version=3 rows=3", false, true},
		"a price by origin":    {lock + "import T 4990!:0 4990~other:0.1 version=3\nactivate T version=3 rows=2", false, true},
		"a rollback":           {lock + "rollback T", false, true},
		"a future lock":        {"price T 4990!:0>1h\nprice T 4990:0.2\nprice T 49901:0.2\n" + next + "\n+2h", false, true},
		"a group is dropped":   {"price T 4990~FR!:0 origins=33\n" + next, false, true},
		"another group":        {"price T 4990~UK!:0 origins=44", false, false},
		"other hours":          {"price T 4990!:0@00:00-00:01\n+2m", false, false},
		"a price by hand":      {lock + "price T 4990:0.1", false, false},
		"a removal by hand":    {lock + next + "\nclose T 4990", false, false},
		"an exception":         {lock + "price T 49901:0.1", false, false},
		"a removed exception":  {lock + "price T 49901:0.1\nclose T 49901", true, true},
		"a lost exception":     {lock + "price T 49901:0.1\n" + next, false, true},
		"a newer lock":         {lock + "price T 49901:0.1\n+1s\n" + lock, false, true},
		"an older plan":        {"price T 49!:0\nprice T 49901:0.1>1h\n" + lock + "+2h", false, true},
		"a plan for the same":  {"price T 49!:0\nprice T 4990:0.1>1h\n" + lock + "+2h", false, true},
		"a newer plan":         {lock + "price T 49901:0.1>1h\n+2h", false, false},
		"a lock beside a plan": {"price T 49!:0\nprice T 49901:0.1>1h\nprice T 498!:0\n+2h", false, false},
		"the block of a deck":  {"import T 49:0.1 4990!:0 version=3\nactivate T version=3 rows=2", true, true},
		"and its next version": {"import T 49:0.1 4990!:0 version=9\nactivate T version=9 rows=2\n" + next, false, false},
	} {
		for level, want := range map[uint16]bool{1: c.old, 2: c.fixed} {
			for _, table := range []string{"std", "cost"} {
				p := storyAt(t, level)
				p.must(strings.ReplaceAll("topup acme 100\nimport T 49:0.1 4990:0.1 version=2\nactivate T version=2 rows=2\n"+c.lines, " T", " "+table))
				p.must(fmt.Sprintf("price %s", map[string]string{"std": "cost 49:0.01", "cost": "std 49:0.6"}[table]))
				p.state = copyOf(t, p.state)
				out := p.run("simulate x callee=499012 caller=33612345678")
				if routed := strings.Contains(out, "  carrier-out: 33"); routed == want || p.barred(table, "499012") != want {
					t.Errorf("%s, in table %s at level %d: the call must be barred: %t\n%s", name, table, level, want, out)
				}
			}
		}
	}
}

func TestLocksOfLevel1(t *testing.T) {
	p := storyAt(t, 1)
	p.must(`
import std 49:0.1 4980!:0 49901:0.1 version=2
activate std version=2 rows=3
price std 4990!:0
price std 49902:0.2
price std 4980:0.3>1h`)
	changes := fmt.Sprint(p.state.LevelChanges(2))
	if !strings.Contains(changes, "by hand (4990)") || !strings.Contains(changes, "has stored (4980)") {
		t.Errorf("the changes are %s", changes)
	}
	p.must("level to=2")
	p.state = copyOf(t, p.state)
	check := func(want map[string]bool) {
		t.Helper()
		for callee, barred := range want {
			if p.barred("std", callee) != barred {
				t.Errorf("%s must be barred: %t", callee, barred)
			}
		}
	}
	check(map[string]bool{"49800": true, "49900": true, "49901": true, "49902": false})
	p.must("import std 49:0.1 4980:0.1 4990:0.1 49902:0.1 version=3\nactivate std version=3 rows=4")
	check(map[string]bool{"49800": false, "49900": true, "49902": false})
	p.must("rollback std\nclose std 4990")
	check(map[string]bool{"49900": false, "49901": false})
}

// Random prices and locks are set by hand. A table that imports the table's rows must bar the same calls, and may
// lack only the exceptions. Each undo must restore the price of every call.
func TestRandomLocks(t *testing.T) {
	random, undone := rand.New(rand.NewPCG(3, 4)), 0
	one := func(of ...string) string { return of[random.IntN(len(of))] }
	for range 100 {
		p := storyAt(t, 2)
		p.must("table copy\nimport std 4:0.1/1/1 49:0.2/60/60+0.01 49~invalid:0.3/1/1 4990:0.4/1/1 49901:0.5 version=2\nactivate std version=2 rows=5")
		calls := func(table string, show func(rates.RateRow) any) (all []any) {
			for _, later := range []time.Duration{0, 13 * time.Hour, 72 * time.Hour, 85 * time.Hour} {
				for _, callee := range []string{"48", "491", "4991", "49902", "499012"} {
					for _, caller := range []string{"", "33612345678"} {
						row, _, _ := p.state.Rates.LookupRate(table, rates.QueryFor(number.Plain(callee), caller), p.now.Add(later))
						all = append(all, show(row))
					}
				}
			}
			return all
		}
		terms := func(r rates.RateRow) any { return fmt.Sprint(r.Prefix, r.Area, r.Kind, r.Rate()) }
		var story []string
		locks, exceptions := false, false
		for range 8 {
			prefix, class, hours := one("49", "499", "4990", "49901"), one("", "", "invalid"), one("", "", "00:00-12:00")
			line := "price std " + prefix + strings.TrimSuffix("~"+class, "~") + one("", "!") + ":0.7" + one("", "/6/6") + strings.TrimSuffix("@"+hours, "@") + one("", "", ">48h")
			if random.IntN(4) == 0 {
				line = fmt.Sprintf("close std %s class=%s period=%s", prefix, class, hours)
			}
			locks = locks || strings.Contains(line, "!")
			exceptions = exceptions || locks && !strings.Contains(line, "!")
			p.must("+1s")
			w := p.parse(line)
			before, undo := calls("std", terms), p.state.Rates.Undo(commands[w.at(0)](p, w).(*rates.SetRate), p.now)
			p.run(line)
			if story = append(story, line); undo != nil && random.IntN(2) == 0 {
				undone++
				p.must("+1s")
				out := p.apply(core.Command{Body: undo})
				if story = append(story, "undo"); !slices.Equal(calls("std", terms), before) {
					t.Fatalf("the undo %+v is not exact: %s%s", undo, out, strings.Join(story, "\n"))
				}
			}
		}
		var rows []rates.RateRow
		chunks, _ := p.state.Rates.RateChunks("std", 2)
		for r := range chunks.From("") {
			rows = append(rows, *r)
		}
		out := p.apply(core.Command{Body: &rates.ImportRates{Table: "copy", Version: 1, Rows: rates.PackRates(rows)}})
		if !strings.HasPrefix(out, "ok") {
			t.Fatalf("%s%+v", out, rows)
		}
		p.must(fmt.Sprint("activate copy rows=", len(rows)))
		locked := func(r rates.RateRow) any { return r.Kind == rates.KindLocked }
		own, copied := calls("std", locked), calls("copy", locked)
		for i := range own {
			if own[i] != copied[i] && (own[i] == true || !exceptions) {
				t.Fatalf("the table bars\n%v, but its copy\n%v\n%s\n%s", own, copied, strings.Join(story, "\n"), p.run("rates copy"))
			}
		}
	}
	if undone < 50 {
		t.Errorf("only %d changes were undone", undone)
	}
}
