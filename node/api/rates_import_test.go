package api

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/rates"
	"tandem/node/client"
)

// rateEditor maintains a rate table that starts with the rates in sevenCodes. In its files and dates, @ stands for
// February of next year.
type rateEditor struct {
	t *testing.T
	w *world
}

const sevenCodes = "code,rate\n4,9\n44,1\n45,1\n46,1\n47,1\n48,1\n49,1\n"

func inFebruary(text string) string {
	return strings.ReplaceAll(text, "@", fmt.Sprintf("%d-02-", time.Now().Year()+1))
}

func (c rateEditor) try(mode, from, file string) (client.Import, error) {
	return c.w.admin.ImportRates(c.t.Context(), "std", []byte(inFebruary(file)), client.ImportQuery{Mode: mode, From: inFebruary(from)})
}

func (c rateEditor) imports(mode, from, file string) client.Import {
	c.t.Helper()
	out, err := c.try(mode, from, file)
	if err != nil {
		c.t.Fatal(err)
	}
	return out
}

func (c rateEditor) sets(code string, p billing.Price, from string) {
	c.t.Helper()
	if _, _, err := c.w.admin.SetRate(c.t.Context(), "std", code, client.RateChange{Price: p * billing.Par, From: inFebruary(from)}); err != nil {
		c.t.Fatal(err)
	}
}

func (c rateEditor) finds(code, at string, p billing.Price) {
	c.t.Helper()
	if r, _, err := c.w.admin.RateOf(c.t.Context(), "std", code, inFebruary(at)); err != nil || r.Price != p*billing.Par {
		c.t.Errorf("%s costs %s on %s by %q (%v), want %d", code, r.Price, at, r.Prefix, err, p)
	}
}

func allAt(price string) string { return strings.ReplaceAll(sevenCodes, ",1", ","+price) }

const withStatus = "code,rate,effective date,end date,status\n"

// byHalves returns a deck that, from the given date, prices the seven prefixes at 2 before noon and at 3 after noon.
func byHalves(date string) string {
	file := "code,rate,period,effective date\n"
	for code := range strings.FieldsSeq("4 44 45 46 47 48 49") {
		file += fmt.Sprintf("%s,2,00:00-12:00,%s\n%[1]s,3,12:00-24:00,%[2]s\n", code, date)
	}
	return file
}

