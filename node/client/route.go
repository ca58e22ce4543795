package client

import (
	"context"

	"tandem/billing"
)

// SimulateRequest describes a call to simulate. The first of MappingGateway, Source and Account that is set determines where
// the call comes from.
type SimulateRequest struct {
	Callee         string `json:"callee" minLength:"1" maxLength:"256" doc:"Callee number as the caller would dial it"`
	Caller         string `json:"caller,omitempty" maxLength:"256" doc:"Caller number as the switch would receive it"`
	MappingGateway string `json:"mapping_gateway,omitempty" doc:"Mapping gateway, or phone:NUMBER. The gateway's tech prefix is added if the callee does not have it"`
	Source         string `json:"source,omitempty" doc:"Address that the INVITE would come from" example:"192.0.2.10:5060"`
	Account        string `json:"account,omitempty" doc:"Simulate a call from the first mapping gateway of this account"`
	Codec          string `json:"codec,omitempty" maxLength:"32" doc:"Codec that the caller offers. By default, it offers the allowed codecs of its gateway" example:"G729"`
	Credential     string `json:"credential,omitempty" maxLength:"64" doc:"ID of the short-lived credential with which a browser calls as the phone"`
	Start          string `json:"start,omitempty" enum:"dialled,api,external" doc:"How the call starts: a device dials it, the API places it, or another switch has carried it; default: dialled"`
	RoutingGateway string `json:"routing_gateway,omitempty" maxLength:"64" doc:"Simulate a test call that the API places through this routing gateway"`
	Then           string `json:"then,omitempty" enum:"dial,transfer,caller-transfer,callee-transfer,redirect,replace" doc:"What happens next: a voice menu dials, the API or a party transfers the call, the routing gateway redirects it, or the caller sends an INVITE with Replaces"`
	ThenCallee     string `json:"then_callee,omitempty" maxLength:"256" doc:"The number that is dialled, or to which the call is transferred or redirected"`
	Card           string `json:"card,omitempty" maxLength:"64" doc:"ID of the calling card whose PIN the caller enters before it dials"`
}

// The values of SimulateRequest.Start, apart from the default.
const (
	StartAPI      = "api"
	StartExternal = "external"
)

// Simulation is what the state machine would decide about a call, and about the calls that follow from it.
type Simulation struct {
	SimulatedCall
	Lookups   []string        `json:"lookups,omitempty" nullable:"false" doc:"Results of the number lookups"`
	Following []FollowingCall `json:"following,omitempty" nullable:"false" doc:"The further calls that this call starts, such as forwardings. They are numbered from 1, and the first call has the number 0"`
}

// FollowingCall is a simulated call that another simulated call starts. It has its own checks, payer and price.
type FollowingCall struct {
	From  int    `json:"from" doc:"Number of the call that starts this call"`
	Cause string `json:"cause" doc:"Why the call starts: the value of then, callback, or a reason for forwarding, such as unconditional, user-busy or no-answer"`
	SimulatedCall
}

// SimulatedCall is the decision about one call.
type SimulatedCall struct {
	Code           string         `json:"code" doc:"ok, or the reason why the call would be rejected" example:"ok"`
	Detail         string         `json:"detail,omitempty" doc:"Explanation of why the call would be rejected"`
	SIPStatus      uint16         `json:"sip_status,omitempty" doc:"SIP status that the caller would receive"`
	MappingGateway string         `json:"mapping_gateway,omitempty" doc:"Mapping gateway that the call would come from"`
	Protocol       string         `json:"protocol,omitempty" enum:"sip,h323" doc:"Signalling protocol of the mapping gateway"`
	Account        string         `json:"account,omitempty" doc:"Account that would pay for the call"`
	Caller         string         `json:"caller,omitempty" doc:"Caller number after normalization"`
	Callee         string         `json:"callee,omitempty" doc:"Callee number after normalization"`
	Routing        string         `json:"routing_number,omitempty" doc:"Routing number of a ported callee, used for routing and pricing"`
	DID            string         `json:"did,omitempty" doc:"The DID whose customer pays for this incoming call"`
	Emergency      bool           `json:"emergency,omitzero" doc:"True if the call would be an emergency call"`
	Kinds          []string       `json:"kinds,omitempty" nullable:"false" doc:"The kinds of the call, as the manual page call-rules names them"`
	Exempt         []string       `json:"exempt,omitempty" nullable:"false" doc:"The rules from which calls of these kinds are exempt"`
	DeadEnd        bool           `json:"dead_end,omitzero" doc:"True if the call is admitted, but each of its routes leads to a following call that is rejected"`
	Currency       string         `json:"currency,omitempty" doc:"Currency of the amounts, such as USD"`
	Rate           *CallRate      `json:"rate,omitempty" doc:"Rate that the customer would pay"`
	Available      billing.Amount `json:"available" doc:"Amount that the account can spend"`
	Affords        Seconds        `json:"affords" doc:"Maximum talk time that the balance, packages and limits allow"`
	Quota          Seconds        `json:"quota" doc:"Talk time that would be reserved first"`
	Prepaid        Seconds        `json:"prepaid,omitzero" doc:"Part of that talk time that packages would pay for"`
	Order          string         `json:"order,omitempty" doc:"Keys by which the gateways were ranked"`
	Candidates     []Candidate    `json:"candidates" nullable:"false" doc:"Routes in the order in which they would be tried"`
	Skipped        []Skipped      `json:"skipped" nullable:"false" doc:"Routing gateways that would not be tried, with the reasons"`
}

