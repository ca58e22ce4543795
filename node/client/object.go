package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"tandem/fsm"
	"tandem/fsm/schema"
)

//go:generate go run ./generate

// Settings are the settings of some entity, such as [AccountSettings].
type Settings interface{ Entity() *fsm.Entity }

// PatchOf returns the patch that names the settings which are not zero.
func PatchOf(s Settings) Patch {
	text, err := json.Marshal(s)
	patch, bad := schema.Decode(text)
	if err != nil || bad != nil {
		panic(fmt.Sprintf("client: %T is no JSON object", s))
	}
	return patch
}

// ObjectQuery selects objects of an entity.
type ObjectQuery struct {
	Page
	Account string // that they belong to; empty: all
}

// At returns the query at another cursor.
func (q ObjectQuery) At(cursor string) ObjectQuery {
	q.Cursor = cursor
	return q
}

func (q ObjectQuery) values() query {
	v := q.Page.values()
	v.set("account", q.Account)
	return v
}

// Object is an object of any entity, for programs that treat them all alike.
type Object struct {
	ID       string
	Settings schema.Fields
	JSON     json.RawMessage // all that the API has said of it
	Receipt
}

// MarshalJSON returns the object as the API has shown it.
func (o Object) MarshalJSON() ([]byte, error) { return o.JSON, nil }

// read finds name and settings in the answer to a request, unless that has failed.
func (o Object) read(e *fsm.Entity, failed error) (Object, error) {
	o.Settings = e.Fields()
	if failed != nil {
		return o, failed
	}
	members, err := schema.Decode(o.JSON)
	o.ID, _ = members[e.Key].(string)
	return o, errors.Join(err, o.Settings.Load(members))
}

// Objects returns the function that fetches pages of an entity's objects, by name.
func (c *Client) Objects(e *fsm.Entity) func(context.Context, ObjectQuery) (List[Object], error) {
	return func(ctx context.Context, q ObjectQuery) (List[Object], error) {
		page, err := fetch[json.RawMessage](ctx, c, e.Path, q.values())
		out := List[Object]{Items: make([]Object, len(page.Items)), Next: page.Next, Index: page.Index}
		for i, text := range page.Items {
			out.Items[i], err = Object{JSON: text}.read(e, err)
		}
		return out, err
	}
}

// Object returns one object. With an error its settings are all zero.
func (c *Client) Object(ctx context.Context, e *fsm.Entity, id string) (o Object, err error) {
	o.Receipt, err = c.get(ctx, e.Path+path(id), nil, &o.JSON)
	return o.read(e, err)
}

// CreateObject creates an object, unless one of that name is there.
func (c *Client) CreateObject(ctx context.Context, e *fsm.Entity, id string, settings Patch) (o Object, err error) {
	o.Receipt, err = c.replace(ctx, e.Path+path(id), settings, &o.JSON, IfNew)
	return o.read(e, err)
}

// PatchObject changes some settings of an object.
func (c *Client) PatchObject(ctx context.Context, e *fsm.Entity, id string, p Patch, on ...Condition) (o Object, err error) {
	o.Receipt, err = c.patch(ctx, e.Path+path(id), p, &o.JSON, on...)
	return o.read(e, err)
}

// DeleteObject removes an object, unless it is in use.
func (c *Client) DeleteObject(ctx context.Context, e *fsm.Entity, id string) (d Done, err error) {
	_, err = c.remove(ctx, e.Path+path(id), nil, &d)
	return d, err
}

// CommandOf returns the words of the command line for an entity, and the flags that
// follow: "gateway" and " --role routing".
func CommandOf(e *fsm.Entity) (command, flags string) {
	if role, ok := strings.CutSuffix(e.Name, " gateway"); ok {
		return "gateway", " --role " + role
	}
	if e.Kind == fsm.SubjectRateTable {
		return e.Name, ""
	}
	return strings.ReplaceAll(e.Name, " ", "-"), ""
}
