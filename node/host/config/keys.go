package config

// The types below define the keys of the configuration file. "tandem config docs" prints their struct tags, and a test
// checks the documented defaults against the values that an empty file gets.

// Config is a node's configuration file.
type Config struct {
	Node    Node      `toml:"node" doc:"Name, role and data directory of this node"`
	Cluster Cluster   `toml:"cluster" doc:"How the nodes find each other"`
	Address []Address `toml:"address" doc:"A service address, which customers and carriers call and which another node takes over after a failure. Repeat the section for each address"`
	BGP     BGP       `toml:"bgp" doc:"Settings for service addresses with move = \"bgp\""`
	AWS     AWS       `toml:"aws" doc:"Settings for service addresses with move = \"aws\""`
	Hetzner Hetzner   `toml:"hetzner" doc:"Settings for service addresses with move = \"hetzner\""`
	SIP     SIP       `toml:"sip" doc:"SIP settings for all service addresses"`
	H323    H323      `toml:"h323" doc:"H.323 settings for all service addresses"`
	Media   Media     `toml:"media" doc:"RTP settings for all service addresses"`
	HTTP    HTTP      `toml:"http" doc:"The API and the metrics"`
	Panel   Panel     `toml:"panel" doc:"The VOS3000 web interface for existing panels; see \"tandem help panels\""`
	Sinks   Sinks     `toml:"sinks" doc:"Limits on where this node may send CDRs, events and SIP messages. The API cannot override them"`
	Log     Log       `toml:"log" doc:"The node's log, which is written to standard error"`
	Chaos   Chaos     `toml:"chaos" doc:"Fault injection. Never enable it in production"`
}

// Node is the [node] table, which identifies the node.
type Node struct {
	Name    string    `toml:"name" default:"the host's name" doc:"Permanent name of the node; must match its certificate"`
	Zone    string    `toml:"zone" doc:"The room, rack or availability zone of the node. Voters are spread over the zones, and a failed node's calls preferably move to another zone"`
	DataDir string    `toml:"data_dir" default:"/var/lib/tandem" doc:"The directory that \"tandem init\" created for this node, with its keys, Raft log and CDRs"`
	Role    string    `toml:"role" default:"full" doc:"\"full\" for a node that carries calls and votes if needed, \"non-voter\" for a node that carries calls and does not vote if three other nodes can, or \"witness\" for a node that only votes and stores data, without calls or a service address"`
	Drain   *Duration `toml:"drain" default:"30s" doc:"How long the node may take to hand over its calls and addresses after SIGTERM; \"0s\" stops it immediately"`

	TrustClock bool `toml:"trust_clock" doc:"Treat the host's clock as synchronised even if the kernel does not say so. The cluster's time then follows this clock after a power cut"`
}

// NonVoter is the value of Node.Role for a node that is never promoted to a voter.
const NonVoter = "non-voter"

// Cluster is the [cluster] table, which specifies how the nodes find each other.
type Cluster struct {
	Bind   string   `toml:"bind" default:"127.0.0.1" doc:"The host's own IP address or DNS name, at which the other nodes reach it. It never moves to another node. A name is resolved at each start"`
	Port   uint16   `toml:"port" default:"7946" doc:"TCP and UDP port for traffic between the nodes; only the nodes need access to it"`
	Join   []string `toml:"join" doc:"Other nodes, each as HOST or HOST:port, where HOST is an IP address or a DNS name. Names are resolved again every few seconds"`
	Expect int      `toml:"expect" doc:"Number of nodes that create the cluster together, at most 25; 0 joins an existing cluster"`

	name string // the DNS name from which [Load] has resolved Bind, or ""
}

