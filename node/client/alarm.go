package client

import (
	"context"
	"fmt"
)

// Symptom is one problem with one subject, such as a node or a gateway.
type Symptom struct {
	Severity string   `json:"severity" enum:"critical,major,minor,warning" doc:"critical: calls or money suffer, or will with the next failure; warning: nobody suffers yet"`
	Kind     string   `json:"kind" doc:"The name of its rule" example:"disk"`
	Subject  string   `json:"subject" doc:"What it is about: a node, a gateway, an address" example:"n3"`
	Text     string   `json:"text" doc:"What is wrong with the subject"`
	Meaning  string   `json:"meaning" doc:"For calls and money"`
	Next     string   `json:"next" doc:"A command, or what to do"`
	Since    Time     `json:"since"`
	Gone     Time     `json:"gone,omitzero" doc:"Since when it has been good again; absent: it is still wrong"`
	Nodes    []string `json:"nodes" nullable:"false" doc:"That see it; empty: it is measured for the whole cluster"`
}

// Line returns the symptom as a one-line sentence.
func (y Symptom) Line() string {
	line := y.Kind + " " + y.Subject + " " + y.Text
	if !y.Gone.IsZero() {
		line += " (good again)"
	}
	return line
}

// AlarmPending is the state of an alarm that nodes have detected but that is not recorded in the replicated state.
const AlarmPending = "pending"

// Alarm groups the symptoms of one carrier, node or customer. The embedded Symptom is the main symptom.
type Alarm struct {
	ID    uint64 `json:"id,omitempty" doc:"Absent while it is pending"`
	State string `json:"state" enum:"pending,open,acknowledged,silenced,closed" doc:"pending: nodes see it, but it is too young, its rule excludes it, or there is no quorum to record it"`
	Group string `json:"group" doc:"What all its symptoms are about" example:"carrier telco"`
	Symptom
	Others []Symptom `json:"others,omitempty" nullable:"false" doc:"Its other symptoms"`
	Opened Time      `json:"opened,omitzero"`
	Closed Time      `json:"closed,omitzero"`
	Until  Time      `json:"until,omitzero" doc:"The end of its silence"`
	By     string    `json:"by,omitempty" doc:"Who has set its state"`
	Note   string    `json:"note,omitempty"`
}

// Headline returns a one-line summary of the alarm: its main symptom and the number of other symptoms.
func (a Alarm) Headline() string {
	if len(a.Others) == 0 {
		return a.Line()
	}
	return fmt.Sprintf("%s (and %d more)", a.Line(), len(a.Others))
}

// AlarmEvent is one change of an alarm.
type AlarmEvent struct {
	Seq    uint64 `json:"seq"`
	At     Time   `json:"at"`
	Change string `json:"change" enum:"opened,worsened,acknowledged,silenced,reopened,closed"`
	Alarm  Alarm  `json:"alarm" doc:"As the change left it; if it has worsened, with the new symptom"`
}

// Notification is a message about an alarm. It is the request body of a webhook whose format is json.
type Notification struct {
	ID      string `json:"id"`      // the same in every delivery attempt
	Attempt uint32 `json:"attempt"` // if above 1, the message may be a duplicate
	Change  string `json:"change"`  // opened, worsened, reminded, reopened, closed or test
	At      Time   `json:"at"`
	Cluster string `json:"cluster"`
	Node    string `json:"node"`  // the node that sends the message
	Alarm   Alarm  `json:"alarm"` // the alarm at the time the message is sent
}

// AlarmUpdate is a request to change the state of an alarm.
type AlarmUpdate struct {
	State string  `json:"state" enum:"open,acknowledged,silenced,closed"`
	For   Seconds `json:"for,omitzero" doc:"Length of a silence, at most 31 days"`
	Note  string  `json:"note,omitempty" maxLength:"256"`
}

// ExternalAlarm is an alarm that another system raises.
type ExternalAlarm struct {
	Subject  string `json:"subject" pattern:"^[A-Za-z0-9._-]+$" maxLength:"64" doc:"One subject has one alarm: raising it again updates that" example:"ups-1"`
	Text     string `json:"text" minLength:"1" maxLength:"256" example:"runs on battery"`
	Severity string `json:"severity,omitempty" enum:"critical,major,minor,warning" doc:"Default: major"`
	Next     string `json:"next,omitempty" maxLength:"256" doc:"What to do"`
}

