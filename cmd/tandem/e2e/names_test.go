//go:build e2e

package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A cluster whose nodes have DNS names forms, and forms again after all addresses have changed. Each node has its own hosts
// file, which at first has only the old addresses of the other nodes.
func TestNodesByName(t *testing.T) {
	program, err := binary()
	succeeds(t, err)
	l := &lab{t: t, dir: t.TempDir(), binary: program}
	l.token = strings.TrimSpace(l.must("init", "--quiet", "--dir", "cluster", "--nodes", "n1=n1.test,n2=n2.test,n3=n3.test"))
	publish := func(file string, own, others int) {
		var hosts string
		for i := 1; i <= 3; i++ {
			last := others + i
			if file == fmt.Sprint("n", i) {
				last = own + i
			}
			hosts += fmt.Sprintf("127.0.0.%d n%d.test\n", last, i)
		}
		succeeds(t, os.WriteFile(filepath.Join(l.dir, file+".hosts"), []byte(hosts), 0o644))
	}
	withHosts := func(file, name string, args ...string) *process {
		script := `mount --bind "$0" /etc/hosts && exec "$@"`
		return start(t, l.dir, name, "unshare", append([]string{"-m", "sh", "-c", script, file + ".hosts", program}, args...)...)
	}
	cli := func(args ...string) (ok bool, output string) {
		p := withHosts("cli", "cli", append(args, "--addr", "n1.test:8443", "--ca", "cluster/cluster/pki/ca.pem", "--token", l.token)...)
		return p.wait(30*time.Second) == 0, tail(p.log)
	}
	for round, addresses := range []int{60, 160} {
		var nodes []*process
		for _, name := range []string{"n1", "n2", "n3"} {
			publish(name, addresses, 60)
			nodes = append(nodes, withHosts(name, fmt.Sprint(name, "-", round), "serve", "--config", filepath.Join("cluster", name, "tandem.toml")))
		}
		for i, p := range nodes {
			within(t, 30*time.Second, "the node has resolved its name", func() (bool, string) {
				log, _ := os.ReadFile(p.log) // start has created it
				return strings.Contains(string(log), fmt.Sprintf("cluster  127.0.0.%d:7946", addresses+i+1)), tail(p.log)
			})
		}
		for _, name := range []string{"n1", "n2", "n3", "cli"} {
			publish(name, addresses, addresses)
		}
		within(t, time.Minute, "the cluster accepts a change", func() (bool, string) {
			return cli("param", "set", "DID_REST_DAYS", fmt.Sprint(addresses))
		})
		for _, p := range nodes {
			p.signal(syscall.SIGKILL, 10*time.Second)
		}
	}
}
