package client

import "context"

// HeaderRule changes a header or a part of a URI in the messages of the gateways that list it.
type HeaderRule struct {
	ID string `json:"id" doc:"ID of the header rule"`
	HeaderRuleSettings
}

// TrialRequest asks how a SIP message would cross the switch. Exactly one of Message and Call must be set.
type TrialRequest struct {
	Message            string `json:"message,omitempty" maxLength:"65536" doc:"A SIP request or response. A missing Via, Call-ID or CSeq is filled in"`
	Call               string `json:"call,omitempty" pattern:"^([0-9a-f]{32}|[0-9]{1,19})$" doc:"Use the INVITE of this call instead. Enter the call's ID or its CDR number"`
	MappingGateway     string `json:"mapping_gateway,omitempty" maxLength:"80" doc:"Mapping gateway, or phone:NUMBER. By default, the one that the call came from"`
	RoutingGateway     string `json:"routing_gateway,omitempty" maxLength:"64" doc:"Routing gateway. By default, the first route of the INVITE"`
	FromRoutingGateway bool   `json:"from_routing_gateway,omitempty" doc:"The routing gateway sends the message. This is always assumed for a response to an INVITE"`
}

// Trial shows what the current settings and header rules do with a message.
type Trial struct {
	MappingGateway string            `json:"mapping_gateway" doc:"Mapping gateway whose settings were applied"`
	RoutingGateway string            `json:"routing_gateway,omitempty" doc:"Routing gateway whose settings were applied"`
	Steps          []TrialStep       `json:"steps" nullable:"false" doc:"The header rules in the order in which they ran"`
	Stored         map[string]string `json:"stored,omitempty" doc:"Values that would go into the CDR"`
	Rejected       string            `json:"rejected,omitempty" doc:"Why the message would not be sent on"`
	Notes          []string          `json:"notes,omitempty" nullable:"false" doc:"Remarks on the assumptions and limits of this test"`
	Message        string            `json:"message,omitempty" doc:"The message that the other side would receive. Its SDP and identifiers are placeholders"`
}

// TrialStep is the effect of one header rule.
type TrialStep struct {
	Rule      string `json:"rule" doc:"ID of the header rule"`
	Direction string `json:"direction" enum:"incoming,outgoing" doc:"Whether the rule runs when the message is received or when it is sent"`
	Outcome   string `json:"outcome" enum:"skipped,no-match,applied,failed,exempt" doc:"skipped: the rule is for other messages, or its condition is not met. no-match: no value matches, or a variable has no value. failed: the result would be invalid or too large. exempt: the rule must not touch an emergency call"`
}

// TryMessage shows how a message would cross the switch, without sending it.
func (c *Client) TryMessage(ctx context.Context, in TrialRequest) (out Trial, r Receipt, err error) {
	r, err = c.post(ctx, "/routes/try", "", in, &out)
	return out, r, err
}
