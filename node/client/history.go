package client

import "context"

// History describes the cluster's history, and the copy on the node that answers.
type History struct {
	Node      string         `json:"node" doc:"Node that sent this response"`
	Tables    []HistoryTable `json:"tables" nullable:"false" doc:"Figures for the CDRs, the ledger transfers and the audit trail"`
	Orders    int            `json:"orders" doc:"Purges, erasures and requests to seal that have not finished"`
	Bytes     int64          `json:"bytes" doc:"Disk space that the history and the SIP traces use on this node"`
	Budget    int64          `json:"budget" doc:"Disk space in bytes that they may use on this node"`
	PerDay    int64          `json:"bytes_per_day" doc:"Growth of the sealed history over the last seven days"`
	DaysLeft  int            `json:"days_left" doc:"Days until the budget is used up; -1 if that is not expected"`
	Full      bool           `json:"full" doc:"True if this node rejects new calls because its budget is used up"`
	Damaged   uint64         `json:"damaged" doc:"How often this node has found damage since it started"`
	Directory string         `json:"directory" doc:"Where this node keeps the files"`
	Bucket    string         `json:"bucket,omitempty" doc:"URL of the folder in the history bucket"`
	Region    string         `json:"region,omitempty" doc:"Region of the history bucket"`

	Recordings []RecordingCopies `json:"recordings,omitempty" doc:"What each node has last reported about the copies of its recordings"`
	Erasures   []ErasureStatus   `json:"erasures,omitempty" doc:"The erasures of the last 32 days and older incomplete erasures, newest first"`
}

// RecordingCopies describes the recording files on one node's disk that lack a copy.
type RecordingCopies struct {
	Node    string `json:"node" doc:"Name of the node. If it is down, the figures are from before its failure"`
	Single  int    `json:"single" doc:"Finished recording files of which no other node has a copy"`
	Problem string `json:"problem,omitempty" doc:"Why these files have no copy"`
	Unsaved int    `json:"unsaved" doc:"Finished recording files that the continuous backup should have, but may lack"`
}

// ErasureStatus describes the progress of an erasure.
type ErasureStatus struct {
	Account  string      `json:"account" doc:"ID of the erased account"`
	At       Time        `json:"at" doc:"When the erasure was ordered"`
	Complete bool        `json:"complete" doc:"True if all nodes and all sinks with history or recordings have confirmed the erasure"`
	Remains  []Remainder `json:"remains" nullable:"false" doc:"The places that still have data of the customer"`
}

// Remainder is data of an erased customer that still exists.
type Remainder struct {
	Place string `json:"place" doc:"Where the data is" example:"sink offsite"`
	Data  string `json:"data" doc:"What kind of data it is" example:"snapshots and logs"`
	Ends  string `json:"ends" doc:"The event that removes the data" example:"when they expire"`
	Until Time   `json:"until,omitzero" doc:"When that event is expected, if its time is known"`
}

// HistoryTable describes one kind of rows in the history.
type HistoryTable struct {
	Name     string `json:"name" enum:"cdrs,transfers,audit" doc:"The kind of rows"`
	Sealed   uint64 `json:"sealed" doc:"Rows in Parquet files"`
	Unsealed uint64 `json:"unsealed" doc:"Recent rows that are not in a Parquet file yet"`
	Missing  uint64 `json:"missing" doc:"Rows that this node still has to fetch"`
	Lost     uint64 `json:"lost" doc:"Rows that an operator has abandoned"`
	Files    int    `json:"files" doc:"Number of Parquet files"`
	Local    int    `json:"local" doc:"Files on this node"`
	InBucket int    `json:"in_bucket" doc:"Files in the history bucket"`
	Bytes    int64  `json:"bytes" doc:"Size of all files"`
}

// Erasure asks to erase a former customer's personal data.
type Erasure struct {
	Account string `json:"account" minLength:"1" maxLength:"64" doc:"ID of the deleted account"`
	DryRun  bool   `json:"dry_run,omitempty" doc:"Erase nothing, and only report what was found"`
}

// Erased describes the data that an erasure covers.
type Erased struct {
	LastCall  Time        `json:"last_call,omitzero" doc:"When the customer's last stored call ended"`
	Changes   int         `json:"changes" doc:"Entries of the audit trail whose values are erased"`
	AllTraces bool        `json:"all_traces,omitempty" doc:"True at feature level 1, where the SIP traces of all customers up to the last call are deleted"`
	Remains   []Remainder `json:"remains,omitempty" doc:"The places that will still have data of the customer when the erasure has finished"`
}

// Abandonment asks to continue without the rows of which no intact copy exists.
type Abandonment struct {
	DryRun bool `json:"dry_run,omitempty" doc:"Change nothing, and only list the rows"`
}

// LostRows describes a part of the history of which no intact copy exists.
type LostRows struct {
	File    string `json:"file" doc:"Name of the damaged or missing file"`
	Rows    uint64 `json:"rows" doc:"Number of rows in the file"`
	From    Time   `json:"from,omitzero" doc:"Start of the period that the file covers"`
	To      Time   `json:"to" doc:"End of the period that the file covers"`
	Earlier bool   `json:"earlier" doc:"True if an earlier revision replaces the file. No row is lost, but purges and erasures must be repeated"`
}

// History returns the state of the history.
func (c *Client) History(ctx context.Context) (h History, err error) {
	_, err = c.get(ctx, "/cdrs/history", nil, &h)
	return h, err
}

// SealHistory orders the cluster to seal all recent rows. It has finished when [History.Orders] is 0.
func (c *Client) SealHistory(ctx context.Context) (d Done, err error) {
	_, err = c.post(ctx, "/cdrs/history/seal", NewKey(), nil, &d)
	return d, err
}

// EraseCustomer orders the cluster to erase personal data. It has finished when [History.Orders] is 0.
func (c *Client) EraseCustomer(ctx context.Context, e Erasure) (out Erased, r Receipt, err error) {
	r, err = c.post(ctx, "/cdrs/erase", NewKey(), e, &out)
	return out, r, err
}

// AbandonHistory gives up the rows of which no intact copy exists, and returns them.
func (c *Client) AbandonHistory(ctx context.Context, a Abandonment) (out List[LostRows], err error) {
	_, err = c.post(ctx, "/cdrs/history/abandon", NewKey(), a, &out)
	return out, err
}
