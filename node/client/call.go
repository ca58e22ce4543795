package client

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"tandem/billing"
)

// Call is a live call.
type Call struct {
	ID             string         `json:"id" doc:"ID of the call"`
	State          string         `json:"state" enum:"starting,ringing,answered" doc:"How far the call has progressed"`
	Node           string         `json:"node" doc:"Node that handles the call"`
	Epoch          uint64         `json:"epoch" doc:"Increases each time another node takes over the call"`
	Account        string         `json:"account" doc:"Account that pays for the call"`
	MappingGateway string         `json:"mapping_gateway" doc:"Mapping gateway"`
	RoutingGateway string         `json:"routing_gateway,omitempty" doc:"Routing gateway that is ringing or has answered"`
	Caller         string         `json:"caller" doc:"Caller number after normalization"`
	Callee         string         `json:"callee" doc:"Callee number after normalization"`
	DID            string         `json:"did,omitempty" doc:"The DID whose customer pays for this incoming call. For a range, its first number"`
	Withheld       bool           `json:"withheld,omitempty" doc:"The caller has withheld its number from the customer who pays for the call"`
	RawCaller      string         `json:"raw_caller,omitempty" doc:"Caller number as received"`
	RawCallee      string         `json:"raw_callee,omitempty" doc:"Callee number as received"`
	Source         string         `json:"source" doc:"Address that the INVITE came from"`
	ProtocolA      string         `json:"protocol_a,omitempty" enum:"sip,h323" doc:"Signalling protocol of the caller's side"`
	ProtocolB      string         `json:"protocol_b,omitempty" enum:"sip,h323,websocket" doc:"Signalling protocol of the callee's side"`
	Routing        string         `json:"routing_number,omitempty" doc:"Routing number of a ported callee, used for routing and pricing"`
	SIPCallID      string         `json:"sip_call_id,omitempty" doc:"SIP Call-ID on the caller's side"`
	Codec          string         `json:"codec,omitempty" doc:"Audio codec of the call, such as PCMA"`
	CallerCodec    string         `json:"caller_codec,omitempty" doc:"Set if the call is transcoded. The field codec is then the callee's codec"`
	Recorded       bool           `json:"recorded,omitempty" doc:"The call is selected for recording"`
	Started        Time           `json:"started" doc:"When the call started"`
	Ringing        Time           `json:"ringing,omitzero" doc:"When the callee began to ring"`
	Answered       Time           `json:"answered,omitzero" doc:"When the call was answered"`
	Duration       Seconds        `json:"duration" doc:"Talk time since the call was answered"`
	Currency       string         `json:"currency" doc:"Currency of the customer's account"`
	Price          billing.Price  `json:"price" doc:"Price per minute"`
	Prefix         string         `json:"prefix,omitempty" doc:"Prefix of the customer's rate"`
	Area           string         `json:"area,omitempty" doc:"Name of the destination"`
	Cost           billing.Amount `json:"cost" doc:"The customer's charge so far"`
	Reserved       billing.Amount `json:"reserved" doc:"Amount of the customer's money that is reserved for the call"`
	Granted        Seconds        `json:"granted" doc:"Talk time for which money or package time is reserved"`
	Packages       []PackageUse   `json:"packages,omitempty" nullable:"false" doc:"Part of the granted time that packages pay for; it is used first"`
	Last           bool           `json:"last,omitempty" doc:"True if the account has no money left to extend the call"`
	Silent         bool           `json:"silent,omitempty" doc:"True if no RTP is arriving"`
	Owners         []Owner        `json:"owners,omitempty" nullable:"false" doc:"The nodes that have handled the call, oldest first"`

	CarrierPrice    billing.Price  `json:"carrier_price,omitzero" doc:"The carrier's price per minute on the routing gateway that is ringing or has answered"`
	Carrier         string         `json:"carrier,omitempty" doc:"Carrier account of that routing gateway"`
	CarrierCost     billing.Amount `json:"carrier_cost,omitzero" doc:"The carrier's cost so far"`
	CostUnknown     bool           `json:"cost_unknown,omitzero" doc:"True if the carrier has no price for the call"`
	CarrierCurrency string         `json:"carrier_currency,omitempty" doc:"Currency of carrier_price and carrier_cost"`
	SentCallee      string         `json:"sent_callee,omitempty" doc:"Callee number as sent to that routing gateway"`

	MediaA Media `json:"media_a,omitzero" doc:"RTP received from the caller since the current node took the call; omitted in lists"`
	MediaB Media `json:"media_b,omitzero" doc:"RTP received from the callee since the current node took the call; omitted in lists"`

	Identity *CallerIdentity `json:"identity,omitempty" doc:"The STIR/SHAKEN signature that the call arrived with"`

	Peer      string `json:"peer,omitempty" doc:"The call that a callback or transfer has bridged with this call"`
	Pending   string `json:"pending,omitempty" doc:"The call that is being set up to be bridged with this call"`
	OnlyParty string `json:"only_party,omitempty" enum:"caller,callee" doc:"The only party of this call; absent if it has both a caller and a callee"`
	Playing   string `json:"playing,omitempty" doc:"The sound that is being played"`
}

