//go:build e2e

package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/node/client"
)

// The addresses that the tests use, all on loopback. "tandem init" writes the nodes' addresses into the configuration
// files.
const (
	customerIP   = "127.0.0.71"
	customerPort = 5070
	carrierIP    = "127.0.0.72"
	carrierPort  = 5060
	sipPort      = 5060
	httpPort     = 8443
)

// member is a node of the lab.
type member struct {
	name, ip string
	proc     *process
	api      *client.Client // talks only to this node; reads do not ask the leader
}

func (m *member) sip() string  { return net.JoinHostPort(m.ip, strconv.Itoa(sipPort)) }
func (m *member) http() string { return net.JoinHostPort(m.ip, strconv.Itoa(httpPort)) }
func (m *member) file() string { return filepath.Join("cluster", m.name, "tandem.toml") }

// lab is a cluster of three processes, as "tandem init" and "tandem serve" make
// it.
type lab struct {
	t      *testing.T
	dir    string // holds all files of the test; the cluster's files are in its sub-directory "cluster"
	binary string
	token  string
	api    *client.Client // any node
	nodes  []*member
	runs   int // number of customer runs so far
}

// full says whether the tests run at full length.
func full() bool { return os.Getenv("TANDEM_E2E_FULL") != "" }

// length chooses between the value for the short run and the value for the full-length run.
func length[T any](short, long T) T {
	if full() {
		return long
	}
	return short
}

// measured logs an elapsed time. Only the full-length run compares it with its goal, because that run has the machine to
// itself. The short run shares the CPU with other tests, and asserts only outcomes.
func measured(t *testing.T, what string, took, goal time.Duration) {
	t.Helper()
	if t.Logf("%s: %v (goal: %v)", what, took, goal); full() && took > goal {
		t.Errorf("%s has missed its goal", what)
	}
}

// newLab starts a cluster with a funded customer, a carrier, and any further objects, which are given in the format of
// "tandem apply". The lines in sip are added to the [sip] section of each node's configuration.
func newLab(t *testing.T, funds, more string, sip ...string) *lab {
	t.Helper()
	l := initialized(t, sip...)
	for _, m := range l.nodes {
		l.start(m)
	}
	l.ready()
	l.must("apply", "--file", l.file("objects.toml", "%s", l.objects(funds, more)))
	return l
}

// initialized returns a lab whose nodes have not started yet.
func initialized(t *testing.T, sip ...string) *lab {
	t.Helper()
	return initializedWith(t, 3, sip...)
}

// initializedWith is like initialized, for the given number of nodes.
func initializedWith(t *testing.T, size int, sip ...string) *lab {
	t.Helper()
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	return initializedBy(t, program, size, sip...)
}

// initializedBy is like initializedWith, for the given program.
func initializedBy(t *testing.T, program string, size int, sip ...string) *lab {
	t.Helper()
	l := &lab{t: t, dir: t.TempDir(), binary: program}
	for i := range size {
		l.nodes = append(l.nodes, &member{name: fmt.Sprintf("n%d", i+1), ip: fmt.Sprintf("127.0.0.%d", 61+i)})
	}
	var nodes []string
	for _, m := range l.nodes {
		nodes = append(nodes, m.name+"="+m.ip)
	}
	l.useToken(strings.TrimSpace(l.must("init", "--quiet", "--dir", "cluster", "--nodes", strings.Join(nodes, ","))))
	for _, m := range l.nodes {
		l.configure(m, sip)
	}
	return l
}

// useToken makes the lab's commands and clients use a token.
func (l *lab) useToken(token string) {
	connect := func(stale bool, addrs ...string) *client.Client {
		c, err := client.New(client.Config{
			Addrs: addrs, Token: token, Stale: stale, HTTP: &http.Client{Timeout: 20 * time.Second},
		})
		if err != nil {
			l.t.Fatal(err)
		}
		return c
	}
	l.token, l.api = token, connect(false, l.addrs()...)
	for _, m := range l.nodes {
		m.api = connect(true, m.http())
	}
}