// Address is an [[address]] table. It defines a service address, which is used in Contact headers and SDP and moves to
// a surviving node after a failure.
type Address struct {
	IP          string   `toml:"ip" doc:"IP address that receives calls. If the address moves between hosts, it must be a spare address, not the address of a host. Otherwise it can be the name in cluster.bind"`
	Public      string   `toml:"public" default:"ip" doc:"Public IP address to use in Contact headers and SDP when the node is behind NAT. A host name is used only in Contact headers"`
	Networks    []string `toml:"networks" default:"behind NAT, the private range of ip" doc:"Networks that this address reaches directly, such as [\"172.16.5.0/24\"]. Calls to peers in them leave from this address, and name ip instead of public. Without public, the address is a private link, and calls to other peers leave from another address of the node"`
	Move        string   `toml:"move" default:"bind on loopback, else reinvite" doc:"How calls continue when the node fails. \"netlink\": another node on the same Ethernet takes over the address. \"bgp\": another node announces the address to its routers. \"aws\" and \"hetzner\": another node takes over the Elastic IP or floating IP through the cloud's API. \"hook\": your own program moves the address. \"reinvite\": the address stays, and another node re-INVITEs both sides of each call to its own address; trunks must allow the addresses of all nodes. \"bind\": every node has the address already, as on loopback"`
	Interface   string   `toml:"interface" default:"the interface whose network contains ip" doc:"Network interface to which move = \"netlink\" adds the address"`
	Hook        string   `toml:"hook" doc:"Program for move = \"hook\". It is run as \"HOOK add IP\" and \"HOOK del IP\", possibly more than once, and must exit with status 0 on success. It is also run with the optional verbs check and verify, and exits with 2 if it lacks them; verify exits with 3 if another host has the address"`
	HookTimeout Duration `toml:"hook_timeout" default:"5s" doc:"How long the program may take"`
}

// BGP is the [bgp] table. The sessions themselves are part of BIRD's configuration.
type BGP struct {
	Socket string `toml:"socket" default:"/run/bird/bird.ctl" doc:"Control socket of the BIRD daemon that announces the addresses"`
}

// BGPTable is the number of the kernel routing table through which a node passes its routes to BIRD. The same number
// marks these routes in a BGP large community (RFC 8092).
const BGPTable = 7946

// AWS is the [aws] table. The credentials come from the same places as for the AWS command line.
type AWS struct {
	Region string `toml:"region" doc:"Region of the instances and their Elastic IPs, such as \"eu-central-1\""`
}

// Hetzner is the [hetzner] table.
type Hetzner struct {
	TokenFile string `toml:"token_file" default:"/etc/tandem/hetzner-token" doc:"File with an API token that may read and write. The environment variable HCLOUD_TOKEN overrides it"`
}

// SIP is the [sip] table, which configures signalling on every service address.
type SIP struct {
	Port        uint16   `toml:"port" default:"5060" doc:"SIP port for UDP and TCP"`
	TLSPort     uint16   `toml:"tls_port" default:"5061" doc:"SIP port for TLS"`
	WebPort     uint16   `toml:"ws_port" default:"8088" doc:"SIP port for WebSocket"`
	Transports  []string `toml:"transports" default:"udp, tcp" doc:"Enabled transports: udp, optionally tcp and tls, and either ws or wss"`
	Certificate string   `toml:"certificate" doc:"PEM file with the certificate for tls and wss. It is optional if http.acme_listen is set"`
	Key         string   `toml:"key" doc:"PEM file with the certificate's key"`
	Peers       string   `toml:"peers" doc:"PEM file with the certificate authorities that sign the certificates of trunks"`
	Trunks      string   `toml:"trunks" doc:"Directory with files for individual gateways: ID.crt and ID.key to present to the gateway, and ID.ca to verify it"`
	Origins     []string `toml:"origins" doc:"Web pages that may use ws or wss, such as \"https://app.example.com\"; \"*\": all"`
	CommitWait  Duration `toml:"commit_wait" default:"4s" doc:"How long an INVITE waits while the cluster has no leader"`
	MaxCalls    int      `toml:"max_calls" doc:"Maximum live calls on this node; leave room for the calls of a failed node. 0 means no limit"`
	MaxCPS      int      `toml:"max_cps" doc:"Maximum new calls per second on this node; 0 means no limit"`
	MaxConns    int      `toml:"max_connections" doc:"Maximum TCP, TLS and WebSocket connections of gateways and phones at each service address; 0 means 32,768"`
	Trusted     []string `toml:"trusted" doc:"Networks whose unknown sources get a 403 response instead of being ignored"`
	Digest      []string `toml:"digest" default:"SHA-256, MD5" doc:"Digest algorithms that phones may use, in order of preference"`
	QoS         *uint8   `toml:"qos" default:"160" doc:"IP type-of-service byte of SIP packets; 160 is DSCP 40"`
}

