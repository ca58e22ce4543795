package client

import (
	"context"
	"net/url"
	"strings"
)

// MenuEvent is one thing that happens to the caller in a trial of a voice menu.
type MenuEvent struct {
	Step  string `json:"step" doc:"Name of the step"`
	Say   string `json:"say,omitempty" doc:"The sounds that the caller hears first, separated by commas"`
	Then  string `json:"then" enum:"continue,read,ask,dial,echo,hangup" doc:"What the menu does after the sounds. It needs another input after read, ask and dial"`
	Value string `json:"value,omitempty" doc:"The keys that the step has read so far, the URL that it requests, or the number that it dials"`
}

// TryMenu runs a voice menu without a call. An input is a sequence of keys, an HTTP response, "timeout", or the outcome
// of a dialled call: "answered", "busy" or "no-answer".
func (c *Client) TryMenu(ctx context.Context, id, caller string, inputs []string) (List[MenuEvent], error) {
	q := query{url.Values{}}
	q.set("caller", caller)
	q.set("inputs", strings.Join(inputs, ","))
	return fetch[MenuEvent](ctx, c, path("menus", id, "trial"), q)
}
