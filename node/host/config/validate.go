package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Limits of the configuration.
const (
	maxName       = 64 // length of a node name (stored in every log entry) or a host name
	maxAddresses  = 16
	maxDrain      = time.Hour
	maxCommitWait = 30 * time.Second // callers give up after 32 s (RFC 3261 timer B)
)

// Validate checks the configuration and returns an *Error, without a file name, for the first invalid key.
func (c *Config) Validate() error {
	checks := []func() (key, problem string){
		c.checkNode, c.checkCluster, c.checkService, c.checkAWS, c.checkSIP, c.checkMedia, c.checkHTTP, c.checkPanel,
		c.checkSinks, c.checkLog,
	}
	for _, check := range checks {
		if key, problem := check(); problem != "" {
			return &Error{Key: key, Problem: problem}
		}
	}
	for i := range c.Address {
		if key, problem := c.checkAddress(i); problem != "" {
			return &Error{Key: key, Entry: i + 1, Problem: problem}
		}
	}
	return nil
}

func (c *Config) checkNode() (key, problem string) {
	if len(c.Node.Name) > maxName || strings.ContainsFunc(c.Node.Name, notNameRune) {
		return "node.name", fmt.Sprintf("%q must be 1 to %d letters, digits, '-', '_' or '.'", c.Node.Name, maxName)
	}
	if d := c.Node.Drain; d != nil && (*d < 0 || time.Duration(*d) > maxDrain) {
		return "node.drain", fmt.Sprintf("%v must be between 0s and %v", time.Duration(*d), maxDrain)
	}
	if len(c.Node.Zone) > maxName || strings.ContainsFunc(c.Node.Zone, unicode.IsControl) {
		return "node.zone", fmt.Sprintf("%q must have at most %d bytes and no control characters", c.Node.Zone, maxName)
	}
	return oneOf("node.role", c.Node.Role, "full", NonVoter, "witness")
}

func notNameRune(r rune) bool {
	return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_' || r == '.')
}

// maxExpect is the largest number of nodes that can create a cluster together. Further nodes join it afterwards.
const maxExpect = 25

func (c *Config) checkCluster() (key, problem string) {
	ip, err := netip.ParseAddr(c.Cluster.Bind)
	if err != nil && !IsName(c.Cluster.Bind) {
		return "cluster.bind", fmt.Sprintf("%q is not an IP address or a DNS name", c.Cluster.Bind)
	}
	if ip.IsUnspecified() {
		return "cluster.bind", "must be an address that peers can reach, not " + c.Cluster.Bind
	}
	if c.Cluster.Expect < 0 || c.Cluster.Expect > maxExpect {
		return "cluster.expect", fmt.Sprintf("must be between 0 (join an existing cluster) and %d nodes", maxExpect)
	}
	if c.Cluster.Expect > 1 && len(c.Cluster.Join) == 0 {
		return "cluster.join", fmt.Sprintf("is empty, but expect = %d nodes must find each other", c.Cluster.Expect)
	}
	if c.Cluster.Expect == 0 && len(c.Cluster.Join) == 0 {
		return "cluster.expect", "is 0 and join is empty: this node can neither start a cluster nor join one"
	}
	return "", ""
}

func (c *Config) checkSIP() (key, problem string) {
	for _, t := range c.SIP.Transports {
		if key, problem := oneOf("sip.transports", t, "udp", "tcp", "tls", "ws", "wss"); problem != "" {
			return key, problem
		}
	}
	if len(c.SIP.Transports) == 0 || !slices.Contains(c.SIP.Transports, "udp") {
		return "sip.transports", "must contain \"udp\""
	}
	if key, problem := c.checkSecure(); problem != "" {
		return key, problem
	}
	if h := time.Duration(c.SIP.CommitWait); h < 0 || h > maxCommitWait {
		return "sip.commit_wait", fmt.Sprintf("%v must be between 0s and %v", h, maxCommitWait)
	}
	if c.SIP.MaxCalls < 0 {
		return "sip.max_calls", "must not be negative"
	}
	if c.SIP.MaxConns < 0 {
		return "sip.max_connections", "must not be negative"
	}
	if c.SIP.MaxCPS < 0 {
		return "sip.max_cps", "must not be negative"
	}
	for _, n := range c.SIP.Trusted {
		if _, err := netip.ParsePrefix(n); err != nil {
			return "sip.trusted", fmt.Sprintf("%q is not a network such as 192.0.2.0/24", n)
		}
	}
	for _, a := range c.SIP.Digest {
		if a != "SHA-256" && a != "MD5" {
			return "sip.digest", fmt.Sprintf("%q must be SHA-256 or MD5", a)
		}
	}
	if p := c.H323.Port; p == c.SIP.Port || p == c.SIP.TLSPort || p == c.SIP.WebPort {
		return "h323.port", fmt.Sprintf("port %d is already used in [sip]; choose another H.323 port", p)
	}
	if len(c.SIP.Digest) == 0 {
		return "sip.digest", "is empty: list SHA-256, MD5 or both"
	}
	return "", ""
}