// The values of Candidate.Target.
const (
	TargetCarrier   = "carrier"
	TargetTrunk     = "trunk"
	TargetAgent     = "websocket"
	TargetPhone     = "phone"
	TargetForward   = "forward"
	TargetDID       = "did"
	TargetDelivery  = "delivery"
	TargetMenu      = "menu"
	TargetCards     = "cards"
	TargetEcho      = "echo"
	TargetVoicemail = "voicemail"
	TargetReplace   = "replace"
	TargetExternal  = "external"
)

// Candidate is a route that a simulated call would try.
type Candidate struct {
	Target      string         `json:"target" enum:"carrier,trunk,websocket,phone,forward,did,delivery,menu,cards,echo,voicemail,replace,external" doc:"What the route leads to. carrier, trunk (of a DID's customer) and websocket (a voice agent) are routing gateways. forward, did and delivery start a following call"`
	Name        string         `json:"name,omitempty" doc:"Name or number of the target"`
	Follows     int            `json:"follows,omitempty" doc:"Number of the following call that this route starts, if any"`
	Gateway     string         `json:"gateway" doc:"Name of the routing gateway, phone:NUMBER or did:NUMBER; empty if the switch answers the call itself"`
	Protocol    string         `json:"protocol" enum:"sip,h323,websocket" doc:"Signalling protocol of the gateway"`
	Carrier     string         `json:"carrier" doc:"Carrier account of the gateway"`
	Prefix      string         `json:"prefix" doc:"Prefix of the gateway that matched the callee"`
	Priority    int32          `json:"priority" doc:"Priority of the gateway; lower numbers rank first where the route order reaches this key"`
	Backup      bool           `json:"backup,omitzero" doc:"True if the gateway is used only as a backup"`
	Caller      string         `json:"caller" doc:"Caller number as it would be sent"`
	Callee      string         `json:"callee" doc:"Callee number as it would be sent"`
	Addrs       []string       `json:"addrs,omitempty" nullable:"false" doc:"Signalling addresses of the gateway"`
	Host        string         `json:"host,omitempty" doc:"Host name or SIP domain of the gateway"`
	CallerCodec string         `json:"caller_codec,omitempty" doc:"Codec that the caller would use; absent if that is unknown"`
	Codec       string         `json:"codec,omitempty" doc:"Codec that the gateway would use. If it differs from caller_codec, the call is transcoded. If only caller_codec is set, the gateway cannot take the call"`
	Cost        billing.Price  `json:"cost" doc:"Carrier's price per minute"`
	CostUnknown bool           `json:"cost_unknown,omitzero" doc:"True if the carrier has no price for the call. The cost is then 0"`
	CostClass   string         `json:"cost_class,omitempty" doc:"The origin group or jurisdiction that the carrier would charge for; absent for the base price"`
	Affords     *Seconds       `json:"affords,omitempty" doc:"Talk time that the money left with the carrier pays for; absent: the carrier has no limit"`
	Live        uint32         `json:"live" doc:"Number of live calls on the gateway"`
	MaxCalls    uint32         `json:"max_calls,omitempty" doc:"The gateway's limit of concurrent calls, if it has one"`
	Profit      *billing.Price `json:"profit,omitempty" doc:"Profit per minute for a call of ROUTE_EXPECTED_DURATION, in the customer's currency; absent if unknown"`
	Quality     Measured       `json:"quality" doc:"The gateway's quality for this destination, or for all destinations if this one had too few calls"`
	Trouble     string         `json:"trouble,omitempty" doc:"Why the gateway is demoted, on trial, or used only as a last resort"`
}

