package client

import "context"

// Game describes the faults that are currently injected into the cluster for chaos testing.
type Game struct {
	By     string   `json:"by,omitempty" doc:"Who requested the faults"`
	Reason string   `json:"reason,omitempty" doc:"Why the faults are injected"`
	Until  Time     `json:"until,omitzero" doc:"When this node clears the faults automatically"`
	Faults []string `json:"faults" nullable:"false" doc:"One fault per item, such as \"10s slowdisk n1 300ms for 5s\""`
	Felt   []string `json:"felt,omitempty" nullable:"false" doc:"The faults that have affected at least one operation of this node"`
}

// GameRequest replaces the injected faults of one node. A request without faults removes them all.
type GameRequest struct {
	Reason string   `json:"reason,omitempty" maxLength:"200" doc:"Why the faults are injected. Required with faults; shown in the status and logged"`
	For    Seconds  `json:"for,omitzero" doc:"How long the faults last, up to one minute. Repeat the request to extend them"`
	Faults []string `json:"faults" nullable:"false" maxItems:"64" doc:"Faults for the whole cluster; each names the nodes that it affects"`
}

// StrikeRequest is a request to kill, restart or pause the process of one node.
type StrikeRequest struct {
	Reason string  `json:"reason" minLength:"1" maxLength:"200" doc:"Why the fault is injected. It is written to the node's log"`
	Fault  string  `json:"fault" enum:"kill,restart,pause,power,unplug,drain" doc:"The fault to inject"`
	For    Seconds `json:"for,omitzero" doc:"Length of the fault, up to one minute"`
	DryRun bool    `json:"dry_run,omitempty" doc:"Only test whether the node could inject the fault"`
}

// Game returns the injected faults that the queried node knows of.
func (c *Client) Game(ctx context.Context) (g Game, r Receipt, err error) {
	r, err = c.get(ctx, "/chaos", nil, &g)
	return g, r, err
}

// PlayGame replaces the injected faults of the node that receives the request. Other nodes are not changed.
func (c *Client) PlayGame(ctx context.Context, in GameRequest) (g Game, r Receipt, err error) {
	r, err = c.put(ctx, "/chaos", in, &g)
	return g, r, err
}

// Strike kills, restarts or pauses the process of the node that receives the request. Other nodes are not affected.
func (c *Client) Strike(ctx context.Context, in StrikeRequest) (g Game, r Receipt, err error) {
	r, err = c.post(ctx, "/chaos/strike", "", in, &g)
	return g, r, err
}
