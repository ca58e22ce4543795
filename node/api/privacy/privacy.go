// Package privacy enforces the permission to see whole telephone numbers. A user or token with the setting hide_numbers
// lacks this permission, whatever its role.
//
// The package never reads the state. For each request of such a user, the API calls [CheckRequest] before the handler
// and [Response] after it. Both deny by default: an unknown operation or query parameter is rejected, and numbers in an
// unknown field are masked. A handler that writes its own body, such as an export, passes each object through [Mask].
package privacy

import (
	"encoding/hex"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// CheckOperation rejects an operation that needs whole numbers if they are hidden from the token.
func CheckOperation(t *access.Token, op *huma.Operation) *problem.Error {
	if t.HideNumbers && ClassOf(op) <= Closed {
		return forbidden(op.Method + " " + op.Path)
	}
	return nil
}

// CheckRequest is like [CheckOperation], but also rejects a search whose result could confirm a guessed number, and
// a format that cannot be masked.
func CheckRequest(t *access.Token, op *huma.Operation, u *url.URL) *problem.Error {
	if p := CheckOperation(t, op); p != nil || !t.HideNumbers || ClassOf(op) == Plain {
		return p
	}
	if strings.Contains(u.Path, "/traces/register:") {
		return forbidden("register:")
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil { // the router is more lenient, and could use a parameter that was not checked
		return problem.BadField("query", "", "%v", err)
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		for _, value := range query[name] {
			if !allowsParameter(op, name, value) {
				return forbidden(name + "=" + problem.Shown(value))
			}
		}
	}
	return nil
}

func allowsParameter(op *huma.Operation, name, value string) bool {
	switch name {
	case "consistency", "cursor", "limit", "offset", "after", "from", "to", "since", "until", "period", "zone", "minutes", "step", "top",
		"account", "accounts", "reseller", "actor", "node", "state", "status", "type", "method", "kind", "by", "list",
		"alarm", "topics", "reason", "answered", "mode", "source", "min_duration", "max_duration", "audio", "audio_fault", "max_mos",
		"batch", "card", "format", "entity":
		return true
	case "gateway", "mapping_gateway", "destination", "scope", "name", "id", "reference": // for example, a phone is a gateway
		return Text(value) == value
	case "part": // only the ID of a call, which leads from a live call to its CDR
		id, err := hex.DecodeString(value)
		return err == nil && len(id) == len(core.CallID{}) && strings.ContainsAny(value, "abcdef")
	case "where", "totals": // limited by Searchable
		return true
	case "q", "sort":
		isEntityList := slices.ContainsFunc(op.Parameters, func(p *huma.Param) bool { return p.Name == "where" })
		return isEntityList || slices.Contains([]string{"search", "search-calls", "list-invoices", "get-report", "export-report"}, op.OperationID)
	case "form":
		return value == "ladder" || value == "json"
	}
	return false
}

// Searchable reports whether a list of entities may be searched, filtered and sorted by a field while numbers are hidden.
func Searchable(field string) bool {
	return listed(`name type role account reseller currency rate_table group priority locked disabled state balance credit
		reserved available spent days_left live live_in live_out last_sign_in is_reseller is_card`, field)
}

// Matcher wraps a function that matches a search word against a live call. The function then sees only a masked
// copy of the call.
func Matcher(has func(*calls.Call, string) bool) func(*calls.Call, string) bool {
	return func(c *calls.Call, word string) bool {
		masked := *c
		masked.Caller, masked.Callee, masked.MappingGateway, masked.SIPCallID = Number(c.Caller), Number(c.Callee), Text(c.MappingGateway), ""
		masked.Candidates = slices.Clone(c.Candidates)
		for i := range masked.Candidates {
			k := &masked.Candidates[i]
			k.Gateway, k.Callee = Text(k.Gateway), Number(k.Callee)
		}
		return has(&masked, word)
	}
}

// Response returns the body of a response as the token may see it.
func Response(t *access.Token, op *huma.Operation, body any) any {
	if !t.HideNumbers || ClassOf(op) == Plain {
		return body
	}
	return Mask(body)
}

func forbidden(what string) *problem.Error {
	return problem.New(http.StatusForbidden, client.CodeForbidden, "you need the permission to see whole numbers to use %s", what).
		WithHint("ask an administrator to turn off the setting hide_numbers for your user, or for a token without it")
}

// listed reports whether a list of names, separated by white space, has a name.
func listed(names, name string) bool {
	for n := range strings.FieldsSeq(names) {
		if n == name {
			return true
		}
	}
	return false
}
