package client

import (
	"context"
	"net/http"
	"net/url"

	"tandem/billing"
)

// Call is a live call.
type Call struct {
	ID        string         `json:"id"`
	State     string         `json:"state" enum:"starting,ringing,answered"`
	Node      string         `json:"node" doc:"Owner"`
	Epoch     uint64         `json:"epoch" doc:"Counts its owners"`
	Account   string         `json:"account"`
	Ingress   string         `json:"ingress" doc:"Mapping gateway"`
	Egress    string         `json:"egress,omitempty" doc:"Routing gateway that rings or answered"`
	Caller    string         `json:"caller" doc:"Normalised"`
	Callee    string         `json:"callee" doc:"Normalised"`
	RawCaller string         `json:"raw_caller,omitempty" doc:"As received"`
	RawCallee string         `json:"raw_callee,omitempty" doc:"As received"`
	Source    string         `json:"source" doc:"Where the INVITE came from"`
	Routing   string         `json:"routing_number,omitempty" doc:"That route and price follow, since the callee was ported"`
	SIPCallID string         `json:"sip_call_id,omitempty"`
	Codec     string         `json:"codec,omitempty"`
	Started   Time           `json:"started"`
	Ringing   Time           `json:"ringing,omitzero"`
	Answered  Time           `json:"answered,omitzero"`
	Duration  Seconds        `json:"duration" doc:"Since the answer"`
	Currency  string         `json:"currency"`
	Price     billing.Price  `json:"price" doc:"Per minute"`
	Prefix    string         `json:"prefix,omitempty" doc:"Of the rate"`
	Area      string         `json:"area,omitempty"`
	Cost      billing.Amount `json:"cost" doc:"So far"`
	Reserved  billing.Amount `json:"reserved"`
	Granted   Seconds        `json:"granted" doc:"Talk time that is paid for"`
	Packages  []PackageUse   `json:"packages,omitempty" nullable:"false" doc:"Talk of packages that it has reserved: the beginning of what is granted"`
	Last      bool           `json:"last,omitempty" doc:"The reserved money was the account's last"`
	Silent    bool           `json:"silent,omitempty" doc:"No RTP arrives"`
	Owners    []Owner        `json:"owners,omitempty" nullable:"false"`

	VendorPrice    billing.Price  `json:"vendor_price,omitzero" doc:"Per minute, of the routing gateway that rings or answered"`
	Vendor         string         `json:"vendor,omitempty" doc:"The account of that gateway"`
	VendorCost     billing.Amount `json:"vendor_cost,omitzero" doc:"So far"`
	VendorCurrency string         `json:"vendor_currency,omitempty"`
	SentCallee     string         `json:"sent_callee,omitempty" doc:"As that gateway got it"`

	MediaA Media `json:"media_a,omitzero" doc:"RTP from the caller since the call came to its owner; not in lists"`
	MediaB Media `json:"media_b,omitzero" doc:"The same from the callee"`

	Peer      string `json:"peer,omitempty" doc:"The call that a callback or a transfer connects it with"`
	Pending   string `json:"pending,omitempty" doc:"The call that is being set up to become its peer"`
	OnlyParty string `json:"only_party,omitempty" enum:"caller,callee" doc:"absent: it has both"`
	Playing   string `json:"playing,omitempty" doc:"The sound that is being played"`
}

// Owner is one entry in the history of the nodes that have owned a call.
type Owner struct {
	Node  string `json:"node"`
	Epoch uint64 `json:"epoch"`
	Since Time   `json:"since"`
}

// CallQuery selects live calls.
type CallQuery struct {
	Page
	Account string
	Gateway string // mapping gateway or routing gateway
	Node    string // the node that owns the call
	Number  string // normalised caller or callee
	State   string // starting, ringing, answered
}

// At returns a copy of the query with its cursor set to cursor.
func (q CallQuery) At(cursor string) CallQuery {
	q.Cursor = cursor
	return q
}

// Ended is the response to a request to end a call.
type Ended struct {
	Call  string         `json:"call"`
	CDR   uint64         `json:"cdr" doc:"Sequence of its record; 0: none was written"`
	Fee   billing.Amount `json:"fee"`
	Index uint64         `json:"index"`
	At    Time           `json:"at"`
}

// Attempt is one attempt to connect a call through one of its routes.
type Attempt struct {
	Gateway string  `json:"gateway"`
	Address string  `json:"address,omitempty"`
	Caller  string  `json:"caller,omitempty" doc:"As sent"`
	Callee  string  `json:"callee,omitempty" doc:"As sent"`
	Start   Seconds `json:"start" doc:"After the call's start"`
	PDD     Seconds `json:"pdd,omitzero" doc:"To the first ringing"`
	Status  uint16  `json:"status,omitempty" doc:"Final SIP status"`
	Q850    uint8   `json:"q850,omitempty" doc:"Cause"`
	Skipped string  `json:"skipped,omitempty" doc:"Why it was not tried"`
	CallID  string  `json:"call_id,omitempty" doc:"SIP Call-ID"`
}