// AlarmRule says when an alarm opens and closes.
type AlarmRule struct {
	ID string `json:"id"`
	AlarmRuleSettings
}

// Channel is a destination for alarm notifications: a mail server, a webhook or a chat.
type Channel struct {
	ID string `json:"id"`
	ChannelSettings
	HasPassword bool `json:"has_password"`
}

// Delivery is an alarm notification that its channel has not accepted yet.
type Delivery struct {
	ID       uint64 `json:"id"`
	Channel  string `json:"channel"`
	At       Time   `json:"at"`
	Change   string `json:"change"`
	Alarm    Alarm  `json:"alarm"`
	Attempts uint32 `json:"attempts"`
	Due      Time   `json:"due,omitzero" doc:"Of the next attempt; absent: it was given up after a day"`
	Error    string `json:"error,omitempty" doc:"Of the last attempt"`
}

// ChannelTest is the outcome of a test message.
type ChannelTest struct {
	Node  string `json:"node" doc:"That has sent it"`
	Error string `json:"error,omitempty" doc:"Absent: the server has accepted it"`
}

// AlarmQuery selects events from the alarm history.
type AlarmQuery struct {
	Page
	Alarm uint64 // alarm ID; 0 selects all alarms
	Since Time
}

// At returns a copy of the query with its cursor set to cursor.
func (q AlarmQuery) At(cursor string) AlarmQuery {
	q.Cursor = cursor
	return q
}

// Alarms returns the alarms that are not closed, the most severe first.
func (c *Client) Alarms(ctx context.Context) (List[Alarm], error) {
	return fetch[Alarm](ctx, c, "/alarms", query{})
}

// Alarm returns the alarm with the given ID. A closed alarm is available as long as it is in the history.
func (c *Client) Alarm(ctx context.Context, id uint64) (out Alarm, err error) {
	_, err = c.get(ctx, path("alarms", fmt.Sprint(id)), nil, &out)
	return out, err
}

// SetAlarm acknowledges, silences, reopens or closes an alarm.
func (c *Client) SetAlarm(ctx context.Context, id uint64, to AlarmUpdate) (out Alarm, r Receipt, err error) {
	r, err = c.post(ctx, path("alarms", fmt.Sprint(id), "state"), NewKey(), to, &out)
	return out, r, err
}

// RaiseAlarm opens an alarm on behalf of an external system.
func (c *Client) RaiseAlarm(ctx context.Context, a ExternalAlarm) (out Alarm, r Receipt, err error) {
	r, err = c.post(ctx, "/alarms", NewKey(), a, &out)
	return out, r, err
}

// AlarmEvents returns a page of the alarm history, newest first.
func (c *Client) AlarmEvents(ctx context.Context, q AlarmQuery) (List[AlarmEvent], error) {
	v := q.values()
	v.set("alarm", fmt.Sprint(q.Alarm))
	if !q.Since.IsZero() {
		v.set("since", q.Since.String())
	}
	return fetch[AlarmEvent](ctx, c, "/alarm-events", v)
}

// Deliveries returns a page of the undelivered alarm notifications, oldest first.
func (c *Client) Deliveries(ctx context.Context, p Page) (List[Delivery], error) {
	return fetch[Delivery](ctx, c, "/deliveries", p.values())
}

// RetryDeliveries retries the failed notifications of a channel immediately.
func (c *Client) RetryDeliveries(ctx context.Context, channel string) (d Done, err error) {
	_, err = c.post(ctx, path("channels", channel, "retry"), NewKey(), nil, &d)
	return d, err
}

// DiscardDeliveries discards the failed notifications of a channel.
func (c *Client) DiscardDeliveries(ctx context.Context, channel string) (d Done, err error) {
	_, err = c.remove(ctx, path("channels", channel, "deliveries"), nil, &d)
	return d, err
}

// TestChannel sends a test message through a channel.
func (c *Client) TestChannel(ctx context.Context, channel string) (out ChannelTest, err error) {
	_, err = c.post(ctx, path("channels", channel, "test"), "", nil, &out)
	return out, err
}
