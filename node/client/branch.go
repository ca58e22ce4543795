package client

import (
	"context"
	"net/url"

	"tandem/billing"
)

// Branches describes the cluster's branch, and the other branches of the same cluster that are running.
type Branches struct {
	Branches  []Branch      `json:"branches" nullable:"false" doc:"The cluster's branch after its ancestors, oldest first. Empty at feature level 1"`
	Successor string        `json:"successor,omitempty" doc:"The branch that has replaced this cluster, if it has stood down"`
	Off       []string      `json:"off" nullable:"false" doc:"Duties that the cluster leaves out, because it is a copy or has stood down"`
	Awaited   []string      `json:"awaited" nullable:"false" doc:"Nodes that the cluster had before its restore or recovery, and that have not returned"`
	Others    []OtherBranch `json:"others" nullable:"false" doc:"Running nodes of other branches that the responding node has met"`
}

// Branch is one unbroken run of the cluster's log.
type Branch struct {
	ID     string `json:"id" doc:"Random identity of the branch"`
	Parent string `json:"parent,omitempty" doc:"The branch that it continues"`
	Cause  string `json:"cause" enum:"first,restore,recovery,copy,rollback" doc:"Why the branch has begun"`
	At     Time   `json:"at" doc:"Log time at which the branch has left its parent"`
	Index  uint64 `json:"index" doc:"Log index at which the branch has left its parent"`
}

// OtherBranch is a running node that belongs to another branch of the cluster.
type OtherBranch struct {
	Node      string `json:"node" doc:"Name of the node"`
	Address   string `json:"address" doc:"Address and port of its cluster port"`
	Branch    string `json:"branch,omitempty" doc:"Its branch. Absent at feature level 1"`
	Relation  string `json:"relation" enum:"rival,successor,predecessor,copy" doc:"What that branch is to this cluster. rival means that neither has replaced the other"`
	Current   bool   `json:"current" doc:"True if the node reaches a majority of its branch"`
	StoodDown bool   `json:"stood_down" doc:"True if that branch has met its successor and rejects new calls"`
}

// Resumption asks a copy, or a cluster that has stood down, to perform duties again.
type Resumption struct {
	Duties    []string `json:"duties,omitempty" maxItems:"7" enum:"calls,addresses,backup,sinks,mail,alarms,registrations" doc:"The duties to turn on. Absent means all"`
	Successor string   `json:"successor,omitempty" pattern:"^[0-9a-f]{16}$" doc:"The successor to ignore from now on. Required if the cluster has stood down"`
}

// The states of a call or payment of another branch.
const (
	BookingMissing = "missing" // this cluster lacks it
	BookingPresent = "present" // this cluster already had it
	BookingBooked  = "booked"  // the request has booked it
	BookingBlocked = "blocked" // this cluster cannot book it
)

// Bookings is a page of the calls and payments that another branch has booked since it parted from this cluster.
type Bookings struct {
	Calls    []BranchCall    `json:"calls" nullable:"false" doc:"Connected calls, oldest first"`
	Payments []BranchPayment `json:"payments" nullable:"false" doc:"Payments and adjustments, oldest first"`
	Live     uint64          `json:"live" doc:"Calls that are still in progress on that branch, and are not listed yet"`
	Next     string          `json:"next,omitempty" doc:"Send it as after to get the next page. Absent on the last page"`
}

// BranchCall is a call that another branch has charged.
type BranchCall struct {
	Call     string         `json:"call" doc:"Identifier of the call"`
	Account  string         `json:"account" doc:"The paying account"`
	Ended    Time           `json:"ended" doc:"When the call ended"`
	Duration Seconds        `json:"duration" doc:"Talk time"`
	Fee      billing.Amount `json:"fee" doc:"What that branch has charged, before tax"`
	Charged  billing.Amount `json:"charged" doc:"What this cluster has charged for the call, before tax"`
	Currency string         `json:"currency" doc:"Currency of both amounts"`
	Recorded bool           `json:"recorded,omitempty" doc:"True if the call was recorded. A merge does not copy its recording"`
	State    string         `json:"state" enum:"missing,present,booked,blocked" doc:"Whether this cluster has the whole charge"`
	Detail   string         `json:"detail,omitempty" doc:"Why the call cannot be booked"`
}

// BranchPayment is a payment that another branch has booked.
type BranchPayment struct {
	Number    uint64         `json:"number" doc:"Number of the payment on that branch"`
	At        Time           `json:"at" doc:"When it was booked there"`
	Account   string         `json:"account" doc:"The account"`
	Type      string         `json:"type" doc:"Type of the payment, such as topup"`
	Amount    billing.Amount `json:"amount" doc:"What it has added to the balance"`
	Currency  string         `json:"currency" doc:"Currency of the amount"`
	Reference string         `json:"reference,omitempty" doc:"Its reference. Without one, a payment that was entered again by hand cannot be recognised"`
	Memo      string         `json:"memo,omitempty" doc:"Its memo"`
	State     string         `json:"state" enum:"missing,present,booked,blocked" doc:"Whether this cluster has a payment with the same reference"`
	Detail    string         `json:"detail,omitempty" doc:"Why the payment cannot be booked"`
}

// Merge asks for one page of another branch's bookings to be booked.
type Merge struct {
	After    string   `json:"after,omitempty" maxLength:"64" doc:"next from the previous page"`
	Payments []uint64 `json:"payments,omitempty" maxItems:"10000" doc:"Numbers of the payments that you confirm. Other payments are only listed"`
}

// Branches returns the cluster's branch, and the running nodes of other branches.
func (c Cluster) Branches(ctx context.Context) (b Branches, r Receipt, err error) {
	r, err = c.get(ctx, "/branches", nil, &b)
	return b, r, err
}

// Resume turns on duties of a copy, or makes a cluster that has stood down take calls again.
func (c Cluster) Resume(ctx context.Context, ask Resumption) (d Done, r Receipt, err error) {
	r, err = c.post(ctx, "/branches/resume", NewKey(), ask, &d)
	return d, r, err
}

// Bookings returns a page of what another branch has booked. The argument after is empty for the first page.
func (c Cluster) Bookings(ctx context.Context, branch, after string) (b Bookings, r Receipt, err error) {
	r, err = c.get(ctx, path("branches", branch, "bookings"), url.Values{"after": {after}}, &b)
	return b, r, err
}

// Merge books the calls and the confirmed payments on one page of another branch's bookings. It is safe to repeat.
func (c Cluster) Merge(ctx context.Context, branch string, ask Merge) (b Bookings, r Receipt, err error) {
	r, err = c.post(ctx, path("branches", branch, "merge"), "", ask, &b)
	return b, r, err
}
