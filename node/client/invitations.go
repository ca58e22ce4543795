package client

import "context"

// InvitationRequest holds the options of an invitation.
type InvitationRequest struct {
	Language string `json:"language,omitempty" enum:"en,zh-CN" doc:"Language of the mail; default: en"`
}

// Invitation describes an invitation that the mail server has accepted.
type Invitation struct {
	To      string `json:"to" doc:"The email address to which the invitation was sent"`
	Expires Time   `json:"expires" doc:"When the link in the invitation stops working"`
}

// Invite mails a user who has no password a link to choose one.
func Invite(ctx context.Context, c *Client, user string, r InvitationRequest) (i Invitation, err error) {
	_, err = c.post(ctx, path("users", user, "invitations"), "", r, &i)
	return i, err
}
