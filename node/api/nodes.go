package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

// addNodes adds the operations to api.
func (s *server) addNodes(api huma.API) {
	s.addChaos(api)
	s.addKeys(api)
	s.addClock(api)
	s.addBranches(api)
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("nodes", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodGet, "/nodes", "list-nodes", "List the nodes with their calls and addresses"), s.nodes)
	openapi.Register(api, op(http.MethodGet, "/nodes/{id}", "get-node", "Show a node with its calls and addresses"), s.node)
	openapi.Register(api, op(http.MethodPost, "/nodes/{id}/drain", "drain-node",
		"Drain a node: stop new calls, and move its calls and addresses to other nodes", client.RoleOperator), s.drain)
	openapi.Register(api, op(http.MethodPost, "/nodes/{id}/undrain", "undrain-node", "End a drain, so that the node takes calls again", client.RoleOperator), s.undrain)
	openapi.Register(api, op(http.MethodDelete, "/nodes/{id}", "remove-node",
		"Remove a node that is down and has no calls or addresses", client.RoleAdmin), s.removeNode)
	openapi.Register(api, op(http.MethodPost, "/nodes/{id}/admit", "admit-node", "Allow a removed node to join again", client.RoleAdmin), s.admitNode)
	openapi.Register(api, op(http.MethodGet, "/addresses", "list-addresses", "List the service addresses and the nodes that serve them"), s.addresses)
	openapi.Register(api, op(http.MethodPut, "/addresses/{ip}/home", "rehome-address",
		"Give the service address of a dead or removed node to another node", client.RoleAdmin), s.rehomeAddress)
	openapi.Register(api, op(http.MethodDelete, "/addresses/{ip}", "retire-address",
		"Remove the service address of a dead or removed node from the cluster", client.RoleAdmin), s.retireAddress)
	openapi.Register(api, op(http.MethodPost, "/raft/transfer", "transfer-leadership", "Transfer Raft leadership to another voter", client.RoleOperator, client.RoleChaos), s.transferLeadership)
	openapi.Register(api, op(http.MethodPost, "/raft/compare", "compare-states",
		"Compare the state hashes of all nodes at the same log index", client.RoleOperator, client.RoleChaos), s.compareStates)
	openapi.Register(api, op(http.MethodGet, "/level", "get-level", "Show the feature level, and what raising it would change", client.RoleAdmin), s.level)
	openapi.Register(api, op(http.MethodPut, "/level", "raise-level", "Raise the cluster's feature level", client.RoleAdmin), s.raiseLevel)
}

func (s *server) nodes(ctx context.Context, _ *Reading) (*page[client.Node], error) {
	var items []client.Node
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		index = st.Index()
		for _, m := range st.Members.List() {
			items = append(items, view.Node(st, &m))
		}
	})
	return singlePage(items, index), nil
}

// OneNode holds the node name from a URL path.
type OneNode struct {
	ID string `path:"id" maxLength:"64"`
}

type getNode struct {
	OneNode
	Reading
}

func (s *server) node(_ context.Context, in *getNode) (*object[client.Node], error) {
	return s.findNode(in.ID)
}

// findNode returns a response that describes one node.
func (s *server) findNode(id string) (*object[client.Node], error) {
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

func (s *server) addresses(ctx context.Context, _ *Reading) (*page[client.ServiceAddress], error) {
	var items []client.ServiceAddress
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		index = st.Index()
		for _, a := range st.Members.Addresses() {
			items = append(items, view.Address(&a))
		}
	})
	return singlePage(items, index), nil
}

// OneAddress holds the service address from a URL path.
type OneAddress struct {
	IP string `path:"ip" maxLength:"64"`
}

type deleteAddress struct {
	OneAddress
	Keyed
}

func (s *server) retireAddress(ctx context.Context, in *deleteAddress) (*object[client.Done], error) {
	return s.commitAndConfirm(ctx, in.Key, &members.SetHome{IP: in.IP})
}

type putHome struct {
	OneAddress
	Keyed
	Body client.HomeSetting
}

func (s *server) rehomeAddress(ctx context.Context, in *putHome) (*object[client.Done], error) {
	return s.commitAndConfirm(ctx, in.Key, &members.SetHome{IP: in.IP, Node: core.NodeID(in.Body.Node)})
}

type drainNode struct {
	OneNode
	Keyed
	Body client.DrainRequest
}

// drain commits the request to drain a node. That node starts draining when it applies the request.
func (s *server) drain(ctx context.Context, in *drainNode) (*object[client.Node], error) {
	if err := s.drainable(in.ID, in.Body.Persistent); err != nil {
		return nil, err
	}
	return s.setDrain(ctx, in.Key, &members.SetDrain{Node: core.NodeID(in.ID), On: true, Persistent: in.Body.Persistent, By: requesterFrom(ctx).token.Name, Reason: in.Body.Reason})
}

