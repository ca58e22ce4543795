package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
)

// applyAll applies the commands of some transcript lines in one log entry, and returns the detail of the last result.
// The line for each number from 0 to n-1 is formed from the templates, in which # stands for the number.
func (p *story) applyAll(n int, templates ...string) string {
	p.t.Helper()
	entry := fsm.Entry{At: p.now}
	for i := range n {
		for _, line := range templates {
			w := p.parse(strings.ReplaceAll(line, "#", fmt.Sprint(i)))
			p.index++ // each call gets its own reference
			entry.Commands = append(entry.Commands, core.Command{Body: commands[w.at(0)](p, w)})
		}
	}
	results := p.state.Apply(p.index, entry).Results
	for _, r := range results[:len(results)-1] {
		if r.Code != core.OK {
			p.t.Fatal(r.Detail)
		}
	}
	if err := p.state.Check(); err != nil {
		p.t.Error(err)
	}
	return results[len(results)-1].Detail
}

func TestInvoiceLimits(t *testing.T) {
	run := func(name string, test func(*testing.T, *story)) {
		t.Run(name, func(t *testing.T) {
			p := newStory(t)
			p.setUp()
			p.must("set letterhead default name=Provider")
			p.run("set account acme allow_debt=true itemised=true")
			test(t, p)
		})
	}
	run("prefixes", func(t *testing.T, p *story) {
		got := p.applyAll(201, "set letterhead default name=We invoice_prefix=#-", "talked acme for=6s", "invoice acme")
		if !strings.Contains(got, "200 number prefixes") {
			t.Error(got)
		}
	})
	run("documents of an account", func(t *testing.T, p *story) {
		if got := p.applyAll(2001, "talked acme for=6s", "invoice acme"); !strings.Contains(got, "2000 invoices and credit notes") {
			t.Error(got)
		}
	})
	run("settlements", func(t *testing.T, p *story) {
		p.applyAll(1, "talked acme for=600s", "invoice acme")
		p.applyAll(100, "topup acme 0.01")
		p.applyAll(1, "reverse acme payment=90")
		if d, _ := p.state.Invoices.Document(1); d.Open().String() != "5.01" || len(d.Settlements) != 33 {
			t.Errorf("%s is open after %d settlements", d.Open(), len(d.Settlements))
		}
	})
	run("itemised lines", func(t *testing.T, p *story) {
		p.run("set package flat currency=USD price=0.001 period=month")
		for range 502 {
			p.applyAll(1, fmt.Sprintf("set subscription s%d account=acme package=flat", p.index), "tick")
			p.applyAll(1, fmt.Sprintf("delete subscription s%d", p.index-2))
		}
		p.applyAll(1, "invoice acme")
		if d, _ := p.state.Invoices.Document(1); len(d.Lines) != 501 || d.Lines[0].Count != 2 || d.Total().String() != "0.50" {
			t.Errorf("%d lines with the total %s", len(d.Lines), d.Total())
		}
	})
	run("work in one entry", func(t *testing.T, p *story) {
		p.applyAll(600, "set account c# type=customer currency=USD rate_table=std allow_debt=true invoice_period=week", "talked c# for=6s")
		p.run("+12h")
		for _, want := range []uint64{228, 456, 600} {
			p.run("restore")
			p.run("tick")
			if issued, _, _ := p.state.Invoices.Counts(); issued != want {
				t.Errorf("%d invoices, want %d", issued, want)
			}
		}
	})
}
