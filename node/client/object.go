package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/schema"
)

//go:generate go run ./generate

// Settings is implemented by the settings type of each entity, such as [AccountSettings].
type Settings interface{ Entity() *core.Entity }

// PatchOf returns a Patch with the non-zero settings of s.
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
	Account string // the account that the objects belong to; empty: all
	Search  string // words that must all occur in the ID or the text settings
	Where   string // conditions separated by commas, such as "type=client,days_left<7"
	Sort    string // the field to sort by, such as "balance", or "-balance" for descending order
}

// At returns a copy of the query with its cursor set to cursor.
func (q ObjectQuery) At(cursor string) ObjectQuery {
	q.Cursor = cursor
	return q
}

func (q ObjectQuery) values() query {
	v := q.Page.values()
	v.set("account", q.Account)
	v.set("q", q.Search)
	v.set("where", q.Where)
	v.set("sort", q.Sort)
	return v
}

// Object is an object of any entity, for code that handles all entities generically.
type Object struct {
	ID       string
	Settings schema.Fields
	JSON     json.RawMessage // the complete object as the API returned it
	Receipt
}

// MarshalJSON returns the object as the API returned it.
func (o Object) MarshalJSON() ([]byte, error) { return o.JSON, nil }

// read fills in the ID and the settings from o.JSON. The last argument is the error of the request that fetched the
// object. If that error is not nil, read returns it, together with an object whose settings are all zero.
func (o Object) read(e *core.Entity, failed error) (Object, error) {
	o.Settings = e.Fields()
	if failed != nil {
		return o, failed
	}
	members, err := schema.Decode(o.JSON)
	o.ID, _ = members[e.Key].(string)
	return o, errors.Join(err, o.Settings.Load(members))
}

// Objects returns a function that fetches pages of an entity's objects, sorted by name.
func (c *Client) Objects(e *core.Entity) func(context.Context, ObjectQuery) (List[Object], error) {
	return func(ctx context.Context, q ObjectQuery) (List[Object], error) {
		page, err := fetch[json.RawMessage](ctx, c, e.Path, q.values())
		out := List[Object]{Items: make([]Object, len(page.Items)), Next: page.Next, Index: page.Index}
		for i, text := range page.Items {
			out.Items[i], err = Object{JSON: text}.read(e, err)
		}
		return out, err
	}
}

// Object returns one object. If the request fails, the settings of the returned object are all zero.
func (c *Client) Object(ctx context.Context, e *core.Entity, id string) (o Object, err error) {
	o.Receipt, err = c.get(ctx, e.Path+path(id), nil, &o.JSON)
	return o.read(e, err)
}

// CreateObject creates an object. It fails if an object with that name already exists.
func (c *Client) CreateObject(ctx context.Context, e *core.Entity, id string, settings Patch) (o Object, err error) {
	o.Receipt, err = c.replace(ctx, e.Path+path(id), settings, &o.JSON, IfNew)
	return o.read(e, err)
}

// PatchObject changes some settings of an object.
func (c *Client) PatchObject(ctx context.Context, e *core.Entity, id string, p Patch, on ...Condition) (o Object, err error) {
	o.Receipt, err = c.patch(ctx, e.Path+path(id), p, &o.JSON, on...)
	return o.read(e, err)
}

// DeleteObject deletes an object. It fails if the object is in use.
func (c *Client) DeleteObject(ctx context.Context, e *core.Entity, id string) (d Done, err error) {
	_, err = c.remove(ctx, e.Path+path(id), nil, &d)
	return d, err
}

// CommandOf returns the CLI command that manages an entity, and the flags that the command needs. For example, a
// routing gateway has the command "gateway" and the flags " --role routing".
func CommandOf(e *core.Entity) (command, flags string) {
	if role, ok := strings.CutSuffix(e.Name(), " gateway"); ok {
		return "gateway", " --role " + role
	}
	switch e.Kind {
	case core.SubjectPackage, core.SubjectSubscription:
		return "account " + e.Name(), ""
	case core.SubjectArea, core.SubjectLookup:
		return "number " + e.Name(), ""
	case core.SubjectDID:
		return "did", ""
	case core.SubjectDomain:
		return "phone domain", ""
	case core.SubjectSigningKey:
		return "number signing-key", ""
	case core.SubjectTrustList:
		return "number trust-list", ""
	case core.SubjectMenu:
		return "number menu", ""
	case core.SubjectAccessNumber:
		return "number access", ""
	case core.SubjectBoundNumber:
		return "number bound", ""
	case core.SubjectCardBatch:
		return "account card batch", ""
	case core.SubjectTimeRule:
		return "gateway time-rule", ""
	case core.SubjectHeaderRule:
		return "gateway header-rule", ""
	case core.SubjectCalendar:
		return "rate calendar", ""
	case core.SubjectExchangeRate:
		return "rate currency history", ""
	case core.SubjectNetworkList:
		return "fraud network", ""
	case core.SubjectChannel:
		return "alarm channel", ""
	case core.SubjectLetterhead:
		return "report letterhead", ""
	case core.SubjectPaymentProvider:
		return "account payment-provider", ""
	case core.SubjectCertificate:
		return "cluster certificate", ""
	case core.SubjectSink:
		return "cdr sink", ""
	case core.SubjectSound:
		return "calls sound", ""
	case core.SubjectToken, core.SubjectRole:
		return "user " + e.Name(), ""
	}
	return e.Name(), ""
}