// checkSecure validates the settings that the TLS and WebSocket transports require.
func (c *Config) checkSecure() (key, problem string) {
	ws, wss := slices.Contains(c.SIP.Transports, "ws"), slices.Contains(c.SIP.Transports, "wss")
	encrypted := wss || slices.Contains(c.SIP.Transports, "tls")
	switch {
	case ws && wss:
		return "sip.transports", "ws and wss use the same port: choose one of them"
	case encrypted && c.SIP.Certificate == "" && (c.HTTP.ACMEListen == "" || c.SIP.Key != ""):
		return "sip.certificate", "is missing: tls and wss need a PEM file, or http.acme_listen for automatic certificates"
	case encrypted && c.SIP.Certificate != "" && c.SIP.Key == "":
		return "sip.key", "is missing: tls and wss need a PEM file"
	case (ws || wss) && len(c.SIP.Origins) == 0:
		return "sip.origins", `is missing: list the web origins that may place calls, such as ["https://phone.example.com"], or "*" for all`
	}
	return "", ""
}

func (c *Config) checkMedia() (key, problem string) {
	first, last, ok := c.Media.Range()
	if !ok || first < 1024 || first%2 != 0 || last <= first {
		return "media.ports", fmt.Sprintf(`%q must be "FIRST-LAST", where FIRST is even and at least 1024`, c.Media.Ports)
	}
	if first <= c.SIP.Port && c.SIP.Port <= last {
		return "media.ports", fmt.Sprintf("%q includes sip.port %d: choose a range without the SIP port", c.Media.Ports, c.SIP.Port)
	}
	if percent := *c.Media.TranscodingCPU; percent > 100 {
		return "media.transcoding_cpu", fmt.Sprintf("%d is not a percentage: use 0 to 100", percent)
	}
	return "", ""
}

// Range returns the inclusive range of media ports. It returns ok == false if Ports is not of the form FIRST-LAST.
func (m Media) Range() (first, last uint16, ok bool) {
	a, b, found := strings.Cut(m.Ports, "-")
	x, err1 := strconv.ParseUint(a, 10, 16)
	y, err2 := strconv.ParseUint(b, 10, 16)
	return uint16(x), uint16(y), found && err1 == nil && err2 == nil
}

// checkListen returns the problem with the IP:port of an HTTP listener, or "".
func (c *Config) checkListen(listen string) string {
	at, err := netip.ParseAddrPort(listen)
	if c.listensAtName(listen) {
		return ""
	} else if err != nil {
		return fmt.Sprintf("%q is not an IP:port", listen)
	}
	if a := c.service(at.Addr()); a != nil && a.Moves() && a.IP != c.Cluster.Bind {
		return fmt.Sprintf("%s is a service address, which can move to another node: use the host's own address %s", at.Addr(), c.Cluster.Bind)
	}
	return ""
}

func (c *Config) checkHTTP() (key, problem string) {
	if problem := c.checkListen(c.HTTP.Listen); problem != "" {
		return "http.listen", problem
	}
	if c.HTTP.ACMEListen == "" {
		return "", ""
	}
	at, err := netip.ParseAddrPort(c.HTTP.ACMEListen)
	if err != nil {
		return "http.acme_listen", fmt.Sprintf(`%q is not an IP:port, such as "0.0.0.0:80"`, c.HTTP.ACMEListen)
	}
	if a := c.service(at.Addr()); a != nil && a.Moves() && a.IP != c.Cluster.Bind {
		return "http.acme_listen", fmt.Sprintf(`%s is a service address, which can move to another node: use "0.0.0.0:%d"`, at.Addr(), at.Port())
	}
	return "", ""
}

func (c *Config) checkSinks() (key, problem string) {
	for _, n := range c.Sinks.Allow {
		if _, err := netip.ParsePrefix(n); err != nil {
			return "sinks.allow", fmt.Sprintf("%q is not a network such as 192.0.2.0/24", n)
		}
	}
	return "", ""
}

func (c *Config) checkLog() (key, problem string) {
	if key, problem := oneOf("log.level", c.Log.Level, "debug", "info", "warn", "error"); problem != "" {
		return key, problem
	}
	return oneOf("log.format", c.Log.Format, "", "text", "json")
}

func oneOf(key, got string, want ...string) (string, string) {
	if slices.Contains(want, got) {
		return "", ""
	}
	return key, fmt.Sprintf("%q must be one of %s", got, strings.Join(want, ", "))
}
