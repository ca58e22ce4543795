package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
)

//go:generate go run ./generate

// Settings is implemented by the settings type of each entity, such as [AccountSettings].
type Settings interface {
	// Entity returns the name of the type of object, such as "rate table".
	Entity() string
}

// PatchOf returns a Patch with the non-zero settings of s.
func PatchOf(s Settings) Patch {
	text, err := json.Marshal(s)
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var patch Patch
	if err != nil || d.Decode(&patch) != nil {
		panic(fmt.Sprintf("client: %T is no JSON object", s))
	}
	return patch
}

// ObjectQuery selects objects of an entity.
type ObjectQuery struct {
	Page
	Account string // the account that the objects belong to; empty: all
	Search  string // words that must all occur in the ID or the text settings
	Where   string // conditions separated by commas, such as "type=customer,days_left<7"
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

// Object is an object of any type, for code that handles all types alike. The methods that return it take the path of
// the object's collection, such as "/accounts".
type Object struct {
	JSON json.RawMessage // the complete object as the API returned it
	Receipt
}

// MarshalJSON returns the object as the API returned it.
func (o Object) MarshalJSON() ([]byte, error) { return o.JSON, nil }

// Objects returns a page of a collection's objects.
func (c *Client) Objects(ctx context.Context, collection string, q ObjectQuery) (List[json.RawMessage], error) {
	return fetch[json.RawMessage](ctx, c, collection, q.values())
}

// Object returns one object.
func (c *Client) Object(ctx context.Context, collection, id string) (o Object, err error) {
	o.Receipt, err = c.get(ctx, collection+path(id), nil, &o.JSON)
	return o, err
}

// CreateObject creates an object. It fails if an object with that name already exists.
func (c *Client) CreateObject(ctx context.Context, collection, id string, settings Patch) (o Object, err error) {
	o.Receipt, err = c.replace(ctx, collection+path(id), settings, &o.JSON, IfNew)
	return o, err
}

// PatchObject changes some settings of an object.
func (c *Client) PatchObject(ctx context.Context, collection, id string, p Patch, on ...Condition) (o Object, err error) {
	o.Receipt, err = c.patch(ctx, collection+path(id), p, &o.JSON, on...)
	return o, err
}

// DeleteObject deletes an object. It fails if the object is in use.
func (c *Client) DeleteObject(ctx context.Context, collection, id string, on ...Condition) (d Done, err error) {
	r := request{method: http.MethodDelete, path: collection + path(id), key: NewKey()}
	for _, condition := range on {
		condition(&r)
	}
	_, err = c.exchange(ctx, r, nil, &d)
	return d, err
}
