// Package setup creates the files that a node needs before its first start: the cluster's CA, a certificate and keys
// for each node, the first administrator's token, and a configuration file.
//
// It writes one directory for the cluster, which must be kept away from the nodes, and a data directory for each node.
// It never overwrites a file, and it never stores the administrator's token in plain text.
//
//	made, err := setup.Run(setup.Config{Dir: "tandem", Nodes: []setup.Node{{Name: "n1", IP: ip}}}, time.Now())
//	fmt.Println(made.Token)
//
// When Run is called again on the same directory with other nodes, it issues them certificates for the same cluster.
package setup

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/cluster/pki"
	"tandem/fsm/members"
	"tandem/node/client"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/login"
)

// Node is a node to be set up.
type Node struct {
	Name string
	IP   netip.Addr // the host's own address; zero if Host is set
	Host string     // the host's DNS name, which setup never resolves
	// Service is the service address at which the node receives calls. It must not be the address of any host, because
	// it moves to another node when this node dies. If Service is zero, calls arrive at IP, which cannot move.
	Service netip.Addr
	Public  netip.Addr // public NAT address that forwards to the service address; zero if none
	// Witness makes the node a witness, which votes and stores data but has no service address.
	Witness bool
	Zone    string // room, rack or availability zone; may be empty
	// Routers are the BGP neighbours to which the node announces service addresses.
	Routers []Router

	move Move // of an existing node
}

// host returns the DNS name or else the IP address of the node's host.
func (n Node) host() string {
	if n.Host != "" {
		return n.Host
	}
	return n.IP.String()
}

// at returns the host with a port.
func (n Node) at(port uint16) string { return net.JoinHostPort(n.host(), strconv.Itoa(int(port))) }

// Config describes the nodes and directories that Run creates.
type Config struct {
	Dir     string // gets a subdirectory for each node and one named "cluster"
	Nodes   []Node
	DataDir string // data_dir in the configuration files; defaults to the node's directory
	// Interface is the network interface for movable service addresses. If it is empty, the interface whose network
	// contains the address is used.
	Interface string
	Move      Move
	// Replace is the name of a dead node to replace in the existing cluster. If it is set, the field Nodes must list
	// exactly one new node, which inherits the dead node's service address and public address.
	Replace string
	Ports   Ports
	Chaos   bool // allow fault injection on the nodes; for tests and staging only
}

// Ports holds the ports that every node uses. A zero value selects the default.
type Ports struct {
	Cluster, SIP, HTTP uint16
	Media              string
}

// Made is the result of [Run]: the nodes and the initial credentials that it created.
type Made struct {
	ClusterID string
	Token     string // administrator's token in plain text; empty for an existing cluster
	Password  string // password of the user admin; empty for an existing cluster
	Nodes     []MadeNode
}

// MadeNode describes a node that Run created.
type MadeNode struct {
	Name   string
	File   string // path of the configuration file
	API    string // host:port
	Joined bool   // the node was added to an existing cluster
	Calls  string // address to which peers send calls; empty for a witness
	Move   string // how calls move on node failover, such as address.Netlink
}

// Names of the directory and files that setup uses in addition to those defined by package datadir.
const (
	dirCluster = "cluster"
	fileCAKey  = "pki/ca.key"
	fileConfig = "tandem.toml"
)

// ErrExists is returned when a node's directory already exists.
var ErrExists = errors.New("already exists")

// Run creates a directory for each node, and the cluster's directory if it does not exist yet. If Run fails, it removes
// the directories that it created.
func Run(cfg Config, now time.Time) (made Made, err error) {
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return Made{}, err
	}
	cfg.Dir = dir
	if len(cfg.Nodes) == 0 {
		return Made{}, errors.New("no nodes")
	}
	nodes, old, err := existingNodes(dir)
	if err != nil {
		return Made{}, err
	}
	remaining, err := cfg.inherit(slices.Clone(nodes))
	if err != nil {
		return Made{}, err
	}
	if err := cfg.settleMove(nodes); err != nil {
		return Made{}, err
	}
	if err := cfg.check(remaining, old); err != nil {
		return Made{}, err
	}
	var begun []string
	defer func() {
		if err != nil { // partial directories (as on a full disk) are unusable and block a retry
			for _, d := range begun {
				err = errors.Join(err, os.RemoveAll(d))
			}
			made = Made{}
		}
	}()
	root := filepath.Join(dir, dirCluster)
	if _, err := os.Lstat(root); errors.Is(err, fs.ErrNotExist) {
		begun = append(begun, root)
		made.Password = client.NewPassword()
		if made.Token, err = found(root, made.Password, now); err != nil {
			return Made{}, err
		}
	}
	ca, shared, err := load(root)
	if err != nil {
		return Made{}, err
	}
	made.ClusterID = ca.ClusterID
	for _, n := range cfg.Nodes {
		begun = append(begun, filepath.Join(dir, n.Name))
		m, err := cfg.issue(ca, shared, n, old, now)
		if err == nil {
			err = datadir.KeepOwner(dir, n.Name)
		}
		if err != nil {
			return Made{}, fmt.Errorf("node %s: %w", n.Name, err)
		}
		made.Nodes = append(made.Nodes, m)
	}
	if cfg.Replace != "" { // later runs of setup must not treat the dead node as a member
		file := filepath.Join(dir, cfg.Replace, fileConfig)
		err = os.Rename(file, file+".replaced")
	}
	return made, err
}

