package client

import "context"

// Node is a cluster member as the state machine sees it, including what it owns and whether it is being drained.
type Node struct {
	Node        string           `json:"node"`
	Up          bool             `json:"up" doc:"Has not been declared dead: may own calls"`
	Since       Time             `json:"since,omitzero" doc:"Of up"`
	Witness     bool             `json:"witness,omitempty" doc:"Votes and stores, takes no calls"`
	Incarnation uint64           `json:"incarnation" doc:"Counts its lives"`
	Version     string           `json:"version,omitempty"`
	Level       uint16           `json:"level" doc:"Newest feature level that it can apply"`
	Calls       int              `json:"calls" doc:"That it owns"`
	Addresses   []ServiceAddress `json:"addresses" nullable:"false" doc:"That it owns"`
	Draining    bool             `json:"draining" doc:"Gets nothing new and gives away what it has"`
	DrainBy     string           `json:"drain_by,omitempty" doc:"Name of the token that asked for it"`
	DrainReason string           `json:"drain_reason,omitempty"`
	Drained     bool             `json:"drained" doc:"Draining, and owns nothing any more that another node could have"`
}

// ServiceAddress is an IP address that is used in Contact headers and SDP. It moves to another node when its owner
// dies.
type ServiceAddress struct {
	IP     string `json:"ip"`
	Public string `json:"public,omitempty" doc:"What Contacts and SDP carry instead"`
	Move   string `json:"move" enum:"bind,netlink,hook,reinvite" doc:"How it comes to another node"`
	Home   string `json:"home,omitempty" doc:"Node that has it configured"`
	Owner  string `json:"owner,omitempty" doc:"Node that serves it; none: nobody"`
	Epoch  uint64 `json:"epoch" doc:"Counts its owners"`
	Since  Time   `json:"since,omitzero" doc:"Of this owner"`
}

// DrainRequest gives the reason for draining a node.
type DrainRequest struct {
	Reason string `json:"reason,omitempty" maxLength:"200" doc:"Shown to other operators"`
}

// Nodes returns all members in order of their names.
func (c *Client) Nodes(ctx context.Context) (List[Node], error) {
	return fetch[Node](ctx, c, "/nodes", Page{}.values())
}

// Node returns one member.
func (c *Client) Node(ctx context.Context, name string) (n Node, r Receipt, err error) {
	r, err = c.get(ctx, path("nodes", name), nil, &n)
	return n, r, err
}

// ServiceAddresses returns all service addresses of the cluster with their owners.
func (c *Client) ServiceAddresses(ctx context.Context) (List[ServiceAddress], error) {
	return fetch[ServiceAddress](ctx, c, "/addresses", Page{}.values())
}

// Drain starts draining a node: the node rejects new calls and hands its calls and addresses over to other nodes. Drain
// returns before the hand-over is complete.
func (c *Client) Drain(ctx context.Context, name string, d DrainRequest) (n Node, r Receipt, err error) {
	r, err = c.post(ctx, path("nodes", name, "drain"), NewKey(), d, &n)
	return n, r, err
}

// Undrain lets a node take calls again.
func (c *Client) Undrain(ctx context.Context, name string) (n Node, r Receipt, err error) {
	r, err = c.post(ctx, path("nodes", name, "undrain"), NewKey(), nil, &n)
	return n, r, err
}

// RemoveNode permanently removes a node from the cluster. The node must be down and own nothing. A removal that leaves
// fewer than three voters requires force.
func (c *Client) RemoveNode(ctx context.Context, name string, force bool) (d Done, r Receipt, err error) {
	q := Page{}.values()
	if force {
		q.set("force", "true")
	}
	r, err = c.remove(ctx, path("nodes", name), q.Values, &d)
	return d, r, err
}

// AdmitNode allows a removed node to rejoin the cluster with its existing certificate.
func (c *Client) AdmitNode(ctx context.Context, name string) (d Done, r Receipt, err error) {
	r, err = c.post(ctx, path("nodes", name, "admit"), NewKey(), nil, &d)
	return d, r, err
}

// TransferLeadership makes another voter the Raft leader.
func (c *Client) TransferLeadership(ctx context.Context) (s Status, r Receipt, err error) {
	r, err = c.post(ctx, "/raft/transfer", "", nil, &s)
	return s, r, err
}

// RaiseLevel activates a feature level. The level cannot be lowered again.
func (c *Client) RaiseLevel(ctx context.Context, level uint16) (d Done, r Receipt, err error) {
	r, err = c.put(ctx, "/level", LevelSetting{Level: level}, &d)
	return d, r, err
}

// LevelSetting holds the active feature level.
type LevelSetting struct {
	Level uint16 `json:"level" minimum:"1"`
}

// CompareStates makes all nodes hash their state at the same log index, which it returns in d.Index. Use
// [Client.Checkpoints] to read the hashes.
func (c *Client) CompareStates(ctx context.Context) (d Done, err error) {
	_, err = c.post(ctx, "/raft/compare", NewKey(), nil, &d)
	return d, err
}
