//go:build e2e

package e2e_test

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/cmd/tandem/lab/local"
	"tandem/node/client"
	"tandem/node/host/config"
)

// installed is a cluster of hosts on an Ethernet that was set up only with "tandem init". A further host, the
// desk, runs the operator's commands.
type installed struct {
	*ethernet
	*local.Cluster
	api   *client.Client
	desk  *host
	hosts []*host    // n1 at 10.0.0.11, n2 at 10.0.0.12, and so on
	procs []*process // the nodes' current processes
	sip   []netip.AddrPort
	dir   string
	env   []string // environment for the command line
	exe   string
	token string // the administrator's API token
	web   *http.Client
}

// install runs "tandem init" with additional arguments and starts the cluster. It returns when the nodes accept calls
// at the addresses in sip.
func (e *ethernet) install(args ...string) *installed {
	e.t.Helper()
	s := &installed{ethernet: e, desk: e.host("desk", "10.0.0.9"), dir: e.t.TempDir(), procs: make([]*process, cmp.Or(e.nodes, 3))}
	var err error
	if s.exe, err = binary(); err != nil {
		e.t.Fatal(err)
	}
	var nodes, apis []string
	for i := range s.procs {
		h := e.host(fmt.Sprintf("n%d", i+1), fmt.Sprintf("10.0.0.%d", 11+i))
		if e.prepare != nil {
			e.prepare(i, h)
		}
		s.hosts = append(s.hosts, h)
		nodes = append(nodes, fmt.Sprintf("n%d=%s", i+1, h.ip))
		apis = append(apis, h.ip.String()+":8443")
	}
	s.token = strings.TrimSpace(s.tandem(append([]string{"init", "--quiet", "--dir", s.dir, "--nodes", strings.Join(nodes, ",")}, args...)...))
	s.env = []string{"TANDEM_TOKEN=" + s.token, "TANDEM_ADDR=" + strings.Join(apis, ","), "TANDEM_CA=" + s.ca()}
	for i := range s.hosts {
		if e.edit != nil {
			text, err := os.ReadFile(s.file(i))
			succeeds(e.t, errors.Join(err, os.WriteFile(s.file(i), []byte(e.edit(string(text))), 0o600)))
		}
		file, err := config.Load(s.file(i))
		if err != nil {
			e.t.Fatal(err)
		}
		s.sip = append(s.sip, netip.AddrPortFrom(netip.MustParseAddr(file.Address[0].IP), file.SIP.Port))
		s.start(i)
	}
	s.connect()
	s.serving()
	return s
}

func (s *installed) ca() string { return filepath.Join(s.dir, "cluster", "pki", "ca.pem") }

// connect makes the clients of the API, which trust the cluster's present CA.
func (s *installed) connect() {
	s.t.Helper()
	var members []local.Member
	for i, h := range s.hosts {
		members = append(members, local.Member{Name: fmt.Sprintf("n%d", i+1), API: h.ip.String() + ":8443", SIP: s.sip[i]})
	}
	pool := x509.NewCertPool()
	if pem, err := os.ReadFile(s.ca()); err != nil || !pool.AppendCertsFromPEM(pem) {
		s.t.Fatalf("%s: %v", s.ca(), err)
	}
	s.web = &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{
		DialContext: s.desk.dial, TLSClientConfig: &tls.Config{RootCAs: pool},
	}}
	s.Cluster = local.Attach(members, s.token, s.web)
	s.api = s.Client()
}

// get requests a page from a node. If the request fails, it returns status 0 and the text of the error.
func (s *installed) get(i int, path, token string) (status int, body string) {
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "https://"+s.hosts[i].ip.String()+":8443"+path, nil)
	if err != nil {
		return 0, err.Error()
	}
	req.Header.Set("Authorization", "Bearer "+token)
	res, err := s.web.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err.Error()
	}
	return res.StatusCode, string(text)
}

func (s *installed) metrics(i int) string {
	_, text := s.get(i, "/metrics", s.token)
	return text
}

// file is the configuration file of a node.
func (s *installed) file(i int) string {
	return filepath.Join(s.dir, fmt.Sprintf("n%d", i+1), "tandem.toml")
}

// start starts a node's process.
func (s *installed) start(i int) {
	s.t.Helper()
	serve := []string{s.exe, "serve", "--config", s.file(i)}
	if s.files > 0 {
		serve = append([]string{"prlimit", fmt.Sprint("--nofile=", s.files)}, serve...)
	}
	if s.boot != nil {
		serve = slices.Concat([]string{"env"}, s.boot(s, i), serve)
	}
	s.procs[i] = launch(s.t, s.dir, fmt.Sprintf("n%d", i+1), s.hosts[i].command(serve[0], serve[1:]...))
}

// kill kills a node with SIGKILL. The node's watchdog reports the exit, unless the watchdog is killed first.
func (s *installed) kill(i int, watchdog bool) {
	s.t.Helper()
	if watchdog {
		if err := killWatchdog(s.procs[i].cmd.Process.Pid); err != nil {
			s.t.Fatal(err)
		}
	}
	s.procs[i].kill()
}

// run runs a tandem command on the desk host and waits for it to exit.
func (s *installed) run(args ...string) (string, error) {
	cmd := s.desk.command(s.exe, args...)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), s.env...)
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.Output()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		err = fmt.Errorf("tandem %s: exit code %d\n%s%s", strings.Join(args, " "), exit.ExitCode(), out, said.String())
	}
	return string(out), err
}

// tandem is like run, but fails the test if the command fails.
func (s *installed) tandem(args ...string) string {
	s.t.Helper()
	out, err := s.run(args...)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

// serving waits until every node takes calls, and every address that can move is at home.
func (s *installed) serving() {
	s.t.Helper()
	within(s.t, 60*time.Second, "all nodes take calls", func() (bool, string) {
		for i := range s.hosts {
			st, _, err := s.Replica(i).Status(s.t.Context())
			if err != nil || !st.Ready || len(st.Away)+len(st.Down) > 0 {
				return false, fmt.Sprintf("%s: %s, away %+v, down %v, %v", s.Name(i), st.NotReady, st.Away, st.Down, err)
			}
		}
		return true, ""
	})
}
