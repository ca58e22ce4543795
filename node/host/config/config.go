// Package config reads a node's configuration. It defines the TOML file and its documented defaults, and validates it
// with errors that give the key, line and column.
//
// Settings that can change while the cluster runs (accounts, gateways, rates, system parameters) are not part of the
// configuration; they are stored in the replicated state. The configuration holds only what a process must know before
// it can communicate with others.
package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strconv"
	"time"

	"github.com/pelletier/go-toml/v2"

	"tandem/node/host/charset"
)

// Duration is a time.Duration that is written as a string such as "4s".
type Duration time.Duration

// UnmarshalText parses a duration such as "4s" or "500ms".
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	if err != nil {
		return fmt.Errorf("%q is not a duration such as \"4s\" or \"500ms\"", b)
	}
	*d = Duration(v)
	return nil
}

// MarshalText formats the duration like time.Duration.String.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// Load reads the configuration file of a node on this host. It is like [Read], but also replaces the host's own name with its
// present address.
func Load(path string) (Config, error) {
	c, err := Read(path)
	if err == nil {
		err = In(path, c.resolve(lookup))
	}
	return c, err
}

// Read reads a configuration file, fills in the defaults and validates the result. Errors have type *Error.
func Read(path string) (Config, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		problem := err.Error()
		if at := new(fs.PathError); errors.As(err, &at) {
			problem = at.Err.Error() // Error.File already gives the path
		}
		return Config{}, &Error{File: path, Problem: problem}
	}
	return Parse(path, text)
}

// Text decodes the bytes of the named TOML file. Errors have type *Error.
func Text(name string, file []byte) ([]byte, error) {
	text, err := charset.Text(file)
	if err != nil {
		return nil, &Error{File: name, Problem: err.Error()}
	}
	return text, nil
}

// Parse is like Read but parses text. The name is used as the file name in errors.
func Parse(name string, text []byte) (Config, error) {
	text, err := Text(name, text)
	if err != nil {
		return Config{}, err
	}
	var c Config
	d := toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields()
	if err := d.Decode(&c); err != nil {
		return Config{}, Located(name, err)
	}
	if err := c.complete(); err != nil {
		return Config{}, err
	}
	if err := c.Validate(); err != nil {
		if at, ok := errors.AsType[*Error](err); ok {
			at.Locate(name, text)
		}
		return Config{}, err
	}
	return c, nil
}

// defaultQoS is the default IP type of service (DSCP 40). It gives calls priority over other traffic in networks that
// honour it.
const defaultQoS = 0xa0

// complete fills in the defaults.
func (c *Config) complete() error {
	if c.Node.Name == "" {
		host, err := os.Hostname()
		if err != nil {
			return &Error{Key: "node.name", Problem: "is not set and the host has no name"}
		}
		c.Node.Name = host
	}
	orText(&c.Node.DataDir, "/var/lib/tandem")
	orText(&c.Node.Role, "full")
	if c.Node.Drain == nil {
		d := Duration(30 * time.Second)
		c.Node.Drain = &d
	}
	orText(&c.Cluster.Bind, "127.0.0.1")
	orPort(&c.Cluster.Port, 7946)
	orPort(&c.SIP.Port, 5060)
	orPort(&c.SIP.TLSPort, 5061)
	orPort(&c.SIP.WebPort, 8088)
	orPort(&c.H323.Port, 1720)
	if c.SIP.Transports == nil {
		c.SIP.Transports = []string{"udp", "tcp"}
	}
	if c.SIP.Digest == nil {
		c.SIP.Digest = []string{"SHA-256", "MD5"}
	}
	if c.SIP.CommitWait == 0 {
		c.SIP.CommitWait = Duration(4 * time.Second)
	}
	orText(&c.Media.Ports, "20000-39999")
	for _, qos := range []**uint8{&c.SIP.QoS, &c.Media.QoS} {
		if *qos == nil {
			*qos = new(uint8(defaultQoS))
		}
	}
	c.Media.TranscodingCPU = cmp.Or(c.Media.TranscodingCPU, new(uint8(40)))
	c.Media.Kernel = cmp.Or(c.Media.Kernel, new(true))
	orText(&c.HTTP.Listen, "127.0.0.1:8443")
	orText(&c.Panel.TokenFile, "/etc/tandem/panel-token")
	orText(&c.Panel.TimeZone, "UTC")
	orText(&c.BGP.Socket, "/run/bird/bird.ctl")
	orText(&c.Hetzner.TokenFile, "/etc/tandem/hetzner-token")
	orText(&c.Log.Level, "info")
	for i := range c.Address {
		a := &c.Address[i]
		orText(&a.Public, a.IP)
		if ip, err := netip.ParseAddr(a.IP); err == nil && ip.IsLoopback() {
			orText(&a.Move, "bind")
		}
		orText(&a.Move, "reinvite")
		if a.HookTimeout == 0 {
			a.HookTimeout = Duration(5 * time.Second)
		}
	}
	for i, peer := range c.Cluster.Join {
		if _, _, err := net.SplitHostPort(peer); err != nil {
			c.Cluster.Join[i] = net.JoinHostPort(peer, strconv.Itoa(int(c.Cluster.Port)))
		}
	}
	return nil
}

func orText(s *string, def string) {
	if *s == "" {
		*s = def
	}
}

func orPort(p *uint16, def uint16) {
	if *p == 0 {
		*p = def
	}
}

// Advertise returns the host:port at which other nodes reach this node.
func (c *Config) Advertise() string {
	return net.JoinHostPort(c.Cluster.Bind, strconv.Itoa(int(c.Cluster.Port)))
}

// Witness reports whether the node is a witness, which votes and stores data but serves no calls.
func (c *Config) Witness() bool { return c.Node.Role == "witness" }

// Loopback reports whether the HTTP listener is on a loopback address, where it does not need TLS. A listener that is
// given by name always uses TLS, because its clients cannot tell from the name.
func (h HTTP) Loopback() bool {
	ap, err := netip.ParseAddrPort(h.Listen)
	return err == nil && ap.Addr().IsLoopback() && h.name == ""
}

// ConsoleURL returns the address at which a browser finds this node's console, such as "https://10.0.0.11:8443". If the
// API listens on all addresses, the URL has the node's cluster address.
func (c *Config) ConsoleURL() string {
	host, port, _ := net.SplitHostPort(c.HTTP.Listen) // validation has checked both addresses
	if c.HTTP.Loopback() {
		return "http://" + c.HTTP.Listen
	}
	if net.ParseIP(host).IsUnspecified() {
		host = cmp.Or(c.Cluster.name, c.Cluster.Bind)
	}
	return "https://" + net.JoinHostPort(cmp.Or(c.HTTP.name, host), port)
}
