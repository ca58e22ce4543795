package rights

import (
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// Metrics returns a placeholder operation for /metrics, which is not in the OpenAPI document but can be a token's
// scope.
func Metrics() *huma.Operation {
	return &huma.Operation{Method: http.MethodGet, Path: "/metrics", OperationID: "metrics"}
}

// Covers reports whether a scope includes an operation. A scope is the id of one operation, the
// first part of a path ("accounts"), or that part for reading only ("accounts:read").
func Covers(scope string, op *huma.Operation) bool {
	name, readOnly := strings.CutSuffix(scope, ":read")
	return scope == op.OperationID || name == collectionOf(op.Path) && (!readOnly || op.Method == http.MethodGet)
}

// CheckScopes rejects an operation that is outside a token's scopes. A token that is limited by scopes or networks may
// not manage tokens, users or roles, because it could then grant itself more access.
func CheckScopes(t *access.Token, op *huma.Operation) *problem.Error {
	grantsAccess := Covers("tokens", op) || Covers("users", op) || Covers("roles", op) || Covers("identity-providers", op)
	if len(t.Scopes)+len(t.Networks) > 0 && op.Method != http.MethodGet && grantsAccess {
		return problem.New(http.StatusForbidden, client.CodeForbidden, "token %q is limited by scopes or networks, so it cannot manage tokens or users", t.ID).
			WithHint("use an administrator's token that has no scopes and no network restriction")
	}
	if len(t.Scopes) == 0 || slices.ContainsFunc(t.Scopes, func(scope string) bool { return Covers(scope, op) }) {
		return nil
	}
	return problem.New(http.StatusForbidden, client.CodeForbidden, "token %q is limited to %s", t.ID, strings.Join(t.Scopes, ", ")).
		WithHint("ask an administrator for a token with this scope: tandem user token create NAME --role %s --scope %s", t.Role, op.OperationID)
}

// CheckSource rejects a token that is used from outside its allowed networks. It checks the connection's source
// address, because anyone could forge a header.
func CheckSource(t *access.Token, from string) *problem.Error {
	if addr, _ := core.ParseAddr(from); t.UsableFrom(addr) {
		return nil
	}
	return problem.New(http.StatusForbidden, client.CodeForbidden, "token %q may not be used from %s", t.ID, from).
		WithHint("ask an administrator for a token that allows this address: tandem user token create NAME --from %s", from)
}
