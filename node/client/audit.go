package client

import "context"

// AuditedChange is one entry of the audit trail.
type AuditedChange struct {
	Seq      uint64        `json:"seq" doc:"Sequence number. Numbers have no gaps and are never reused"`
	At       Time          `json:"at" doc:"When the change took effect"`
	Index    uint64        `json:"index" doc:"Log index at which the change took effect"`
	By       string        `json:"by" doc:"Name of the token or user that requested the change, or of the node that made it automatically"`
	Party    string        `json:"party" enum:"staff,tenant" doc:"tenant if a customer, a carrier or a reseller has requested the change; otherwise staff"`
	Token    string        `json:"token,omitempty" doc:"ID of the token; absent if a node made the change automatically"`
	From     string        `json:"from,omitempty" doc:"IP address that the request came from"`
	Reason   string        `json:"reason,omitempty" doc:"Reason given in the X-Tandem-Reason header"`
	Action   string        `json:"action" example:"change" doc:"What was done to the object, such as create"`
	Kind     string        `json:"kind" doc:"Kind of the changed object" example:"account"`
	ID       string        `json:"id" doc:"ID of the changed object" example:"acme"`
	Changes  []FieldChange `json:"changes" nullable:"false" doc:"Old and new value of each changed setting"`
	Undoable bool          `json:"undoable,omitempty" doc:"True if you can undo the change: its old values are stored, and no later change is in the way"`
	NoUndo   string        `json:"no_undo,omitempty" doc:"Why you cannot undo this change of settings"`
	Hash     string        `json:"hash" doc:"SHA-256 hash of this change, which includes the hash of the previous change"`
}

// The values of [AuditedChange.Party].
const (
	PartyStaff  = "staff"
	PartyTenant = "tenant"
)

// FieldChange is one setting before and after a change.
type FieldChange struct {
	Field  string `json:"field" doc:"Name of the setting"`
	Before string `json:"before,omitempty" doc:"Old value; absent if the setting was not set"`
	After  string `json:"after,omitempty" doc:"New value; absent if the setting is no longer set"`
}

// AuditQuery selects entries of the audit trail, newest first. An empty field matches every entry.
type AuditQuery struct {
	Page
	By    string // name or id of a token
	Kind  string // kind of the changed entity, such as "account"
	ID    string
	Since Time
	Until Time
}

// At returns a copy of the query with its cursor set to cursor.
func (q AuditQuery) At(cursor string) AuditQuery {
	q.Cursor = cursor
	return q
}

func (q AuditQuery) values() query {
	v := q.Page.values()
	v.set("by", q.By)
	v.set("kind", q.Kind)
	v.set("id", q.ID)
	v.set("since", q.Since.String())
	v.set("until", q.Until.String())
	return v
}

// Audit returns a page of the audit trail, which records who changed what.
func (c *Client) Audit(ctx context.Context, q AuditQuery) (List[AuditedChange], error) {
	return fetch[AuditedChange](ctx, c, "/audit", q.values())
}

// AuditChain is the result of a successful check of the audit trail's hash chain.
type AuditChain struct {
	Changes int    `json:"changes" doc:"Number of changes that were checked"`
	First   uint64 `json:"first" doc:"Sequence number of the oldest change that was checked; above 1 if this node lacks older changes"`
	Hash    string `json:"hash" doc:"Hash of the newest change. Store it outside the cluster to detect tampering later"`
}

// VerifyAudit checks the hash chain of the audit trail. If contains is not empty, it also checks that the chain
// includes this hash, which the operator recorded earlier.
func (c *Client) VerifyAudit(ctx context.Context, contains string) (chain AuditChain, err error) {
	v := Page{}.values()
	v.set("contains", contains)
	_, err = c.get(ctx, "/audit/chain", v.Values, &chain)
	return chain, err
}

// Undo reverts the audited change with sequence number seq. The change can be an update of settings or of a parameter,
// a creation or a deletion.
func (c *Client) Undo(ctx context.Context, seq uint64) (d Done, err error) {
	_, err = c.post(ctx, path("audit", formatUint(seq), "undo"), NewKey(), nil, &d)
	return d, err
}