// inherit handles the replacement of a node. It gives the old node's addresses to the new node, and returns the
// existing nodes without the old one.
func (cfg *Config) inherit(there []Node) ([]Node, error) {
	i := slices.IndexFunc(there, func(n Node) bool { return n.Name == cfg.Replace })
	switch {
	case cfg.Replace == "":
		return there, nil
	case i < 0:
		return nil, fmt.Errorf("node %s, which is to be replaced, was not found in %s", cfg.Replace, cfg.Dir)
	case len(cfg.Nodes) != 1 || cfg.Nodes[0].Name == cfg.Replace:
		return nil, fmt.Errorf("node %s must be replaced by exactly one node with a new name", cfg.Replace)
	}
	if there[i].Public == there[i].IP { // the dead host's own address cannot move to the new host
		there[i].Public = netip.Addr{}
	}
	n := cfg.Nodes[0]
	n.Service, n.Public = cmp.Or(n.Service, there[i].Service), cmp.Or(n.Public, there[i].Public)
	cfg.Nodes = []Node{n}
	return slices.Delete(there, i, i+1), nil
}

// check validates the configuration before anything is created, because a half-created cluster would have an
// administrator token that was never shown to the user.
func (cfg *Config) check(there []Node, old []string) error {
	full := func(n Node) bool { return !n.Witness }
	if len(old) == 0 && !slices.ContainsFunc(cfg.Nodes, full) {
		return errors.New("a cluster needs at least one node that is not a witness")
	}
	names := map[string]bool{}
	for _, n := range cfg.Nodes {
		switch {
		case names[n.Name]:
			return fmt.Errorf("node %s is listed twice", n.Name)
		case n.Name == dirCluster:
			return fmt.Errorf("a node cannot be named %q, because that directory holds the cluster's own files", dirCluster)
		}
		names[n.Name] = true
		dir := filepath.Join(cfg.Dir, n.Name)
		if _, err := os.Lstat(dir); err == nil {
			return fmt.Errorf("%s: %w", dir, ErrExists)
		}
	}
	all := append(there, cfg.Nodes...)
	if err := cmp.Or(checkHosts(all), checkService(all)); err != nil {
		return err
	}
	for _, n := range cfg.Nodes {
		dir := filepath.Join(cfg.Dir, n.Name)
		if _, err := config.Parse(filepath.Join(dir, fileConfig), cfg.text(n, dir, old)); err != nil {
			return fmt.Errorf("node %s: %w", n.Name, err)
		}
	}
	return nil
}

// checkHosts verifies that the hosts have distinct addresses and can reach each other. IPv4 must not be mixed with
// IPv6, and loopback addresses must not be mixed with other addresses.
func checkHosts(nodes []Node) error {
	for i, n := range nodes {
		for _, other := range nodes[:i] {
			switch {
			case strings.EqualFold(n.host(), other.host()):
				return fmt.Errorf("nodes %s and %s both have the address %s: give each its own address, "+
					"or use --replace if one replaces the other", other.Name, n.Name, n.host())
			case n.Public.IsValid() && n.Public == other.Public:
				return fmt.Errorf("nodes %s and %s both have the public address %s, but NAT can forward it to only one of them", other.Name, n.Name, n.Public)
			case n.Host != "" || other.Host != "": // their addresses are not known yet
			case n.IP.Is4() != other.IP.Is4() || n.IP.IsLoopback() != other.IP.IsLoopback():
				return fmt.Errorf("node %s at %s cannot reach node %s at %s: use one kind of address for all hosts", n.Name, n.IP, other.Name, other.IP)
			}
		}
	}
	return nil
}

// checkService verifies that either all nodes other than witnesses have a movable service address or none do, and that
// no address is used twice.
func checkService(nodes []Node) error {
	taken, without := map[netip.Addr]string{}, ""
	for _, n := range nodes {
		taken[n.IP] = n.Name
		if !n.Witness && !n.Service.IsValid() {
			without = n.Name
		}
	}
	for _, n := range nodes {
		switch other, double := taken[n.Service]; {
		case !n.Service.IsValid():
		case n.Witness:
			return fmt.Errorf("node %s is a witness and takes no calls, so it cannot have a service address", n.Name)
		case without != "":
			return fmt.Errorf("node %s has a separate service address, but node %s has none: give one to every node or to none", n.Name, without)
		case double:
			return fmt.Errorf("%s is already an address of node %s: the service address of node %s must be a spare address that no host has", n.Service, other, n.Name)
		}
		taken[n.Service] = n.Name
	}
	return nil
}