// Skipped is a routing gateway that was left out of a call's routing plan, with the reason.
type Skipped struct {
	Gateway string `json:"gateway" doc:"Name of the routing gateway"`
	Reason  string `json:"reason" doc:"Why the gateway was skipped"`
}

// Simulate returns how a call would be rated and routed, without placing it.
func (c *Client) Simulate(ctx context.Context, s SimulateRequest) (out Simulation, r Receipt, err error) {
	r, err = c.post(ctx, "/routes/simulate", "", s, &out)
	return out, r, err
}

// Measured holds a gateway's recent call statistics. The system parameter SS_GATEWAY_ASR_RESERVE_TIME sets the period
// that they cover.
type Measured struct {
	Attempts uint32  `json:"attempts" doc:"Number of call attempts"`
	ASR      uint32  `json:"asr" doc:"Answered attempts, in percent"`
	ACD      Seconds `json:"acd" doc:"Average call duration"`
	PDD      Seconds `json:"pdd" doc:"Average post-dial delay"`
	Answered uint32  `json:"answered" doc:"Attempts that were answered"`
	Busy     uint32  `json:"busy" doc:"Attempts that found the callee busy"`
	NoAnswer uint32  `json:"no_answer" doc:"Attempts that rang without an answer, or that the caller cancelled"`
	Rejected uint32  `json:"rejected" doc:"Attempts rejected with 4xx or 6xx before ringing"`
	Failed   uint32  `json:"failed" doc:"Attempts that got 5xx or no response"`
}

// Quality holds the statistics by which a routing gateway is ranked.
type Quality struct {
	Gateway     string `json:"gateway" doc:"Name of the routing gateway"`
	Destination string `json:"destination,omitempty" doc:"First digits of the callee numbers; absent for all destinations"`
	Trouble     string `json:"trouble,omitempty" doc:"Why the gateway does not have its usual rank"`
	Measured
}

// Quality returns the statistics of all routing gateways or, if gateway is not empty, the statistics of that gateway
// for each destination.
func (c *Client) Quality(ctx context.Context, gateway string) (List[Quality], error) {
	q := Page{}.values()
	q.set("gateway", gateway)
	return fetch[Quality](ctx, c, "/routes/quality", q)
}

// ResumeGateway returns a routing gateway to normal use after it was suspended by a Retry-After or demoted for poor
// quality.
func (c *Client) ResumeGateway(ctx context.Context, id string) (d Done, err error) {
	_, err = c.post(ctx, path("gateways", "routing", id, "resume"), "", nil, &d)
	return d, err
}

// Ping is the response of one address of a gateway to an OPTIONS request.
type Ping struct {
	Node    string  `json:"node" doc:"Node that sent the OPTIONS request"`
	Address string  `json:"address" doc:"Address and port that was checked"`
	Answer  string  `json:"answer" doc:"SIP status of the response, none if there was no response, or not sent"`
	Took    Seconds `json:"took" doc:"Time until the response or the timeout, in seconds"`
}

// PingGateway sends OPTIONS to each address of a routing gateway.
func (c *Client) PingGateway(ctx context.Context, id string) (out List[Ping], err error) {
	_, err = c.post(ctx, path("gateways", "routing", id, "ping"), "", nil, &out)
	return out, err
}

// GatewayGroup is a set of routing gateways that share limits.
type GatewayGroup struct {
	ID string `json:"id" doc:"ID of the gateway group"`
	GatewayGroupSettings
	Live uint32 `json:"live" doc:"Number of live calls on all gateways of the group"`
}

// TimeRule overrides gateway settings during certain hours.
type TimeRule struct {
	ID string `json:"id" doc:"ID of the time rule"`
	TimeRuleSettings
}

// ExchangeRate holds a currency's exchange rate settings and its current rate.
type ExchangeRate struct {
	ID string `json:"id" doc:"Code of the currency, such as EUR"`
	ExchangeRateSettings
	Current billing.Price `json:"current" doc:"The value in force now"`
}
