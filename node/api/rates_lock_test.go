package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/client"
)

func newRateEditor(t *testing.T, level uint16) rateEditor {
	c := rateEditor{t, newWorldAt(t, level, func(*Config) {})}
	c.w.must(&fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}})
	c.imports("replace", "", sevenCodes)
	return c
}

// bars checks whether a locked row applies to a number in a table.
func (c rateEditor) bars(table, number, at string, want bool) {
	c.t.Helper()
	if r, _, err := c.w.admin.RateOf(c.t.Context(), table, number, inFebruary(at)); err != nil || (r.Kind == "locked") != want {
		c.t.Errorf("%s in table %s at %q: %+v, %v; want locked: %t", number, table, at, r, err, want)
	}
}

// However a deck says that 4490 is not served, it does not get the price of 44, until a later deck has a price for it.
func TestBlocksOfADeck(t *testing.T) {
	for _, level := range []uint16{1, 2} {
		c := newRateEditor(t, level)
		for _, x := range []struct{ mode, file string }{
			{"update", "code,rate,status\n4490,2.5,Blocked\n"},
			{"update", "code,rate,status\n4490,,not available\n"},
			{"update", "code,rate,status\n4490,2,Deleted\n4490,0,Barred\n"},
			{"update", "code,rate\n4490,BLOCKED\n"},
			{"update", "code,rate,status\n4490,2.5,Closed\n"},
			{"update", "code,rate,status\n4490,,Code closed\n"},
			{"update", "code,rate,status\n4490,2.5,Withdrawn\n4490,2.5,Blocked\n"},
			{"update", "code,rate\n4490,Discontinued\n"},
			{"close", "code,status\n4490,Terminated\n"},
			{"replace", sevenCodes + "4490,closed\n"},
			{"update", "code,rate\n4490,No Service\n"},
			{"update", "code,rate\n4490,N/A\n"},
			{"update", "code,rate,lock type\n4490,1,yes\n"},
			{"update", "code,rate,rate kind,status\n4490,1,price,Blocked\n"},
			{"close", "code,status\n4490,Blocked\n"},
			{"replace", sevenCodes + "4490,blocked\n"},
		} {
			c.imports("update", "", "code,rate,rate class\n4490,2,\n4490,3,invalid\n")
			c.bars("std", "44901", "", false)
			if out := c.imports(x.mode, "", x.file); !slices.Equal(out.Blocked, []string{"4490"}) || len(out.Fallbacks) > 0 {
				t.Errorf("%s: blocked %v, fallbacks %v", x.file, out.Blocked, out.Fallbacks)
			}
			c.bars("std", "44901", "", true)
			c.imports("update", "", "code,rate\n45,2\n")
			c.bars("std", "44901", "", true)
		}
		if out := c.imports("update", "", "code,rate\n4490,2\n"); !slices.Equal(out.Unblocked, []string{"4490"}) {
			t.Errorf("unblocked: %v", out.Unblocked)
		}
		for _, file := range []string{"code,rate\n4490,-1\n", "code,rate\n4490,\n", "code,rate\n4490,ask\n", "code,rate,status\n4490,1,0\n"} {
			_, err := c.try("update", "", file)
			wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
		}
		c.imports("update", "", "npanxx,interstate,intrastate\n212555,blocked,n/a\n")
		c.bars("std", "12125550100", "", true)
	}
}

// A closed prefix keeps its price until its end date, and is blocked afterwards unless it only moves to another name.
func TestClosedPrefixesOfADeck(t *testing.T) {
	for file, blocked := range map[string]bool{
		"4490,2,,@10,Closed\n": true, "4490,,,@10,Closed\n": true, "4490,,@11,,Closed\n": true,
		"4490,2,,@10,Closed\n4490,3,@11,,New\n": false, "4490,3,@11,,New\n4490,2,@11,,Closed\n": false, "4490,,,@10,Closed\n4490,3,@10,,New\n": false,
	} {
		c := newRateEditor(t, fsm.Level)
		c.imports("update", "", "code,rate\n4490,2\n")
		if out := c.imports("update", "", withStatus+file); (len(out.Blocked) > 0) != blocked || len(out.Fallbacks) > 0 {
			t.Errorf("%s: blocked %v, fallbacks %v", file, out.Blocked, out.Fallbacks)
		}
		c.finds("44901", "@05", 2)
		c.bars("std", "44901", "@15", blocked)
	}
}

// An update gives the table of a full deck that has the update's rows and the table's other rows. A longer prefix therefore
// keeps its price, and the preview says so.
func TestPreviewShowsPricesInABlockedRange(t *testing.T) {
	c := newRateEditor(t, fsm.Level)
	c.imports("update", "", "code,rate\n4490,2\n44907,blocked\n44908,3\n44909,3\n449091,4\n4491,5\n")
	out, err := json.Marshal(c.imports("update", "", "code,rate\n4490,blocked\n44908,3\n"))
	if err != nil || !strings.Contains(string(out), `"stay_open":["44909","449091"]`) {
		t.Errorf("%s, %v", out, err)
	}
	c.bars("std", "44901", "", true)
	c.finds("449092", "", 3)
}

