package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// Keyring lists and replaces the keys and certificates of a node. It can reach every node of the cluster.
type Keyring interface {
	Keys(ctx context.Context, node string) (client.NodeKeys, error)
	SetKeys(ctx context.Context, node string, files client.KeyFiles) (client.NodeKeys, error)
}

func (s *server) addKeys(api huma.API) {
	op := func(method, id, summary string) huma.Operation {
		return openapi.Tagged("nodes", openapi.Operation(api, method, "/nodes/{id}/keys", id, summary, client.RoleAdmin))
	}
	openapi.Register(api, op(http.MethodGet, "get-node-keys", "List the keys and certificates that a node uses"), s.keys)
	openapi.Register(api, op(http.MethodPut, "put-node-keys", "Replace the keys and certificates of a node"), s.putKeys)
}

type getKeys struct {
	OneNode
	Reading
}

func (s *server) keys(ctx context.Context, in *getKeys) (*object[client.NodeKeys], error) {
	if err := s.keysChangeable(in.ID); err != nil {
		return nil, err
	}
	return s.keysOf(s.cfg.Keyring.Keys(ctx, in.ID))
}

type putKeys struct {
	OneNode
	Body client.KeyFiles
}

func (s *server) putKeys(ctx context.Context, in *putKeys) (*object[client.NodeKeys], error) {
	if err := s.keysChangeable(in.ID); err != nil {
		return nil, err
	}
	s.log.Info("change requested", "command", "keys", "node", in.ID, "name", requesterFrom(ctx).token.Name)
	return s.keysOf(s.cfg.Keyring.SetKeys(ctx, in.ID, in.Body))
}

func (s *server) keysOf(k client.NodeKeys, err error) (*object[client.NodeKeys], error) {
	if err != nil {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "%v", err).WithHint("tandem node list")
	}
	return &object[client.NodeKeys]{Body: k}, nil
}

// keysChangeable checks whether a request to replace a node's keys can be served. It returns an error if the named node
// does not exist, or if the node that serves the request has no key files.
func (s *server) keysChangeable(id string) error {
	if _, err := s.findNode(id); err != nil {
		return err
	}
	if s.cfg.Keyring == nil {
		return problem.New(http.StatusNotImplemented, client.CodeUnsupported, "this node cannot show or replace keys, "+
			"because it has no key files").WithHint("send the request to a regular node, which was started with tandem serve " +
			"and keeps its keys in a data directory")
	}
	return nil
}
