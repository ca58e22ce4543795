package api

import (
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/api/problem"
	"tandem/node/client"
)

// metricsOperation stands for /metrics, which is outside the OpenAPI document.
func metricsOperation() *huma.Operation {
	return &huma.Operation{Method: http.MethodGet, Path: "/metrics", OperationID: "metrics"}
}

// covers reports whether a scope includes an operation. A scope is the id of one operation, the
// first part of a path ("accounts"), or that part for reading only ("accounts:read").
func covers(scope string, op *huma.Operation) bool {
	collection, _, _ := strings.Cut(op.Path[1:], "/")
	name, readOnly := strings.CutSuffix(scope, ":read")
	return scope == op.OperationID || name == collection && (!readOnly || op.Method == http.MethodGet)
}

// checkScopes refuses an operation that is outside the scopes of a token. A token that has
// scopes or networks gives nobody access, or it could give itself more.
func checkScopes(t *access.Token, op *huma.Operation) *problem.Error {
	if len(t.Scopes)+len(t.Networks) > 0 && op.Method != http.MethodGet && (covers("tokens", op) || covers("users", op)) {
		return problem.New(http.StatusForbidden, client.CodeForbidden, "token %q has scopes or networks, and changes no tokens or users", t.ID).
			WithHint("use an administrator's token without limits")
	}
	if len(t.Scopes) == 0 || slices.ContainsFunc(t.Scopes, func(scope string) bool { return covers(scope, op) }) {
		return nil
	}
	return problem.New(http.StatusForbidden, client.CodeForbidden, "token %q is limited to %s", t.ID, strings.Join(t.Scopes, ", ")).
		WithHint("an administrator makes one that may: tandem token create NAME --role %s --scope %s", t.Role, op.OperationID)
}

// checkSource refuses a token that comes from outside its networks. The address is that of the
// connection: anybody could send a header.
func checkSource(t *access.Token, from string) *problem.Error {
	if addr, _ := core.ParseAddr(from); t.UsableFrom(addr) {
		return nil
	}
	return problem.New(http.StatusForbidden, client.CodeForbidden, "token %q may not be used from %s", t.ID, from).
		WithHint("an administrator makes one that may: tandem token create NAME --from %s", from)
}

// restrict gives a new token its scopes and networks.
func (s *server) restrict(t *access.Token, settings *client.TokenSettings) error {
	for _, scope := range settings.Scopes {
		if !covers(scope, metricsOperation()) && !slices.ContainsFunc(s.operations, func(op *huma.Operation) bool { return covers(scope, op) }) {
			return problem.BadField("body.scopes", scope, "names no part of the API").WithHint("such as calls, cdrs:read or get-account: tandem help api")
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
