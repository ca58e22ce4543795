package config

// The types below define the keys of the configuration file. "tandem config docs" prints their struct tags, and a test
// checks the documented defaults against the values that an empty file gets.

// Config is a node's configuration file.
type Config struct {
	Node    Node      `toml:"node" doc:"Who the process is"`
	Cluster Cluster   `toml:"cluster" doc:"How the nodes find each other"`
	Address []Address `toml:"address" doc:"A service address: what customers and carriers call, what Contacts and SDP carry, and what a survivor takes over. Written once for each"`
	SIP     SIP       `toml:"sip" doc:"Signalling on every service address"`
	Media   Media     `toml:"media" doc:"Voice on every service address"`
	HTTP    HTTP      `toml:"http" doc:"The API and the metrics"`
	Sinks   Sinks     `toml:"sinks" doc:"Where this node may send CDRs, events and SIP messages, whatever is asked for through the API"`
	Log     Log       `toml:"log" doc:"The process's own log, on standard error"`
	Chaos   Chaos     `toml:"chaos" doc:"Faults on purpose: never in production"`
}

// Node is the [node] table, which identifies the node.
type Node struct {
	Name    string    `toml:"name" default:"the host's name" doc:"Names the node for ever, as its certificate does"`
	Zone    string    `toml:"zone" doc:"The room, rack or zone that can fail as a whole; shown only"`
	DataDir string    `toml:"data_dir" default:"/var/lib/tandem" doc:"The directory that \"tandem init\" has made for this node: keys, log, records"`
	Role    string    `toml:"role" default:"full" doc:"\"full\", or \"witness\": it votes and stores, and has no calls and no service address"`
	Drain   *Duration `toml:"drain" default:"30s" doc:"How long a node that is asked to stop (SIGTERM) may take to give its calls and addresses to others; \"0s\": it stops at once"`
}

// Cluster is the [cluster] table, which specifies how the nodes find each other.
type Cluster struct {
	Bind   string   `toml:"bind" default:"127.0.0.1" doc:"The host's own IP address, at which the other nodes reach it. It never moves"`
	Port   uint16   `toml:"port" default:"7946" doc:"TCP and UDP between the nodes; nobody else needs it"`
	Join   []string `toml:"join" doc:"Other nodes, each as IP or IP:port"`
	Expect int      `toml:"expect" doc:"How many nodes found the cluster together, at most 9; 0: this one joins a cluster that is there"`
}

// Address is an [[address]] table. It defines a service address, which is used in Contact headers and SDP and moves to
// a surviving node after a failure.
type Address struct {
	IP          string   `toml:"ip" doc:"Where calls come in. With move = \"netlink\" or \"hook\" it is an address of its own, never that of a host"`
	Public      string   `toml:"public" default:"ip" doc:"What Contacts and SDP carry instead, where a NAT or a cloud leads this address to ip; or a host name, for Contacts alone"`
	Move        string   `toml:"move" default:"bind on loopback, else reinvite" doc:"How calls go on when the node dies. \"netlink\": a survivor on the same Ethernet takes the address. \"hook\": a program of yours leads it there. \"reinvite\": it stays, and a survivor invites both sides of each call to its own address; trunks have to allow the addresses of all nodes. \"bind\": every node has the address already, as on loopback"`
	Interface   string   `toml:"interface" default:"the one in whose network ip lies" doc:"Where move = \"netlink\" puts the address"`
	Hook        string   `toml:"hook" doc:"The program of move = \"hook\", called as \"HOOK add IP\" and \"HOOK del IP\", perhaps twice; exit status 0 is done"`
	HookTimeout Duration `toml:"hook_timeout" default:"5s" doc:"How long the program may take"`
}

// SIP is the [sip] table, which configures signalling on every service address.
type SIP struct {
	Port        uint16   `toml:"port" default:"5060" doc:"For UDP and TCP"`
	TLSPort     uint16   `toml:"tls_port" default:"5061" doc:"For TLS"`
	WebPort     uint16   `toml:"ws_port" default:"8088" doc:"For WebSocket"`
	Transports  []string `toml:"transports" default:"udp, tcp" doc:"udp and any of tcp, tls, and one of ws and wss"`
	Certificate string   `toml:"certificate" doc:"PEM file, for tls and wss"`
	Key         string   `toml:"key" doc:"PEM file with the certificate's key"`
	Peers       string   `toml:"peers" doc:"PEM file with the authorities whose certificates trunks show"`
	Trunks      string   `toml:"trunks" doc:"Directory of what single gateways want: ID.crt and ID.key to be shown, ID.ca to vouch for it"`
	Origins     []string `toml:"origins" doc:"Web pages that may use ws or wss, such as \"https://phone.example.com\"; \"*\": all"`
	CommitWait  Duration `toml:"commit_wait" default:"4s" doc:"How long an INVITE waits while the cluster has no leader"`
	MaxCalls    int      `toml:"max_calls" doc:"Live calls of this node; leave room for the share of one that dies. 0: no limit"`
	MaxCPS      int      `toml:"max_cps" doc:"New calls a second of this node; 0: no limit"`
	Trusted     []string `toml:"trusted" doc:"Networks that get a 403 where others get silence"`
	Digest      []string `toml:"digest" default:"SHA-256, MD5" doc:"How phones may prove themselves, the best one first"`
	QoS         *uint8   `toml:"qos" default:"160" doc:"Type of service of what is sent: 160 is DSCP 40"`
}

// Media is the [media] table, which configures the RTP relay.
type Media struct {
	Ports string `toml:"ports" default:"20000-39999" doc:"For RTP and RTCP: two for each side of a call"`
	QoS   *uint8 `toml:"qos" default:"160" doc:"As that of signalling"`
}

// HTTP is the [http] table, which configures the listener for the API and the metrics.
type HTTP struct {
	Listen string `toml:"listen" default:"127.0.0.1:8443" doc:"IP:port; with TLS unless the address is a loopback one"`
}

// Log is the [log] table, which configures the process's log output on standard error.
type Log struct {
	Level  string `toml:"level" default:"info" doc:"debug, info, warn or error"`
	Format string `toml:"format" default:"text on a terminal, else json" doc:"text or json"`
}

// Chaos is the [chaos] table, which can enable fault injection.
type Chaos struct {
	Enabled bool `toml:"enabled" doc:"The node may be broken from outside, by \"tandem chaos\""`
}

// Sinks is the [sinks] table, which restricts the destinations of the sinks that administrators create.
type Sinks struct {
	Dir   string   `toml:"dir" doc:"Each sink of type file writes into a directory of its name below this one. Without it: export in data_dir"`
	Allow []string `toml:"allow" doc:"The only networks that sinks may connect to. Without any: all but link-local and multicast addresses"`
}
