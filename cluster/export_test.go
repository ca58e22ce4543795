package cluster

import (
	"context"
	"log/slog"
	"net"

	"github.com/hashicorp/raft"
)

// This file exports internals for the tests. Tests that run a whole cluster are in an external package, and use the
// simulator in package chaos/sim.
const (
	Classes          = classes
	MaxEntryCommands = maxEntryCommands
	SlewDivisor      = slewDivisor
)

// Leads reports whether this node is the leader and is ready to order commands.
func (c *Cluster) Leads() bool {
	_, ok := c.sequencer.leads()
	return ok
}

// VerifyLeader asks a majority whether this node still leads.
func (c *Cluster) VerifyLeader() error {
	defer c.link.gate.SuspendDelay()()
	return c.raft.VerifyLeader().Error()
}

// TransferTo hands leadership to one node, however fit it is.
func (c *Cluster) TransferTo(id string) error {
	return c.transferTo(context.Background(), raft.ServerID(id))
}

// Transport returns Raft's transport, and the header for requests from this node.
func (c *Cluster) Transport() (raft.Transport, raft.RPCHeader) { return c.link, c.link.header() }

// SendHint sends a node a commit hint for the leader's newest entry.
func (c *Cluster) SendHint(id string) {
	c.link.sendHint(id, committed{c.raft.CurrentTerm(), c.raft.CommitIndex()})
}

// SendSnapshot sends a node the leader's newest snapshot.
func (c *Cluster) SendSnapshot(id string) error {
	list, err := c.snapshots.List()
	if err != nil {
		return err
	}
	m, in, err := c.snapshots.Open(list[0].ID)
	if err != nil {
		return err
	}
	defer in.Close()
	return c.link.InstallSnapshot(raft.ServerID(id), "", &raft.InstallSnapshotRequest{
		RPCHeader: c.link.header(), SnapshotVersion: m.Version, Term: c.raft.CurrentTerm(), LastLogIndex: m.Index, LastLogTerm: m.Term,
		Size: m.Size, Configuration: raft.EncodeConfiguration(m.Configuration), ConfigurationIndex: m.ConfigurationIndex,
	}, &raft.InstallSnapshotResponse{}, in)
}

// RPC is an RPC endpoint without a cluster.
type RPC struct {
	rpc      *rpc
	listener net.Listener
}

// ServeRPC starts an RPC endpoint in generation 1.
func ServeRPC(node, cluster string, n Network, handlers map[string]Handler) (*RPC, error) {
	l, err := n.Listen(ProtoRPC)
	if err != nil {
		return nil, err
	}
	r := newRPC(hello{node: node, cluster: cluster, generation: 1}, n, slog.New(slog.DiscardHandler))
	for name, h := range handlers {
		r.handle(name, Full, h)
	}
	r.start(l)
	return &RPC{r, l}, nil
}

// Close stops the endpoint and waits for its goroutines.
func (r *RPC) Close() { r.rpc.close(r.listener) }

// Call runs an RPC on the node at addr.
func (r *RPC) Call(ctx context.Context, addr, name string, req []byte) ([]byte, error) {
	return r.rpc.call(ctx, addr, name, req)
}

// Dial opens a connection without sending the hello frame.
func (r *RPC) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return r.rpc.network.Dial(ctx, addr, ProtoRPC)
}

// Intercept replaces the network on which later connections are dialled.
func (r *RPC) Intercept(wrap func(Network) Network) { r.rpc.network = wrap(r.rpc.network) }

// Impersonate changes the cluster and generation that later connections claim.
func (r *RPC) Impersonate(cluster string, generation uint32) {
	r.rpc.self.cluster, r.rpc.self.generation = cluster, generation
}

// Judge sets the function that returns the access level of callers. It must be called before the first request.
func (r *RPC) Judge(accessLevel func(node string) AccessLevel) { r.rpc.accessLevel = accessLevel }

// HangUp closes the connections that this end serves.
func (r *RPC) HangUp() {
	r.rpc.mu.Lock()
	defer r.rpc.mu.Unlock()
	for conn := range r.rpc.serving {
		conn.Close()
	}
}

// HelloFrame is the first frame of a connection.
func HelloFrame(node, cluster string, generation uint32) []byte {
	return appendFrame(nil, (&hello{node: node, cluster: cluster, generation: generation}).code)
}

// EncodeEnvelope encodes a command as it is stored in an entry.
func EncodeEnvelope(e Envelope) []byte { return appendEnvelope(nil, e) }

// DecodeEntry decodes a compressed entry.
func DecodeEntry(b []byte) (int64, []Envelope, error) { return new(entryDecoder).decode(b) }

// CheckFuture runs the check that Open makes on Raft's futures.
func CheckFuture(f raft.Future) error { return make(raftEnd).attach(f) }

// WantSnapshot asks for a snapshot as soon as possible, as a node does when it finds that its snapshot is damaged.
func (c *Cluster) WantSnapshot() { c.snapshots.want() }
