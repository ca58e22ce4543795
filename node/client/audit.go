package client

import "context"

// AuditedChange is one entry of the audit trail.
type AuditedChange struct {
	Seq      uint64        `json:"seq" doc:"Dense, never given out again"`
	At       Time          `json:"at"`
	Index    uint64        `json:"index" doc:"Log index at which it took effect"`
	By       string        `json:"by" doc:"Name of the token that asked for it, or of the node that did it by itself"`
	Token    string        `json:"token,omitempty" doc:"Its id; absent: a node did it by itself"`
	From     string        `json:"from,omitempty" doc:"IP address that asked"`
	Reason   string        `json:"reason,omitempty" doc:"What for, as X-Tandem-Reason said"`
	Action   string        `json:"action" example:"change"`
	Kind     string        `json:"kind" doc:"Of what was changed" example:"account"`
	ID       string        `json:"id" doc:"Of what was changed" example:"acme"`
	Changes  []FieldChange `json:"changes" nullable:"false" doc:"What was, and what is since"`
	Undoable bool          `json:"undoable,omitempty" doc:"The old values are known"`
	Hash     string        `json:"hash" doc:"SHA-256 of this change, which includes that of the one before"`
}

// FieldChange is one setting before and after a change.
type FieldChange struct {
	Field  string `json:"field"`
	Before string `json:"before,omitempty" doc:"Absent: nothing"`
	After  string `json:"after,omitempty" doc:"Absent: nothing"`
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
	Changes int    `json:"changes" doc:"That are kept, and were checked"`
	Hash    string `json:"hash" doc:"Of the newest; note it down outside the cluster"`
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