func TestPreviewShowsFallbacks(t *testing.T) {
	c := newRateEditor(t, fsm.Level)
	c.imports("update", "", "code,rate\n4490,blocked\n4491,5\n33,1\n51,1\n52,1\n53,1\n54,1\n55,1\n56,1\n57,1\n58,1\n59,1\n")
	out := c.imports("update", "", withStatus+"4490,,,,Deleted\n4491,5,,@10,Deleted\n33,,,,Deleted\n44,2,,,\n")
	if got, want := fmt.Sprint(out.Lost, out.Fallbacks), "[33 4490 4491] [{4490 44  2.00} {4491 44  2.00}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestNoImportLiftsALockThatWasSetByHand(t *testing.T) {
	c, ctx := newRateEditor(t, fsm.Level), t.Context()
	const priced = sevenCodes + "4490,2\n449098,3\n"
	c.imports("replace", "@20", priced)
	if _, _, err := c.w.admin.SetRate(ctx, "std", "4490", client.RateChange{Kind: "locked"}); err != nil {
		t.Fatal(err)
	}
	for _, x := range [][3]string{
		{"replace", "", sevenCodes}, {"update", "", "code,rate\n4490,2\n"}, {"close", "", "code\n4490\n"}, {"replace", "@10", priced},
		{"update", "", "code,rate,rate class\n449098,1,invalid\n"}, {"replace", "", priced},
	} {
		c.imports(x[0], x[1], x[2])
		for _, at := range []string{"", "@15", "@25"} {
			c.bars("std", "4490981", at, true)
		}
	}
	if out := c.imports("replace", "", priced); out.Version != 0 || !slices.Equal(out.StayLocked, []string{"4490", "449098"}) {
		t.Errorf("the same deck makes version %d, and names %v", out.Version, out.StayLocked)
	}
	export, _, err := c.w.admin.ExportRates(ctx, "std")
	if out := c.imports("replace", "", string(export)); err != nil || out.Version != 0 {
		t.Errorf("the table's own export changes it: %+v, %v", out, err)
	}
	offer, err := c.w.admin.RateDeck(ctx, "std", nil, client.RateDeckQuery{Percent: "10", Format: "csv"})
	for table, file := range map[string][]byte{"copy": export, "derived": offer} {
		c.w.must(&fsm.Put{Record: &rates.RateTable{ID: table, Currency: "USD"}})
		if _, refused := c.w.admin.ImportRates(ctx, table, file, client.ImportQuery{}); refused != nil || err != nil {
			t.Fatal(refused, err)
		}
		c.bars(table, "44901", "", true)
		c.bars(table, "4490981", "", true)
	}
	if _, err := c.w.admin.RemoveRate(ctx, "std", "4490", client.RateChange{}); err != nil {
		t.Fatal(err)
	}
	c.finds("4490981", "", 3)
}

func TestUpdateKeepsTheTermsWithoutAColumn(t *testing.T) {
	const full = "code,rate,increments,connect fee,minimum,free seconds,sections\n86,1,60/60,0.01,90,2,60=0.5\n"
	for file, want := range map[string]string{
		"code,rate\n86,2\n":                            "60/60 0.01 90 2 60=0.50",
		"code,rate\n8610,2\n":                          "60/60 0.01 90 2 60=0.50",
		"code,rate,increments\n86,2,\n":                "60/60 0.01 90 2 60=0.50",
		"code,rate,rate class\n86,2,invalid\n":         "60/60 0.01 90 2 60=0.50",
		"code,rate,effective date\n86,2,@01\n":         "60/60 0.01 90 2 60=0.50",
		"code,rate,increments\n86,2,30/6\n":            "30/6 0.01 90 2 60=0.50",
		"code,rate,connect fee,sections\n86,2,0,\n":    "60/60 0.00 90 2 ",
		"code,rate,minimum,free seconds\n8610,2,0,0\n": "60/60 0.01 0 0 60=0.50",
	} {
		c := newRateEditor(t, fsm.Level)
		c.imports("update", "", full)
		c.imports("update", "", file)
		r, _, err := c.w.admin.RateOf(t.Context(), "std", "86101", inFebruary("@02"))
		if got := fmt.Sprintf("%d/%d %s %d %d %s", r.First, r.Next, r.ConnectFee, r.Minimum, r.Free, r.Sections); err != nil || got != want || r.Price.String() != "2.00" {
			t.Errorf("%s: %s at %s (%v), want %s", file, got, r.Price, err, want)
		}
	}
}

