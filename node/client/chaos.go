package client

import "context"

// Game is what is broken on purpose in the cluster just now.
type Game struct {
	By     string   `json:"by,omitempty" doc:"Who asked for it"`
	Reason string   `json:"reason,omitempty"`
	Until  Time     `json:"until,omitzero" doc:"The asked node heals by itself then"`
	Faults []string `json:"faults" nullable:"false" doc:"One each, such as \"10s slowdisk n1 300ms for 5s\""`
}

// GameRequest replaces the game of one node. Without faults it heals.
type GameRequest struct {
	Reason string   `json:"reason,omitempty" maxLength:"200" doc:"Needed with faults: it is shown and logged"`
	For    Seconds  `json:"for,omitzero" doc:"How long, at most a minute: ask again before it is over"`
	Faults []string `json:"faults" nullable:"false" maxItems:"64" doc:"Of the whole cluster, with names of nodes"`
}

// StrikeRequest hits the process of one node.
type StrikeRequest struct {
	Reason string  `json:"reason" minLength:"1" maxLength:"200"`
	Fault  string  `json:"fault" enum:"kill,restart,pause"`
	For    Seconds `json:"for,omitzero" doc:"Of a pause"`
}

// Game returns what is broken on purpose, as far as the asked node knows.
func (c *Client) Game(ctx context.Context) (g Game, r Receipt, err error) {
	r, err = c.get(ctx, "/chaos", nil, &g)
	return g, r, err
}

// PlayGame replaces the game of the asked node, and of no other.
func (c *Client) PlayGame(ctx context.Context, in GameRequest) (g Game, r Receipt, err error) {
	r, err = c.put(ctx, "/chaos", in, &g)
	return g, r, err
}

// Strike hits the process of the asked node, and of no other.
func (c *Client) Strike(ctx context.Context, in StrikeRequest) (g Game, r Receipt, err error) {
	r, err = c.post(ctx, "/chaos/strike", "", in, &g)
	return g, r, err
}