// existingNodes returns the nodes that already exist in dir, and their cluster addresses.
func existingNodes(dir string) (nodes []Node, addrs []string, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "*", fileConfig))
	if err != nil {
		return nil, nil, err
	}
	for _, f := range files {
		c, err := config.Read(f)
		if err != nil {
			return nil, nil, err
		}
		n := Node{Name: c.Node.Name, Witness: c.Witness()}
		if n.IP, err = netip.ParseAddr(c.Cluster.Bind); err != nil {
			n.Host = c.Cluster.Bind
		}
		if len(c.Address) > 0 && c.Address[0].IP != c.Cluster.Bind {
			n.Service = netip.MustParseAddr(c.Address[0].IP)
			n.move = Move{Kind: c.Address[0].Move, Hook: c.Address[0].Hook, Region: c.AWS.Region}
		}
		if len(c.Address) > 0 {
			n.Public, _ = netip.ParseAddr(c.Address[0].Public) // it may be empty or a host name
		}
		nodes, addrs = append(nodes, n), append(addrs, c.Advertise())
	}
	return nodes, addrs, nil
}

// found sets up a new cluster in the directory root. It creates the CA, the keys, the first API token and the first
// user, and returns the token.
func found(root, password string, now time.Time) (token string, err error) {
	ca, err := pki.CreateCA(pki.NewClusterID(), now)
	if err != nil {
		return "", err
	}
	credential := client.NewCredential()
	hash := credential.Hash()
	identity, err := json.MarshalIndent(datadir.Identity{
		ClusterID: ca.ClusterID, Generation: 1, AdminPassword: login.Hash(password),
		AdminToken: datadir.AdminToken{ID: credential.ID, SHA256: hex.EncodeToString(hash[:])},
	}, "", "  ")
	if err != nil {
		return "", err
	}
	return credential.String(), write(root, map[string][]byte{
		datadir.FileCA:         ca.CertPEM,
		fileCAKey:              ca.KeyPEM,
		datadir.FileGossipKey:  key(),
		datadir.FileClusterKey: key(),
		datadir.FileCluster:    append(identity, '\n'),
	})
}

func key() []byte { return []byte(hex.EncodeToString(pki.NewGossipKey()) + "\n") }

// load reads a cluster's directory and returns its CA and the files that are copied to every node.
func load(root string) (pki.CA, map[string][]byte, error) {
	shared := map[string][]byte{}
	for _, name := range []string{datadir.FileCA, fileCAKey, datadir.FileGossipKey, datadir.FileClusterKey, datadir.FileCluster} {
		b, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			return pki.CA{}, nil, err
		}
		shared[name] = b
	}
	if b, err := os.ReadFile(filepath.Join(root, datadir.FileNamesKey)); err == nil {
		shared[datadir.FileNamesKey] = b
	}
	ca, err := pki.LoadCA(shared[datadir.FileCA], shared[fileCAKey])
	delete(shared, fileCAKey)
	if err != nil {
		return ca, nil, err
	}
	shared[datadir.FileCluster], err = newest(filepath.Dir(root), ca.ClusterID, shared[datadir.FileCluster])
	return ca, shared, err
}

// newest returns the identity file (cluster.json) with the highest cluster generation. A restore starts a new
// generation, but records it only in the directory of the node on which it ran. A node added with the previous
// generation would be rejected by all other nodes.
func newest(dir, clusterID string, identity []byte) ([]byte, error) {
	var best datadir.Identity
	if err := json.Unmarshal(identity, &best); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, dirCluster, datadir.FileCluster), err)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*", datadir.FileCluster))
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			return nil, err
		}
		var id datadir.Identity
		if err := json.Unmarshal(text, &id); err != nil {
			return nil, fmt.Errorf("%s: %w", f, err)
		}
		if id.ClusterID == clusterID && id.Generation > best.Generation {
			best, identity = id, text
		}
	}
	return identity, nil
}

// issue issues a node's certificate and creates the node's directory.
func (cfg *Config) issue(ca pki.CA, shared map[string][]byte, n Node, old []string, now time.Time) (MadeNode, error) {
	creds, err := ca.IssueNode(n.Name, []string{n.host(), "localhost"}, now)
	if err != nil {
		return MadeNode{}, err
	}
	dir := filepath.Join(cfg.Dir, n.Name)
	text := cfg.text(n, dir, old)
	file := filepath.Join(dir, fileConfig)
	parsed, err := config.Parse(file, text)
	if err != nil {
		return MadeNode{}, err
	}
	files := map[string][]byte{datadir.FileCert: creds.CertPEM, datadir.FileKey: creds.KeyPEM, fileConfig: text}
	maps.Copy(files, shared)
	m := MadeNode{Name: n.Name, File: file, API: parsed.HTTP.Listen, Joined: len(old) > 0}
	if !n.Witness {
		m.Calls, m.Move = parsed.Address[0].Public, parsed.Address[0].Move
	}
	if m.Move == members.MoveBGP {
		files[FileBIRD] = cfg.birdText(n)
	}
	return m, write(dir, files)
}

// write creates files in dir that only their owner can read. It fails if a file already exists.
func write(dir string, files map[string][]byte) error {
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = f.Write(content)
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return nil
}