// No new version lifts a lock that was set by hand. Level 1 cannot keep the lock, so it rejects the version.
func TestHandLockOutlastsVersionsAtEachLevel(t *testing.T) {
	for _, level := range []uint16{core.MinLevel, fsm.Level} {
		w := newWorldAt(t, level, func(*Config) {})
		w.business()
		c, ctx := w.admin, t.Context()
		load := func(price string, q client.ImportQuery) error {
			q.Accept = true
			_, err := c.ImportRates(ctx, "retail", []byte("prefix,price\n44,"+price+"\n"), q)
			return err
		}
		if err := load("0.1", client.ImportQuery{}); err != nil {
			t.Fatal(err)
		}
		if _, _, err := c.SetRate(ctx, "retail", "4490", client.RateChange{Kind: "locked"}); err != nil {
			t.Fatal(err)
		}
		_, _, rollback := c.RollbackRates(ctx, "retail", 0)
		for _, err := range []error{
			rollback, load("0.2", client.ImportQuery{DryRun: true}), load("0.2", client.ImportQuery{Mode: "update"}),
			load("0.3", client.ImportQuery{}), load("0.4", client.ImportQuery{From: "2099-01-01"}),
		} {
			if level == fsm.Level {
				if err != nil {
					t.Error(err)
				}
			} else if p := wants(t, err, http.StatusConflict, client.CodeConflict); !strings.Contains(p.Detail, "4490") {
				t.Errorf("the lock is not named: %s", p.Detail)
			}
		}
		if _, err := c.RemoveRate(ctx, "retail", "4490", client.RateChange{}); err != nil {
			t.Fatal(err)
		}
		if err := load("0.5", client.ImportQuery{}); err != nil {
			t.Errorf("level %d, after the lock was lifted: %v", level, err)
		}
	}
}

// The undo of a price in a blocked range is a lock. None is offered if it would be rejected.
func TestNoUndoThatLevel1Rejects(t *testing.T) {
	c := newRateEditor(t, core.MinLevel)
	c.imports("update", "", "code,rate\n4490,blocked\n")
	c.imports("replace", "@20", sevenCodes+"33,2\n")
	r, _, err := c.w.admin.SetRate(t.Context(), "std", "4490", client.RateChange{Price: billing.Par})
	if err != nil || r.Undo != nil {
		t.Errorf("undo %+v, %v", r.Undo, err)
	}
}

// Nothing that was scheduled before a lock ends it. Level 1 cannot keep such a lock, so it does not accept the lock.
func TestHandLockOutlastsWhatIsScheduled(t *testing.T) {
	for name, schedule := range map[string]func(rateEditor){
		"a version":               func(c rateEditor) { c.imports("replace", "@20", sevenCodes+"4490,2\n") },
		"a version without a row": func(c rateEditor) { c.imports("replace", "@20", sevenCodes+"33,2\n") },
		"a dated row":             func(c rateEditor) { c.imports("update", "", "code,rate,effective date\n4490,2,@20\n") },
		"a price set by hand":     func(c rateEditor) { c.sets("4490", 2, "@20") },
	} {
		for _, level := range []uint16{core.MinLevel, fsm.Level} {
			t.Run(fmt.Sprint(name, " at level ", level), func(t *testing.T) {
				c := newRateEditor(t, level)
				schedule(c)
				lock := func(from string) error {
					_, _, err := c.w.admin.SetRate(t.Context(), "std", "4490", client.RateChange{Kind: "locked", From: inFebruary(from)})
					return err
				}
				for _, from := range []string{"@10", ""} {
					if err := lock(from); level == core.MinLevel {
						wants(t, err, http.StatusConflict, client.CodeConflict)
					} else if err != nil {
						t.Fatal(err)
					}
				}
				c.bars("std", "44901", "@15", level == fsm.Level)
				c.bars("std", "44901", "@22", level == fsm.Level)
				if err := lock("@24"); err != nil {
					t.Fatal(err)
				}
				c.bars("std", "44901", "@25", true)
			})
		}
	}
}

// The response to a lock says what the lock does: it has no end that does not exist, and names the prices that it leaves open.
func TestResponseToALock(t *testing.T) {
	lock := func(c rateEditor, prefix string) client.Rate {
		r, _, err := c.w.admin.SetRate(t.Context(), "std", prefix, client.RateChange{Kind: "locked"})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	c := newRateEditor(t, fsm.Level)
	c.imports("replace", "@20", sevenCodes+"4490,2\n")
	if r := lock(c, "4490"); !r.Until.IsZero() {
		t.Errorf("the lock is said to end at %v", r.Until)
	}
	for level, want := range map[uint16]string{core.MinLevel: `"not_barred":"4490, 44909"`, fsm.Level: ""} {
		c := newRateEditor(t, level)
		c.imports("update", "", "code,rate,rate class\n4490,2,\n4490,3,invalid\n44908,blocked,\n44909,2,\n4491,2,\n")
		text, _ := json.Marshal(lock(c, "4490"))
		if !strings.Contains(string(text), want) || strings.Contains(string(text), "not_barred") != (want != "") {
			t.Errorf("level %d: %s", level, text)
		}
		c.bars("std", "449091", "", want == "")
	}
}

// A script can set an exception and a lock within one second. The later command decides.
func TestLockRightAfterAnException(t *testing.T) {
	c := newRateEditor(t, fsm.Level)
	set := func(prefix string, kind rates.Kind) {
		c.w.must(&rates.SetRate{Table: "std", Row: rates.RateRow{Prefix: prefix, Kind: kind}})
	}
	set("449", rates.KindLocked)
	set("44909", rates.KindPrice)
	c.bars("std", "449091", "@10", false)
	set("4490", rates.KindLocked)
	c.bars("std", "449091", "@10", true)
}
