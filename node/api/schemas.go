package api

import (
	"context"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/view"
)

func (s *server) addSchemas(api huma.API) {
	op := openapi.Tagged("cluster", openapi.Operation(api, http.MethodGet, "/schemas", "list-schemas", "Describe the settings of all entities"))
	op.Metadata[openapi.MetaLocal] = true
	openapi.Register(api, op, func(ctx context.Context, _ *Reading) (*page[view.EntitySchema], error) {
		var items []view.EntitySchema
		for _, e := range fsm.Entities() {
			fields := e.Fields()
			if confinedTo(ctx) != "" {
				fields = fields.Where(func(f *schema.Field) bool { return access.ResellerMaySet(e.Kind, f.Name) })
			}
			if _, confined := portalOf(requesterFrom(ctx)); confined && e.Kind == core.SubjectPhone {
				fields = fields.Where(func(f *schema.Field) bool { return access.PortalMaySet(e.Kind, f.Name) })
			}
			if e.Kind == core.SubjectUser && requesterFrom(ctx).token.Role == access.RoleCustom {
				s.cfg.State.View(func(st *fsm.State) { offerRoles(fields, st.Access.Assignable(authorOf(ctx))) })
			}
			items = append(items, view.Entity(&e, fields))
		}
		return listed(ctx, items, "", 0), nil
	})
}

// offerRoles edits the description of the user settings, so that it lists only the given assignable roles as choices.
// See [access.State.Assignable].
func offerRoles(user schema.Fields, assignable []string) {
	role, custom := user.Named("role"), user.Named("custom_role")
	role.Values = []string{access.RoleCustom}
	if i := slices.Index(assignable, access.RolePortal); i >= 0 {
		role.Values, assignable = append(role.Values, access.RolePortal), slices.Delete(assignable, i, i+1)
	}
	custom.Ref, custom.Values, custom.Captions = "", assignable, assignable
}
