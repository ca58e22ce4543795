package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/api/internal/problem"
	"tandem/node/api/limit"
	"tandem/node/api/reset"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/host/budget"
	"tandem/node/notify/channel"
)

// A reseller may send invitationBurst invitations at once, and then one per invitationEvery, on each node. Its mails may go
// through the provider's mail server.
const (
	invitationBurst = 20
	invitationEvery = time.Minute
)

// invitations lets users without a password choose their first one, through a link that is mailed to them.
//
// The cluster stores nothing about an invitation. Its token holds the user's revision and an expiry, sealed with the cluster's
// key. Any node can therefore check it, and any change to the user, including the first password, invalidates it.
type invitations struct {
	server  *server
	tenants *limit.Rates
}

func newInvitations(s *server) invitations {
	return invitations{s, limit.NewRates(rate.Every(invitationEvery), invitationBurst)}
}

type inviteUser struct {
	Named
	Body client.InvitationRequest
}

// send mails an invitation, and responds when the mail server has accepted it.
func (x invitations) send(ctx context.Context, in *inviteUser) (*object[client.Invitation], error) {
	s, by := x.server, authorOf(ctx)
	var user access.User
	var revision, index uint64
	var expires core.Time
	var permitted fsm.Result
	s.cfg.State.View(func(st *fsm.State) {
		user, _ = st.Access.User(in.ID)
		revision, index, expires = st.Access.Revision(user.Subject()), st.Index(), st.At().Add(reset.InvitationLifetime)
		permitted = st.Permits(by, passwordCommand(new(user))) // an invitation needs the right to set the password
	})
	switch {
	case user.ID == "":
		return nil, problem.Missing(core.Subject{Kind: core.SubjectUser, ID: in.ID})
	case permitted.Code != core.OK:
		return nil, problem.FromResult(permitted)
	}
	if err := cmp.Or(checkInvitable(&user), x.admit(by.Tenant())); err != nil {
		return nil, err
	}
	token := reset.InvitationPrefix + s.sealText("invitation "+user.ID, fmt.Sprintf("%d %d %q", revision, int64(expires), by.Name))
	defer budget.From(ctx).Waited(time.Now())
	ctx, cancel := context.WithTimeout(ctx, channelTestTimeout)
	defer cancel()
	if err := s.cfg.Resets.Invite(ctx, &user, in.Body.Language, token); err != nil {
		return nil, x.notSent(err, user.ID, by.Tenant())
	}
	s.log.Info("invitation sent", "user", user.ID, "by", by.Name)
	return &object[client.Invitation]{Index: index, Body: client.Invitation{To: user.MailAddress(), Expires: view.Time(expires)}}, nil
}

func checkInvitable(u *access.User) error {
	switch {
	case u.IdentityProvider != "":
		return problem.New(http.StatusConflict, client.CodeConflict, "user %q signs in through an identity provider, and needs no password", u.ID)
	case u.Password != "":
		return problem.New(http.StatusConflict, client.CodeConflict, "user %q already has a password", u.ID).
			WithHint("the user can request a new password on the sign-in screen")
	case u.Disabled:
		return problem.New(http.StatusConflict, client.CodeConflict, "user %q is disabled", u.ID).WithHint("enable the user first")
	case u.MailAddress() == "":
		return problem.New(http.StatusConflict, client.CodeConflict, "user %q has no email address", u.ID).WithHint("enter the user's email address first")
	}
	return nil
}

func (x invitations) admit(tenant string) error {
	if tenant == "" || x.tenants.Allow(tenant, time.Now()) {
		return nil
	}
	p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "too many invitations").WithHint("try again in %v", invitationEvery)
	p.RetryAfter = invitationEvery
	return p
}

// notSent explains why a mail was not sent. A reseller learns nothing about the provider's mail server.
func (x invitations) notSent(err error, user, tenant string) error {
	x.server.log.Warn("invitation not sent", "user", user, "err", channel.Reason(err))
	if tenant != "" {
		return problem.New(http.StatusConflict, client.CodeConflict, "the invitation was not sent").
			WithHint("check the email address, or ask your provider to check its mail server")
	}
	p := problem.New(http.StatusConflict, client.CodeConflict, "the invitation was not sent: %s", channel.Reason(err))
	if errors.Is(err, reset.ErrNoChannel) {
		return p.WithHint("set up outgoing mail, including the address of the console: tandem help passwords")
	}
	return p.WithHint("check the email address and the settings of outgoing mail")
}

// accept sets the first password of an invited user.
func (x invitations) accept(ctx context.Context, in *client.PasswordReset) (client.Done, error) {
	s, from := x.server, requesterFrom(ctx).from
	var user access.User
	var current, revision uint64
	var at core.Time
	s.cfg.State.View(func(st *fsm.State) {
		user, _ = st.Access.User(in.User)
		current, at = st.Access.Revision(user.Subject()), st.At()
	})
	var expires int64
	var inviter string
	opened := s.openText("invitation "+in.User, strings.TrimPrefix(in.Token, reset.InvitationPrefix))
	_, err := fmt.Sscanf(opened, "%d %d %q", &revision, &expires, &inviter)
	if err != nil || revision != current || at >= core.Time(expires) || checkInvitable(&user) != nil || !user.MayComeFrom(from) {
		return client.Done{}, problem.New(http.StatusForbidden, client.CodeForbidden, "this invitation has expired, has been used, or is not valid from your address").
			WithHint("ask for a new invitation")
	}
	if p := s.meter(ctx, user.Account); p != nil {
		return client.Done{}, p
	}
	if err := s.setPassword(&user, "body.password", in.Password); err != nil {
		return client.Done{}, err
	}
	by := access.Author{Token: user.TokenID(), Name: user.ID, From: from, Account: user.Account, Reason: "invited by " + inviter}
	done, err := s.commitAt(ctx, "", by, revision, passwordCommand(&user))
	return done.Body, err
}

// passwordCommand returns the command that stores a user's password, and no other setting.
func passwordCommand(u *access.User) *fsm.Put {
	return fsm.Patch(u.Subject(), schema.Fields{schema.Of(u).Named("password")})
}
