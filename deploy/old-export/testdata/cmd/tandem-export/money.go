package main

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"tandem/billing"
	"tandem/fsm/cards"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// The ledger accounts and kinds of transfers that were added after 508b8565.
const (
	giftBook  = "gift:"
	cardsBook = "house:cards"

	transferGiftUse = ledger.LastTransferKind + 1
	transferCards   = ledger.LastTransferKind + 2
)

// money holds what the conversion of one record needs to know about the others.
type money struct {
	added     []ledger.Transfer         // the transfers that convertMoney has booked
	transfers map[booking][]uint64      // the transfers of the stored payments, in order
	credits   map[uint64]uint64         // by online payment: the payment that has credited its whole amount
	returned  map[uint64]billing.Amount // by such a payment: its refunds and chargebacks
}

// booking identifies the transfer of a payment.
type booking struct {
	at      core.Time
	account string
	amount  billing.Amount
}

// convertMoney moves call credit and the value of sold cards to the ledger accounts in which later releases keep them.
// The old ledger books these transfers, so that invoices and sums stay consistent. No customer gains or loses money.
func (x *exporter) convertMoney() error {
	if err := cmp.Or(x.separateCallCredit(), x.sellCards()); err != nil {
		return err
	}
	x.added = x.state.Ledger.TakeTransfers(x.tx)
	x.transfers, x.credits, x.returned = map[booking][]uint64{}, map[uint64]uint64{}, map[uint64]billing.Amount{}
	x.each(core.RecordPayment, func(_, record any) {
		p := record.(*ledger.Payment)
		x.transfers[booking{p.At, p.Account, p.Amount}] = nil
		if o := x.onlineOf(p); o != nil && o.Amount == p.Amount && x.credits[o.Number] == 0 {
			x.credits[o.Number], x.returned[p.Number] = p.Number, o.Amount-o.Booked
		}
	})
	return nil
}

// separateCallCredit moves the unused call credit of subscriptions out of the balances.
func (x *exporter) separateCallCredit() (err error) {
	books, periods := x.state.Ledger, map[string][]*ledger.Usage{}
	x.each(core.RecordSubscription, func(_, record any) {
		u := record.(*ledger.Subscription)
		periods[u.Account] = append(periods[u.Account], &u.Current)
	})
	accounts := 0
	x.each(core.RecordAccount, func(_, record any) {
		a := record.(*ledger.Account)
		a.Balance.Reserved = 0
		// Fees may have spent a part of the credit. That part counts as used, because the account cannot pay it back.
		moved, payable := billing.Amount(0), max(a.Balance.Available(), 0)
		take := func(left billing.Amount) billing.Amount {
			if !a.Balance.Overdraft {
				left = min(left, payable-moved)
			}
			moved += left
			return left
		}
		for _, u := range periods[a.ID] {
			left := u.GiftLeft()
			u.Drawn += left - take(left)
		}
		if a.ExpiredGift = take(a.ExpiredGift); moved > 0 {
			accounts++
			t := ledger.Transfer{Kind: ledger.TransferGift, Amount: moved, Currency: a.Currency, Memo: "unused call credit"}
			_, failed := books.Post(x.tx, t, a.Book(), books.HouseBook(x.tx, "", giftBook+a.ID, a.Currency))
			err = cmp.Or(err, failed)
		}
	})
	if accounts > 0 {
		x.note("The unused call credit of %d accounts has moved from \"balance\" to \"gift\".", accounts)
	}
	return err
}

// callCredit adds the call credit to the state of an account.
func (x *exporter) callCredit(a *ledger.Account, state object) {
	if gift := x.state.Ledger.House(giftBook+a.ID, x.state.Ledger.FindAccount(a.ID).Currency); gift != 0 {
		balance := fields(a.Balance)
		balance["Gift"], state["Balance"] = gift.String(), balance
	}
}

// sold reports whether a card is known to have been activated. An unused card that was locked again looks like a new one.
func sold(c *cards.Card) bool {
	return c.Opened != 0 || c.Status == cards.Active || c.Status == cards.Redeemed
}

// sellCards books the value of the active, unused cards, which the old ledger has booked only at their first use.
func (x *exporter) sellCards() (err error) {
	books, unused := x.state.Ledger, map[string]int{}
	x.each(core.RecordCard, func(_, record any) {
		if c := record.(*cards.Card); c.Status == cards.Active && c.Opened == 0 {
			unused[c.Batch]++
		}
	})
	x.each(core.RecordCardBatch, func(_, record any) {
		b := record.(*cards.Batch)
		if unused[b.ID] == 0 {
			return
		}
		t := ledger.Transfer{Kind: transferCards, Currency: b.Currency, Memo: "unused cards of batch " + b.ID}
		for range unused[b.ID] {
			t.Amount = t.Amount.Plus(b.Value)
		}
		_, failed := books.Post(x.tx, t, books.HouseBook(x.tx, "", "house:cash", b.Currency), books.HouseBook(x.tx, "", cardsBook, b.Currency))
		err = cmp.Or(err, failed)
		x.note("The %d active, unused cards of batch %q count as sold: %s %s has moved from house:cash to %s.", unused[b.ID], b.ID, t.Amount, b.Currency, cardsBook)
	})
	return err
}

