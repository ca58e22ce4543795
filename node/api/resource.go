package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/api/internal/listing"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/redact"
	"tandem/node/api/privacy"
	"tandem/node/client"
)

// resource serves one entity through the API. R is the entity's record in the state. S and T are the types in package
// client for its settings and for the whole object. Plain settings are converted automatically from their schema.
// Everything else is done by the optional callbacks in this struct.
type resource[R core.Record, S client.Settings, T any] struct {
	server  *server  // not embedded: each resource would get a copy of all its methods
	tag     string   // OpenAPI tag of the resource's operations
	roles   []string // roles that may change the resource
	readers []string // roles that may read the resource; empty means all staff
	// The function "status" fills in an object's status fields. The function "detail" fills in the fields that are too
	// large to be shown in lists.
	status, detail func(*fsm.State, R, *T)
	// forList is called once for each list request. It returns a function that fills in the fields that an object has
	// only when it is shown in a list.
	forList func(context.Context) func(*fsm.State, R, *T)
	// prepare does the work on a changed object that the state machine cannot do, such as encrypting a password.
	prepare func(r R, given map[string]any) error
	// option is a key of the body that is not a setting. Only the staff may send it, and prepare reads it.
	option, optionHelp string
	// samePassword reports whether two versions of an object have the same password, although it was encrypted twice.
	samePassword func(old, next R) bool
}

func (resource[R, S, T]) entity() *core.Entity {
	var settings S
	return fsm.EntityNamed(settings.Entity())
}

func (x resource[R, S, T]) settings() schema.Index { return x.server.editors[x.entity().Kind].settings }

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
	listing.Query
	Account string `query:"account" maxLength:"64" doc:"Only objects that belong to this account"`
}

// serve registers the five operations of the resource.
func (x resource[R, S, T]) serve(api huma.API) {
	e := x.entity()
	one, name := e.Path+"/{id}", strings.ToLower(strings.ReplaceAll(e.Name(), " ", "-"))
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		o := openapi.Tagged(x.tag, openapi.Operation(api, method, path, fmt.Sprintf(id, name), fmt.Sprintf(summary, e.Name()), roles...))
		o.Description = e.Help + ". "
		o.SkipValidateBody = true // package schema validates the body, as it does for flags and files
		return o
	}
	put := op(http.MethodPut, one, "put-%s", "Create one %s, or replace all its settings", x.roles...)
	put.Description += "An existing object is replaced only if you send If-Match or replace=true. To change single settings, use PATCH. " +
		"The body may be the response of a GET: fields that cannot be written are ignored, and omitted secrets stay as they are." + x.optionHelp
	put.RequestBody = openapi.BodyOf("application/json", api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[S](), true, ""))
	patch := op(http.MethodPatch, one, "patch-%s", "Change some settings of one %s", x.roles...)
	patch.RequestBody = openapi.BodyOf("application/merge-patch+json", &huma.Schema{
		Type: huma.TypeObject, Description: "The settings to change, in the same format as for PUT. A null resets a setting to its default (RFC 7396).",
	})
	ending := strings.TrimPrefix(core.Plural(e.Name()), e.Name())
	openapi.Register(api, op(http.MethodGet, e.Path, "list-%s"+ending, "List %s"+ending, x.readers...), x.list)
	get := op(http.MethodGet, one, "get-%s", "Show one %s", x.readers...)
	openapi.Register(api, get, x.get)
	openapi.Register(api, put, x.put)
	openapi.Register(api, patch, x.patch)
	if e.Key == "number" {
		x.server.numberIDs = append(x.server.numberIDs, e.Path)
	}
	x.server.editors[e.Kind] = editor{read: &get, write: &patch, put: withoutAnswer(x.put), patch: withoutAnswer(x.patch), settings: e.Fields().Index()}
	openapi.Register(api, op(http.MethodDelete, one, "delete-%s", "Delete one %s that is not in use; live calls continue", x.roles...), x.delete)
}

