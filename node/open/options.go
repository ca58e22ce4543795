package open

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/cluster/outbox"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/media"
	"tandem/media/kernel"
	"tandem/node/api"
	"tandem/node/api/panel"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/data/trace"
	"tandem/node/edge/health"
	"tandem/node/failover/address"
	"tandem/node/failover/listener"
	"tandem/node/host/certs"
	"tandem/node/host/faults"
	"tandem/node/monitor/checks"
	"tandem/node/office/sink"
	"tandem/sip/auth"
)

// Options holds the settings and resources of a node. The caller opens the resources.
type Options struct {
	// ContainPanics limits a panic to the work in which it happens, and raises an alarm. node.Open sets it. Without it, a
	// panic crashes the process and so fails a test.
	ContainPanics bool
	// Cluster configures this node's cluster membership. Leave its fields Machine, Checkpoints and Notify unset,
	// because the node sets them.
	Cluster cluster.Config
	// Secret is the cluster's original key, of at least 32 bytes. It is the same on all nodes and never changes,
	// because call identifiers and state hashes are keyed with it.
	Secret []byte
	// Keys are the cluster's encryption keys, each of at least 32 bytes. The first key encrypts secrets and backups,
	// and any of the keys can decrypt them. If Keys is empty, Secret is used.
	Keys    [][]byte
	Version string // version of the build, shown to operators
	Console string // URL of this node's console, for links in alarm messages
	Manual  api.Manual
	Zone    string
	Witness bool
	// Features lets a test run the node as a later version of the program.
	Features fsm.Features

	CDRs *cdr.Store
	// SegmentRows is the number of rows in a full segment of the history. Only tests change it from 0, the default.
	SegmentRows uint64
	// Recordings is the directory for the recordings of calls. If it is empty, none are stored.
	Recordings string
	// Outbox configures the durable queue of settlements; the node fills in Proposer, LogTime, Done and Logger. A
	// witness needs no outbox.
	Outbox outbox.Config

	Network listener.Network
	// Addresses are the service addresses that this node normally serves. It also serves the addresses of other nodes
	// when those nodes cannot.
	Addresses []Address
	// Dial connects to mail servers, webhooks, ACME servers, and the sinks and lookup servers that use HTTP. If it is
	// nil, the host's network is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Names resolves the host names of gateways. If it is nil, host names are not resolved.
	Names health.Lookup
	// Moving configures how service addresses are moved to this host. Leave its fields Leased, Alarm and Logger unset,
	// because the node sets them.
	Moving      address.Config
	SIP         SIP
	H323Port    uint16 // TCP port for H.323 calls; 0 means 1720
	Media       media.PortRange
	Transcoding *media.Budget  // nil: no limit
	Denied      []netip.Prefix // networks that media is never sent to, in addition to the relay's own rules
	Trusted     []netip.Prefix // networks whose rejected requests get a response instead of silence

	// Kernel relays RTP in the kernel. If it is nil, RTP is relayed in user space.
	Kernel *kernel.Relay
	// Relay tells operators whether RTP is relayed in the kernel or in user space. It is the zero value on a witness
	// node and in simulations.
	Relay client.Relay

	// Faults injects faults for chaos tests. It is set only on staging clusters. Nil disables fault injection.
	Faults *faults.Faults

	// DiskSpace reports the free space on the data directory's file system. If it is nil, the free space is unknown.
	DiskSpace checks.DiskSpace
	// Proc is where procfs is mounted. If it is empty, the host's resource usage is not measured.
	Proc string

	// Trace configures the store of SIP messages; the node fills in DiskSpace and Logger.
	Trace trace.Config
	// Sinks restricts where CDRs, events and SIP messages may be sent.
	Sinks sink.Limits

	// HTTP is the API's listener. If it is nil, the node serves no API.
	HTTP net.Listener
	// PanelPort is the listener for VOS3000 panels. If it or HTTP is nil, the node serves no panels.
	PanelPort net.Listener
	// Panel holds the settings of that listener. The node adds the dependencies.
	Panel panel.Config
	// Challenges is the listener for ACME challenges. If it is nil, the node answers none.
	Challenges net.Listener
	// FirstToken is the administrator's token, which is stored if the state has no tokens. It is ignored if its ID is
	// empty.
	FirstToken access.Token
	// FirstPassword is the hashed password of the user "admin", who is created together with FirstToken. If it is
	// empty, no user is created.
	FirstPassword string
	// DataDir is where the API looks for a rescue token. If it is empty, rescue tokens are disabled.
	DataDir string

	Logger *slog.Logger // nil disables logging
}

// Address is a service address: an IP address for SIP and RTP that another node can take over.
type Address struct {
	IP       netip.Addr
	Public   netip.Addr // advertised in Contact and SDP; defaults to IP
	Name     string     // advertised in Contact instead of Public, if set
	Networks []string   // the networks that the address reaches without NAT, in CIDR notation
	Move     string     // how the address moves to another host; defaults to address.Bind
}

// SIP configures signalling on every service address.
type SIP struct {
	Port       uint16
	TCP        bool
	Secure     certs.Secure
	CommitWait time.Duration
	MaxCalls   int
	MaxConns   int              // connections of known peers at each service address; 0 means sip.DefaultMaxConns
	MaxCPS     int              // new calls per second; 0 means no limit
	Digest     []auth.Algorithm // algorithms offered to phones, preferred first; empty: all
}

// minSecret is the minimum length of Secret, in bytes.
const minSecret = 32

// Validate returns an error for the first invalid option.
func (o *Options) Validate() error {
	switch {
	case len(o.Secret) < minSecret:
		return fmt.Errorf("node: Secret has %d bytes, needs at least %d", len(o.Secret), minSecret)
	case o.CDRs == nil:
		return errors.New("node: CDRs is missing")
	case !o.Witness && len(o.Addresses) == 0:
		return errors.New("node: Addresses is empty: a full node needs a service address")
	case len(o.Addresses) > 0 && o.Network == nil:
		return errors.New("node: Network is missing")
	case len(o.Addresses) > 0 && o.Outbox.Store == nil:
		return errors.New("node: Outbox.Store is missing")
	}
	return nil
}
