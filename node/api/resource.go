package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/client"
)

// resource is an entity as the API serves it: R is its record, S and T are the client's
// types of its settings and of the whole object. Settings pass by their description; the
// functions, any of which may be nil, are for what is not a plain setting.
type resource[R core.Record, S client.Settings, T any] struct {
	server  *server  // not embedded: each resource would get a copy of all its methods
	tag     string   // of its operations in OpenAPI
	roles   []string // who may change it
	readers []string // who may see it; empty: all staff
	// status shows what the state counts, detail what is too much for a list.
	status, detail func(*fsm.State, R, *T)
	// prepare does for a changed record what Apply cannot, such as sealing a password.
	prepare func(r R, given map[string]any) error
}

func (resource[R, S, T]) entity() *core.Entity {
	var settings S
	return settings.Entity()
}

// Named is an object's name in a path.
type Named struct {
	ID string `path:"id" minLength:"1" maxLength:"64"`
}

type getNamed struct {
	Named
	Reading
}

type deleteNamed struct {
	Named
	Keyed
}

type deleteSeen struct {
	Named
	Keyed
	Seen
}

type listObjects struct {
	Paging
	Account string `query:"account" maxLength:"64" doc:"Only those that belong to this account"`
}

// serve registers the five operations of the resource.
func (x resource[R, S, T]) serve(api huma.API) {
	e := x.entity()
	one, name := e.Path+"/{id}", strings.ReplaceAll(e.Name(), " ", "-")
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		o := openapi.Tagged(x.tag, openapi.Operation(api, method, path, fmt.Sprintf(id, name), fmt.Sprintf(summary, e.Name()), roles...))
		o.Description = e.Help + ". "
		o.SkipValidateBody = true // the description does that, as it does for flags and files
		return o
	}
	put := op(http.MethodPut, one, "put-%s", "Create one %s, or replace all its settings", x.roles...)
	put.Description += "What is there is replaced only with If-Match or replace=true; PATCH changes single settings and leaves the others alone."
	put.RequestBody = openapi.BodyOf("application/json", api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[S](), true, ""))
	patch := op(http.MethodPatch, one, "patch-%s", "Change some settings of one %s", x.roles...)
	patch.RequestBody = openapi.BodyOf("application/merge-patch+json", &huma.Schema{
		Type: huma.TypeObject, Description: "The settings that change, as in PUT; null: back to the default (RFC 7396)",
	})
	openapi.Register(api, op(http.MethodGet, e.Path, "list-%ss", "List %ss", x.readers...), x.list)
	get := op(http.MethodGet, one, "get-%s", "Show one %s", x.readers...)
	openapi.Register(api, get, x.get)
	openapi.Register(api, put, x.put)
	openapi.Register(api, patch, x.patch)
	x.server.editors[e.Kind] = editor{read: &get, write: &patch, put: withoutAnswer(x.put), patch: withoutAnswer(x.patch)}
	openapi.Register(api, op(http.MethodDelete, one, "delete-%s", "Delete one %s that is not in use; live calls go on", x.roles...), x.delete)
}

func (x resource[R, S, T]) list(ctx context.Context, in *listObjects) (*page[T], error) {
	after, err := in.after()
	if err != nil {
		return nil, err
	}
	var records []core.Record
	var items []T
	var index uint64
	next := ""
	x.server.cfg.State.View(func(st *fsm.State) {
		switch agent := confinedTo(ctx); {
		case agent != "" && in.Account == "":
			records = st.Access.BranchRecords(agent, x.entity(), after, in.Limit)
		case agent != "" && !st.Ledger.InBranch(agent, in.Account):
		case in.Account == "":
			records = st.Records(x.entity(), after, in.Limit)
		default: // chosen before the page is cut, or its cursor would name an object of another account
			records = st.RecordsOf(in.Account, x.entity(), after, in.Limit)
		}
		if index = st.Index(); len(records) == in.Limit {
			next = records[len(records)-1].Subject().ID
		}
		for _, r := range records {
			items = append(items, shownBy(st, r.(R), x.status))
		}
	})
	for i, r := range records { // outside the view, for which Apply waits
		if err := showSettings(r, schema.Of(r).Where(func(f *schema.Field) bool { return !f.Bulky }), &items[i]); err != nil {
			return nil, err
		}
	}
	return listed(ctx, items, next, index), nil
}

func shownBy[R, T any](st *fsm.State, r R, shows ...func(*fsm.State, R, *T)) (out T) {
	for _, show := range shows {
		if show != nil {
			show(st, r, &out)
		}
	}
	return out
}

// showSettings writes the name of a record and some of its settings into the client's object.
func showSettings(r core.Record, fields schema.Fields, out any) error {
	members := fields.Export()
	members[fsm.EntityOf(r.Subject().Kind).Key] = r.Subject().ID
	text, err := json.Marshal(members)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, out)
}

func (x resource[R, S, T]) get(_ context.Context, in *getNamed) (*object[T], error) {
	return x.find(in.ID, 0)
}

// find answers with an object, as of the index of its change if there was one.
func (x resource[R, S, T]) find(id string, changed uint64) (*object[T], error) {
	about := core.Subject{Kind: x.entity().Kind, ID: id}
	var r core.Record
	var out *object[T]
	x.server.cfg.State.View(func(st *fsm.State) {
		if r = st.Record(about); r != nil {
			out = &object[T]{Index: cmp.Or(changed, st.Index()), ETag: etag(st.Access.Revision(about)), Body: shownBy(st, r.(R), x.status, x.detail)}
		}
	})
	if r == nil {
		return nil, missing(about)
	}
	return out, showSettings(r, schema.Of(r), &out.Body)
}

func missing(about core.Subject) error {
	command, flags := client.CommandOf(fsm.EntityOf(about.Kind))
	return problem.NotFound("%s", about).WithHint("tandem %s list%s", command, flags)
}

func (x resource[R, S, T]) delete(ctx context.Context, in *deleteSeen) (*object[client.Done], error) {
	var change fsm.Change
	if in.Match != "" {
		if err := matching(in.Match, &change); err != nil {
			return nil, err
		}
	}
	return doneBy(x.server.commitAs(ctx, in.Key, change, &fsm.Delete{Entity: x.entity().Kind, ID: in.ID}))
}
