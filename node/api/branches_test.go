package api

import (
	"context"
	"time"

	"tandem/billing"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/data/branch"
)

// oneOldNode is a node of a replaced branch, which has booked a call and a payment that this cluster has too.
type oneOldNode struct{}

const oldBranch = 0x5f1c0a9e77d2b341

func (oneOldNode) Others() []branch.Other {
	card := branch.Card{Node: "n2", Address: "192.0.2.2:7946", Current: true, StoodDown: true, Branches: core.Ancestry{{ID: oldBranch}}}
	return []branch.Other{{Card: card, Relation: core.Predecessor}}
}

func (oneOldNode) Bookings(_ context.Context, id core.BranchID, _ branch.Cursor) (branch.Bookings, error) {
	if id != oldBranch {
		return branch.Bookings{}, branch.ErrNotMet
	}
	at := core.Time(time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC).UnixMicro())
	r := calls.CDR{Call: core.CallID{7}, Account: "acme", Ended: at, Duration: time.Minute, Fee: billing.Unit / 50, Currency: "USD"}
	p := ledger.Payment{Number: 18, At: at, Account: "acme", Type: ledger.PaymentTopUp, Amount: 50 * billing.Unit, Currency: "USD", Reference: "bank-4711"}
	return branch.Bookings{Calls: []branch.Call{{Adopt: calls.AdoptCall{Theirs: r, Ours: &r}}}, Payments: []branch.Payment{{Payment: p, Booked: true}}}, nil
}
