// Package open turns a node's configuration file into the [Options] of a node. It checks the host, reads the data
// directory, opens the stores and ports, and reloads keys and certificates while the node runs. It also equips the
// watchdog from the same file. It never starts a node, and does not know package node.
//
//	opts, res, err := open.Node(file, version, log, fatal)
//	res.Attach(running) // once the node exists
//	err = res.Close()   // after the node has stopped
package open

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster"
	"tandem/cluster/format"
	"tandem/cluster/outbox"
	"tandem/cluster/pki"
	"tandem/cluster/store"
	"tandem/cluster/transport"
	"tandem/fsm"
	"tandem/media"
	"tandem/node/data/branch"
	"tandem/node/data/cdr"
	"tandem/node/data/replica"
	"tandem/node/data/secrets"
	"tandem/node/edge/acme"
	"tandem/node/edge/health"
	"tandem/node/edge/secure"
	"tandem/node/failover/address"
	"tandem/node/failover/listener"
	"tandem/node/failover/repair"
	"tandem/node/host/certs"
	"tandem/node/host/clock"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/faults"
	"tandem/node/monitor/checks"
	"tandem/sip/auth"
)

// resolvConf is the file that lists the host's name servers.
const resolvConf = "/etc/resolv.conf"

var (
	// ErrInUse says that another process has the data directory open.
	ErrInUse = store.ErrInUse
	// ErrRemoved says that the node was taken out of the cluster.
	ErrRemoved = cluster.ErrRemoved
	// ErrCorrupt says that the log or the outbox is damaged.
	ErrCorrupt = store.ErrCorrupt
)

// Node reads the data directory of a node, and opens its stores and sockets. The argument fatal is a callback that the
// node calls when the process must end immediately. The caller must close the resources.
func Node(file config.Config, version string, log *slog.Logger, fatal func(error)) (Options, *Resources, error) {
	if err := Check(file); err != nil {
		return Options{}, nil, err
	}
	o := &Resources{dir: datadir.Of(&file), file: file, log: log, peers: cluster.Resolve(context.Background(), file.Cluster.Join)}
	opts, err := o.options(version, fatal)
	if err != nil {
		return Options{}, nil, errors.Join(err, o.Close())
	}
	o.stamped, o.made = o.stamp(), time.Now().Round(0)
	return opts, o, nil
}

// Resources holds the configuration of a node, and the files and ports that [Node] has opened for it.
type Resources struct {
	dir     datadir.Dir
	log     *slog.Logger
	opened  []func() error          // each closes one resource
	node    atomic.Pointer[Running] // nil until Attach
	level   uint16                  // the feature level of the data directory at startup
	peers   []string                // the addresses of the peers in the configuration file at startup
	network *transport.Network
	creds   atomic.Pointer[pki.Credentials] // for connections within the cluster
	web     atomic.Pointer[tls.Config]      // the API's TLS configuration

	mu      sync.Mutex // serialises reloads, and guards the fields below and the paths of certificates in file
	file    config.Config
	stamped string    // result of stamp when the files were last read
	made    time.Time // when the node last issued its own certificate
}

// Running lists the parts of a node that its ports consult, and that receive reloaded keys.
type Running struct {
	Cluster *cluster.Cluster
	State   *replica.Replica
	ACME    *acme.Service
	Secrets *secrets.Keeper
	SIP     *secure.Transports
}

// Attach connects the resources to the node that was created from them. Call it before the node runs.
func (o *Resources) Attach(node Running) { o.node.Store(&node) }

// Credentials returns the node's current credentials for connections within the cluster.
func (o *Resources) Credentials() *pki.Credentials { return o.creds.Load() }

// SetLevel records the feature level in the data directory.
func (o *Resources) SetLevel(level uint16) error { return o.dir.SetLevel(level) }

// levels returns the feature levels at which the node can work with its peers: from the level in force up to the newest.
func (o *Resources) levels() format.Levels {
	l := format.Levels{Oldest: o.level, Newest: fsm.Level}
	if n := o.node.Load(); n != nil {
		l.Oldest = max(l.Oldest, n.State.Level())
	}
	return l
}

// members returns the IP addresses of the other cluster members. They come from the configuration file and, once this
// node has started, also from the cluster's list of peers.
func (o *Resources) members() (out []netip.Addr) {
	addrs := slices.Clone(o.peers)
	if n := o.node.Load(); n != nil {
		for _, p := range n.Cluster.Status().Peers {
			addrs = append(addrs, p.Addr)
		}
	}
	for _, a := range addrs {
		if at, err := netip.ParseAddrPort(a); err == nil {
			out = append(out, at.Addr())
		}
	}
	return out
}

// Hosts returns the present addresses of the cluster's members, and the IP addresses in the configuration file. It replaces
// [Options.Denied] while the node runs, because a peer that is given by name can get another address.
func (o *Resources) Hosts(status cluster.Status) []netip.Prefix {
	o.mu.Lock()
	addrs := append(slices.Clone(o.file.Cluster.Join), o.file.Advertise())
	o.mu.Unlock()
	for _, p := range status.Peers {
		addrs = append(addrs, p.Addr)
	}
	for _, m := range status.Members {
		if m.Alive {
			addrs = append(addrs, m.Addr)
		}
	}
	return hostsIn(addrs)
}

