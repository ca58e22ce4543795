package fsm_test

import (
	"fmt"
	"strings"

	"tandem/billing"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
)

func issueCommand(_ *story, w words) core.Body {
	until, err := core.ParseDate(w.text("until", "1970-01-01"))
	w.check(err)
	return &invoices.Issue{Account: w.at(1), Until: until}
}

func invoiceNumbersCommand(_ *story, w words) core.Body {
	return &invoices.SetNumbers{Next: strings.Fields(strings.ReplaceAll(w.text("next", ""), ",", " ")), Confirm: w.at(1) == "confirm"}
}

func creditCommand(_ *story, w words) core.Body {
	rate, err := billing.ParsePercent(w.text("rate", "0"))
	w.check(err)
	return &invoices.Credit{
		Account: w.at(1), Invoice: w.at(2), Reason: w.text("reason", "outage"), Net: w.amount(w.text("net", "0")),
		Rate: rate, HasRate: w.text("rate", "") != "", Rebill: w.has("rebill"),
	}
}

// talkedCommand charges a call that has just ended on another switch.
func talkedCommand(p *story, w words) core.Body {
	return &calls.ChargeExternal{
		Account: w.at(1), Reference: fmt.Sprint(p.index), Callee: w.text("callee", "4915112345"), Carrier: w.text("carrier", ""),
		Answered: p.now.Add(-w.duration("for")), Duration: w.duration("for"),
	}
}

func reverseCommand(_ *story, w words) core.Body {
	return &ledger.TopUp{Account: w.at(1), Type: ledger.PaymentReversal, Undoes: w.number("payment", 0)}
}

func invoiceMailCommand(_ *story, w words) core.Body {
	steps := map[string]exports.MailingStep{"claim": exports.MailingClaim, "sent": exports.MailingSent, "failed": exports.MailingFailed}
	return &invoices.AdvanceMail{
		Step: steps[w.at(1)], Document: w.number("document", 1), Serial: uint32(w.number("serial", 1)), Claim: uint32(w.number("claim", 0)),
		Error: w.text("error", ""),
	}
}

// showInvoices shows the documents of an account, newest first, and its unallocated money. The named argument "lines"
// gives the number of documents whose lines are shown.
func showInvoices(p *story, w words) string {
	var out strings.Builder
	detailed := w.number("lines", 0)
	p.state.Invoices.Each(w.at(1), 0, func(d *invoices.Document) bool {
		net, tax := invoices.Sum(d.Totals)
		fmt.Fprintf(&out, "%s of %s for %s..%s: %s + %s, open %s", d.Number, core.FormatDate(d.Date), core.FormatDate(d.First), core.FormatDate(d.Last), net, tax, d.Open())
		for _, by := range d.Settlements {
			fmt.Fprintf(&out, ", %s %s", by.By, by.Amount)
		}
		if m, waits := p.state.Invoices.Mail(d.ID); waits {
			fmt.Fprintf(&out, ", mail %d (reminder %d) waits", m.Serial, m.Reminder)
		}
		if out.WriteString("\n"); detailed > 0 {
			detailed--
			for _, l := range d.Lines {
				fmt.Fprintf(&out, "  %s %q: %d, %v at %s = %s, tax %s %%\n", l.Item, l.Label, l.Count, l.Billed, l.Price, l.Net, l.Rate)
			}
		}
		return true
	})
	if a := p.state.Ledger.FindAccount(w.at(1)); a != nil {
		c := p.state.Invoices.Customer(a)
		fmt.Fprintln(&out, strings.TrimSpace(fmt.Sprintf("balance %s, arrears %s, unallocated %s %s", a.Balance.Funds, a.Arrears, c.Unallocated, c.Error)))
	}
	return out.String()
}
