package api

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/rights"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s *server) addTokens(api huma.API) {
	op := func(method, path, id, summary string) huma.Operation {
		return openapi.Tagged("tokens", openapi.Operation(api, method, path, id, summary, client.RoleAdmin))
	}
	openapi.Register(api, op(http.MethodGet, "/tokens", "list-tokens", "List API tokens, without their secrets"), s.tokens)
	openapi.Register(api, op(http.MethodPost, "/tokens", "create-token", "Create an API token; its secret is shown only once"), s.createToken)
	openapi.Register(api, op(http.MethodDelete, "/tokens/{id}", "revoke-token", "Revoke an API token"), s.revokeToken)
}

func (s *server) tokens(ctx context.Context, in *Paging) (*page[client.Token], error) {
	page := func(st *fsm.State, after string, limit int) []access.Token { return st.Access.Tokens(after, limit) }
	return pageOf(ctx, s, in, page, func(t *access.Token) string { return t.ID }, nil, view.Token)
}

type createToken struct{ Body client.TokenSettings }

// createToken creates an API token. It uses no idempotency key, because the secret cannot be shown a second time. A
// retry creates another token, and the unused first token can be revoked.
func (s *server) createToken(ctx context.Context, in *createToken) (*object[client.Token], error) {
	made := client.NewCredential()
	t := access.Token{ID: made.ID, Name: in.Body.Name, Hash: made.Hash(), Role: in.Body.Role, Reseller: in.Body.Reseller, MayListen: in.Body.MayListen}
	t.Account, t.HideNumbers, t.MayCall = in.Body.Account, in.Body.HideNumbers, in.Body.MayCall
	if in.Body.Expires < 0 {
		return nil, problem.BadField("body.expires", in.Body.Expires.String(), "is in the past")
	}
	if err := s.restrict(&t, &in.Body); err != nil {
		return nil, err
	}
	var allowed core.Outcome
	s.cfg.State.View(func(st *fsm.State) {
		if in.Body.Expires != 0 {
			t.Expires = st.At().Add(time.Duration(in.Body.Expires))
		}
		allowed = core.CheckLevel(&t, st.Level()) // nodes of an earlier level could not read the command
	})
	if allowed.Code != core.OK {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "%s", allowed.Detail)
	}
	r, err := s.commit(ctx, "", &fsm.Put{Record: &t})
	if err != nil {
		return nil, err
	}
	out := &object[client.Token]{Index: r.Index, Body: view.Token(&t)}
	out.Body.Created, out.Body.Secret = view.Time(r.At), made.String()
	return out, nil
}

func (s *server) revokeToken(ctx context.Context, in *deleteNamed) (*object[client.Done], error) {
	if in.ID == requesterFrom(ctx).token.ID {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "token %q cannot revoke itself", in.ID).
			WithHint("use another administrator's token to revoke this token")
	}
	return s.commitAndConfirm(ctx, in.Key, &fsm.Delete{Entity: core.SubjectToken, ID: in.ID})
}

// restrict gives a new token its scopes and networks.
func (s *server) restrict(t *access.Token, settings *client.TokenSettings) error {
	for _, scope := range settings.Scopes {
		if !rights.Covers(scope, rights.Metrics()) && !slices.ContainsFunc(s.operations, func(op *huma.Operation) bool { return rights.Covers(scope, op) }) {
			return problem.BadField("body.scopes", scope, "is not a known scope").WithHint(`use a scope such as "calls", "cdrs:read" or "get-account": tandem help api`)
		}
	}
	t.Scopes = settings.Scopes
	for _, text := range settings.Networks {
		network, err := core.ParsePrefix(text)
		if err != nil {
			return problem.BadField("body.networks", text, "%v", err)
		}
		t.Networks = append(t.Networks, network)
	}
	return nil
}
