package settings

import (
	"context"
	"errors"
	"net/http"

	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
)

// Object is an object of any entity, with its decoded settings.
type Object struct {
	client.Object
	ID       string
	Settings schema.Fields
	Members  map[string]any // the decoded JSON, which also has the status
}

// Collection reads and writes the objects of one entity through the API. If a request fails, all settings of the
// returned object are zero.
type Collection struct {
	api    *client.Client
	entity *core.Entity
}

// Of returns the collection of an entity's objects.
func Of(api *client.Client, e *core.Entity) Collection { return Collection{api, e} }

// List returns a page of objects.
func (c Collection) List(ctx context.Context, q client.ObjectQuery) (client.List[Object], error) {
	page, err := c.api.Objects(ctx, c.entity.Path, q)
	out := client.List[Object]{Items: make([]Object, len(page.Items)), Next: page.Next, Index: page.Index}
	for i, text := range page.Items {
		out.Items[i], err = c.decode(client.Object{JSON: text}, err)
	}
	return out, err
}

// Get returns one object.
func (c Collection) Get(ctx context.Context, id string) (Object, error) {
	return c.decode(c.api.Object(ctx, c.entity.Path, id))
}

// GetEach returns the objects with the given IDs, which must all differ. A missing object has no JSON. After an error, it
// returns the objects before the one that could not be read.
// The missing objects share their blank settings, which the caller must not change.
func (c Collection) GetEach(ctx context.Context, ids []string) (all []Object, _ error) {
	requests := make([]client.ObjectRequest, len(ids))
	for i, id := range ids {
		requests[i] = client.ObjectRequest{Method: http.MethodGet, ID: id}
	}
	found, failed, readErr := c.api.EachObject(ctx, c.entity.Path, requests)
	if readErr != nil {
		found = found[:failed]
	}
	missing := Object{Settings: c.entity.Fields()}
	for _, raw := range found {
		o, err := missing, error(nil)
		if raw.JSON != nil {
			if o, err = c.decode(raw, nil); err != nil {
				return all, err
			}
		}
		all = append(all, o)
	}
	return all, readErr
}

// Create creates an object. It fails if an object with that name already exists.
func (c Collection) Create(ctx context.Context, id string, p client.Patch) (Object, error) {
	return c.decode(c.api.CreateObject(ctx, c.entity.Path, id, p))
}

// Patch changes some settings of an object.
func (c Collection) Patch(ctx context.Context, id string, p client.Patch, on ...client.Condition) (Object, error) {
	return c.decode(c.api.PatchObject(ctx, c.entity.Path, id, p, on...))
}

func (c Collection) decode(raw client.Object, failed error) (Object, error) {
	o := Object{Object: raw, Settings: c.entity.Fields()}
	if failed != nil {
		return o, failed
	}
	var err error
	o.Members, err = schema.Decode(o.JSON)
	o.ID, _ = o.Members[c.entity.Key].(string)
	return o, errors.Join(err, o.Settings.Load(o.Members))
}