// An imported price starts and ends on the dates given, unless the response says otherwise.
func TestImportsKeepTheirDates(t *testing.T) {
	for name, story := range map[string]func(c rateEditor){
		"a dated list takes codes away on its day": func(c rateEditor) {
			c.imports("replace", "", "Effective: @20\n"+strings.TrimSuffix(allAt("2"), "49,2\n"))
			c.finds("49", "@19", 1)
			c.finds("49", "@20", 9)
		},
		"a newer list follows one to come": func(c rateEditor) {
			c.imports("replace", "@10", allAt("2"))
			c.imports("replace", "", "Effective: @25\n"+allAt("3"))
			c.finds("44", "@24", 2)
			c.finds("44", "@25", 3)
		},
		"a list takes back the one that it corrects": func(c rateEditor) {
			c.imports("replace", "", "Effective: @20\n"+allAt("2"))
			c.imports("replace", "", "Effective: @10\n"+allAt("3"))
			c.finds("44", "@09", 1)
			c.finds("44", "@21", 3)
		},
		"codes close at their end date": func(c rateEditor) {
			c.imports("close", "", "Code,End Date\n44,@20\n")
			c.finds("44", "@20", 1)
			c.finds("44", "@21", 9)
		},
		"an amendment across a list to come says how to keep it": func(c rateEditor) {
			const file = "code,rate,effective date\n44,2,@10\n45,3,@25\n"
			c.imports("replace", "@20", sevenCodes)
			c.imports("update", c.imports("update", "", file).Until.Format(time.RFC3339), file)
			c.finds("44", "@10", 2)
			c.finds("44", "@20", 2)
			c.finds("45", "@24", 1)
			c.finds("45", "@25", 3)
		},
		"prices to come that are taken back are named": func(c rateEditor) {
			c.sets("44", 5, "@20")
			c.sets("45", 2, "@20")
			if out := c.imports("update", "@10", "code,rate\n44,2\n45,2\n"); !slices.Equal(out.Superseded, []string{"44"}) {
				c.t.Errorf("taken back: %v", out.Superseded)
			}
		},
		"the end of a promotion outlives another import": func(c rateEditor) {
			c.sets("44", 1, "@20")
			c.imports("update", "", "code,rate\n49,2\n")
			c.sets("44", 5, "@10")
			c.finds("44", "@20", 1)
		},
		"each period has its own date": func(c rateEditor) {
			c.imports("update", "", "code,rate,period\n44,2,00:00-12:00\n44,3,12:00-24:00\n")
			c.imports("update", "", "code,rate,period,effective date\n44,4,12:00-24:00,@01\n44,5,00:00-12:00,@20\n45,4,12:00-24:00,@01\n45,5,00:00-12:00,@20\n")
			c.finds("44", "@10 06:00", 2)
			c.finds("45", "@10 06:00", 1)
			c.finds("45", "@10 18:00", 4)
		},
		"a code moves to another name": func(c rateEditor) {
			c.imports("update", "", withStatus+"44,1,2026-01-01,@10,Deleted\n44,2,@10,,New\n45,1,2026-01-01,@09,Deleted\n45,2,@10,,New\n"+
				"46,,,@10,Deleted\n46,2,@10,,New\n47,,,@09,Deleted\n47,2,@10,,New\n48,2,@10,,New\n48,1,@10,,Deleted\n")
			for _, code := range []string{"44", "45", "46", "47", "48"} {
				c.finds(code, "@09 23:59", 1)
				c.finds(code, "@10", 2)
				c.finds(code, "@12", 2)
			}
		},
		"a deleted code has its last price": func(c rateEditor) {
			c.imports("update", "", withStatus+"43,5,2026-01-01,@20,Deleted\n44,0,2026-01-01,@20,Deleted\n")
			c.finds("43", "@20", 5)
			c.finds("43", "@21", 9)
			c.finds("44", "@20", 1)
			c.finds("44", "@21", 9)
		},
		"a block begins at its date, and no price overrules it": func(c rateEditor) {
			c.imports("update", "", withStatus+"44,,@10,@20,Blocked\n")
			c.finds("44", "@09", 1)
			c.bars("std", "44", "@15", true)
			_, err := c.try("update", "", withStatus+"45,,@10,,Blocked\n45,2,@10,,\n")
			wants(c.t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
		},
		"prices by period follow flat ones without a loss": func(c rateEditor) {
			c.imports("replace", "", byHalves("@10"))
			c.finds("44", "@09 18:00", 1)
			c.finds("44", "@10 18:00", 3)
		},
		"hours without a price are a loss": func(c rateEditor) {
			c.imports("replace", "", byHalves(""))
			if out := c.imports("update", "", "code,rate,period\n44,4,12:00-24:00\n45,4,00:00-08:00\n45,5,08:00-24:00\n"); !slices.Equal(out.Lost, []string{"44"}) {
				c.t.Errorf("lost: %v", out.Lost)
			}
			if out := c.imports("update", "", "code,rate,period,effective date\n46,4,00:00-08:00,@01\n46,5,08:00-24:00,@20\n"); !slices.Equal(out.Lost, []string{"46"}) {
				c.t.Errorf("lost from 08:00 to 12:00, for 19 days: %v", out.Lost)
			}
			c.finds("46", "@10 06:00", 4)
			c.finds("46", "@10 18:00", 3)
		},
		"the same file makes no version": func(c rateEditor) {
			const amendment = "code,rate\n44,2\n"
			c.imports("update", "", amendment)
			c.sets("45", 3, "")
			c.imports("replace", "@20", sevenCodes)
			if again := c.imports("update", "", amendment).Version + c.imports("replace", "@20", sevenCodes).Version; again != 0 {
				c.t.Errorf("version %d", again)
			}
		},
		"a date beyond those of prices is refused": func(c rateEditor) {
			_, err := c.try("update", "2127-01-04", "code,rate\n44,2\n")
			wants(c.t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
		},
		"prices for Sundays alone are a loss": func(c rateEditor) {
			const file = "code,rate,days\n4,9,sun\n44,1,sun\n45,1,sun\n46,1,sun\n47,1,sun\n48,1,sun\n49,1,sun\n"
			_, err := c.try("replace", "", file)
			wants(c.t, err, http.StatusConflict, client.CodeConflict)
			c.imports("replace", "", strings.ReplaceAll(file, "sun", "mon-sun"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := rateEditor{t, newWorld(t)}
			c.w.must(&fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}})
			c.imports("replace", "", sevenCodes)
			story(c)
		})
	}
}

// A rejected import is discarded, so a second attempt with the same key must send its first chunk again.
func TestRejectedImportCanBeRepeated(t *testing.T) {
	w := newWorld(t)
	w.must(&fsm.Put{Record: &rates.Calendar{ID: "work", Periods: []rates.Period{{Name: "peak", Hours: "mon-fri 08:00-18:00"}}}})
	w.must(&fsm.Put{Record: &rates.RateTable{ID: "new", Currency: "USD", Calendar: "work"}})
	file := []byte("prefix,price,period\n")
	for prefix := 441000; prefix < 446000; prefix++ { // the invalid row must not be in the first chunk
		file = fmt.Appendf(file, "%d,0.01,peak\n", prefix)
	}
	query := client.ImportQuery{Key: "same"}
	if _, err := w.admin.ImportRates(t.Context(), "new", fmt.Appendf(file, "449,0.01,weekend\n"), query); err == nil {
		t.Fatal("a rate with an unknown period was imported")
	}
	if in, err := w.admin.ImportRates(t.Context(), "new", file, query); err != nil || in.Rows != 5000 {
		t.Errorf("second attempt: %+v, %v", in, err)
	}
}

// An import that does not understand a deck asks the user and changes nothing. The answers are saved for the next deck.
func TestImportProfile(t *testing.T) {
	w := newWorld(t)
	ctx, c := t.Context(), w.as(client.RoleRouting)
	if _, _, err := c.PutRateTable(ctx, "buy", client.RateTableSettings{Currency: "USD"}); err != nil {
		t.Fatal(err)
	}
	file, before := []byte("Gold route\nCode,Rate,Per Call,Quality\n34,0.01,0.15,A\n"), w.index
	asks := func(q client.ImportQuery) {
		t.Helper()
		_, err := c.ImportRates(ctx, "buy", file, q)
		p := wants(t, err, http.StatusUnprocessableEntity, client.CodeUnanswered)
		if len(p.Errors) != 3 || p.Reading.Columns[2].Samples[0] != "0.15" || p.Reading.Notes[0].Text != "Gold route" {
			t.Errorf("%+v", p)
		}
	}
	asks(client.ImportQuery{Accept: true})
	answers := &client.DeckLayout{Columns: map[string]string{"connect_fee": "3"}, IgnoreColumns: []string{"4"}, IgnoreRows: []int{1}}
	if _, err := c.ImportRates(ctx, "buy", file, client.ImportQuery{Layout: answers, DryRun: true}); err != nil || w.index != before {
		t.Fatalf("dry run: %v, %d commands", err, w.index-before)
	}
	if _, err := c.ImportRates(ctx, "buy", file, client.ImportQuery{Layout: answers, Once: true}); err != nil {
		t.Fatal(err)
	}
	asks(client.ImportQuery{})
	if done, err := c.ImportRates(ctx, "buy", file, client.ImportQuery{Layout: answers}); err != nil || !done.Saved {
		t.Fatalf("%+v, %v", done, err)
	}
	asks(client.ImportQuery{Once: true})
	done, err := c.ImportRates(ctx, "buy", []byte("Quality,Per Call,Code,Rate\nB,0.2,34,0.01\nGold route\n"), client.ImportQuery{})
	if err != nil || done.Saved || done.Altered != 1 || done.Reading.Rates[0].ConnectFee.String() != "0.20" {
		t.Errorf("%+v, %v", done, err)
	}
}

func TestSetSections(t *testing.T) {
	w := newWorld(t)
	w.business()
	const sections = "60=0.05,30=0.02"
	if rate, _, err := w.admin.SetRate(t.Context(), "retail", "44", client.RateChange{Sections: new(sections)}); err != nil || rate.Sections != sections {
		t.Errorf("%+v, %v", rate, err)
	}
}
