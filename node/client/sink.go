package client

import "context"

// Sink is an external system that receives CDRs, events or SIP messages.
type Sink struct {
	ID string `json:"id" doc:"ID of the sink"`
	SinkSettings
	SinkStatus
	HasPassword bool `json:"has_password" doc:"True if a password is stored. The password itself is never returned"`
}

// The states of a sink.
const (
	SinkOK      = "ok"
	SinkFailing = "failing"
	SinkPaused  = "paused"
)

// SinkStatus is the delivery status of a sink. For a sink of type hep, which receives SIP messages, the status covers
// only the node that responds.
type SinkStatus struct {
	State        string `json:"state" enum:"ok,failing,paused" doc:"Whether delivery works, fails or is paused"`
	Runner       string `json:"runner,omitempty" doc:"The node that delivers"`
	Cursor       uint64 `json:"cursor,omitempty" doc:"Number of the last CDR that has been processed"`
	Backlog      uint64 `json:"backlog" doc:"Number of CDRs waiting for delivery"`
	Delivered    uint64 `json:"delivered" doc:"Number of items delivered so far"`
	DeliveredAt  Time   `json:"delivered_at,omitzero" doc:"Time of the last successful delivery"`
	Lost         uint64 `json:"lost" doc:"CDRs deleted before their delivery, gaps in the events, or SIP messages dropped"`
	Error        string `json:"error,omitempty" doc:"Why the last delivery failed"`
	FailingSince Time   `json:"failing_since,omitzero" doc:"When the deliveries began to fail"`
	Restorable   Time   `json:"restorable,omitzero" doc:"The newest moment that a backup sink can restore. Its objects have been read back and verified"`
	Defects      uint64 `json:"defects,omitempty" doc:"Number of gaps and damaged objects that the verification of a backup has found"`
	Defect       string `json:"defect,omitempty" doc:"The latest gap or damaged object in a backup"`
}

// Seek specifies the position from which delivery to a sink continues.
type Seek struct {
	To string `json:"to" maxLength:"32" doc:"New position: oldest, now, a date in UTC, or the number of the next CDR to send" example:"2026-12-01"`
}

// SeekSink moves a sink's cursor. Done.Count is the sink's backlog after the move.
func (c *Client) SeekSink(ctx context.Context, id, to string) (d Done, err error) {
	_, err = c.post(ctx, path("sinks", id, "seek"), NewKey(), Seek{to}, &d)
	return d, err
}
