package client

import (
	"context"
	"fmt"
)

// Symptom is one problem that affects one object, such as a node or a gateway.
type Symptom struct {
	Severity string   `json:"severity" enum:"critical,major,minor,warning" doc:"critical means that calls or money are affected, or will be after one more failure; warning means that nobody is affected yet"`
	Kind     string   `json:"kind" doc:"Name of the alarm rule" example:"disk"`
	Subject  string   `json:"subject" doc:"The affected object, such as a node, gateway or address" example:"n3"`
	Text     string   `json:"text" doc:"Description of the problem"`
	Meaning  string   `json:"meaning" doc:"Effect of the problem on calls and money"`
	Next     string   `json:"next" doc:"Recommended action or command"`
	Since    Time     `json:"since" doc:"When the problem began"`
	Gone     Time     `json:"gone,omitzero" doc:"When the problem ended; absent while it persists"`
	Nodes    []string `json:"nodes" nullable:"false" doc:"Nodes that report the problem; empty if it is measured for the whole cluster"`
}

// Line returns the symptom as a one-line sentence.
func (y Symptom) Line() string {
	line := y.Kind + " " + y.Subject + " " + y.Text
	if !y.Gone.IsZero() {
		line += " (resolved)"
	}
	return line
}

// AlarmPending is the state of an alarm that nodes have detected but that is not recorded in the replicated state.
const AlarmPending = "pending"

// Alarm groups the reported problems (symptoms) that concern one carrier, node or customer. The embedded Symptom is the
// main problem.
type Alarm struct {
	ID    uint64 `json:"id,omitempty" doc:"Alarm number; absent while the alarm is pending"`
	State string `json:"state" enum:"pending,open,acknowledged,silenced,closed" doc:"pending means that nodes report the problem, but it is too recent, its rule excludes it, or there is no quorum to record it"`
	Group string `json:"group" doc:"The carrier, customer or node that all symptoms of the alarm concern" example:"carrier telco"`
	Symptom
	Others []Symptom `json:"others,omitempty" nullable:"false" doc:"Further symptoms of this alarm"`
	Opened Time      `json:"opened,omitzero" doc:"When the alarm was opened"`
	Closed Time      `json:"closed,omitzero" doc:"When the alarm was closed"`
	Until  Time      `json:"until,omitzero" doc:"When the silence ends"`
	By     string    `json:"by,omitempty" doc:"Who last changed the alarm's state"`
	Note   string    `json:"note,omitempty" doc:"Comment of the person who changed the alarm's state"`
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
	Seq    uint64 `json:"seq" doc:"Sequence number of the event"`
	At     Time   `json:"at" doc:"When the alarm changed"`
	Change string `json:"change" enum:"opened,worsened,acknowledged,silenced,reopened,closed" doc:"What happened to the alarm"`
	Alarm  Alarm  `json:"alarm" doc:"The alarm after this event. If the alarm has worsened, it shows the new symptom"`
}

// Notification is a message about an alarm. It is the request body of a webhook whose format is json.
type Notification struct {
	ID      string `json:"id"`      // the same in every delivery attempt
	Attempt uint32 `json:"attempt"` // if above 1, the message may be a duplicate
	Change  string `json:"change"`  // opened, worsened, reminded, reopened, closed or test
	At      Time   `json:"at"`
	Cluster string `json:"cluster"`
	Node    string `json:"node"`           // the node that sends the message
	Alarm   Alarm  `json:"alarm"`          // the alarm at the time the message is sent
	Link    string `json:"link,omitempty"` // the alarm in the console of the node that sends the message
}

// AlarmUpdate is a request to change the state of an alarm.
type AlarmUpdate struct {
	State string  `json:"state" enum:"open,acknowledged,silenced,closed" doc:"The new state of the alarm"`
	For   Seconds `json:"for,omitzero" doc:"How long to silence the alarm, up to 31 days"`
	Note  string  `json:"note,omitempty" maxLength:"256" doc:"Comment to store with the alarm"`
}

// ExternalAlarm is an alarm that another system raises.
type ExternalAlarm struct {
	Subject  string `json:"subject" pattern:"^[A-Za-z0-9._-]+$" maxLength:"64" doc:"The affected object. Raising an alarm for the same subject again updates the existing alarm" example:"ups-1"`
	Text     string `json:"text" minLength:"1" maxLength:"256" example:"runs on battery" doc:"Description of the problem"`
	Severity string `json:"severity,omitempty" enum:"critical,major,minor,warning" doc:"Severity of the alarm; default: major"`
	Next     string `json:"next,omitempty" maxLength:"256" doc:"Recommended action"`
}

// AlarmRule says when an alarm opens and closes.
type AlarmRule struct {
	ID string `json:"id" doc:"ID of the alarm rule"`
	AlarmRuleSettings
	Text   string `json:"text,omitempty" doc:"What an alarm of this rule says at the threshold"`
	Impact string `json:"impact,omitempty" doc:"What the problem means for calls and money"`
}

// Channel is a destination for alarm notifications: a mail server, a webhook or a chat.
type Channel struct {
	ID string `json:"id" doc:"ID of the channel"`
	ChannelSettings
	HasPassword bool `json:"has_password" doc:"True if a password is stored. The password itself is never returned"`
}

// Delivery is an alarm notification that its channel has not accepted yet.
type Delivery struct {
	ID       uint64 `json:"id" doc:"ID of the delivery"`
	Channel  string `json:"channel" doc:"Channel to which the message is sent"`
	At       Time   `json:"at" doc:"When the alarm changed"`
	Change   string `json:"change" doc:"What happened to the alarm, such as opened or closed"`
	Alarm    Alarm  `json:"alarm" doc:"The alarm that the message is about"`
	Attempts uint32 `json:"attempts" doc:"Number of delivery attempts so far"`
	Due      Time   `json:"due,omitzero" doc:"Time of the next attempt; absent if delivery was abandoned after a day"`
	Error    string `json:"error,omitempty" doc:"Error of the last attempt"`
}

// ChannelTest is the outcome of a test message.
type ChannelTest struct {
	Node  string `json:"node" doc:"Node that sent the test message"`
	Error string `json:"error,omitempty" doc:"Why the test failed; absent if the server accepted the message"`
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