// Protocols describes the signalling protocols of a call's two sides, as in "H.323 to SIP". It returns "" if no side
// uses H.323.
func Protocols(a, b string) string {
	names := map[string]string{"sip": "SIP", "h323": "H.323"}
	switch {
	case a != "h323" && b != "h323":
		return ""
	case a == "" || b == "":
		return "H.323"
	}
	return names[a] + " to " + names[b]
}

// Owner is one entry in the history of the nodes that have owned a call.
type Owner struct {
	Node  string `json:"node" doc:"Name of the node"`
	Epoch uint64 `json:"epoch" doc:"Number that increases each time another node takes over the call"`
	Since Time   `json:"since" doc:"When the node began to handle the call"`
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
	Call  string         `json:"call" doc:"ID of the call"`
	CDR   uint64         `json:"cdr" doc:"Number of the call's CDR; 0 if no CDR was written"`
	Fee   billing.Amount `json:"fee" doc:"Amount charged to the customer"`
	Index uint64         `json:"index" doc:"Log index at which the call was ended"`
	At    Time           `json:"at" doc:"When the call was ended"`
}

// Attempt is one attempt to connect a call through one of its routes.
type Attempt struct {
	Gateway string  `json:"gateway" doc:"Name of the routing gateway"`
	Address string  `json:"address,omitempty" doc:"Address that the attempt was sent to"`
	Caller  string  `json:"caller,omitempty" doc:"Caller number as sent"`
	Callee  string  `json:"callee,omitempty" doc:"Callee number as sent"`
	Start   Seconds `json:"start" doc:"Time from the start of the call to this attempt"`
	PDD     Seconds `json:"pdd,omitzero" doc:"Post-dial delay: time until the first ringing"`
	Status  uint16  `json:"status,omitempty" doc:"Final SIP status"`
	Q850    uint8   `json:"q850,omitempty" doc:"Q.850 cause"`
	Skipped string  `json:"skipped,omitempty" doc:"Why the gateway was skipped"`
	Error   string  `json:"error,omitempty" doc:"What went wrong if the gateway gave no final response. The status and cause are then set by the switch"`
	CallID  string  `json:"call_id,omitempty" doc:"SIP Call-ID"`

	Signed *Signature `json:"signed,omitempty" doc:"The STIR/SHAKEN signature that we added"`
}

// Media holds the RTP statistics for one direction of a call.
type Media struct {
	Packets uint64  `json:"packets" doc:"Number of RTP packets received"`
	Bytes   uint64  `json:"bytes" doc:"Number of bytes received"`
	Lost    uint64  `json:"lost" doc:"Number of RTP packets that did not arrive"`
	Jitter  Seconds `json:"jitter" doc:"Variation in the delay of the packets, in seconds"`

	RoundTrip Seconds `json:"round_trip,omitzero" doc:"Average delay from the relay to the sender of this RTP and back. Measured only if both parties send RTCP reports"`

	Silence      Seconds  `json:"silence,omitzero" doc:"Longest time in which this RTP was missing, in seconds. Hold, mute and silence suppression do not count"`
	ReportedLoss *float64 `json:"reported_loss,omitempty" doc:"Percentage of the packets that were lost on the way from the relay to the sender of this RTP, according to its RTCP reports. Absent if unknown"`
}

// Counts returns m without the measurements on which the verdicts about audio rest.
func (m Media) Counts() Media {
	m.Silence, m.ReportedLoss = 0, nil
	return m
}

// CallRate is the rate that was used to price a call.
type CallRate struct {
	Table      string         `json:"table,omitempty" doc:"Rate table that contains the rate"`
	Version    uint64         `json:"version,omitempty" doc:"Version of the rate table"`
	Prefix     string         `json:"prefix" doc:"Prefix of the rate that matched the number"`
	Area       string         `json:"area,omitempty" doc:"Name of the destination"`
	Price      billing.Price  `json:"price" doc:"Price per minute"`
	ConnectFee billing.Amount `json:"connect_fee,omitzero" doc:"Fee for each call that lasts at least one second"`
	First      Seconds        `json:"first" doc:"First billing increment in seconds"`
	Next       Seconds        `json:"next" doc:"Further billing increments in seconds"`
	Minimum    Seconds        `json:"minimum,omitzero" doc:"Minimum billed duration in seconds"`
	Free       Seconds        `json:"free,omitzero" doc:"Seconds at the start of the call that are not billed"`
	Unrounded  string         `json:"unrounded,omitempty" doc:"The fee before rounding"`
	Period     string         `json:"period,omitempty" doc:"Hours in which the rate applies; absent if it always applies"`
	Changes    []PriceChange  `json:"changes,omitempty" doc:"Price changes during the call, if the rate table splits calls at period boundaries"`
	Class      string         `json:"class,omitempty" doc:"The origin group or jurisdiction that applied; absent for the base price"`
	Sections   string         `json:"sections,omitempty" doc:"Time spans at the start of the call that have their own fees, as SECONDS=FEE"`
}

