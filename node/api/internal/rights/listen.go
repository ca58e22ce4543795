package rights

import (
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm/access"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// listening lists the operations that need the setting may_listen in addition to a role.
var listening = []string{"get-recording", "download-recording", "listen-to-call"}

// CheckCalling rejects the creation of a phone's credential unless the token or user has the setting may_call. No role
// includes this permission, not even admin.
// In the portal, revoking credentials needs the setting too.
func CheckCalling(t *access.Token, op *huma.Operation) *problem.Error {
	revokes := op.OperationID == "revoke-phone-credentials" && t.Role == access.RolePortal
	if t.MayCall || op.OperationID != "create-phone-credential" && !revokes {
		return nil
	}
	return problem.New(http.StatusForbidden, client.CodeForbidden, "you need the permission to make calls").
		WithHint("ask an administrator to turn on the setting may_call for your user or token")
}

// CheckListening rejects an operation on the audio of calls unless the token or user has the setting may_listen. No
// role includes this permission, not even admin.
func CheckListening(t *access.Token, op *huma.Operation) *problem.Error {
	if t.MayListen || !slices.Contains(listening, op.OperationID) {
		return nil
	}
	return problem.New(http.StatusForbidden, client.CodeForbidden, "you need the permission to listen to calls").
		WithHint("ask an administrator to turn on the setting may_listen for your user or token")
}
