package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"tandem/cluster"
	"tandem/cluster/outbox"
	"tandem/cluster/pki"
	"tandem/cluster/store"
	"tandem/cluster/transport"
	"tandem/media"
	"tandem/node/api"
	"tandem/node/data/cdr"
	"tandem/node/edge/health"
	"tandem/node/failover/address"
	"tandem/node/failover/listener"
	"tandem/node/failover/repair"
	"tandem/node/host/certs"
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

// Open creates a node from its configuration file. It reads the data directory and opens the stores and sockets. The
// argument "fatal" is a callback that the node calls when the process must end immediately.
func Open(file config.Config, version string, manual api.Manual, log *slog.Logger, fatal func(error)) (*Node, error) {
	if err := Check(file); err != nil {
		return nil, err
	}
	o := &opening{dir: datadir.Of(&file), file: file, log: log}
	opts, err := o.options(version, fatal)
	if err == nil {
		opts.Manual, opts.ContainPanics = manual, true
		var n *Node
		if n, err = New(opts); err == nil {
			n.opened = o.opened
			o.node.Store(n)
			n.creds.Store(&o.creds)
			n.files = &files{network: o.network, o: o, stamp: o.stamp(), made: time.Now().Round(0)}
			n.warnExpired(time.Now())
			return n, nil
		}
	}
	return nil, errors.Join(err, o.close())
}

// opening holds the configuration and the resources that Open has opened so far. The resources are closed in reverse
// order.
type opening struct {
	dir    datadir.Dir
	file   config.Config
	log    *slog.Logger
	opened []func() error
	node   atomic.Pointer[Node] // nil until the node is created

	creds   pki.Credentials // as loaded at startup
	level   uint16          // the feature level of the data directory at startup
	network *transport.Network
	web     atomic.Pointer[tls.Config] // the API's TLS configuration
}

// members returns the IP addresses of the other cluster members. They come from the configuration file and, once this
// node has started, also from the cluster's list of peers.
func (o *opening) members() (out []netip.Addr) {
	addrs := slices.Clone(o.file.Cluster.Join)
	if n := o.node.Load(); n != nil {
		for _, p := range n.cluster.Status().Peers {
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

func (o *opening) close() error { return closeAll(o.opened) }

// closeAll calls the functions in reverse order. It ignores net.ErrClosed, because servers close their own listeners.
func closeAll(fns []func() error) error {
	var err error
	for _, f := range slices.Backward(fns) {
		if cerr := f(); !errors.Is(cerr, net.ErrClosed) {
			err = errors.Join(err, cerr)
		}
	}
	return err
}

func (o *opening) options(version string, fatal func(error)) (Options, error) {
	id, creds, err := o.dir.Identity()
	if err != nil {
		return Options{}, err
	}
	o.creds = creds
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
		},
		H323Port: o.file.H323.Port,
		Outbox:   outbox.Config{BootID: bootID(), Boot: sinceBoot}, DiskSpace: checks.DiskSpaceIn(o.file.Node.DataDir), Proc: "/proc",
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
func (o *opening) addresses(opts *Options) {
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
	for _, a := range append(o.file.Cluster.Join, o.file.Advertise()) {
		if ap, err := netip.ParseAddrPort(a); err == nil {
			opts.Denied = append(opts.Denied, netip.PrefixFrom(ap.Addr(), ap.Addr().BitLen()))
		}
	}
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
func (o *opening) stores(opts *Options) error {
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
func (o *opening) cluster(stores cluster.Config, id datadir.Identity, creds pki.Credentials, gossip [][]byte, fatal func(error)) (cluster.Config, error) {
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
		Log:      stores.Log, Stable: stores.Stable, Snapshots: stores.Snapshots, Boot: sinceBoot,
		Synchronised: func() bool { return o.file.Node.TrustClock || kernelSynchronised() },
		Keep:         keepIn(o.dir.Path("diverged")),
		Keyring:      gossip, Refusals: refusals, Logger: o.log, Fatal: fatal,
	}, nil
}

// http opens the API's port. It uses plain HTTP on a loopback address and TLS on any other address.
func (o *opening) http(creds pki.Credentials) (net.Listener, error) {
	l, err := net.Listen("tcp", o.file.HTTP.Listen)
	if err != nil {
		return nil, fmt.Errorf("http.listen: %w", err)
	}
	o.opened = append(o.opened, l.Close)
	if o.file.HTTP.Loopback() {
		return l, nil
	}
	if err := o.renewWeb(creds); err != nil {
		return nil, err
	}
	return tls.NewListener(l, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		GetConfigForClient: o.webConfig,
	}), nil
}
