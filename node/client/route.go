package client

import (
	"context"

	"tandem/billing"
)

// SimulateRequest describes a call to simulate. The first of Ingress, Source and Account that is set determines where
// the call comes from.
type SimulateRequest struct {
	Callee  string `json:"callee" minLength:"1" maxLength:"256" doc:"As the caller would dial it"`
	Caller  string `json:"caller,omitempty" maxLength:"256"`
	Ingress string `json:"ingress,omitempty" doc:"Mapping gateway, whose tech prefix is added unless the callee has it; or phone:NUMBER"`
	Source  string `json:"source,omitempty" doc:"Address that the INVITE would come from" example:"192.0.2.10:5060"`
	Account string `json:"account,omitempty" doc:"The first mapping gateway of this account"`
}

// Simulation is what the state machine would decide about a call.
type Simulation struct {
	Code       string         `json:"code" doc:"ok, or why the call would be refused" example:"ok"`
	Detail     string         `json:"detail,omitempty"`
	SIPStatus  uint16         `json:"sip_status,omitempty" doc:"What the caller would get"`
	Ingress    string         `json:"ingress,omitempty"`
	Account    string         `json:"account,omitempty"`
	Caller     string         `json:"caller,omitempty" doc:"Normalised"`
	Callee     string         `json:"callee,omitempty" doc:"Normalised"`
	Routing    string         `json:"routing_number,omitempty" doc:"That route and price follow, since the callee was ported"`
	Lookups    []string       `json:"lookups,omitempty" nullable:"false" doc:"What the servers of lookups have said"`
	Currency   string         `json:"currency,omitempty"`
	Rate       *CallRate      `json:"rate,omitempty" doc:"What the client would pay"`
	Available  billing.Amount `json:"available"`
	Affords    Seconds        `json:"affords" doc:"Talk time that money, packages and limits allow"`
	Quota      Seconds        `json:"quota" doc:"Talk time that would be reserved first"`
	Prepaid    Seconds        `json:"prepaid,omitzero" doc:"The beginning of it, paid by packages"`
	Order      string         `json:"order,omitempty" doc:"Keys by which the gateways were ranked"`
	Candidates []Candidate    `json:"candidates" nullable:"false" doc:"In the order in which they would be tried"`
	Skipped    []Skipped      `json:"skipped" nullable:"false"`
}

// Candidate is a routing gateway that a simulated call would try.
type Candidate struct {
	Gateway  string         `json:"gateway"`
	Vendor   string         `json:"vendor"`
	Prefix   string         `json:"prefix" doc:"By which it was found"`
	Priority int32          `json:"priority"`
	Caller   string         `json:"caller" doc:"As it would be sent"`
	Callee   string         `json:"callee" doc:"As it would be sent"`
	Addrs    []string       `json:"addrs,omitempty" nullable:"false"`
	Host     string         `json:"host,omitempty"`
	Cost     billing.Price  `json:"cost" doc:"Per minute"`
	Live     uint32         `json:"live"`
	MaxCalls uint32         `json:"max_calls,omitempty"`
	Profit   *billing.Price `json:"profit,omitempty" doc:"Per minute of a call of ROUTE_EXPECTED_DURATION, in the caller's currency; absent: unknown"`
	Quality  Measured       `json:"quality" doc:"For this destination if it had enough calls, else for all"`
	Trouble  string         `json:"trouble,omitempty" doc:"Why it is demoted, on trial, or the last resort"`
}

// Skipped is a routing gateway that was left out of a call's routing plan, with the reason.
type Skipped struct {
	Gateway string `json:"gateway"`
	Reason  string `json:"reason"`
}

// Simulate returns how a call would be rated and routed, without placing it.
func (c *Client) Simulate(ctx context.Context, s SimulateRequest) (out Simulation, r Receipt, err error) {
	r, err = c.post(ctx, "/routes/simulate", "", s, &out)
	return out, r, err
}

// Measured holds a gateway's recent call statistics. The system parameter SS_GATEWAY_ASR_RESERVE_TIME sets the period
// that they cover.
type Measured struct {
	Attempts uint32  `json:"attempts"`
	ASR      uint32  `json:"asr" doc:"Answered attempts, in percent"`
	ACD      Seconds `json:"acd" doc:"Average call duration"`
	PDD      Seconds `json:"pdd" doc:"Average post-dial delay"`
	Answered uint32  `json:"answered"`
	Busy     uint32  `json:"busy"`
	NoAnswer uint32  `json:"no_answer" doc:"It rang in vain, or the caller gave up"`
	Rejected uint32  `json:"rejected" doc:"4xx and 6xx without ringing"`
	Failed   uint32  `json:"failed" doc:"5xx, or silence"`
}

// Quality holds the statistics by which a routing gateway is ranked.
type Quality struct {
	Gateway     string `json:"gateway"`
	Destination string `json:"destination,omitempty" doc:"First digits of the callees; absent: all"`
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
	Node    string  `json:"node" doc:"That has sent it"`
	Address string  `json:"address"`
	Answer  string  `json:"answer" doc:"The SIP status, none, or not sent"`
	Took    Seconds `json:"took"`
}

// PingGateway sends OPTIONS to each address of a routing gateway.
func (c *Client) PingGateway(ctx context.Context, id string) (out List[Ping], err error) {
	_, err = c.post(ctx, path("gateways", "routing", id, "ping"), "", nil, &out)
	return out, err
}

// GatewayGroup is a set of routing gateways that share limits.
type GatewayGroup struct {
	ID string `json:"id"`
	GatewayGroupSettings
	Live uint32 `json:"live" doc:"Calls at all its gateways"`
}

// TimeRule overrides gateway settings during certain hours.
type TimeRule struct {
	ID string `json:"id"`
	TimeRuleSettings
}

// ExchangeRate is the exchange rate of a currency.
type ExchangeRate struct {
	ID string `json:"id"`
	ExchangeRateSettings
	Current billing.Price `json:"current" doc:"The value in force now"`
}
