package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/backup"
)

// Operator does to the cluster what an operator asks for, from any node.
type Operator interface {
	// Backup writes what the cluster can be restored from.
	Backup(ctx context.Context, w io.Writer) (backup.Manifest, error)
	// Transfer lets another voter lead.
	Transfer(ctx context.Context) error
	// Remove takes a node out of consensus; force allows fewer than three voters.
	Remove(ctx context.Context, node string, force bool) error
	// Spread waits, for a bounded time, until all nodes that serve act on what this one
	// has applied.
	Spread(ctx context.Context)
}

func (s clusterAPI) addNodes(api huma.API) {
	s.addKeys(api)
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("nodes", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodGet, "/nodes", "list-nodes", "List the nodes and what they own"), s.nodes)
	openapi.Register(api, op(http.MethodGet, "/nodes/{id}", "get-node", "Show a node and what it owns"), s.node)
	openapi.Register(api, op(http.MethodPost, "/nodes/{id}/drain", "drain-node",
		"Let a node run empty: no new calls, its calls and addresses go to others", client.RoleOperator), s.drain)
	openapi.Register(api, op(http.MethodPost, "/nodes/{id}/undrain", "undrain-node", "Let a node take calls again", client.RoleOperator), s.undrain)
	openapi.Register(api, op(http.MethodDelete, "/nodes/{id}", "remove-node",
		"Take a node that is down and owns nothing out of the cluster", client.RoleAdmin), s.removeNode)
	openapi.Register(api, op(http.MethodPost, "/nodes/{id}/admit", "admit-node", "Let a node that was removed come back", client.RoleAdmin), s.admitNode)
	openapi.Register(api, op(http.MethodGet, "/addresses", "list-addresses", "List the service addresses and who owns them"), s.addresses)
	openapi.Register(api, op(http.MethodPost, "/raft/transfer", "transfer-leadership", "Let another voter lead", client.RoleOperator, client.RoleChaos), s.transfer)
	openapi.Register(api, op(http.MethodPost, "/raft/compare", "compare-states",
		"Have all nodes take the hash of their state at one index", client.RoleOperator, client.RoleChaos), s.compareStates)
	openapi.Register(api, op(http.MethodPut, "/level", "raise-level", "Put a feature level in force", client.RoleAdmin), s.raiseLevel)
}

func (s clusterAPI) nodes(ctx context.Context, _ *Reading) (*page[client.Node], error) {
	var items []client.Node
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		index = st.Index()
		for _, m := range st.Members.List() {
			items = append(items, view.Node(st, &m))
		}
	})
	return listed(ctx, items, "", index), nil
}

// OneNode is a node's name in a path.
type OneNode struct {
	ID string `path:"id" maxLength:"64"`
}

type getNode struct {
	OneNode
	Reading
}

func (s clusterAPI) node(_ context.Context, in *getNode) (*object[client.Node], error) {
	return s.findNode(in.ID)
}

// findNode answers with a node.
func (s clusterAPI) findNode(id string) (*object[client.Node], error) {
	var out *object[client.Node]
	s.cfg.State.View(func(st *fsm.State) {
		if m, ok := st.Members.Member(core.NodeID(id)); ok {
			out = &object[client.Node]{Index: st.Index(), Body: view.Node(st, &m)}
		}
	})
	if out == nil {
		return nil, problem.NotFound("node %q", id).WithHint("tandem node list")
	}
	return out, nil
}

func (s clusterAPI) addresses(ctx context.Context, _ *Reading) (*page[client.ServiceAddress], error) {
	var items []client.ServiceAddress
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		index = st.Index()
		for _, a := range st.Members.Addresses() {
			items = append(items, view.Address(&a))
		}
	})
	return listed(ctx, items, "", index), nil
}

type drainNode struct {
	OneNode
	Keyed
	Body client.DrainRequest
}

// drain commits the wish. The node itself does the work when it sees that.
func (s clusterAPI) drain(ctx context.Context, in *drainNode) (*object[client.Node], error) {
	if err := s.drainable(in.ID); err != nil {
		return nil, err
	}
	return s.setDrain(ctx, in.Key, &members.SetDrain{Node: core.NodeID(in.ID), On: true, By: asking(ctx).token.Name, Reason: in.Body.Reason})
}

type undrainNode struct {
	OneNode
	Keyed
}

