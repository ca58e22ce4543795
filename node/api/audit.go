package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/node/api/client"
)

func (s *server) addAudit(api huma.API) {
	op := tagged("cluster", operation(api, http.MethodGet, "/audit", "list-changes", "List who changed what, newest first",
		client.RoleBilling, client.RoleRouting, client.RoleOperator))
	op.Description = "The last 20,000 changes are kept; whoever needs them for longer exports them."
	huma.Register(api, op, s.audit)
}

type auditQuery struct {
	Paging
	By    string      `query:"by" maxLength:"64" doc:"Name or id of the token"`
	Kind  string      `query:"kind" maxLength:"32" doc:"Of what was changed, such as account or routing gateway"`
	ID    string      `query:"id" maxLength:"64" doc:"Of what was changed"`
	Since client.Time `query:"since" doc:"Changes from then on"`
	Until client.Time `query:"until" doc:"Changes before"`
}

func (q *auditQuery) match(a *fsm.Audited) bool {
	return (q.By == "" || a.By.Name == q.By || a.By.Token == q.By) && (q.Kind == "" || a.About.Kind.String() == q.Kind) &&
		(q.ID == "" || a.About.ID == q.ID) && (q.Since.IsZero() || a.At >= logTime(q.Since)) && (q.Until.IsZero() || a.At < logTime(q.Until))
}

func (s *server) audit(ctx context.Context, in *auditQuery) (*page[client.AuditedChange], error) {
	after, err := in.after()
	if err != nil {
		return nil, err
	}
	before, err := strconv.ParseUint(after, 10, 64)
	if after != "" && err != nil {
		return nil, badField("query.cursor", in.Cursor, "is no cursor of this list")
	}
	var found []fsm.Audited
	var index uint64
	s.cfg.State.View(func(st *fsm.State) { found, index = st.Trail(before, in.Limit, in.match), st.Index() })
	items := make([]client.AuditedChange, 0, len(found))
	for i := range found {
		items = append(items, showAudited(&found[i]))
	}
	next := ""
	if len(found) == in.Limit {
		next = strconv.FormatUint(found[len(found)-1].Seq, 10)
	}
	return listed(ctx, items, next, index), nil
}

func showAudited(a *fsm.Audited) client.AuditedChange {
	out := client.AuditedChange{
		Seq: a.Seq, At: timeOf(a.At), Index: a.Index, By: a.By.Name, Token: a.By.Token, From: a.By.From, Reason: a.By.Reason,
		Kind: a.About.Kind.String(), ID: a.About.ID, Action: actionOf(a), Changes: []client.FieldChange{},
	}
	before, after := a.Records()
	was, is := described(before), described(after)
	for _, name := range slices.Sorted(keysOf(was, is)) {
		if was[name] != is[name] {
			out.Changes = append(out.Changes, client.FieldChange{Field: name, Before: was[name], After: is[name]})
		}
	}
	if a.Secret {
		out.Changes = append(out.Changes, client.FieldChange{Field: "password", Before: "(hidden)", After: "(hidden, another one)"})
	}
	return out
}

func keysOf(maps ...map[string]string) func(func(string) bool) {
	return func(yield func(string) bool) {
		seen := map[string]bool{}
		for _, m := range maps {
			for k := range m {
				if !seen[k] && !yield(k) {
					return
				}
				seen[k] = true
			}
		}
	}
}

// actionOf is what was done, in a word.
func actionOf(a *fsm.Audited) string {
	name := a.Action.String()
	switch {
	case strings.HasPrefix(name, "Delete"), strings.HasPrefix(name, "Remove"):
		return "remove"
	case strings.HasPrefix(name, "Put") && len(a.Before) == 0 && len(a.After) > 0:
		return "create"
	case strings.HasPrefix(name, "Put"), strings.HasPrefix(name, "Set") && a.About.Kind == fsm.SubjectParameter:
		return "change"
	}
	var words strings.Builder
	for i, r := range name {
		if i > 0 && r >= 'A' && r <= 'Z' {
			words.WriteByte(' ')
		}
		words.WriteString(strings.ToLower(string(r)))
	}
	return words.String()
}

// described is a record as texts by the names that the API has for its settings. Of a command
// that changes no record these are the names of its parts.
func described(record any) map[string]string {
	out := map[string]string{}
	switch r := record.(type) {
	case nil:
	case *fsm.Account:
		a := showAccount(r)
		flatten(out, "", a.AccountSettings)
	case *fsm.MappingGateway:
		flatten(out, "", showMapping(r).MappingSettings)
	case *fsm.RoutingGateway:
		flatten(out, "", showRouting(r).RoutingSettings)
	case *fsm.Phone:
		flatten(out, "", showPhone(r, "").PhoneSettings)
	case *fsm.RateTable:
		flatten(out, "", showRateTable(r).RateTableSettings)
		out["version"] = strconv.FormatUint(r.Active, 10)
	case *fsm.Calendar:
		flatten(out, "", showCalendar(r).CalendarSettings)
	case *fsm.NumberList:
		flatten(out, "", showNumberList(r).NumberListSettings)
	case *fsm.Package:
		flatten(out, "", showPackage(r).PackageSettings)
	case *fsm.Token:
		flatten(out, "", showToken(r))
	case *fsm.SetParameter:
		out["value"] = r.Value
	default:
		parts(out, reflect.ValueOf(record).Elem())
	}
	return out
}

// flatten writes settings as the texts of their JSON, parts of parts behind a dot.
func flatten(out map[string]string, prefix string, settings any) {
	b, err := json.Marshal(settings)
	var all map[string]json.RawMessage
	if err == nil {
		err = json.Unmarshal(b, &all)
	}
	if err != nil {
		panic("api: settings that are no object: " + err.Error()) // they are structs of package client
	}
	for name, raw := range all {
		if raw[0] == '{' {
			flatten(out, prefix+name+".", raw)
			continue
		}
		out[prefix+name] = strings.Trim(string(raw), `"`)
	}
}

// parts writes what a command says.
func parts(out map[string]string, command reflect.Value) {
	for i := range command.NumField() {
		v, name := command.Field(i), strings.ToLower(command.Type().Field(i).Name)
		switch x := v.Interface().(type) {
		case time.Duration:
			if x != 0 {
				out[name] = x.String()
			}
			continue
		case fsm.CallID, []byte:
			continue
		}
		if v.Kind() == reflect.Struct && name == "block" {
			parts(out, v)
		} else if !v.IsZero() && v.Kind() != reflect.Struct {
			out[name] = fmt.Sprint(v.Interface())
		}
	}
}
