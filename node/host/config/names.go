package config

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"tandem/fsm/directory"
)

// lookupTimeout limits the lookup of the host's own name.
const lookupTimeout = 10 * time.Second

// IsName reports whether a host is given by a DNS name instead of an IP address.
func IsName(host string) bool { return directory.IsHostName(host) }

// listensAtName reports whether a listener is given as the name in cluster.bind with a port.
func (c *Config) listensAtName(listen string) bool {
	host, port, _ := net.SplitHostPort(listen) // an error leaves the port empty
	_, err := strconv.ParseUint(port, 10, 16)
	return err == nil && host == c.Cluster.Bind && IsName(host)
}

// resolve replaces the name in cluster.bind with the host's address, in all keys that have this name. The function find returns
// the addresses of a name that belong to this host.
func (c *Config) resolve(find func(name string) ([]netip.Addr, error)) error {
	name := c.Cluster.Bind
	if !IsName(name) {
		return nil
	}
	own, err := find(name)
	if err != nil {
		return &Error{Key: "cluster.bind", Problem: err.Error()}
	}
	if len(c.Cluster.Join) > 0 { // Debian gives the host's name this address in /etc/hosts, where other hosts cannot reach it
		if own = slices.DeleteFunc(own, func(ip netip.Addr) bool { return ip.String() == "127.0.1.1" }); len(own) == 0 {
			return &Error{Key: "cluster.bind", Problem: name + " resolves to 127.0.1.1, which other nodes cannot reach: remove that line from /etc/hosts"}
		}
	}
	ip := slices.MinFunc(own, netip.Addr.Compare).String() // the same at each start, and IPv4 first
	if c.listensAtName(c.HTTP.Listen) {
		c.HTTP.name = name
	}
	for _, listen := range []*string{&c.HTTP.Listen, &c.Panel.Listen} {
		if _, port, _ := net.SplitHostPort(*listen); c.listensAtName(*listen) {
			*listen = net.JoinHostPort(ip, port)
		}
	}
	for i := range c.Address {
		if a := &c.Address[i]; a.IP == name {
			if a.IP = ip; a.Public == name {
				a.Public = ip
			}
		}
	}
	c.Cluster.Bind, c.Cluster.name = ip, name
	return c.Validate()
}

// lookup returns the addresses of a name to which this host can bind. There is at least one unless it fails.
func lookup(name string) (own []netip.Addr, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	all, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	if err != nil {
		return nil, fmt.Errorf("cannot resolve the name: %w", err)
	}
	for i := range all {
		all[i] = all[i].Unmap()
		if probe, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(all[i], 0))); err == nil {
			probe.Close()
			own = append(own, all[i])
		}
	}
	if own == nil {
		return nil, fmt.Errorf("%s resolves to %v, but this host has no such address", name, all)
	}
	return own, nil
}