// Media holds the RTP statistics for one direction of a call.
type Media struct {
	Packets uint64  `json:"packets"`
	Bytes   uint64  `json:"bytes"`
	Lost    uint64  `json:"lost"`
	Jitter  Seconds `json:"jitter"`
}

// CallRate is the rate that was used to price a call.
type CallRate struct {
	Table      string         `json:"table,omitempty"`
	Version    uint64         `json:"version,omitempty"`
	Prefix     string         `json:"prefix"`
	Area       string         `json:"area,omitempty"`
	Price      billing.Price  `json:"price" doc:"Per minute"`
	ConnectFee billing.Amount `json:"connect_fee,omitzero"`
	First      Seconds        `json:"first"`
	Next       Seconds        `json:"next"`
	Minimum    Seconds        `json:"minimum,omitzero"`
	Free       Seconds        `json:"free,omitzero"`
	Unrounded  string         `json:"unrounded,omitempty" doc:"The fee before rounding"`
	Period     string         `json:"period,omitempty" doc:"Hours that it is for; absent: all"`
	Changes    []PriceChange  `json:"changes,omitempty" doc:"Of the price during the call, where a table charges by parts"`
}

// PriceChange is a price that took effect during a call.
type PriceChange struct {
	After Seconds       `json:"after" doc:"Since the answer"`
	Price billing.Price `json:"price" doc:"Per minute"`
}

// CDR is the call detail record of one call or rejected call attempt.
type CDR struct {
	Seq          uint64         `json:"seq" doc:"Dense within a generation of the cluster, never given out again"`
	Index        uint64         `json:"index" doc:"Log index that wrote it"`
	Call         string         `json:"call,omitempty"`
	Amends       uint64         `json:"amends,omitempty" doc:"Sequence of the record that this one corrects"`
	Peer         string         `json:"peer,omitempty" doc:"The call that a callback or a transfer has connected it with, or was to"`
	Mode         string         `json:"mode" enum:"none,phone,mapping,external,illegal" doc:"What it was billed on"`
	Account      string         `json:"account,omitempty"`
	Vendor       string         `json:"vendor,omitempty"`
	Ingress      string         `json:"ingress,omitempty"`
	Egress       string         `json:"egress,omitempty"`
	Source       string         `json:"source,omitempty" doc:"Where the INVITE came from"`
	EgressAddr   string         `json:"egress_addr,omitempty" doc:"Where it was sent"`
	CallerMedia  string         `json:"caller_media,omitempty" doc:"As signalled"`
	CalleeMedia  string         `json:"callee_media,omitempty" doc:"As signalled"`
	SIPCallIDA   string         `json:"sip_call_id_a,omitempty"`
	SIPCallIDB   string         `json:"sip_call_id_b,omitempty"`
	RawCaller    string         `json:"raw_caller,omitempty" doc:"As received"`
	RawCallee    string         `json:"raw_callee,omitempty" doc:"As received"`
	Caller       string         `json:"caller,omitempty" doc:"Normalised"`
	Callee       string         `json:"callee,omitempty" doc:"Normalised"`
	Routing      string         `json:"routing_number,omitempty" doc:"That route and price followed, since the callee was ported"`
	SentCaller   string         `json:"sent_caller,omitempty"`
	SentCallee   string         `json:"sent_callee,omitempty"`
	Started      Time           `json:"started"`
	Ringing      Time           `json:"ringing,omitzero"`
	Answered     Time           `json:"answered,omitzero"`
	Ended        Time           `json:"ended"`
	Booked       Time           `json:"booked,omitzero" doc:"When it was written and charged: the time by which reports count it"`
	PDD          Seconds        `json:"pdd,omitzero"`
	Duration     Seconds        `json:"duration" doc:"Answer to end"`
	Billed       Seconds        `json:"billed"`
	EndedBy      string         `json:"ended_by,omitempty" enum:"caller,callee,server"`
	Reason       string         `json:"reason" example:"normal"`
	SIPStatus    uint16         `json:"sip_status,omitempty"`
	Q850         uint8          `json:"q850,omitempty"`
	Codec        string         `json:"codec,omitempty"`
	MediaA       Media          `json:"media_a" doc:"Received from the caller's side"`
	MediaB       Media          `json:"media_b" doc:"Received from the callee's side"`
	Rate         *CallRate      `json:"rate,omitempty"`
	CostRate     *CallRate      `json:"cost_rate,omitempty"`
	Currency     string         `json:"currency,omitempty"`
	CostCurrency string         `json:"cost_currency,omitempty"`
	Packages     []PackageUse   `json:"packages,omitempty" nullable:"false" doc:"Talk that packages paid for; the fee is for the rest"`
	Fee          billing.Amount `json:"fee"`
	Cost         billing.Amount `json:"cost" doc:"What the vendor is paid"`
	Reserved     billing.Amount `json:"reserved" doc:"At the end"`
	OverGrant    Seconds        `json:"over_grant,omitzero" doc:"Talk time beyond the grant, not charged"`
	Estimated    bool           `json:"estimated,omitempty" doc:"Ended without a message; charged to the last proof of life"`
	Aggregate    uint32         `json:"aggregate,omitempty" doc:"Refused attempts that this record stands for"`
	Attempts     []Attempt      `json:"attempts,omitempty" nullable:"false"`
	Skipped      []Skipped      `json:"skipped,omitempty" nullable:"false" doc:"The first 8 gateways that matched and were left out"`
	Owners       []Owner        `json:"owners,omitempty" nullable:"false"`
	Node         string         `json:"node,omitempty" doc:"That proposed the end"`
	Detail       string         `json:"detail,omitempty"`
	ChargeSeq    uint64         `json:"charge_seq,omitempty" doc:"Transfer of the fee"`
	CostSeq      uint64         `json:"cost_seq,omitempty" doc:"Transfer of the cost"`

	Tax     billing.Amount  `json:"tax,omitzero" doc:"On top of the fee"`
	TaxRate billing.Percent `json:"tax_rate,omitzero"`
	CostTax billing.Amount  `json:"cost_tax,omitzero" doc:"On top of the cost"`
	Agents  []Share         `json:"agents,omitempty" nullable:"false" doc:"Above the account, the nearest first"`

	Profit         billing.Amount `json:"profit,omitzero" doc:"What the house has got, less commissions and cost, before tax"`
	ProfitCurrency string         `json:"profit_currency,omitempty" doc:"Absent: the call was not answered, or an exchange rate is missing"`
}

