package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/schema"
	"tandem/node/api/openapi"
	"tandem/node/api/view"
)

func (s clusterAPI) addSchemas(api huma.API) {
	op := openapi.Tagged("cluster", openapi.Operation(api, http.MethodGet, "/schemas", "list-schemas", "Describe the settings of all entities"))
	op.Metadata[openapi.MetaLocal] = true
	openapi.Register(api, op, func(ctx context.Context, _ *Reading) (*page[view.EntitySchema], error) {
		var items []view.EntitySchema
		for _, e := range fsm.Entities() {
			fields := e.Fields()
			if confinedTo(ctx) != "" {
				fields = fields.Where(func(f *schema.Field) bool { return access.AgentMaySet(e.Kind, f.Name) })
			}
			items = append(items, view.EntitySchema{Name: e.Name(), Path: e.Path, Key: e.Key, Help: e.Help, Fields: append([]view.FieldSchema{}, view.Fields(fields)...)})
		}
		return listed(ctx, items, "", 0), nil
	})
}
