package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
)

// Plan is a series of changes to preview. The node makes them on a private copy of the cluster's state, and reports their effect.
type Plan struct {
	Requests []PlannedRequest `json:"requests" minItems:"1" maxItems:"100" doc:"The requests that would make the changes, in order"`
}

// PlannedRequest is a request that changes something, exactly as it would be sent.
type PlannedRequest struct {
	Method  string          `json:"method" enum:"PUT,PATCH,POST,DELETE" doc:"The HTTP method"`
	Path    string          `json:"path" maxLength:"10000" example:"/gateways/routing/telco" doc:"The path after /api/v1, with any query"`
	Body    json.RawMessage `json:"body,omitempty" doc:"The JSON body"`
	File    string          `json:"file,omitempty" doc:"The body of an import, instead of a JSON body"`
	IfMatch string          `json:"if_match,omitempty" maxLength:"64" doc:"The If-Match header"`
}

// errPlanned ends the function of [Client.PlanOf] at its first change.
var errPlanned = errors.New("the change has only been planned")

// PlanOf passes a client to the given function, and returns the first change that the function tries to make with it. That
// request fails without being sent. The plan is empty if the function changes nothing.
func (c *Client) PlanOf(do func(*Client) error) (p Plan, _ error) {
	planning := *c
	planning.plan = &p
	if err := do(&planning); len(p.Requests) == 0 {
		return p, err
	}
	return p, nil
}

// note adds a request to the plan, unless it only reads.
func (p *Plan) note(r *request) (noted bool) {
	if p == nil || r.method == http.MethodGet {
		return false
	}
	planned := PlannedRequest{Method: r.method, Path: r.path, Body: r.body, IfMatch: r.header.Get("If-Match")}
	if len(r.query) > 0 {
		planned.Path += "?" + r.query.Encode()
	}
	p.Requests = append(p.Requests, planned)
	return true
}

// RoutePreview says how changes would move the calls of the last day, if each call were repeated a day later.
type RoutePreview struct {
	Since    Time        `json:"since" doc:"Start of the period: 24 hours ago, or later if there were too many CDRs"`
	Calls    int         `json:"calls" doc:"Number of calls in the period that went to a carrier or found no route"`
	Replayed int         `json:"replayed" doc:"Number of those calls that were routed again. If it is lower, the other figures are those of an even sample"`
	Moved    int         `json:"moved" doc:"Number of replayed calls whose first route changes"`
	Moves    []RouteMove `json:"moves" nullable:"false" doc:"The 50 largest groups of those calls"`
	Partial  bool        `json:"partial,omitempty" doc:"True if CDRs are missing on this node or lost, so that the figures may be too low"`
	Down     []string    `json:"down,omitempty" doc:"Routing gateways that this node cannot reach now. A move from or to one of them applies when it is back, or to calls that have no other route"`
}

// RouteMove counts the calls that would move from one first route to another.
type RouteMove struct {
	From   string  `json:"from,omitempty" doc:"The first route without the changes; absent if the calls would be rejected"`
	To     string  `json:"to,omitempty" doc:"The first route with the changes; absent if the calls would be rejected"`
	Calls  int     `json:"calls" doc:"Number of calls"`
	Talk   Seconds `json:"talk" doc:"Talk time of these calls, in seconds"`
	Callee string  `json:"callee" doc:"The callee of one of these calls"`
}

// PreviewRoutes returns the calls of the last day that would take another route after the changes of a plan.
func (c *Client) PreviewRoutes(ctx context.Context, p Plan) (out RoutePreview, err error) {
	_, err = c.post(ctx, "/routes/preview", "", p, &out)
	return out, err
}

// PreviewFraudRule is like [Client.DryRunFraudRule], for the rule as it would be after the changes of a plan.
func (c *Client) PreviewFraudRule(ctx context.Context, id string, p Plan) (out DryRun, err error) {
	_, err = c.post(ctx, path("fraud-rules", id, "preview"), "", p, &out)
	return out, err
}

// RatePreview says how changes would affect the present and the scheduled prices of a rate table.
type RatePreview struct {
	Changed     int              `json:"changed" doc:"Number of prefixes whose prices change"`
	Differences []RateDifference `json:"differences" nullable:"false" doc:"The first 50 of those prefixes, with their present and scheduled rates before and after the changes"`
	Fallbacks   []Fallback       `json:"fallbacks,omitempty" nullable:"false" doc:"The listed prefixes that end up without a rate, and whose calls then get the price of a shorter prefix"`
}

// PreviewRates returns the prices of a rate table that the changes of a plan would affect.
func (c *Client) PreviewRates(ctx context.Context, table string, p Plan) (out RatePreview, err error) {
	_, err = c.post(ctx, path("rate-tables", table, "preview"), "", p, &out)
	return out, err
}
