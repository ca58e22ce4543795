package client

import (
	"context"
)

// DialPlanTrial is a request to test dial plan rules on a number. The rules do not have to be saved.
type DialPlanTrial struct {
	Rules  []Transform `json:"rules" nullable:"false" maxItems:"1024" doc:"The rules of the dial plan"`
	Number string      `json:"number" maxLength:"128" doc:"The number to rewrite"`
}

// NumberMatch is the result of testing a number against a dial plan, a number list or a number group. The collection is "/number-lists" or
// "/number-groups".
type NumberMatch struct {
	Number  string `json:"number" doc:"The number after normalization"`
	Matches bool   `json:"matches" doc:"True if a rule of the dial plan matches the number, or if the list or group contains it"`
	Result  string `json:"result,omitempty" doc:"The number as rewritten by the dial plan. Random digits differ from call to call"`
}

// TestDialPlan rewrites a number as a gateway with these rules would.
func (c *Client) TestDialPlan(ctx context.Context, t DialPlanTrial) (out NumberMatch, err error) {
	_, err = c.post(ctx, "/dial-plans/test", "", t, &out)
	return out, err
}

// TestNumber looks a number up in a number list or a number group.
func (c *Client) TestNumber(ctx context.Context, collection, id, number string) (out NumberMatch, err error) {
	_, err = c.get(ctx, collection+path(id, "test", number), nil, &out)
	return out, err
}
