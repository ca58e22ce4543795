package client

import (
	"context"
	"strconv"

	"tandem/billing"
)

// The health states of a cluster.
const (
	Healthy  = "healthy"   // all voters are up and caught up, and no alarm is critical
	Degraded = "degraded"  // something is wrong, but the cluster keeps working
	NoQuorum = "no-quorum" // nothing can be committed
)

// CertificateExpiry gives the expiry time of a certificate.
type CertificateExpiry struct {
	Name string `json:"name" doc:"Purpose of the certificate: sip, trunk ID, acme ID, cluster ca or cluster node"`
	Ends Time   `json:"ends" doc:"When the certificate expires"`
}

// Status is a one-screen summary of the cluster, as the queried node sees it.
type Status struct {
	Cluster     string       `json:"cluster" doc:"Identifier of the cluster"`
	Node        string       `json:"node" doc:"Node that sent this response"`
	Version     string       `json:"version" doc:"Software version of the responding node"`
	Format      string       `json:"format,omitempty" doc:"Name of the data format of the feature level in force"`
	Health      string       `json:"health" enum:"healthy,degraded,no-quorum" doc:"degraded means that a voter is down or behind, or that there is a critical problem. no-quorum means that no changes are possible"`
	Survives    int          `json:"survives" doc:"How many more voters may fail"`
	Leader      string       `json:"leader,omitempty" doc:"Name of the Raft leader, if there is one"`
	Term        uint64       `json:"term" doc:"Current Raft term"`
	Commit      uint64       `json:"commit" doc:"Highest log index that the responding node knows to be committed"`
	Applied     uint64       `json:"applied" doc:"Highest log index that the responding node has applied"`
	At          Time         `json:"at" doc:"The cluster's current time"`
	Level       uint16       `json:"level" doc:"Feature level in force"`
	Voters      int          `json:"voters" doc:"Number of nodes that vote in Raft"`
	VotersUp    int          `json:"voters_up" doc:"Number of voters that are reachable"`
	InStep      int          `json:"in_step" doc:"Number of voters that are up and have caught up with the leader"`
	NonVoters   int          `json:"non_voters" doc:"Number of nodes that carry calls without voting"`
	NonVotersUp int          `json:"non_voters_up" doc:"Number of non-voters that are up"`
	Calls       int          `json:"calls" doc:"Live calls of the whole cluster, on nodes that are up"`
	Waiting     int          `json:"waiting,omitempty" doc:"Live calls of nodes that are down, which no node could take over yet"`
	Accounts    int          `json:"accounts" doc:"Number of accounts"`
	Gateways    int          `json:"gateways" doc:"Number of mapping and routing gateways"`
	Tables      int          `json:"rate_tables" doc:"Number of rate tables"`
	Blocked     int          `json:"blocked" doc:"Number of entries in the dynamic blacklist"`
	CDRs        uint64       `json:"cdrs" doc:"Number of CDRs written since the cluster was created"`
	Transfers   uint64       `json:"transfers" doc:"Number of ledger transfers written since the cluster was created"`
	Ready       bool         `json:"ready" doc:"True if the responding node takes calls"`
	NotReady    string       `json:"not_ready,omitempty" doc:"Why the responding node does not take calls"`
	Relay       Relay        `json:"rtp_relay,omitzero" doc:"Where the responding node relays RTP. Absent for a witness."`
	Backup      BackupStatus `json:"backup,omitzero" doc:"The continuous backup. Absent if there is none."`

	PossibleLevel uint16 `json:"possible_level,omitempty" doc:"Highest feature level that all nodes support. If it is above level, an upgrade is unfinished"`

	Alarms       []Alarm             `json:"alarms" nullable:"false" doc:"Current problems, most severe first"`
	Certificates []CertificateExpiry `json:"certificates,omitempty" nullable:"false" doc:"Certificates that the responding node presents or trusts"`
	Down         []string            `json:"down,omitempty" nullable:"false" doc:"Nodes that have been declared dead"`
	Draining     []Node              `json:"draining,omitempty" nullable:"false" doc:"Nodes that are being drained"`
	Away         []ServiceAddress    `json:"away,omitempty" nullable:"false" doc:"Service addresses that are not on their home node"`
	Game         *Game               `json:"game,omitempty" doc:"Faults that are currently being injected"`
	Zones        []Zone              `json:"zones,omitempty" nullable:"false" doc:"Nodes and voters by zone; absent if no node has a zone"`
}

// Zone counts the nodes in one room, rack or availability zone.
type Zone struct {
	Zone   string `json:"zone" doc:"Name of the zone; empty for the nodes that have no zone"`
	Nodes  int    `json:"nodes" doc:"Number of nodes in the zone"`
	Up     int    `json:"up" doc:"Number of nodes that are up"`
	Voters int    `json:"voters" doc:"Number of voters in the zone"`
}

// LedgerSum holds the totals of all ledger accounts in one currency.
type LedgerSum struct {
	Currency  string         `json:"currency" doc:"Currency of the amounts, such as USD"`
	Customers billing.Amount `json:"customers" doc:"Total balance of the provider's own customers, excluding the customers of resellers"`
	Carriers  billing.Amount `json:"carriers" doc:"Total amount owed to carriers"`
	House     billing.Amount `json:"house" doc:"Total of the provider's own books: cash, revenue, cost and loss"`
	Reserved  billing.Amount `json:"reserved" doc:"Amount reserved for live calls"`
	Sum       billing.Amount `json:"sum" doc:"Sum of all books, including those of resellers; always zero"`
}

