package client

import "context"

// User is a person who signs in to the console.
type User struct {
	ID string `json:"id"`
	UserSettings
	HasPassword bool     `json:"has_password"`
	HasTOTP     bool     `json:"has_totp" doc:"Signing in takes a one-time code"`
	LastSignIn  Time     `json:"last_sign_in,omitzero"`
	LockedOut   []string `json:"locked_out,omitempty" nullable:"false" doc:"Sources that have failed too often"`
}

// Unlock specifies what to reset in addition to a user's failed sign-in attempts.
type Unlock struct {
	RemoveTOTP bool `json:"remove_totp,omitempty" doc:"The authenticator is lost"`
}

// SignIn holds the credentials with which a user signs in.
type SignIn struct {
	User     string `json:"user" maxLength:"48" pattern:"^[A-Za-z0-9._-]+$" patternDescription:"a user's name"`
	Password string `json:"password" maxLength:"128"`
	Code     string `json:"code,omitempty" maxLength:"16" doc:"Of the user's authenticator, if there is one"`
}

// Identity describes the user or token that made a request, and its permissions.
type Identity struct {
	Name       string   `json:"name"`
	Role       string   `json:"role"`
	Account    string   `json:"account,omitempty" doc:"The only one that the user sees, or the agent whose branch they see"`
	Session    string   `json:"session,omitempty" doc:"absent: a token asks"`
	HasTOTP    bool     `json:"has_totp,omitempty"`
	Ticket     string   `json:"ticket,omitempty" doc:"A bearer token for all nodes, good from this IP address while the session lasts"`
	Operations []string `json:"operations" nullable:"false" doc:"Method and path of each that the role may use"`
	Origins    []string `json:"origins" nullable:"false" doc:"Where a browser finds the cluster's nodes"`
}

// Session is a user's signed-in session.
type Session struct {
	ID      string `json:"id"`
	User    string `json:"user"`
	From    string `json:"from" doc:"IP address"`
	Agent   string `json:"agent,omitempty"`
	Started Time   `json:"started"`
	Expires Time   `json:"expires" doc:"Unless the user does something"`
}

// PasswordChange is a user's request to change their own password.
type PasswordChange struct {
	Password string `json:"password" maxLength:"128" doc:"The current one"`
	New      string `json:"new" maxLength:"128"`
}

// Authenticator is a new key for an authenticator app. It takes effect once an [Enrolment] confirms it.
type Authenticator struct {
	Secret string   `json:"secret" doc:"Base32"`
	URI    string   `json:"uri" doc:"The same for apps that follow links"`
	QRCode []string `json:"qr_code" nullable:"false" doc:"The URI as rows of modules: 1 is dark, 0 light"`
}

// Enrolment is a user's request to activate an [Authenticator], by sending a one-time code that was generated from its
// key.
type Enrolment struct {
	Password string `json:"password" maxLength:"128"`
	Secret   string `json:"secret" maxLength:"32"`
	Code     string `json:"code" maxLength:"16" doc:"That the app shows now"`
}

// Sessions returns a page of the active sessions, sorted by user.
func (c *Client) Sessions(ctx context.Context, p Page) (List[Session], error) {
	return fetch[Session](ctx, c, "/sessions", p.values())
}

// EndSession signs a user out.
func (c *Client) EndSession(ctx context.Context, id string) (d Done, err error) {
	_, err = c.remove(ctx, path("sessions", id), nil, &d)
	return d, err
}

// UnlockUser clears a user's failed sign-in attempts, so that the user can sign in from any address again.
func (c *Client) UnlockUser(ctx context.Context, id string, u Unlock) (d Done, err error) {
	_, err = c.post(ctx, path("users", id, "unlock"), NewKey(), u, &d)
	return d, err
}