// PriceChange is a price that took effect during a call.
type PriceChange struct {
	After Seconds       `json:"after" doc:"Time from the answer to the price change"`
	Price billing.Price `json:"price" doc:"Price per minute"`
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

	Mode                     string // billing mode, such as "illegal"
	Source                   string // IP address or network that the INVITE came from
	MinDuration, MaxDuration uint32 // inclusive bounds of the talk time in seconds; 0 means no bound

	Audio      string  // a verdict such as "loss", or "bad" for any problem
	AudioFault string  // "caller", "callee", "customer" or "carrier"
	MaxMOS     float64 // 0 means no bound

	Journal JournalQuery // only for exports
}

// ViewCustomer selects the customer's view of CDRs, which has no carriers and no costs.
const ViewCustomer = "customer"

// JournalQuery makes an export a journal, whose amounts add up to the statement of a period or to the calls of an invoice.
type JournalQuery struct {
	View       string `query:"view" enum:"full,customer" doc:"customer shows only what the account may see of the calls that it buys, without carriers and costs; default: full, which is all that you may see"`
	Period     string `query:"period" maxLength:"40" doc:"Only CDRs booked in this period, as in a statement: today, yesterday, this-week, last-week, this-month, last-month, 2026-11 or 2026-11-21"`
	BookedFrom string `query:"booked_from" maxLength:"40" doc:"Start of the period, instead of the parameter period: 2026-11-21, 2026-11-21T10:00, RFC 3339 or an age such as 24h"`
	BookedTo   string `query:"booked_to" maxLength:"40" doc:"End of the period, exclusive, in the same formats as booked_from; default: now"`
	Zone       string `query:"zone" maxLength:"64" doc:"Time zone of the period, and of the times in CSV; default: the account's time zone, or else TIME_ZONE"`
	Invoice    string `query:"invoice" maxLength:"128" doc:"Only the CDRs that this invoice charges, instead of a period. The default view is then customer"`
}

// Selected reports whether the query asks for a journal.
func (q JournalQuery) Selected() bool { return q != JournalQuery{} && q != JournalQuery{View: "full"} }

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
	v.set("mode", q.Mode)
	v.set("source", q.Source)
	v.set("audio", q.Audio)
	v.set("audio_fault", q.AudioFault)
	if q.MaxMOS != 0 {
		v.set("max_mos", strconv.FormatFloat(q.MaxMOS, 'f', -1, 64))
	}
	if q.MinDuration > 0 {
		v.set("min_duration", formatUint(uint64(q.MinDuration)))
	}
	if q.MaxDuration > 0 {
		v.set("max_duration", formatUint(uint64(q.MaxDuration)))
	}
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

// ExportCDRs writes the CDRs that match q to w, newest first, with whole lines in each write. The format is "csv" or
// "ndjson", and a q.Limit of 0 means all CDRs. It reports whether CDRs of the period are lost. After an error, the
// output is incomplete.
func (c *Client) ExportCDRs(ctx context.Context, q CDRQuery, format string, w io.Writer) (lost bool, err error) {
	v := q.values()
	v.set("format", format)
	v.set("view", q.Journal.View)
	v.set("period", q.Journal.Period)
	v.set("booked_from", q.Journal.BookedFrom)
	v.set("booked_to", q.Journal.BookedTo)
	v.set("zone", q.Journal.Zone)
	v.set("invoice", q.Journal.Invoice)
	err = c.receive(ctx, request{method: http.MethodGet, path: "/cdrs/export", query: v.Values}, func(res *http.Response) error {
		lost = res.Header.Get(HeaderPartial) == "true"
		lines := bufio.NewScanner(res.Body)
		lines.Buffer(make([]byte, 1<<20), 0)
		lines.Split(func(data []byte, _ bool) (n int, whole []byte, _ error) {
			if n = bytes.LastIndexByte(data, '\n') + 1; n > 0 {
				whole = data[:n]
			}
			return n, whole, nil
		})
		for lines.Scan() {
			if _, err := w.Write(lines.Bytes()); err != nil {
				return err
			}
		}
		return lines.Err()
	})
	return lost, err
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

// CallWindow is one page of the live calls that match a search, oldest first.
type CallWindow struct {
	Total  int    `json:"total" doc:"Number of matching calls"`
	Offset int    `json:"offset" doc:"Number of matching calls before the first item"`
	Items  []Call `json:"items" nullable:"false" doc:"The calls on this page"`
}

// Codecs describes the codecs of a call: "PCMA", or "G729 to PCMA" if the caller's codec is transcoded.
func Codecs(caller, callee string) string {
	if caller == "" {
		return callee
	}
	return caller + " to " + callee
}