// H323 is the [h323] table, which configures H.323 call signalling on every service address.
type H323 struct {
	Port uint16 `toml:"port" default:"1720" doc:"TCP port for H.323 calls. It is open only while the cluster has an H.323 gateway"`
}

// Media is the [media] table, which configures the RTP relay.
type Media struct {
	Ports          string `toml:"ports" default:"20000-39999" doc:"Port range for RTP and RTCP; each side of a call uses two ports"`
	QoS            *uint8 `toml:"qos" default:"160" doc:"IP type-of-service byte of RTP packets"`
	TranscodingCPU *uint8 `toml:"transcoding_cpu" default:"40" doc:"Percentage of this host's CPU cores that transcoding may use, from 0 to 100. Further calls that need transcoding go to another route or get 503"`
	Kernel         *bool  `toml:"kernel" default:"true" doc:"Relay RTP inside the Linux kernel where possible, which takes less CPU time. If false, all RTP is relayed in user space"`
}

// HTTP is the [http] table, which configures the listener for the API and the metrics.
type HTTP struct {
	Listen     string `toml:"listen" default:"127.0.0.1:8443" doc:"IP:port of the API, or the name in cluster.bind with a port. TLS is used unless the IP address is a loopback address"`
	ACMEListen string `toml:"acme_listen" doc:"IP:port on which the node answers the challenges of an ACME certificate authority, normally \"0.0.0.0:80\". If it is empty, the port stays closed"`

	name string // the DNS name from which [Load] has resolved Listen, or ""
}

// Panel is the [panel] table, which configures the listener for the VOS3000 web interface.
type Panel struct {
	Listen    string   `toml:"listen" doc:"IP:port on which the node serves /external/server over plain HTTP. If it is empty, the port stays closed"`
	Allow     []string `toml:"allow" doc:"IP addresses or networks of the panels, such as [\"192.0.2.7\"]. Every program at these addresses gets the rights of the token"`
	TokenFile string   `toml:"token_file" default:"/etc/tandem/panel-token" doc:"File with the API token whose rights the panels get. It can be replaced without a restart"`
	TimeZone  string   `toml:"time_zone" default:"UTC" doc:"Time zone of the dates that panels send, such as \"Asia/Shanghai\""`
	Currency  string   `toml:"currency" doc:"Currency of an account that a panel creates without a rate table, such as \"USD\". If it is empty, such accounts are rejected"`
}

// Log is the [log] table, which configures the process's log output on standard error.
type Log struct {
	Level  string `toml:"level" default:"info" doc:"debug, info, warn or error"`
	Format string `toml:"format" default:"text on a terminal, else json" doc:"text or json"`
}

// Chaos is the [chaos] table, which can enable fault injection.
type Chaos struct {
	Enabled bool `toml:"enabled" doc:"Allow faults to be injected into this node with \"tandem lab chaos\""`
}

// Sinks is the [sinks] section of the configuration file. It restricts the directories and networks to which export
// sinks may send data.
type Sinks struct {
	Dir   string   `toml:"dir" doc:"Each sink of type file writes to its own subdirectory of this directory; default: export in data_dir"`
	Allow []string `toml:"allow" doc:"Networks that sinks may connect to. If empty, all addresses except link-local and multicast are allowed"`
}