// binary returns the program under test. It is built once, unless TANDEM_E2E_BIN names an existing binary.
var binary = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("TANDEM_E2E_BIN"); path != "" {
		return path, nil
	}
	path, err := filepath.Abs(filepath.Join("..", "..", "..", "bin", "e2e", "tandem"))
	if err != nil {
		return "", err
	}
	cmd := exec.Command("go", "build", "-o", path, "tandem/cmd/tandem")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return path, nil
})

// askForMD5 is the configuration for peers that support only MD5 digest authentication.
const askForMD5 = `digest = ["MD5"]`

// configure adds lines to the [sip] section of the configuration.
func (l *lab) configure(m *member, sip []string) {
	l.t.Helper()
	text, err := os.ReadFile(filepath.Join(l.dir, m.file()))
	if err != nil {
		l.t.Fatal(err)
	}
	more := strings.Join(sip, "\n")
	if strings.Contains(more, "transports") { // replaces the transports that "tandem init" wrote
		text = regexp.MustCompile(`(?m)^transports .*$`).ReplaceAll(text, nil)
	}
	l.file(m.file(), "%s", strings.Replace(string(text), "[sip]\n", "[sip]\n"+more+"\n", 1))
}

func (l *lab) addrs() []string {
	var out []string
	for _, m := range l.nodes {
		out = append(out, m.http())
	}
	return out
}

// start starts a node's process.
func (l *lab) start(m *member) {
	l.t.Helper()
	m.proc = start(l.t, l.dir, m.name, l.binary, "serve", "--config", m.file())
}

// ready waits until all nodes take calls.
func (l *lab) ready() {
	l.t.Helper()
	within(l.t, 30*time.Second, "all nodes take calls", func() (bool, string) {
		for _, m := range l.nodes {
			s, _, err := m.api.Status(l.t.Context())
			if err != nil || !s.Ready {
				return false, fmt.Sprintf("%s: %s %v", m.name, s.NotReady, err)
			}
		}
		return true, ""
	})
}

// leader returns the leader and its index in the list of nodes.
func (l *lab) leader() *member {
	l.t.Helper()
	var found *member
	within(l.t, 10*time.Second, "a leader", func() (bool, string) {
		s, _, err := l.api.Status(l.t.Context())
		for _, m := range l.nodes {
			if err == nil && m.name == s.Leader && m.proc.running() {
				found = m
			}
		}
		return found != nil, fmt.Sprintf("%+v %v", s, err)
	})
	return found
}

// status returns what "tandem status" prints when all is well. It does not wait for a leader, as
// other commands do.
func (l *lab) status() (out string) {
	l.t.Helper()
	within(l.t, 10*time.Second, "the status is good", func() (bool, string) {
		stdout, stderr, code := l.command("status")
		out = stdout
		return code == 0, stdout + stderr
	})
	return out
}

// listening waits until a UDP or TCP port is in use. It reads the kernel's socket table, because a trial bind would
// briefly occupy the port.
func listening(t *testing.T, host string, port int) {
	t.Helper()
	ip := net.ParseIP(host).To4()
	place := fmt.Sprintf(" %02X%02X%02X%02X:%04X 00000000:0000 ", ip[3], ip[2], ip[1], ip[0], port)
	within(t, 10*time.Second, fmt.Sprintf("somebody listens on %s:%d", host, port), func() (bool, string) {
		datagrams, udp := os.ReadFile("/proc/net/udp")
		streams, tcp := os.ReadFile("/proc/net/tcp")
		if err := errors.Join(udp, tcp); err != nil {
			return false, err.Error()
		}
		return strings.Contains(string(datagrams)+string(streams), place), "the port is free"
	})
}

// all reads all pages of a list.
func all[T any, Q interface{ At(string) Q }](
	t *testing.T, q Q, list func(context.Context, Q) (client.List[T], error),
) []T {
	t.Helper()
	var out []T
	for item, err := range client.Each(t.Context(), q, list) {
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, item)
	}
	return out
}
