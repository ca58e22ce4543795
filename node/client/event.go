package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"

	"tandem/billing"
)

const (
	// EventStreamType is the content type of server-sent events.
	EventStreamType = "text/event-stream"
	// EventGap is the type of the event that signals that earlier events may be missing.
	EventGap = "gap"
	// EventHeartbeat is the longest time for which a node sends nothing on an event stream.
	EventHeartbeat = 5 * time.Second
)

// Event is something that has happened in the cluster.
type Event struct {
	ID             string          `json:"id" doc:"Event ID. It is the same on all nodes, and when the event is sent again"`
	Type           string          `json:"type" doc:"Event type in the form TOPIC.WHAT. The type gap means that earlier events may be missing" example:"call.answered"`
	At             Time            `json:"at,omitzero" doc:"When the event happened"`
	Account        string          `json:"account,omitempty" doc:"Account that the event concerns"`
	Subject        string          `json:"subject,omitempty" doc:"Number of the phone, DID or invoice, step of the menu, or subject of the alarm"`
	Key            string          `json:"key,omitempty" doc:"DTMF key that the caller has pressed"`
	Reason         string          `json:"reason,omitempty" doc:"Why a call ended, money moved or an alarm was raised"`
	Call           string          `json:"call,omitempty" doc:"ID of the call"`
	Caller         string          `json:"caller,omitempty" doc:"Caller number"`
	Callee         string          `json:"callee,omitempty" doc:"Callee number"`
	MappingGateway string          `json:"mapping_gateway,omitempty" doc:"Mapping gateway that the call came from"`
	RoutingGateway string          `json:"routing_gateway,omitempty" doc:"Routing gateway that the call was sent to"`
	CDR            uint64          `json:"cdr,omitempty" doc:"Number of the call's CDR"`
	Duration       Seconds         `json:"duration,omitzero" doc:"Talk time of the call, in seconds"`
	Amount         *billing.Amount `json:"amount,omitempty" doc:"Fee of the call, total of the invoice, or change of the balance"`
	Balance        *billing.Amount `json:"balance,omitempty" doc:"Balance after the change"`
	Currency       string          `json:"currency,omitempty" doc:"Currency of the amounts, such as USD"`
	Alarm          uint64          `json:"alarm,omitempty" doc:"Alarm number"`
	Severity       string          `json:"severity,omitempty" doc:"Severity of the alarm"`
}

// EventQuery selects events. An empty list matches every event.
type EventQuery struct {
	Topics, Accounts []string
	After            string // resume after the event with this ID; empty: start now
}

// errEnough signals that the caller has stopped iterating over an event stream.
var errEnough = errors.New("enough")

// Events streams the cluster's events until ctx ends. When a node fails, the stream continues at the next node without
// losing or repeating events. It ends with an error if the request is rejected or if no node responds initially.
func (c *Client) Events(ctx context.Context, q EventQuery) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for i, first := 1, q.After; ; i++ {
			err := c.follow(ctx, c.bases[(i-1)%len(c.bases)], &q, yield)
			p, refused := errors.AsType[*Problem](err)
			switch {
			case ctx.Err() != nil || errors.Is(err, errEnough):
				return
			case refused && p.Status < http.StatusTooManyRequests:
				yield(Event{}, err)
				return
			case i%len(c.bases) != 0:
				continue
			case err != nil && q.After == first:
				yield(Event{}, &UnreachableError{Addrs: c.bases, Err: err})
				return
			}
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
		}
	}
}

// follow reads the event stream of one node and records the position reached in q.After.
func (c *Client) follow(ctx context.Context, base string, q *EventQuery, yield func(Event, error) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(3*EventHeartbeat, cancel)
	defer silence.Stop()
	v := query{url.Values{}}
	v.set("topics", strings.Join(q.Topics, ","))
	v.set("accounts", strings.Join(q.Accounts, ","))
	v.set("after", q.After)
	res, err := c.do(ctx, base, request{method: http.MethodGet, path: "/events", query: v.Values, accept: EventStreamType})
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(res.Body) // the status code is enough if the body cannot be read
		return problemOf(res, body, 0)
	}
	var id, data string
	lines := bufio.NewScanner(res.Body)
	for lines.Scan() {
		silence.Reset(3 * EventHeartbeat)
		switch field, value, _ := strings.Cut(lines.Text(), ": "); field {
		case "id":
			id = value
		case "data":
			data = value
		case "": // a blank line ends an event; only then is the event complete
			if data != "" {
				var e Event
				if err := json.Unmarshal([]byte(data), &e); !yield(e, err) {
					return errEnough
				}
			}
			q.After, data = id, ""
		}
	}
	return lines.Err()
}