func (s clusterAPI) undrain(ctx context.Context, in *undrainNode) (*object[client.Node], error) {
	return s.setDrain(ctx, in.Key, &members.SetDrain{Node: core.NodeID(in.ID), By: asking(ctx).token.Name})
}

func (s clusterAPI) setDrain(ctx context.Context, key string, body *members.SetDrain) (*object[client.Node], error) {
	r, err := s.commit(ctx, key, body)
	if err != nil {
		return nil, err
	}
	out, err := s.findNode(string(body.Node))
	if err == nil {
		out.Index = r.Index
	}
	return out, err
}

// drainable refuses to drain a node whose calls nobody could take.
func (s clusterAPI) drainable(id string) error {
	var found, up, witness bool
	var others []string
	target := false
	s.cfg.State.View(func(st *fsm.State) {
		for _, m := range st.Members.List() {
			switch {
			case string(m.Node) == id:
				found, up, witness = true, m.Up, m.Witness
			case m.Witness:
			case m.Up && !m.Draining:
				target = true
			case m.Up:
				others = append(others, string(m.Node)+" drains too")
			default:
				others = append(others, string(m.Node)+" is down")
			}
		}
	})
	switch {
	case !found:
		return problem.NotFound("node %q", id).WithHint("tandem node list")
	case witness:
		return problem.New(http.StatusConflict, client.CodeConflict, "node %s is a witness: it has nothing to drain", id).
			WithHint("stop it when you like; tandem status says whether the cluster survives that")
	case !up:
		return problem.New(http.StatusConflict, client.CodeConflict, "node %s is down: others have its calls already", id).WithHint("tandem node list")
	case !target:
		why := "it is the only full node"
		if len(others) > 0 {
			why = strings.Join(others, ", ")
		}
		return problem.New(http.StatusConflict, client.CodeConflict, "node %s cannot drain: no other node can take its calls (%s)", id, why).
			WithHint("bring another node up, or end its drain: tandem node undrain NODE")
	}
	return nil
}

type deleteNode struct {
	OneNode
	Keyed
	Force bool `query:"force" doc:"Also if fewer than three voters are left"`
}

// removeNode takes a node out of consensus, then out of the state.
func (s clusterAPI) removeNode(ctx context.Context, in *deleteNode) (*object[client.Done], error) {
	found, err := s.findNode(in.ID)
	if err != nil {
		return nil, err
	}
	switch n := found.Body; {
	case n.Up:
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "node %s is up", in.ID).
			WithHint("tandem node drain %s, then stop its process, then remove it", in.ID)
	case n.Calls > 0:
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "node %s owns %d calls that nobody could take", in.ID, n.Calls).
			WithHint("start a full node: it inherits them")
	}
	if err := s.cfg.Operator.Remove(ctx, in.ID, in.Force); err != nil && !strings.Contains(err.Error(), "not a member") {
		return nil, s.operated(err)
	}
	return s.remove(ctx, in.Key, &members.RemoveMember{Node: core.NodeID(in.ID)})
}

func (s clusterAPI) admitNode(ctx context.Context, in *undrainNode) (*object[client.Done], error) {
	return s.remove(ctx, in.Key, &members.AdmitMember{Node: core.NodeID(in.ID)})
}

// operated turns an error of the Operator into a problem.
func (s clusterAPI) operated(err error) error {
	if !errors.Is(err, cluster.ErrQuorum) && !strings.Contains(err.Error(), cluster.ErrQuorum.Error()) {
		return s.unavailable(err)
	}
	return problem.New(http.StatusConflict, client.CodeConflict, "%v", err).
		WithHint("add or start a node first; fewer than three voters: repeat with force (--yes)")
}

func (s clusterAPI) transfer(ctx context.Context, _ *struct{}) (*object[client.Status], error) {
	if err := s.cfg.Operator.Transfer(ctx); err != nil {
		return nil, s.operated(err)
	}
	return s.status(ctx, &Reading{})
}

type putLevel struct {
	Keyed
	Body client.LevelSetting
}

func (s clusterAPI) raiseLevel(ctx context.Context, in *putLevel) (*object[client.Done], error) {
	return s.remove(ctx, in.Key, &fsm.RaiseFeatureLevel{Level: in.Body.Level})
}

// compareStates answers with the index at which the nodes' hashes can be compared.
func (s clusterAPI) compareStates(ctx context.Context, in *Keyed) (*object[client.Done], error) {
	return s.remove(ctx, in.Key, &fsm.Compare{})
}
