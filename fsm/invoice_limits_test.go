package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
)

// invoicing returns a story in which acme may owe any amount, and a function that runs a line and expects a result.
func invoicing(t *testing.T) (*story, func(want, line string)) {
	p := newStory(t)
	p.setUp()
	p.run("set account acme allow_debt=true")
	run := func(want, line string) {
		t.Helper()
		if got := p.run(line); !strings.Contains(got, want) {
			t.Fatalf("%s: got %q, want %q", line, got, want)
		}
	}
	return p, run
}

func TestInvoiceLimits(t *testing.T) {
	t.Run("prefixes", func(t *testing.T) {
		p, run := invoicing(t)
		for i := range 201 {
			p.run(fmt.Sprintf("set letterhead default name=We invoice_prefix=%d-", i))
			run("ok", "talked acme for=6s")
			if i < 200 {
				run("ok", "invoice acme")
			}
		}
		run("200 number prefixes", "invoice acme")
	})
	t.Run("settlements", func(t *testing.T) {
		p, run := invoicing(t)
		run("ok", "talked acme for=600s")
		run("ok", "invoice acme")
		for range 100 {
			run("ok", "topup acme 0.01")
		}
		run("ok", "reverse acme payment=90")
		if d, _ := p.state.Invoices.Document(1); d.Open().String() != "5.01" || len(d.Settlements) > 33 {
			t.Errorf("%s is open after %d settlements", d.Open(), len(d.Settlements))
		}
	})
	t.Run("itemised lines", func(t *testing.T) {
		p, run := invoicing(t)
		p.run("set account acme itemised=true")
		for i := range 502 {
			p.run(fmt.Sprintf("set phone %d account=acme monthly_fee=0.001", 7000+i))
		}
		run("ok", "invoice acme")
		if d, _ := p.state.Invoices.Document(1); len(d.Lines) != 501 || d.Lines[0].Count != 2 || d.Total().String() != "0.50" {
			t.Errorf("%d lines, the first is %+v, and the total is %s", len(d.Lines), d.Lines[0], d.Total())
		}
	})
	t.Run("documents of an account", func(t *testing.T) {
		p, run := invoicing(t)
		run("ok", "talked acme for=3h")
		run("ok", "invoice acme")
		credit := &invoices.Credit{Account: "acme", Invoice: "INV-2026-000001", Reason: "outage", Net: 10_000}
		entry := fsm.Entry{At: p.now}
		for range 1999 {
			entry.Commands = append(entry.Commands, core.Command{Body: credit})
		}
		p.index++
		p.state.Apply(p.index, entry)
		run("2000 invoices and credit notes", "credit acme INV-2026-000001")
	})
}
