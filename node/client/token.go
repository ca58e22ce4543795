package client

import "context"

// The roles of API tokens. Every role has read access. The operator, billing and routing roles may each change the
// objects listed next to them, and admin may change everything.
const (
	RoleViewer   = "viewer"
	RoleAuditor  = "auditor"  // also reads the audit trail, users and sessions
	RoleOperator = "operator" // calls, blacklist, locks
	RoleBilling  = "billing"  // accounts, payments, rates
	RoleRouting  = "routing"  // gateways, number lists, carriers' rates
	RoleChaos    = "chaos"    // fault injection, if the cluster allows it
	RoleAdmin    = "admin"    // everything, including parameters and tokens
)

// Token is an API token without its secret.
type Token struct {
	ID      string `json:"id"`
	Name    string `json:"name,omitempty"`
	Role    string `json:"role" enum:"viewer,auditor,operator,billing,routing,chaos,admin,agent"`
	Agent   string `json:"agent,omitempty" maxLength:"64" doc:"With the role agent: the account whose branch it is confined to"`
	Expires Time   `json:"expires,omitzero"`
	Created Time   `json:"created,omitzero"`
	Secret  string `json:"token,omitempty" doc:"The token itself, tandem_<id>_<secret>: shown once, when it is made"`

	Scopes   []string `json:"scopes,omitempty" maxItems:"64" nullable:"false" doc:"Within its role it may use only these: accounts, cdrs:read, or the id of an operation"`
	Networks []string `json:"networks,omitempty" maxItems:"32" nullable:"false" doc:"The only addresses or networks that it may be used from"`
}

// TokenSettings holds the settings of a new API token.
type TokenSettings struct {
	Name    string  `json:"name" minLength:"1" maxLength:"64" doc:"For the ledger and for people"`
	Role    string  `json:"role" enum:"viewer,auditor,operator,billing,routing,chaos,admin,agent"`
	Agent   string  `json:"agent,omitempty" maxLength:"64" doc:"With the role agent: the account whose branch it is confined to"`
	Expires Seconds `json:"expires,omitzero" doc:"Life from now; absent: for ever"`

	Scopes   []string `json:"scopes,omitempty" maxItems:"64" nullable:"false" doc:"Within its role it may use only these: accounts, cdrs:read, or the id of an operation"`
	Networks []string `json:"networks,omitempty" maxItems:"32" nullable:"false" doc:"The only addresses or networks that it may be used from"`
}

// TokenQuery selects tokens.
type TokenQuery struct{ Page }

// At returns a copy of the query with its cursor set to cursor.
func (q TokenQuery) At(cursor string) TokenQuery {
	q.Cursor = cursor
	return q
}

// Tokens returns a page of tokens in order of their ids.
func (c *Client) Tokens(ctx context.Context, q TokenQuery) (List[Token], error) {
	return fetch[Token](ctx, c, "/tokens", q.values())
}

// CreateToken creates an API token. The response is the only place where its secret is ever shown.
func (c *Client) CreateToken(ctx context.Context, s TokenSettings) (t Token, r Receipt, err error) {
	r, err = c.post(ctx, "/tokens", "", s, &t)
	return t, r, err
}

// RevokeToken removes a token.
func (c *Client) RevokeToken(ctx context.Context, id string) (d Done, err error) {
	_, err = c.remove(ctx, path("tokens", id), nil, &d)
	return d, err
}
