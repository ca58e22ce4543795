package api

import (
	"context"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/reset"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/host/login"
)

func (s *server) addUsers(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("users", openapi.Operation(api, method, path, id, summary, roles...))
	}
	resource[*access.User, client.UserSettings, client.User]{
		server: s, tag: "users", roles: []string{client.RoleAdmin}, readers: []string{client.RoleAuditor}, status: view.UserStatus,
		prepare: func(u *access.User, given map[string]any) error {
			if password := passwordOf(given); password != "" {
				return s.setPassword(u, "body.password", password)
			}
			return nil
		},
	}.serve(api)
	resource[*access.Role, client.RoleSettings, client.Role]{
		server: s, tag: "users", roles: []string{client.RoleAdmin}, readers: []string{client.RoleAuditor},
	}.serve(api)
	openapi.Register(api, op(http.MethodPost, "/users/{id}/unlock", "unlock-user", "Unlock a user after failed sign-ins", client.RoleAdmin), s.unlockUser)
	openapi.Register(api, op(http.MethodGet, "/sessions", "list-sessions", "List the sessions of signed-in users", client.RoleAuditor), s.sessions)
	openapi.Register(api, op(http.MethodDelete, "/sessions/{id}", "end-session", "Sign a user out", client.RoleAdmin), s.endSession)
	invited := newInvitations(s)
	invite := op(http.MethodPost, "/users/{id}/invitations", "invite-user", "Mail a user who has no password a link to choose one", client.RoleAdmin)
	invite.Description = "The link works once, for 7 days, and any change to the user invalidates it. " +
		"The operation succeeds only if the mail server has accepted the mail. " + invite.Description
	openapi.Register(api, invite, invited.send)
	reset.API{
		Mailer: s.cfg.Resets, CatchUp: s.catchUp, Meter: s.meter, AcceptInvitation: invited.accept,
		SetPassword: func(u *access.User, password string) error { return s.setPassword(u, "body.password", password) },
		From:        func(ctx context.Context) string { return requesterFrom(ctx).from },
		Commit: func(ctx context.Context, body core.Body) (fsm.Result, error) {
			defer s.cfg.Operator.Spread(ctx)
			return s.propose(ctx, "", body)
		},
	}.Register(api)
	s.addSingleSignOn(api)
}

// minUserPassword is the minimum length of a user's password, in characters.
const minUserPassword = 12

// setPassword stores the hash of a password in u. If the password is too weak, the error names the given field of the request.
func (s *server) setPassword(u *access.User, field, password string) error {
	if why := client.UnresolvedSecret(password); why != "" {
		return problem.BadField(field, "", "%s", why)
	}
	if utf8.RuneCountInString(password) < minUserPassword {
		return problem.BadField(field, "", "must have at least %d characters", minUserPassword)
	}
	if why := client.WeakPassword(password, u.ID); why != "" {
		return problem.BadField(field, "", "%s", why)
	}
	s.hashing.Lock()
	defer s.hashing.Unlock()
	u.Password = login.Hash(password)
	return nil
}

type unlockUser struct {
	Named
	Keyed
	Body client.Unlock
}

func (s *server) unlockUser(ctx context.Context, in *unlockUser) (*object[client.Done], error) {
	return s.commitAndConfirm(ctx, in.Key, &access.UnlockUser{User: in.ID, RemoveTOTP: in.Body.RemoveTOTP})
}

// sessions lists the active sign-in sessions. The page size limits the number of users per page, not the number of
// sessions.
func (s *server) sessions(ctx context.Context, in *Paging) (*page[client.Session], error) {
	after := pageKey(ctx)
	var users []access.User
	var at core.Time
	var index uint64
	s.cfg.State.View(func(st *fsm.State) { users, at, index = st.Access.Users(after, in.Limit), st.At(), st.Index() })
	var items []client.Session
	for _, u := range users {
		for _, one := range u.LiveSessions(at) {
			items = append(items, client.Session{
				ID: sessionName(u.ID, one.ID), User: u.ID, From: one.From, UserAgent: one.UserAgent,
				Started: view.Time(one.Started), Expires: view.Time(u.Expiry(one)),
			})
		}
	}
	next := ""
	if len(users) == in.Limit {
		next = users[len(users)-1].ID
	}
	return listed(ctx, items, next, index), nil
}

func (s *server) endSession(ctx context.Context, in *deleteNamed) (*object[client.Done], error) {
	user, session, _ := strings.Cut(in.ID, ":")
	return s.commitAndConfirm(ctx, in.Key, &access.EndSession{User: user, Session: session})
}
