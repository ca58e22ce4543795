package client

import "context"

// PhoneCredentialSettings limits what a short-lived credential for a phone may do.
type PhoneCredentialSettings struct {
	Destinations []string `json:"destinations" required:"true" nullable:"false" maxItems:"20" doc:"The numbers that may be called, in international format. An entry that ends in * is a prefix, and * alone allows every number"`
	Calls        uint32   `json:"calls" required:"true" doc:"How many calls may be started, including transfers and calls that are not answered. With 0, the credential can only receive calls"`
	MaxDuration  Seconds  `json:"max_duration" required:"true" doc:"Longest talk time of each call that is started, in seconds"`
	Expires      Seconds  `json:"expires,omitempty" doc:"Lifetime of the credential in seconds, at most 24 hours. The default is one hour"`
}

// PhoneCredential is a short-lived login for a phone.
type PhoneCredential struct {
	URI      string   `json:"uri" doc:"SIP address of the phone"`
	Username string   `json:"username" doc:"User name for SIP authentication"`
	Password string   `json:"password" doc:"Password for SIP authentication. It is not shown again"`
	Expires  Time     `json:"expires" doc:"After this time, the credential can neither register nor start calls"`
	Servers  []string `json:"servers" nullable:"false" doc:"URLs for SIP over WebSocket. The list is empty if that transport is off"`
}

// CreatePhoneCredential creates a short-lived login for a phone.
func (c *Client) CreatePhoneCredential(ctx context.Context, number string, s PhoneCredentialSettings) (k PhoneCredential, r Receipt, err error) {
	r, err = c.post(ctx, path("phones", number, "credentials"), "", s, &k)
	return k, r, err
}

// RevokePhoneCredentials revokes all short-lived credentials of a phone.
func (c *Client) RevokePhoneCredentials(ctx context.Context, number string) (d Done, err error) {
	_, err = c.remove(ctx, path("phones", number, "credentials"), nil, &d)
	return d, err
}