// hostsIn returns the host of each IP:PORT in a list, and skips names.
func hostsIn(addrs []string) (hosts []netip.Prefix) {
	for _, a := range addrs {
		at, err := netip.ParseAddrPort(a)
		if host := netip.PrefixFrom(at.Addr(), at.Addr().BitLen()); err == nil && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// Close closes the resources in reverse order. It ignores net.ErrClosed, because servers close their own listeners.
func (o *Resources) Close() error {
	var err error
	for _, f := range slices.Backward(o.opened) {
		if cerr := f(); !errors.Is(cerr, net.ErrClosed) {
			err = errors.Join(err, cerr)
		}
	}
	return err
}

func (o *Resources) options(version string, fatal func(error)) (Options, error) {
	id, creds, err := o.dir.Identity()
	if err != nil {
		return Options{}, err
	}
	o.creds.Store(&creds)
	if err := o.dir.CheckImport(); err != nil {
		return Options{}, err
	}
	if o.level, err = o.dir.ClaimFormat(); err != nil {
		return Options{}, err
	}
	gossip, err := datadir.ReadKeys(o.dir.Path(datadir.FileGossipKey))
	if err != nil {
		return Options{}, err
	}
	secret, keys, err := o.dir.Secrets()
	if err != nil {
		return Options{}, err
	}
	opts := Options{
		Secret: secret, Keys: keys, Version: version, Zone: o.file.Node.Zone, Witness: o.file.Witness(), Console: o.file.ConsoleURL(),
		Network: listener.SystemNetwork{Signalling: *o.file.SIP.QoS, Voice: *o.file.Media.QoS, Repair: new(repair.Manager)}, Logger: o.log,
		SIP: SIP{
			Port: o.file.SIP.Port, TCP: slices.Contains(o.file.SIP.Transports, "tcp"),
			CommitWait: time.Duration(o.file.SIP.CommitWait), MaxCalls: o.file.SIP.MaxCalls, MaxCPS: o.file.SIP.MaxCPS,
			MaxConns: o.file.SIP.MaxConns,
		},
		H323Port: o.file.H323.Port,
		Outbox:   outbox.Config{BootID: clock.BootID(), Boot: clock.SinceBoot}, DiskSpace: checks.DiskSpaceIn(o.file.Node.DataDir), Proc: "/proc",
	}
	if o.file.Chaos.Enabled {
		opts.Faults = faults.New(o.file.Node.Name, o.log)
	}
	opts.FirstPassword, opts.DataDir = id.AdminPassword, o.file.Node.DataDir
	if opts.FirstToken, err = id.Token(); err != nil {
		return Options{}, err
	}
	if opts.SIP.Secure, err = certs.Load(&o.file.SIP); err != nil {
		return Options{}, err
	}
	opts.Recordings, opts.Trace.Dir = o.dir.Path(datadir.DirRecordings), o.dir.Path(datadir.DirTraces)
	opts.Sinks.Dir = cmp.Or(o.file.Sinks.Dir, o.dir.Path("export"))
	first, last, _ := o.file.Media.Range()
	opts.Media = media.PortRange{First: first, Last: last}
	opts.Transcoding = &media.Budget{Limit: time.Duration(runtime.GOMAXPROCS(0)) * time.Second * time.Duration(*o.file.Media.TranscodingCPU) / 100}
	o.kernelRelay(&opts)
	o.addresses(&opts)
	if err := o.stores(&opts); err != nil {
		return Options{}, err
	}
	if id, err = o.followGroup(id, creds, &opts); err != nil {
		return Options{}, err
	}
	if opts.Cluster, err = o.cluster(opts.Cluster, id, creds, gossip, fatal); err != nil {
		return Options{}, err
	}
	// The stores are locked now, so no other process of this node is running.
	if err := RemoveRouted(context.Background(), o.file); err != nil {
		o.log.Warn("removing the service addresses of an earlier process failed", "err", err)
	}
	if dns, err := health.NewDNS(resolvConf); err != nil {
		o.log.Warn("host names of gateways cannot be resolved", "err", err)
	} else {
		opts.Names = dns
	}
	if opts.HTTP, err = o.http(creds); err != nil {
		return Options{}, err
	}
	if err := o.panelPort(&opts); err != nil {
		return Options{}, err
	}
	opts.Challenges, err = o.challenges()
	return opts, err
}

// addresses copies addresses, networks and digest algorithms from the validated configuration to opts.
func (o *Resources) addresses(opts *Options) {
	for _, a := range o.file.Address {
		own := Address{IP: netip.MustParseAddr(a.IP), Move: a.Move, Networks: a.Networks}
		if ip, err := netip.ParseAddr(a.Public); err == nil {
			own.Public = ip
		} else {
			own.Name = a.Public
		}
		opts.Addresses = append(opts.Addresses, own)
	}
	opts.Moving = moving(&o.file)
	opts.Denied = hostsIn(append(slices.Clone(o.peers), o.file.Advertise()))
	for _, a := range o.file.SIP.Digest {
		opts.SIP.Digest = append(opts.SIP.Digest, auth.Algorithm(a))
	}
	for _, a := range o.file.Sinks.Allow {
		opts.Sinks.Allow = append(opts.Sinks.Allow, netip.MustParsePrefix(a))
	}
	for _, t := range o.file.SIP.Trusted {
		opts.Trusted = append(opts.Trusted, netip.MustParsePrefix(t))
	}
}

// moving returns the settings with which this host takes over service IP addresses. Addresses taken over from other
// nodes use the same network interface and hook script as this node's own addresses.
func moving(file *config.Config) address.Config {
	cfg := address.Config{Own: map[netip.Addr]address.Way{}, Drivers: drivers(file)}
	for _, a := range file.Address {
		ip, err := netip.ParseAddr(a.IP)
		if err != nil {
			continue // the configuration has been validated
		}
		cfg.Own[ip] = address.Way{Interface: a.Interface, Script: a.Hook, Timeout: time.Duration(a.HookTimeout)}
		cfg.Interface = cmp.Or(cfg.Interface, a.Interface)
		if cfg.Script == "" {
			cfg.Script, cfg.Timeout = a.Hook, time.Duration(a.HookTimeout)
		}
	}
	return cfg
}

// stores opens and locks the Raft stores, the outbox and the CDR store.
func (o *Resources) stores(opts *Options) error {
	log, snapshots, err := store.Open(o.file.Node.DataDir)
	if err != nil {
		return err
	}
	o.opened = append(o.opened, log.Close)
	queue, err := store.OpenQueue(o.dir.Path(datadir.FileOutbox))
	if err != nil {
		return err
	}
	o.opened = append(o.opened, queue.Close)
	opts.Cluster, opts.Outbox.Store = cluster.Config{Log: log, Stable: log, Snapshots: snapshots}, queue
	opts.CDRs, err = cdr.Open(o.dir.Path(datadir.DirCDRs), o.log)
	return err
}

// cluster opens the cluster port, and returns the configuration with the given stores.
func (o *Resources) cluster(stores cluster.Config, id datadir.Identity, creds pki.Credentials, gossip [][]byte, fatal func(error)) (cluster.Config, error) {
	stream, err := net.Listen("tcp", o.file.Advertise())
	if err != nil {
		return cluster.Config{}, fmt.Errorf("cluster port: %w", err)
	}
	o.opened = append(o.opened, stream.Close)
	datagram, err := net.ListenPacket("udp", o.file.Advertise())
	if err != nil {
		return cluster.Config{}, fmt.Errorf("cluster port: %w", err)
	}
	refusals := cluster.NewRefusals(o.log)
	network, err := transport.New(transport.Config{
		Credentials: creds, Generation: id.Generation, Founder: id.Founder, Stream: stream, Datagram: datagram, Logger: o.log,
		// Firewalls and chaos tests identify a node by this source address.
		From:    &net.TCPAddr{IP: net.ParseIP(o.file.Cluster.Bind)},
		Members: o.members, Levels: o.levels, Refusals: refusals,
	})
	if err != nil {
		return cluster.Config{}, errors.Join(err, datagram.Close())
	}
	o.network = network
	o.opened[len(o.opened)-1] = network.Close
	return cluster.Config{
		ID: o.file.Node.Name, ClusterID: id.ClusterID, Generation: id.Generation, Founder: id.Founder,
		Network: network, Advertise: o.file.Advertise(), Join: o.file.Cluster.Join, Expect: o.file.Cluster.Expect,
		Nonvoter: o.file.Node.Role == config.NonVoter,
		Log:      stores.Log, Stable: stores.Stable, Snapshots: stores.Snapshots, Boot: clock.SinceBoot,
		Synchronised: func() bool { return o.file.Node.TrustClock || clock.Synchronised() },
		Keep:         keepIn(o.dir.Path("diverged")),
		Keyring:      gossip, Refusals: refusals, Logger: o.log, Fatal: fatal,
	}, nil
}

// followGroup returns the identity with which the node starts; see [branch.Follow].
func (o *Resources) followGroup(id datadir.Identity, creds pki.Credentials, opts *Options) (datadir.Identity, error) {
	dialer, err := branch.NewDialer(&o.file, id, creds)
	if err != nil {
		return id, err
	}
	defer dialer.Close()
	followed, err := branch.Follow(o.dir, id, opts.Cluster, opts.CDRs, dialer.Meet)
	if branch.GroupOf(followed) != branch.GroupOf(id) {
		o.log.Info("the cluster was restored: joining its new generation", "generation", followed.Generation)
	}
	return followed, err
}

// keepIn returns a function that creates a timestamped file in dir. When this node's state differs from that of the
// other nodes, a copy of the state is saved in such a file.
func keepIn(dir string) func(name string) (io.WriteCloser, error) {
	return func(name string) (io.WriteCloser, error) {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, fmt.Errorf("directory for copies of the state: %w", err)
		}
		name = time.Now().UTC().Format("20060102T150405.000000Z-") + name
		return os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	}
}
