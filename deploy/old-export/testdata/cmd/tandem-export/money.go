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
	misbooked map[uint64]billing.Amount // by online payment: what its account has got of it, if an undo has made that wrong
}

// booking identifies the transfer of a payment.
type booking struct {
	at      core.Time
	account string
	amount  billing.Amount
}

// convertMoney moves call credit and the value of sold cards to the ledger accounts in which later releases keep them.
// The old ledger books these transfers, so that invoices and sums stay consistent. No customer gains or loses money:
// its balance less its arrears and its unused call credit stays the same.
func (x *exporter) convertMoney() error {
	if err := cmp.Or(x.separateCallCredit(), x.sellCards()); err != nil {
		return err
	}
	x.added = x.state.Ledger.TakeTransfers(x.tx)
	x.transfers = map[booking][]uint64{}
	x.each(core.RecordPayment, func(_, record any) {
		p := record.(*ledger.Payment)
		x.transfers[booking{p.At, p.Account, p.Amount}] = nil
	})
	x.findCredits()
	return nil
}

// findCredits finds the payments that have credited online payments. Later releases compute undos and refunds from such a
// payment alone, so it counts only if the ledger agrees with that computation. The old build has undone the whole amount
// even after a refund, and has not booked the refunds of a payment that was undone and restored.
func (x *exporter) findCredits() {
	x.credits, x.returned, x.misbooked = map[uint64]uint64{}, map[uint64]billing.Amount{}, map[uint64]billing.Amount{}
	booked := map[uint64]billing.Amount{}
	x.each(core.RecordPayment, func(_, record any) {
		p := record.(*ledger.Payment)
		o := x.onlineOf(p)
		if o == nil {
			return
		}
		if o.Amount == p.Amount && x.credits[o.Number] == 0 {
			x.credits[o.Number] = p.Number
		}
		if x.credits[o.Number] != 0 && x.undoOf(p) == 0 {
			booked[o.Number] += p.Amount
		}
	})
	for number, credit := range x.credits {
		o, _ := x.state.Checkout.Payment(number)
		p, _ := x.state.Ledger.Payment(credit)
		want := o.Booked
		if x.undoOf(&p) != 0 {
			want = 0
		}
		if booked[number] == want {
			x.returned[credit] = o.Amount - o.Booked
		} else {
			x.misbooked[number] = booked[number]
			delete(x.credits, number)
		}
	}
}

// separateCallCredit moves the unused call credit of subscriptions out of the balances, and returns expired credit to the
// seller. Fees may have spent a part of the credit. The old build would collect that part from a later top-up, so it
// becomes arrears.
func (x *exporter) separateCallCredit() (err error) {
	books, unused := x.state.Ledger, map[string]billing.Amount{}
	x.each(core.RecordSubscription, func(_, record any) {
		u := record.(*ledger.Subscription)
		unused[u.Account] = unused[u.Account].Plus(u.Current.GiftLeft())
	})
	accounts := 0
	x.each(core.RecordAccount, func(_, record any) {
		a := record.(*ledger.Account)
		collect := func(kind ledger.TransferKind, amount billing.Amount, memo, seller, to string) {
			t := ledger.Transfer{Kind: kind, Amount: amount, Currency: a.Currency, Memo: memo}
			if amount > 0 && !books.Collect(x.tx, a, t, books.HouseBook(x.tx, seller, to, a.Currency)) {
				err = cmp.Or(err, fmt.Errorf("the %s of account %q cannot be moved, because a balance would be out of range", memo, a.ID))
			}
		}
		arrears := a.Arrears
		a.Balance.Reserved = 0
		collect(ledger.TransferLapse, a.ExpiredGift, "expired call credit", books.SellerOf(a), "house:gifts")
		collect(ledger.TransferGift, unused[a.ID], "unused call credit", "", giftBook+a.ID)
		if a.ExpiredGift = 0; unused[a.ID] > 0 {
			accounts++
		}
		if a.Arrears > arrears {
			x.note("Account %q has spent %s %s of its call credit on other charges than calls, and now owes this amount as arrears. "+
				"Its DIDs are suspended until it pays.", a.ID, a.Arrears-arrears, a.Currency)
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
	if undo := x.undoOf(p); undo != 0 {
		line["UndoneBy"] = undo
	}
}

// undoOf returns the undo of a payment that is in force, or 0.
func (x *exporter) undoOf(p *ledger.Payment) uint64 {
	last := *p
	for last.UndoneBy != 0 {
		last, _ = x.state.Ledger.Payment(last.UndoneBy)
	}
	if last.Amount == p.Amount {
		return 0
	}
	return last.Number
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

// onlineOf returns the online payment that a payment has credited or returned, or nil.
func (x *exporter) onlineOf(p *ledger.Payment) *checkout.Payment {
	digits, found := strings.CutPrefix(strings.TrimPrefix(p.Memo, "refund or chargeback of "), "online payment ")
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
		if booked, wrong := x.misbooked[o.Number]; wrong {
			problem = fmt.Sprintf("%s %s remains after refunds and disputes, but its transfers and their undos add up to %s: "+
				"check the balance, and book later refunds and disputes by hand", o.Amount-o.Returned(), o.Currency, booked)
		}
		line["Status"], line["Problem"] = uint8(checkout.Dismissed), problem
		x.note("Online payment %d of account %q is marked as dismissed. %s.", o.Number, o.Account, problem)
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
