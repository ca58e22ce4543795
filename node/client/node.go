package client

import "context"

// Node is a cluster member as the state machine sees it, including what it owns and whether it is being drained.
type Node struct {
	Node        string           `json:"node" doc:"Name of the node"`
	Up          bool             `json:"up" doc:"True if the cluster has not declared the node dead, so that it can handle calls"`
	Since       Time             `json:"since,omitzero" doc:"When the node came up or went down"`
	Witness     bool             `json:"witness,omitempty" doc:"True if the node votes and stores data, but takes no calls"`
	Voter       bool             `json:"voter" doc:"True if the node votes in elections and grants leases. Non-voters carry calls too"`
	Zone        string           `json:"zone,omitempty" doc:"Room, rack or availability zone in the node's configuration"`
	Incarnation uint64           `json:"incarnation" doc:"Increases each time the node restarts or rejoins"`
	Version     string           `json:"version,omitempty" doc:"Software version of the node"`
	Level       uint16           `json:"level" doc:"Highest feature level that the node supports"`
	Calls       int              `json:"calls" doc:"Number of calls that the node handles"`
	Addresses   []ServiceAddress `json:"addresses" nullable:"false" doc:"Service addresses that the node serves"`
	Draining    bool             `json:"draining" doc:"True if the node takes no new calls and is moving its calls and addresses to other nodes"`
	DrainBy     string           `json:"drain_by,omitempty" doc:"Token or user that requested the drain"`
	DrainReason string           `json:"drain_reason,omitempty" doc:"Reason that was given for the drain"`
	Drained     bool             `json:"drained" doc:"True if the node is draining and has nothing left to move"`
}

// ServiceAddress is an IP address that is used in Contact headers and SDP. It moves to another node when its owner
// dies.
type ServiceAddress struct {
	IP     string `json:"ip" doc:"The IP address"`
	Public string `json:"public,omitempty" doc:"Public address that is used in Contact headers and SDP instead"`
	Move   string `json:"move" enum:"bind,netlink,bgp,aws,hetzner,hook,reinvite" doc:"How the address moves to another node"`
	Home   string `json:"home,omitempty" doc:"Node whose configuration lists the address"`
	Owner  string `json:"owner,omitempty" doc:"Node that serves the address; absent if no node does"`
	Epoch  uint64 `json:"epoch" doc:"Increases each time the address moves to another node"`
	Since  Time   `json:"since,omitzero" doc:"When the current node began to serve the address"`
}

// DrainRequest gives the reason for draining a node.
type DrainRequest struct {
	Reason     string `json:"reason,omitempty" maxLength:"200" doc:"Reason for the drain, shown to other operators"`
	Persistent bool   `json:"persistent,omitempty" doc:"Keep the node drained after it restarts, until it is undrained. Upgrades use this to verify the node first"`
}

// Nodes returns all members in order of their names.
func (c Cluster) Nodes(ctx context.Context) (List[Node], error) {
	return fetch[Node](ctx, c, "/nodes", Page{}.values())
}

// Node returns one member.
func (c Cluster) Node(ctx context.Context, name string) (n Node, r Receipt, err error) {
	r, err = c.get(ctx, path("nodes", name), nil, &n)
	return n, r, err
}

// ServiceAddresses returns all service addresses of the cluster with their owners.
func (c Cluster) ServiceAddresses(ctx context.Context) (List[ServiceAddress], error) {
	return fetch[ServiceAddress](ctx, c, "/addresses", Page{}.values())
}

// Drain starts draining a node: the node rejects new calls and hands its calls and addresses over to other nodes. Drain
// returns before the hand-over is complete.
func (c Cluster) Drain(ctx context.Context, name string, d DrainRequest) (n Node, r Receipt, err error) {
	r, err = c.post(ctx, path("nodes", name, "drain"), NewKey(), d, &n)
	return n, r, err
}

// Undrain lets a node take calls again.
func (c Cluster) Undrain(ctx context.Context, name string) (n Node, r Receipt, err error) {
	r, err = c.post(ctx, path("nodes", name, "undrain"), NewKey(), nil, &n)
	return n, r, err
}

// RemoveNode permanently removes a node from the cluster. The node must be down and own nothing. A removal that leaves
// fewer than three voters requires force.
func (c Cluster) RemoveNode(ctx context.Context, name string, force bool) (d Done, r Receipt, err error) {
	q := Page{}.values()
	if force {
		q.set("force", "true")
	}
	r, err = c.remove(ctx, path("nodes", name), q.Values, &d)
	return d, r, err
}

// AdmitNode allows a removed node to rejoin the cluster with its existing certificate.
func (c Cluster) AdmitNode(ctx context.Context, name string) (d Done, r Receipt, err error) {
	r, err = c.post(ctx, path("nodes", name, "admit"), NewKey(), nil, &d)
	return d, r, err
}

// TransferLeadership makes another voter the Raft leader.
func (c Cluster) TransferLeadership(ctx context.Context) (s Status, r Receipt, err error) {
	r, err = c.post(ctx, "/raft/transfer", "", nil, &s)
	return s, r, err
}

// CompareStates makes all nodes hash their state at the same log index. The result's Index field holds that index. Use
// [Client.Checkpoints] to read the hashes.
func (c Cluster) CompareStates(ctx context.Context) (d Done, err error) {
	_, err = c.post(ctx, "/raft/compare", NewKey(), nil, &d)
	return d, err
}

// Clock compares the cluster's time with the clocks of its hosts.
type Clock struct {
	Cluster Time `json:"cluster" doc:"The time that CDRs, prices and expiry dates use"`
	Hosts   Time `json:"hosts" doc:"The median of the hosts' clocks"`
	Agreed  bool `json:"agreed" doc:"Whether the clocks of most hosts are within 2 s of the median"`
}

// ClockSetting holds the current time as confirmed by the operator.
type ClockSetting struct {
	Now Time `json:"now" doc:"The current time on your own clock; it must be within 5 minutes of the hosts' clocks"`
}

// Clock returns the cluster's time and the hosts' time.
func (c Cluster) Clock(ctx context.Context) (k Clock, r Receipt, err error) {
	r, err = c.get(ctx, "/clock", nil, &k)
	return k, r, err
}

// AdvanceClock moves the cluster's time forward to match the hosts' clocks. The argument now is the current time as
// confirmed by the operator, and the hosts' clocks must be within 5 minutes of it. The change cannot be undone.
func (c Cluster) AdvanceClock(ctx context.Context, now Time) (d Done, r Receipt, err error) {
	r, err = c.put(ctx, "/clock", ClockSetting{Now: now}, &d)
	return d, r, err
}

// HomeSetting names the new home node of a service address.
type HomeSetting struct {
	Node string `json:"node" minLength:"1" maxLength:"64" doc:"Node that becomes the home of the address"`
}

// RehomeAddress makes a node the home node of a service address, which is the node that normally owns the address. The
// address must not be in the configuration of any running node.
func (c Cluster) RehomeAddress(ctx context.Context, ip, node string) (d Done, r Receipt, err error) {
	r, err = c.put(ctx, path("addresses", ip, "home"), HomeSetting{Node: node}, &d)
	return d, r, err
}

// RetireAddress removes a service address that carries no calls and that no running node has in its configuration.
func (c Cluster) RetireAddress(ctx context.Context, ip string) (d Done, r Receipt, err error) {
	r, err = c.remove(ctx, path("addresses", ip), nil, &d)
	return d, r, err
}
