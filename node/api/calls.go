package api

import (
	"context"
	"encoding/hex"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s *server) addCalls(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("calls", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodGet, "/calls", "list-calls", "List live calls"), s.calls)
	openapi.Register(api, op(http.MethodGet, "/calls/search", "search-calls", "Search live calls, oldest first"), s.searchCalls)
	openapi.Register(api, op(http.MethodGet, "/calls/{id}", "get-call", "Show a live call"), s.call)
	openapi.Register(api, op(http.MethodDelete, "/calls/{id}", "end-call",
		"Hang up a live call", client.RoleOperator, client.RoleBilling), s.endCall)
	s.addCallControl(api)
	s.addSounds(api)
}

type listCalls struct {
	Paging
	Account string `query:"account" maxLength:"64"`
	Gateway string `query:"gateway" maxLength:"64" doc:"Only calls through this mapping or routing gateway"`
	Node    string `query:"node" maxLength:"64" doc:"Only calls handled by this node"`
	Number  string `query:"number" maxLength:"63" doc:"Only calls with this caller or callee, after normalization"`
	State   string `query:"state" enum:"starting,ringing,answered"`
}

func (s *server) calls(ctx context.Context, in *listCalls) (*page[client.Call], error) {
	if err := readNumber("query.number", &in.Number, number.ParseKeys); err != nil {
		return nil, err
	}
	var after core.CallID
	copy(after[:], pageKey(ctx))
	var items []client.Call
	var index uint64
	next := ""
	s.cfg.State.View(func(st *fsm.State) {
		records := st.Calls.List(calls.CallFilter{Account: in.Account, Owner: core.NodeID(in.Node), Number: in.Number}, after, in.Limit)
		index = st.Index()
		if len(records) == in.Limit {
			next = string(records[len(records)-1].ID[:])
		}
		for i := range records {
			c := &records[i]
			if (in.Gateway == "" || c.MappingGateway == in.Gateway || view.RoutingGateway(c) == in.Gateway) &&
				(in.State == "" || c.State.String() == in.State) {
				items = append(items, view.Call(st, c))
			}
		}
	})
	return listed(ctx, items, next, index), nil
}

// OneCall holds the call ID from a URL path.
type OneCall struct {
	ID string `path:"id" pattern:"^[0-9a-f]{32}$" patternDescription:"a call's id"`
}

// KeyedCall is a request to change a call, with an idempotency key that makes retries safe.
type KeyedCall struct {
	OneCall
	Keyed
}

type getCall struct {
	OneCall
	Reading
}

func (c *OneCall) id() (id core.CallID) {
	_, _ = hex.Decode(id[:], []byte(c.ID)) // the schema has already validated the ID
	return id
}

func (s *server) call(ctx context.Context, in *getCall) (*object[client.Call], error) {
	var out *object[client.Call]
	var p *problem.Error
	s.cfg.State.View(func(st *fsm.State) {
		if c, ok := st.Calls.Call(in.id()); ok {
			out = &object[client.Call]{Index: st.Index(), Body: view.Call(st, &c)}
			return
		}
		p = goneCall(st, &in.OneCall)
	})
	if p != nil {
		return nil, p
	}
	if s.cfg.MediaStats != nil {
		if sides, err := s.cfg.MediaStats(ctx, core.NodeID(out.Body.Node), in.id()); err == nil {
			out.Body.MediaA, out.Body.MediaB = view.Media(sides[0]), view.Media(sides[1])
		}
	}
	return out, nil
}

// goneCall returns the error for a call that is not live, which tells the user where to look for the call.
func goneCall(st *fsm.State, in *OneCall) *problem.Error {
	p := problem.NotFound("live call %s", in.ID)
	if seq, ok := st.Calls.Ended(in.id()); ok && seq != 0 {
		return p.WithHint("the call has ended, so look at its CDR: tandem cdr show %d", st.Serials().CDR(seq))
	}
	return p.WithHint("if the call has ended, search the CDRs: tandem cdr search")
}

// endCall commits the end of a call, and works on any node. The node that owns the call is then notified and hangs up
// both legs.
func (s *server) endCall(ctx context.Context, in *KeyedCall) (*object[client.Ended], error) {
	var epoch core.Epoch
	var owner core.NodeID
	var p *problem.Error
	s.cfg.State.View(func(st *fsm.State) {
		c, ok := st.Calls.Call(in.id())
		epoch, owner = c.Epoch, c.Owner
		if !ok {
			p = goneCall(st, &in.OneCall)
		}
	})
	if p != nil && in.Key == "" {
		return nil, p
	}
	var sides [2]calls.MediaStats
	if p == nil && s.cfg.MediaStats != nil {
		sides, _ = s.cfg.MediaStats(ctx, owner, in.id()) // if the owner does not respond, the CDR's audio is unknown
	}
	// A retried request is recognized by its hash. The hash covers only the call ID, because the call may end or move
	// to another node between retries.
	r, err := s.commitAs(ctx, in.Key, fsm.Change{Request: core.Hash(in.id())}, &calls.EndCall{
		Call: in.id(), Epoch: epoch, How: calls.EndDecision, Reason: core.EndOperator, By: core.ByServer,
		SIPStatus: http.StatusServiceUnavailable, Q850: q850Normal, MediaA: sides[0], MediaB: sides[1],
	})
	if p != nil && (r.Code == core.CallEnded || r.Code == core.UnknownCall) {
		return nil, p
	}
	if err != nil {
		return nil, err
	}
	var serials core.Serials
	s.cfg.State.View(func(st *fsm.State) { serials = st.Serials() })
	return &object[client.Ended]{Index: r.Index, Body: client.Ended{
		Call: in.ID, CDR: serials.CDR(r.CDR), Fee: r.Fee, Index: r.Index, At: view.Time(r.At),
	}}, nil
}

// q850Normal is "normal, unspecified" (Q.850).
const q850Normal = 31

// isParty reports whether an account is the customer, the carrier or a reseller of a call.
func isParty(c *calls.Call, account string) bool {
	k := view.Dialled(c)
	return c.Account == account || k != nil && k.Carrier == account ||
		slices.ContainsFunc(c.Resellers, func(h billing.Share) bool { return h.Account == account })
}
