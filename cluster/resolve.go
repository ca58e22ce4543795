package cluster

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// resolveTimeout limits the lookup of the peers' names, so that a DNS outage hardly delays the contact with known addresses.
const resolveTimeout = 2 * time.Second

// Resolve replaces each NAME:PORT in a list of peers with the present addresses of that name, and keeps each IP:PORT. It leaves
// out a name that cannot be resolved now. Callers must not keep the result, because the address of a node can change.
func Resolve(ctx context.Context, peers []string) []string {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	found := make([][]string, len(peers))
	var lookups sync.WaitGroup
	for i, peer := range peers {
		host, port, err := net.SplitHostPort(peer)
		if _, notIP := netip.ParseAddr(host); err != nil || notIP == nil {
			found[i] = []string{peer}
			continue
		}
		lookups.Go(func() {
			ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // the caller tries again later
			for _, ip := range ips {
				found[i] = append(found[i], net.JoinHostPort(ip.Unmap().String(), port))
			}
		})
	}
	lookups.Wait()
	return slices.Concat(found...)
}
