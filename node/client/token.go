package client

import "context"

// The roles of API tokens. Every role has read access. The operator, billing and routing roles may each change the
// objects listed next to them, and admin may change everything.
const (
	RoleViewer   = "viewer"
	RoleAuditor  = "auditor"  // also reads the audit trail, users and sessions
	RoleOperator = "operator" // manages calls, the blacklist and locks
	RoleBilling  = "billing"  // manages accounts, payments and rates
	RoleRouting  = "routing"  // manages gateways, number lists and carriers' rates
	RoleChaos    = "chaos"    // injects faults, if the cluster allows it
	RoleAdmin    = "admin"    // may do everything, including changing parameters and tokens
)

// Token is an API token without its secret.
type Token struct {
	ID       string `json:"id" doc:"ID of the token"`
	Name     string `json:"name,omitempty" doc:"Name of the token, shown in the ledger and the audit trail"`
	Role     string `json:"role" enum:"viewer,auditor,operator,billing,routing,chaos,admin,reseller,portal" doc:"Role that decides which operations are allowed"`
	Reseller string `json:"reseller,omitempty" maxLength:"64" doc:"For the role reseller, the reseller account that the token is limited to"`
	Account  string `json:"account,omitempty" maxLength:"64" doc:"For the role portal, the account that the token is limited to"`
	Expires  Time   `json:"expires,omitzero" doc:"When the token expires; absent if it never expires"`
	Created  Time   `json:"created,omitzero" doc:"When the token was created"`
	Secret   string `json:"token,omitempty" doc:"The token to send, in the form tandem_<id>_<secret>. It is shown only once, when it is created"`

	Scopes   []string `json:"scopes,omitempty" maxItems:"64" nullable:"false" doc:"Limits the token to parts of the API that its role allows, such as accounts, cdrs:read or an operation ID"`
	Networks []string `json:"networks,omitempty" maxItems:"32" nullable:"false" doc:"IP addresses or networks from which the token may be used"`

	MayListen   bool `json:"may_listen,omitempty" doc:"The token may download recordings and listen to live calls. No role includes this permission"`
	MayCall     bool `json:"may_call,omitempty" doc:"The token may create short-lived credentials for phones. No role includes this permission"`
	HideNumbers bool `json:"hide_numbers,omitempty" doc:"The token sees only the first digits of telephone numbers, and cannot change the configuration"`
}

// TokenSettings holds the settings of a new API token.
type TokenSettings struct {
	Name     string  `json:"name" minLength:"1" maxLength:"64" doc:"Name of the token, shown in the ledger and the audit trail"`
	Role     string  `json:"role" enum:"viewer,auditor,operator,billing,routing,chaos,admin,reseller,portal" doc:"Role that decides which operations are allowed"`
	Reseller string  `json:"reseller,omitempty" maxLength:"64" doc:"For the role reseller, the reseller account that the token is limited to"`
	Account  string  `json:"account,omitempty" maxLength:"64" doc:"For the role portal, the account that the token is limited to"`
	Expires  Seconds `json:"expires,omitzero" doc:"Lifetime of the token from now; omit it for a token that never expires"`

	Scopes   []string `json:"scopes,omitempty" maxItems:"64" nullable:"false" doc:"Limits the token to parts of the API that its role allows, such as accounts, cdrs:read or an operation ID"`
	Networks []string `json:"networks,omitempty" maxItems:"32" nullable:"false" doc:"IP addresses or networks from which the token may be used"`

	MayListen   bool `json:"may_listen,omitempty" doc:"The token may download recordings and listen to live calls. No role includes this permission"`
	MayCall     bool `json:"may_call,omitempty" doc:"The token may create short-lived credentials for phones. No role includes this permission"`
	HideNumbers bool `json:"hide_numbers,omitempty" doc:"The token sees only the first digits of telephone numbers, and cannot change the configuration"`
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
