package view

import (
	"encoding/hex"
	"fmt"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/data/branch"
)

// CursorFormat is the text of a [branch.Cursor].
const CursorFormat = "%d-%d"

// Branches describes the cluster's branch, and the nodes of other branches.
func Branches(st *fsm.State, others []branch.Other) client.Branches {
	out := client.Branches{
		Branches: []client.Branch{}, Successor: branchName(st.Standing().Successor), Off: st.Standing().Off.Names(),
		Awaited: []string{}, Others: []client.OtherBranch{},
	}
	for _, b := range st.Branches() {
		out.Branches = append(out.Branches, client.Branch{ID: b.ID.String(), Parent: branchName(b.Parent), Cause: b.Cause.String(), At: Time(b.At), Index: b.Index})
	}
	for _, n := range st.Members.Awaited() {
		out.Awaited = append(out.Awaited, string(n))
	}
	for _, o := range others {
		out.Others = append(out.Others, client.OtherBranch{
			Node: string(o.Node), Address: o.Address, Branch: branchName(o.Branch()), Relation: o.Relation.String(), Current: o.Current, StoodDown: o.StoodDown,
		})
	}
	return out
}

func branchName(id core.BranchID) string {
	if id == 0 {
		return ""
	}
	return id.String()
}

// Bookings describes a page of another branch's bookings.
func Bookings(page *branch.Bookings) client.Bookings {
	out := client.Bookings{Calls: []client.BranchCall{}, Payments: []client.BranchPayment{}, Live: page.Live}
	if page.More {
		out.Next = fmt.Sprintf(CursorFormat, page.Next.CDR, page.Next.Payment)
	}
	for i := range page.Calls {
		c := &page.Calls[i]
		r := &c.Adopt.Theirs
		shown := client.BranchCall{
			Call: hex.EncodeToString(r.Call[:]), Account: r.Account, Ended: Time(r.Ended), Duration: client.Seconds(r.Duration),
			Recorded: r.Recorded, Fee: r.Fee, Currency: r.Currency, State: bookingState(!c.Adopt.Due(), c.Obstacle), Detail: c.Obstacle,
		}
		if c.Adopt.Ours != nil {
			shown.Charged = c.Adopt.Ours.Fee
		}
		out.Calls = append(out.Calls, shown)
	}
	for _, p := range page.Payments {
		out.Payments = append(out.Payments, client.BranchPayment{
			Number: p.Number, At: Time(p.At), Account: p.Account, Type: p.Type.String(), Amount: p.Amount, Currency: p.Currency,
			Reference: p.Reference, Memo: p.Memo, State: bookingState(p.Booked, p.Obstacle), Detail: p.Obstacle,
		})
	}
	return out
}

func bookingState(present bool, obstacle string) string {
	switch {
	case obstacle != "":
		return client.BookingBlocked
	case present:
		return client.BookingPresent
	}
	return client.BookingMissing
}
