package client

import "context"

// User is a person who signs in to the console.
type User struct {
	ID string `json:"id" doc:"Name with which the user signs in"`
	UserSettings
	HasPassword bool     `json:"has_password" doc:"True if a password is stored. The password itself is never returned"`
	HasTOTP     bool     `json:"has_totp" doc:"True if the user signs in with two-factor authentication"`
	LastSignIn  Time     `json:"last_sign_in,omitzero" doc:"When the user last signed in"`
	LockedOut   []string `json:"locked_out,omitempty" nullable:"false" doc:"IP addresses that are locked out after too many failed sign-ins"`
}

// Role is a custom role. It sets its users' access level (none, view or edit) for each kind of resource.
type Role struct {
	ID string `json:"id" doc:"ID of the role"`
	RoleSettings
}

// Unlock holds the options for unlocking a user. Unlocking always clears the user's failed sign-in attempts.
type Unlock struct {
	RemoveTOTP bool `json:"remove_totp,omitempty" doc:"Also turn off two-factor authentication, for a user who has lost the authenticator"`
}

// SignIn holds the credentials with which a user signs in.
type SignIn struct {
	User     string `json:"user" maxLength:"59" pattern:"^ *[A-Za-z0-9._+@-]+ *$" patternDescription:"a user's name or email address" doc:"Name with which the user signs in. Its case and spaces around it do not matter"`
	Password string `json:"password" maxLength:"128" doc:"The user's password"`
	Code     string `json:"code,omitempty" maxLength:"16" doc:"Code from the user's authenticator app, if two-factor authentication is on"`
}

// Identity describes the user or token that made a request, and its permissions.
type Identity struct {
	Name        string   `json:"name" doc:"Name of the user or token"`
	Role        string   `json:"role" doc:"Role that decides which operations are allowed"`
	CustomRole  string   `json:"custom_role,omitempty" doc:"The name of the role, if role is custom"`
	Assignable  []string `json:"assignable_roles,omitempty" nullable:"false" doc:"For a custom role, the roles that have no additional rights. Only users with these roles can be managed"`
	Account     string   `json:"account,omitempty" doc:"The only account that a portal user can see, or the reseller account of a reseller's user"`
	Session     string   `json:"session,omitempty" doc:"The current session; absent if the request used an API token"`
	Provider    string   `json:"identity_provider,omitempty" doc:"The identity provider of a user who has no password"`
	HasTOTP     bool     `json:"has_totp,omitempty" doc:"True if the user signs in with two-factor authentication"`
	HideNumbers bool     `json:"hide_numbers,omitempty" doc:"True if telephone numbers are masked in all responses"`
	Ticket      string   `json:"ticket,omitempty" doc:"Bearer token that all nodes accept from this IP address until the session ends"`
	Operations  []string `json:"operations" nullable:"false" doc:"Method and path of each operation that the role may use"`
	Origins     []string `json:"origins" nullable:"false" doc:"URLs at which a browser can reach the cluster's nodes"`
	SIPServers  []string `json:"sip_servers,omitempty" nullable:"false" doc:"The addresses and ports to which customers and phones send calls"`
	H323Servers []string `json:"h323_servers,omitempty" nullable:"false" doc:"The addresses and ports to which H.323 gateways send calls"`
}

// Session is a user's signed-in session.
type Session struct {
	ID        string `json:"id" doc:"ID of the session"`
	User      string `json:"user" doc:"Name with which the user signs in"`
	From      string `json:"from" doc:"IP address that the user signed in from"`
	UserAgent string `json:"user_agent,omitempty" doc:"User-Agent header of the browser"`
	Started   Time   `json:"started" doc:"When the user signed in"`
	Expires   Time   `json:"expires" doc:"When the session expires if the user stays idle"`
}

// PasswordChange is a user's request to change their own password.
type PasswordChange struct {
	Password string `json:"password" maxLength:"128" doc:"The current password"`
	New      string `json:"new" maxLength:"128" doc:"The new password, with at least 12 characters"`
}

// ResetOffer says whether users can reset a forgotten password.
type ResetOffer struct {
	Available bool `json:"available" doc:"True if a mail channel is set up to send password reset links"`
}

// ResetRequest asks for a password reset link.
type ResetRequest struct {
	User     string `json:"user" minLength:"1" maxLength:"254" doc:"Name with which the user signs in, or the user's email address"`
	Language string `json:"language,omitempty" enum:"en,zh-CN" doc:"Language of the mail; default: en"`
}

// PasswordReset sets a new password with the values from a reset link.
type PasswordReset struct {
	User     string `json:"user" maxLength:"64" doc:"Name with which the user signs in"`
	Token    string `json:"token" maxLength:"512" doc:"The token from the reset link or the invitation"`
	Password string `json:"password" maxLength:"128" doc:"The new password"`
}

// Authenticator is a new key for an authenticator app. It takes effect once an [Enrolment] confirms it.
type Authenticator struct {
	Secret string   `json:"secret" doc:"Key for the authenticator app, in base32"`
	URI    string   `json:"uri" doc:"The key as an otpauth URI"`
	QRCode []string `json:"qr_code" nullable:"false" doc:"The URI as a QR code, one string per row, where 1 is a dark module and 0 a light module"`
}

// Enrolment is a user's request to activate an [Authenticator], by sending a one-time code that was generated from its
// key.
type Enrolment struct {
	Password string `json:"password" maxLength:"128" doc:"The user's current password"`
	Secret   string `json:"secret" maxLength:"32" doc:"The key that was entered in the authenticator app"`
	Code     string `json:"code" maxLength:"16" doc:"The code that the authenticator app currently shows"`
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

// RequestReset asks the cluster to mail a password reset link to a user. The result does not say whether the user
// exists or whether the mail was sent.
func RequestReset(ctx context.Context, c *Client, user string) (o ResetOffer, err error) {
	_, err = c.post(ctx, "/password-reset", "", ResetRequest{User: user}, &o)
	return o, err
}