func (x resource[R, S, T]) list(ctx context.Context, in *listObjects) (*page[T], error) {
	after := pageKey(ctx)
	var extra func(*fsm.State, R, *T)
	if x.forList != nil {
		extra = x.forList(ctx)
	}
	who, e, index := requesterFrom(ctx), x.entity(), uint64(0)
	view := func(read func(*fsm.State)) {
		x.server.cfg.State.View(func(st *fsm.State) {
			index = cmp.Or(index, st.Index())
			read(st)
		})
	}
	source := listing.Source{
		Records: &listing.Scope{View: view, Kind: e.Kind, Reseller: who.token.Reseller, Account: in.Account},
		Entity:  e, Object: new(T), Visible: who.searchable(e),
		Status: func(st *fsm.State, r core.Record, object any) { fillIn(st, r.(R), object.(*T), x.status, extra) },
		Orders: &x.server.orders, Name: fmt.Sprintln(e.Kind, who.token.ID, who.token.Reseller, in.Account),
	}
	found, err := listing.Find(ctx, source, in.Query, after, in.Limit)
	if err != nil {
		return nil, err
	}
	out := listed[T](ctx, nil, found.Next, index)
	for _, row := range found.Rows {
		out.Body.Items = append(out.Body.Items, *row.Object.(*T))
	}
	out.Body.Totals = found.Totals
	return out, nil
}

// searchable returns a function that reports whether the requester may search, filter and sort an entity by a field.
func (a requester) searchable(e *core.Entity) func(field string) bool {
	visible := redact.VisibleFields(a.token.Role, e.Kind)
	return func(field string) bool { return visible(field) && (!a.token.HideNumbers || privacy.Searchable(field)) }
}

// fillIn calls each function that is not nil to fill in a part of an object.
func fillIn[R, T any](st *fsm.State, r R, out *T, parts ...func(*fsm.State, R, *T)) {
	for _, part := range parts {
		if part != nil {
			part(st, r, out)
		}
	}
}

func (x resource[R, S, T]) get(ctx context.Context, in *getNamed) (*object[T], error) {
	return x.find(ctx, in.ID, 0)
}

// find looks up an object by ID and returns it as an API response. The argument "changed" is the log index at which
// this request modified the object, or 0 if it did not.
func (x resource[R, S, T]) find(ctx context.Context, id string, changed uint64) (*object[T], error) {
	about := core.Subject{Kind: x.entity().Kind, ID: id}
	var r core.Record
	var out *object[T]
	x.server.cfg.State.View(func(st *fsm.State) {
		if r = st.Record(about); r != nil {
			out = &object[T]{Index: cmp.Or(changed, st.Index()), ETag: etag(st.Access.Revision(about))}
			fillIn(st, r.(R), &out.Body, x.status, x.detail)
		}
	})
	if r == nil {
		return nil, problem.Missing(about)
	}
	x.server.hideURLs(ctx, r)
	return out, listing.ShowSettings(r, x.settings().InUse(r, nil), &out.Body)
}

// hideURLs hides the secrets in the URLs of a copied record, unless the requester may change the record.
func (s *server) hideURLs(ctx context.Context, r core.Record) {
	if _, has := r.(core.URLRecord); has && !s.allows(requesterFrom(ctx), http.MethodPatch, fsm.EntityOf(r.Subject().Kind).Path+"/{id}") {
		core.HideURLs(r)
	}
}

func (x resource[R, S, T]) delete(ctx context.Context, in *deleteSeen) (*object[client.Done], error) {
	var change fsm.Change
	if in.Match != "" {
		if err := matching(in.Match, &change); err != nil {
			return nil, err
		}
	}
	return confirmation(x.server.commitAs(ctx, in.Key, change, &fsm.Delete{Entity: x.entity().Kind, ID: in.ID}))
}