// CDRQuery selects CDRs, newest first.
type CDRQuery struct {
	Page
	From, To Time   // From <= end time < To; a zero value means no bound
	Account  string // customer or carrier account
	Number   string // normalised caller or callee
	Part     string // part of the caller or callee number
	Gateway  string // mapping gateway or routing gateway
	Reason   string
	Answered bool // answered calls only
}

// At returns a copy of the query with its cursor set to cursor.
func (q CDRQuery) At(cursor string) CDRQuery {
	q.Cursor = cursor
	return q
}

func (q CDRQuery) values() query {
	v := q.Page.values()
	v.set("from", q.From.String())
	v.set("to", q.To.String())
	v.set("account", q.Account)
	v.set("number", q.Number)
	v.set("part", q.Part)
	v.set("gateway", q.Gateway)
	v.set("reason", q.Reason)
	if q.Answered {
		v.set("answered", "true")
	}
	return v
}

// Calls returns a page of live calls.
func (c *Client) Calls(ctx context.Context, q CallQuery) (List[Call], error) {
	v := q.values()
	v.set("account", q.Account)
	v.set("gateway", q.Gateway)
	v.set("node", q.Node)
	v.set("number", q.Number)
	v.set("state", q.State)
	return fetch[Call](ctx, c, "/calls", v)
}

// Call returns a live call.
func (c *Client) Call(ctx context.Context, id string) (call Call, r Receipt, err error) {
	r, err = c.get(ctx, path("calls", id), nil, &call)
	return call, r, err
}

// EndCall ends a live call.
func (c *Client) EndCall(ctx context.Context, id string) (e Ended, err error) {
	_, err = c.remove(ctx, path("calls", id), nil, &e)
	return e, err
}

// CDRs returns a page of CDRs, newest first.
func (c *Client) CDRs(ctx context.Context, q CDRQuery) (List[CDR], error) {
	return fetch[CDR](ctx, c, "/cdrs", q.values())
}

// CDR returns the CDR with sequence number seq.
func (c *Client) CDR(ctx context.Context, seq uint64) (cdr CDR, r Receipt, err error) {
	r, err = c.get(ctx, path("cdrs", formatUint(seq)), nil, &cdr)
	return cdr, r, err
}

// Trace returns the SIP messages of a call. The id is the call's ID or the sequence number of its CDR. The form is
// "ladder", "text" or "pcap".
func (c *Client) Trace(ctx context.Context, id, form string) ([]byte, error) {
	accept := "text/plain"
	if form == "pcap" {
		accept = "application/vnd.tcpdump.pcap"
	}
	body, _, err := c.send(ctx, request{
		method: http.MethodGet, path: path("traces", id), query: url.Values{"form": {form}}, accept: accept,
	})
	return body, err
}

// CallWindow is a range of the live calls that match a search, oldest first.
type CallWindow struct {
	Total  int    `json:"total" doc:"Calls that match"`
	Offset int    `json:"offset" doc:"How many of them come before the items"`
	Items  []Call `json:"items" nullable:"false"`
}
