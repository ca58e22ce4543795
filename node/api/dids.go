package api

import (
	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm/dids"
	"tandem/node/api/inventory"
	"tandem/node/client"
)

func (s moneyAPI) addDIDs(api huma.API) {
	resource[*dids.DID, client.DIDSettings, client.DID]{
		server: s.server, tag: inventory.Tag, roles: []string{client.RoleBilling}, status: inventory.Status,
	}.serve(api)
	inventory.Operations{Server: s.rest(), TakingFile: s.takingFile, Uploaded: uploaded}.Register(api)
}
