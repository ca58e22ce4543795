//go:build e2e && counterparts

package e2e_test

import (
	"fmt"
	"io"
	"log/slog"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/node/edge/health"
)

// unbound starts Unbound on port 53 of an address.
func unbound(t *testing.T, ip, settings string) *process {
	dir := sharedDir(t, map[string]string{"unbound.conf": `server:
		interface: ` + ip + `
		username: ""
		chroot: ""
		pidfile: ""
		use-syslog: no
		do-ip6: no
		module-config: iterator
		do-not-query-localhost: no
		qname-minimisation: no
		` + settings + "\n"})
	p := launch(t, dir, "unbound", exec.Command("unbound", "-d", "-c", filepath.Join(dir, "unbound.conf")))
	p.awaitLog("start of service")
	return p
}

// TestCounterpartUnbound resolves a carrier with three servers. The first name server drops all queries. The second asks a third
// for the address of the primary server, and answers SERVFAIL while the third is broken.
func TestCounterpartUnbound(t *testing.T) {
	const silent, recursive, authoritative = "127.0.0.71", "127.0.0.72", "127.0.0.73"
	unbound(t, silent, "access-control: 127.0.0.0/8 deny")
	unbound(t, recursive, `cache-max-ttl: 1
		local-zone: "carrier.example." transparent
		local-data: "_sip._udp.carrier.example. 1 SRV 30 0 5060 h3.carrier.example."
		local-data: "_sip._udp.carrier.example. 1 SRV 20 0 5060 h2.carrier.example."
		local-data: "_sip._udp.carrier.example. 1 SRV 10 0 5060 h1.carrier.example."
		local-data: "h2.carrier.example. 1 A 192.0.2.2"
		local-data: "h3.carrier.example. 1 A 192.0.2.3"
		forward-zone:
		name: "."
		forward-addr: `+authoritative)
	const zone = `local-zone: "carrier.example." static
		local-data: "carrier.example. 1 SOA ns.carrier.example. noc.carrier.example. 1 1 1 1 1"
		`
	authority := unbound(t, authoritative, zone+`local-data: "h1.carrier.example. 1 A 192.0.2.1"`)

	dir := sharedDir(t, map[string]string{"resolv.conf": "nameserver " + silent + "\nnameserver " + recursive + "\n"})
	lookup, err := health.NewDNS(filepath.Join(dir, "resolv.conf"))
	succeeds(t, err)
	var failures atomic.Int32
	log := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == "err" {
			failures.Add(1)
		}
		return a
	}}))
	names, err := health.NewResolver(health.ResolverConfig{Lookup: lookup, Logger: log})
	succeeds(t, err)
	names.Keep(health.Host{Name: "carrier.example", Via: "udp"})
	var running sync.WaitGroup
	running.Go(func() { _ = names.Run(t.Context()) }) // always nil
	t.Cleanup(running.Wait)
	resolves := func(want string) (bool, string) {
		got := fmt.Sprint(names.Resolve("carrier.example", "udp", 0))
		return got == want, got
	}
	const all = "[192.0.2.1:5060 192.0.2.2:5060 192.0.2.3:5060]"
	within(t, time.Minute, "all servers are known", func() (bool, string) { return resolves(all) })

	authority.kill()
	authority = unbound(t, authoritative, `local-zone: "carrier.example." refuse`)
	failures.Store(0)
	within(t, time.Minute, "two lookups have failed", func() (bool, string) {
		if kept, got := resolves(all); !kept {
			t.Fatalf("a temporary failure has left %s", got)
		}
		return failures.Load() >= 2, ""
	})

	authority.kill()
	unbound(t, authoritative, zone)
	within(t, time.Minute, "NXDOMAIN removes the server", func() (bool, string) { return resolves("[192.0.2.2:5060 192.0.2.3:5060]") })
}