// Member describes a node, combining its liveness according to the gossip protocol with its record in the replicated
// state.
type Member struct {
	Node        string   `json:"node" doc:"Name of the node"`
	Address     string   `json:"address,omitempty" doc:"Address and port at which other nodes reach the node"`
	State       string   `json:"state" enum:"alive,dead,unknown" doc:"State of the node according to the gossip protocol"`
	Since       Time     `json:"since,omitzero" doc:"When the node entered this state"`
	Role        string   `json:"role,omitempty" enum:"leader,voter,non-voter" doc:"The node's role in Raft"`
	Witness     bool     `json:"witness,omitempty" doc:"True if the node votes and stores data, but takes no calls"`
	Zone        string   `json:"zone,omitempty" doc:"Room, rack or availability zone in the node's configuration"`
	Up          bool     `json:"up" doc:"True if the cluster has not declared the node dead, so that it can handle calls"`
	Draining    bool     `json:"draining,omitempty" doc:"True if the node takes no new calls, because it is draining or drained"`
	Incarnation uint64   `json:"incarnation,omitempty" doc:"Increases each time the node restarts or rejoins"`
	Version     string   `json:"version,omitempty" doc:"Software version of the node"`
	Level       uint16   `json:"level,omitempty" doc:"Highest feature level that the node supports"`
	Calls       int      `json:"calls" doc:"Number of calls that the node handles"`
	Services    []string `json:"services,omitempty" nullable:"false" doc:"Service addresses that the node serves"`
}

// Peer is a node in the Raft configuration, as the queried node sees it.
type Peer struct {
	Node        string  `json:"node" doc:"Name of the node"`
	Address     string  `json:"address" doc:"Address and port at which other nodes reach the peer"`
	State       string  `json:"state" enum:"leader,follower,silent,unknown" doc:"unknown means that neither the peer nor the responding node votes. They exchange no status, so the remaining fields are empty"`
	Voter       bool    `json:"voter" doc:"True if the peer votes in elections"`
	LastContact Seconds `json:"last_contact" doc:"Time since the peer last responded; negative if it never has"`
	Commit      uint64  `json:"commit" doc:"Highest log index that the peer knows to be committed"`
	Applied     uint64  `json:"applied" doc:"Highest log index that the peer has applied"`
	LastLog     uint64  `json:"last_log" doc:"Index of the last entry in the peer's log"`
	Lag         uint64  `json:"lag" doc:"Number of log entries by which the peer is behind the responding node's commit index"`
	Snapshot    uint64  `json:"snapshot" doc:"Log index of the peer's latest snapshot"`
	WallOffset  Seconds `json:"wall_offset" doc:"The peer's clock minus the responding node's clock"`
	DiskStalled Seconds `json:"disk_stalled,omitzero" doc:"How long a write to the peer's log has been blocked"`
}

// Checkpoint is the hash of the queried node's state immediately after it applied a log entry. All nodes should have
// the same hash at the same index.
type Checkpoint struct {
	Index uint64 `json:"index" doc:"Log index after which the state was hashed"`
	Hash  string `json:"hash" doc:"Hash of the state, in hexadecimal"`
}

// Status returns a summary of the cluster.
func (c *Client) Status(ctx context.Context) (s Status, r Receipt, err error) {
	r, err = c.get(ctx, "/status", nil, &s)
	return s, r, err
}

// Cluster holds the operations on nodes, service addresses and Raft.
type Cluster struct{ *conn }

// Cluster returns the operations on nodes, service addresses and Raft.
func (c *Client) Cluster() Cluster { return Cluster{&c.conn} }

// LedgerSums returns the totals of all ledger accounts for each currency.
func (c Cluster) LedgerSums(ctx context.Context) (List[LedgerSum], error) {
	return fetch[LedgerSum](ctx, c, "/ledger", Page{}.values())
}

// Members returns all nodes in order of their names.
func (c Cluster) Members(ctx context.Context) (List[Member], error) {
	return fetch[Member](ctx, c, "/members", Page{}.values())
}

// Peers returns the nodes in the Raft configuration.
func (c Cluster) Peers(ctx context.Context) (List[Peer], error) {
	return fetch[Peer](ctx, c, "/raft/peers", Page{}.values())
}

// Checkpoints returns the state hashes of the queried node, newest first.
func (c Cluster) Checkpoints(ctx context.Context) (List[Checkpoint], error) {
	return fetch[Checkpoint](ctx, c, "/raft/hashes", Page{}.values())
}

func formatUint(n uint64) string { return strconv.FormatUint(n, 10) }

// Election is a change of leader, as observed by one node.
type Election struct {
	At     Time    `json:"at" doc:"When the node learned of the new leader"`
	Term   uint64  `json:"term" doc:"Raft term of the new leader"`
	Leader string  `json:"leader" doc:"Name of the new leader"`
	Gap    Seconds `json:"gap" doc:"How long the node was without a leader before this election"`
}

// Elections returns the elections that the queried node has observed since it started, newest first.
func (c Cluster) Elections(ctx context.Context) (List[Election], error) {
	return fetch[Election](ctx, c, "/raft/elections", Page{}.values())
}