// book returns the present name of a ledger account.
func book(name string) string {
	role, rest, _ := strings.Cut(name, ":")
	return cmp.Or(map[string]string{"client": "customer", "vendor": "carrier", "agent": "reseller"}[role], role) + ":" + rest
}

// transfer converts a transfer, and remembers it if it belongs to a stored payment.
func (x *exporter) transfer(t ledger.Transfer) object {
	t.Debit, t.Credit = book(t.Debit), book(t.Credit)
	own, house, amount := &t.Credit, &t.Debit, t.Amount
	if strings.HasPrefix(t.Debit, "customer:") || strings.HasPrefix(t.Debit, "carrier:") {
		own, house, amount = house, own, -amount
	}
	_, account, _ := strings.Cut(*own, ":")
	switch {
	case t.Kind == ledger.TransferArrears: // each account has its own ledger account for arrears now
		*house = "arrears:" + account
	case strings.HasPrefix(t.Credit, giftBook):
		t.Kind = transferGiftUse
	case t.Kind == ledger.TransferPayment || t.Kind == ledger.TransferAdjustment:
		if earlier, stored := x.transfers[booking{t.At, account, amount}]; stored {
			x.transfers[booking{t.At, account, amount}] = append(earlier, t.Seq)
		}
	}
	return fields(t)
}

// payment converts a payment. It must be called in the order of the payments, after the history has been written.
func (x *exporter) payment(p *ledger.Payment, line object) {
	if k := (booking{p.At, p.Account, p.Amount}); len(x.transfers[k]) > 0 {
		line["Transfer"], x.transfers[k] = x.transfers[k][0], x.transfers[k][1:]
	}
	if branch := x.branchOf(p.Account); branch != p.Account {
		line["Branch"] = branch
	}
	if returned, online := x.returned[p.Number]; online {
		line["Returned"], line["Pinned"] = returned.String(), true
	}
	// An undo used to name the payment before it. Now it names the original, which names the undo that is in force.
	if drop(line, "UndoneBy"); p.Undoes != 0 {
		line["Undoes"] = x.original(p.Number)
		return
	}
	last := *p
	for last.UndoneBy != 0 {
		last, _ = x.state.Ledger.Payment(last.UndoneBy)
	}
	if last.Amount != p.Amount {
		line["UndoneBy"] = last.Number
	}
}

// original returns the payment at the start of a chain of undos.
func (x *exporter) original(number uint64) uint64 {
	for p, _ := x.state.Ledger.Payment(number); p.Undoes != 0; p, _ = x.state.Ledger.Payment(number) {
		number = p.Undoes
	}
	return number
}

// settledBy returns the payment whose undo or refund reopens an invoice that the given payment has settled.
func (x *exporter) settledBy(number uint64) uint64 {
	p, _ := x.state.Ledger.Payment(x.original(number))
	if o := x.onlineOf(&p); o != nil {
		return cmp.Or(x.credits[o.Number], p.Number)
	}
	return x.original(number)
}

// onlineOf returns the online payment that a payment has credited, or nil.
func (x *exporter) onlineOf(p *ledger.Payment) *checkout.Payment {
	digits, found := strings.CutPrefix(p.Memo, "online payment ")
	number, _ := strconv.ParseUint(digits, 10, 64)
	if o, stored := x.state.Checkout.Payment(number); found && stored && p.Actor == "" && p.Method == o.Provider && p.Account == o.Account {
		return &o
	}
	return nil
}

// onlinePayment converts an online payment. Later releases keep its refunds with the payment that has credited it in full.
func (x *exporter) onlinePayment(o *checkout.Payment, line object) {
	drop(line, "Booked", "Credit")
	if credit := x.credits[o.Number]; credit != 0 {
		line["Credit"] = credit
	} else if o.Credit != 0 || o.Status == checkout.Credited {
		problem := fmt.Sprintf("%s %s was credited before the import: book later refunds and disputes by hand", o.Booked, o.Currency)
		line["Status"], line["Problem"] = uint8(checkout.Dismissed), problem
		x.note("Online payment %d is marked as dismissed. %s.", o.Number, problem)
	}
}

// branchOf returns the highest reseller above an account, or else the account itself.
func (x *exporter) branchOf(account string) string {
	if a := x.state.Ledger.FindAccount(account); a != nil {
		for above := range x.state.Ledger.AgentsOf(a) {
			if above.Resells() {
				account = above.ID
			}
		}
	}
	return account
}
