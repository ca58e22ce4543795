package nodes

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/rest"
	"tandem/node/client"
)

// Keyring lists and replaces the keys and certificates of a node. It can reach every node of the cluster.
type Keyring interface {
	Keys(ctx context.Context, node string) (client.NodeKeys, error)
	SetKeys(ctx context.Context, node string, files client.KeyFiles) (client.NodeKeys, error)
}

func (s API) addKeys(api huma.API) {
	op := func(method, id, summary string) huma.Operation {
		return openapi.Tagged("nodes", openapi.Operation(api, method, "/nodes/{id}/keys", id, summary, client.RoleAdmin))
	}
	openapi.Register(api, op(http.MethodGet, "get-node-keys", "List the keys and certificates that a node uses"), s.keys)
	openapi.Register(api, op(http.MethodPut, "put-node-keys", "Replace the keys and certificates of a node"), s.putKeys)
}

type getKeys struct {
	OneNode
	rest.Reading
}

func (s API) keys(ctx context.Context, in *getKeys) (*rest.Object[client.NodeKeys], error) {
	if err := s.changeable(in.ID); err != nil {
		return nil, err
	}
	return s.keysOf(s.Keyring.Keys(ctx, in.ID))
}

type putKeys struct {
	OneNode
	Body client.KeyFiles
}

func (s API) putKeys(ctx context.Context, in *putKeys) (*rest.Object[client.NodeKeys], error) {
	if err := s.changeable(in.ID); err != nil {
		return nil, err
	}
	s.Log.Info("change requested", "command", "keys", "node", in.ID, "name", s.User(ctx))
	return s.keysOf(s.Keyring.SetKeys(ctx, in.ID, in.Body))
}

func (s API) keysOf(k client.NodeKeys, err error) (*rest.Object[client.NodeKeys], error) {
	if err != nil {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "%v", err).WithHint("tandem node list")
	}
	return &rest.Object[client.NodeKeys]{Body: k}, nil
}

// changeable checks whether a request to replace a node's keys can be served. It returns an error if the named node
// does not exist, or if the node that serves the request has no key files.
func (s API) changeable(id string) error {
	if _, err := s.findNode(id); err != nil {
		return err
	}
	if s.Keyring == nil {
		return problem.New(http.StatusNotImplemented, client.CodeUnsupported, "this node cannot show or replace keys, "+
			"because it has no key files").WithHint("send the request to a regular node, which was started with tandem serve " +
			"and keeps its keys in a data directory")
	}
	return nil
}