type undrainNode struct {
	OneNode
	Keyed
}

func (s *server) undrain(ctx context.Context, in *undrainNode) (*object[client.Node], error) {
	return s.setDrain(ctx, in.Key, &members.SetDrain{Node: core.NodeID(in.ID), By: requesterFrom(ctx).token.Name})
}

func (s *server) setDrain(ctx context.Context, key string, body *members.SetDrain) (*object[client.Node], error) {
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

// drainable returns an error if no other node could take over the calls of the given node.
func (s *server) drainable(id string, persistent bool) error {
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
				others = append(others, string(m.Node)+" is also draining")
			default:
				others = append(others, string(m.Node)+" is down")
			}
		}
	})
	switch {
	case !found:
		return problem.NotFound("node %q", id).WithHint("tandem node list")
	case witness:
		return problem.New(http.StatusConflict, client.CodeConflict, "node %s is a witness and has no calls to drain", id).
			WithHint("stop the witness without draining it, but first check that the cluster can survive one more node failure: tandem status")
	case !up && !persistent:
		return problem.New(http.StatusConflict, client.CodeConflict, "node %s is down, and other nodes have already taken over its calls", id).WithHint("tandem node list")
	case !target:
		why := "it is the only full node"
		if len(others) > 0 {
			why = strings.Join(others, ", ")
		}
		return problem.New(http.StatusConflict, client.CodeConflict, "node %s cannot drain: no other node can take its calls (%s)", id, why).
			WithHint("start another node that can take the calls, or let a drained node take calls again: tandem node undrain NODE")
	}
	return nil
}

type deleteNode struct {
	OneNode
	Keyed
	Force bool `query:"force" doc:"Remove the node even if fewer than three voters remain"`
}

// removeNode removes a node from the Raft configuration, and then from the member list in the replicated state.
func (s *server) removeNode(ctx context.Context, in *deleteNode) (*object[client.Done], error) {
	var awaited bool
	if s.cfg.State.View(func(st *fsm.State) { awaited = slices.Contains(st.Members.Awaited(), core.NodeID(in.ID)) }); awaited {
		return s.commitAndConfirm(ctx, in.Key, &members.RemoveMember{Node: core.NodeID(in.ID)}) // Raft has never known it
	}
	found, err := s.findNode(in.ID)
	if err != nil {
		return nil, err
	}
	switch n := found.Body; {
	case n.Up:
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "node %s is up", in.ID).
			WithHint("drain the node, stop its process, and then remove it: tandem node drain %s", in.ID)
	case n.Calls > 0:
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "node %s still owns %d calls that no other node could take over", in.ID, n.Calls).
			WithHint("start a regular node (not a witness) to take over the calls")
	}
	if err := s.cfg.Operator.Remove(ctx, in.ID, in.Force); err != nil && !strings.Contains(err.Error(), "not a member") {
		return nil, s.operated(err)
	}
	return s.commitAndConfirm(ctx, in.Key, &members.RemoveMember{Node: core.NodeID(in.ID)})
}

func (s *server) admitNode(ctx context.Context, in *undrainNode) (*object[client.Done], error) {
	return s.commitAndConfirm(ctx, in.Key, &members.AdmitMember{Node: core.NodeID(in.ID)})
}

// operated converts the error of a cluster operation, such as removing a node, to an API error response.
func (s *server) operated(err error) error {
	if strings.Contains(err.Error(), cluster.ErrNoSuccessor.Error()) { // only the text survives an RPC to the leader
		return problem.New(http.StatusConflict, client.CodeConflict, "the leadership was not transferred: %v", err).
			WithHint("the new leader must be up, have the whole log, and be neither a witness nor draining; check the other nodes")
	}
	if !errors.Is(err, cluster.ErrQuorum) && !strings.Contains(err.Error(), cluster.ErrQuorum.Error()) {
		return s.unavailable(err)
	}
	return problem.New(http.StatusConflict, client.CodeConflict, "%v", err).
		WithHint("first add a new node and wait about 15 s until it has joined as a voting node; or force the removal, " +
			"which leaves fewer than three voting nodes (--yes)")
}

func (s *server) transferLeadership(ctx context.Context, _ *struct{}) (*object[client.Status], error) {
	if err := s.cfg.Operator.Transfer(ctx); err != nil {
		return nil, s.operated(err)
	}
	return s.status(ctx, &Reading{})
}

// compareStates makes all nodes hash their state, and returns the log index at which the hashes can be compared.
func (s *server) compareStates(ctx context.Context, in *Keyed) (*object[client.Done], error) {
	return s.commitAndConfirm(ctx, in.Key, &fsm.Compare{})
}
