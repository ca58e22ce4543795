// Package local runs a cluster of real processes on loopback addresses, for the demo, the benchmarks and the acceptance
// tests.
//
// It owns the processes that it started and the directory that it was given. It ends processes by their ID, never by
// name, and they die with the parent process even if that is killed. It queries nodes only through their API.
//
//	c, err := local.Start(ctx, local.Config{Exe: exe, Dir: dir, IPs: ips})
//	defer c.Stop()
//	err = c.Kill(0)      // SIGKILL
//	err = c.Run(0)       // starts it again
package local

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"tandem/node/client"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/outbound"
	"tandem/node/host/setup"
)

// Config describes the cluster to start.
type Config struct {
	Exe   string   // path of the tandem program
	Env   []string // added to the environment of the nodes
	Dir   string   // an empty directory for the nodes' data and logs
	IPs   []netip.Addr
	Ports setup.Ports
	// Witnesses is the number of witness nodes, which only vote and store the log. The last nodes become the witnesses.
	Witnesses int
	Chaos     bool // the nodes accept injected faults
	TLS       bool // the nodes accept SIP over TLS; see [Cluster.Certificate]
	// UserRelay keeps the nodes from relaying RTP in the kernel.
	UserRelay bool
	// Seed fills the data directory of the first node before it starts. May be nil.
	Seed func(config.Config) error
}

// Cluster is a cluster of processes.
type Cluster struct {
	cfg   Config
	made  setup.Made
	token string
	http  *http.Client

	sip []netip.AddrPort // SIP addresses of attached nodes; nil if we started the nodes

	mu    sync.Mutex   // guards the fields below
	procs []*process   // nil: not running
	cores *unix.CPUSet // the cores of the nodes; nil until SplitCores
	spent time.Duration
}

// process is one run of a node.
type process struct {
	cmd  *exec.Cmd
	log  *os.File
	done chan struct{} // closed after the process has exited
}

const (
	readyTimeout = 2 * time.Minute  // timeout until a node accepts calls; after a restart, it first replays its log
	stopTimeout  = 10 * time.Second // timeout for a graceful stop, after which the node is killed
	pollEvery    = 50 * time.Millisecond
	keptConns    = 256  // idle connections per node, so that concurrent requests can reuse them
	logTail      = 2000 // bytes of a node's log that are shown when it dies
)

// Start creates the nodes' directories, starts all nodes and waits until each of them accepts calls.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	nodes := make([]setup.Node, len(cfg.IPs))
	for i, ip := range cfg.IPs {
		nodes[i] = setup.Node{Name: fmt.Sprintf("n%d", i+1), IP: ip, Witness: i >= len(cfg.IPs)-cfg.Witnesses}
	}
	made, err := setup.Run(setup.Config{Dir: cfg.Dir, Nodes: nodes, Ports: cfg.Ports, Chaos: cfg.Chaos}, time.Now())
	if err != nil {
		return nil, err
	}
	if err := cfg.adjust(made); err != nil {
		return nil, err
	}
	if cfg.Seed != nil {
		first, err := config.Load(made.Nodes[0].File)
		if err == nil {
			err = cfg.Seed(first)
		}
		if err != nil {
			return nil, err
		}
	}
	trust, err := Trusting(filepath.Join(cfg.Dir, nodes[0].Name, datadir.FileCA)) // outside loopback, the API uses HTTPS
	if err != nil {
		return nil, err
	}
	transport := outbound.Transport(outbound.Config{Idle: keptConns, TLS: trust})
	c := &Cluster{
		cfg: cfg, made: made, token: made.Token, procs: make([]*process, len(cfg.IPs)), http: &http.Client{Transport: transport},
	}
	for i := range cfg.IPs {
		if err := c.Run(i); err != nil {
			return nil, errors.Join(err, c.Stop())
		}
	}
	if err := c.Ready(ctx); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	return c, nil
}

// Run starts a node that is not running.
func (c *Cluster) Run(i int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.procs[i] != nil {
		return fmt.Errorf("node %s is already running", c.Name(i))
	}
	log, err := os.OpenFile(c.LogFile(i), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	cmd := exec.Command(c.cfg.Exe, "serve", "--config", c.made.Nodes[i].File)
	cmd.Env = append(os.Environ(), c.cfg.Env...)
	cmd.Stdout, cmd.Stderr = log, log
	// The node gets its own process group, so that Ctrl-C reaches only this process. It is killed when this process
	// dies.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return errors.Join(err, log.Close())
	}
	p := &process{cmd: cmd, log: log, done: make(chan struct{})}
	c.procs[i] = p
	go func() {
		defer close(p.done)
		_ = cmd.Wait() // the log and ProcessState show how the process ended
		_ = log.Close()
	}()
	if c.cores != nil {
		return confine(cmd.Process.Pid, c.cores)
	}
	return nil
}

// PID returns the process ID of a node, or 0 if the node is not running.
func (c *Cluster) PID(i int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.procs[i] == nil {
		return 0
	}
	return c.procs[i].cmd.Process.Pid
}

// SetExe sets the program for the nodes that are started from now on.
func (c *Cluster) SetExe(exe string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cfg.Exe = exe
}

// Terminate asks a node to drain and stop. It waits until the process has exited or ctx ends.
func (c *Cluster) Terminate(ctx context.Context, i int) error {
	c.mu.Lock()
	p := c.procs[i]
	c.mu.Unlock()
	if p == nil {
		return fmt.Errorf("node %s is not running", c.Name(i))
	}
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return fmt.Errorf("node %s: %w", c.Name(i), err)
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		return fmt.Errorf("node %s is still running: %w", c.Name(i), ctx.Err())
	}
	c.reap(i)
	return nil
}

// Name returns the name of a node.
func (c *Cluster) Name(i int) string { return c.made.Nodes[i].Name }

// IP returns the address of a node.
func (c *Cluster) IP(i int) netip.Addr { return c.cfg.IPs[i] }

// API returns the address of a node's API.
func (c *Cluster) API(i int) string { return c.made.Nodes[i].API }

// SIP returns a node's signalling address.
func (c *Cluster) SIP(i int) netip.AddrPort {
	if c.sip != nil {
		return c.sip[i]
	}
	port := c.cfg.Ports.SIP
	if port == 0 {
		port = 5060
	}
	return netip.AddrPortFrom(c.cfg.IPs[i], port)
}

// Token returns the administrator's API token.
func (c *Cluster) Token() string { return c.token }

// Password returns the password of the user admin.
func (c *Cluster) Password() string { return c.made.Password }

// LogFile returns the path of the file that receives a node's output.
func (c *Cluster) LogFile(i int) string { return filepath.Join(c.cfg.Dir, c.Name(i), "log") }

// Nodes returns the number of nodes.
func (c *Cluster) Nodes() int { return len(c.made.Nodes) }

// Running reports whether a node's process is running. Attached nodes are always assumed to be running.
func (c *Cluster) Running(i int) bool {
	if c.sip != nil {
		return true
	}
	c.mu.Lock()
	p := c.procs[i]
	c.mu.Unlock()
	if p == nil {
		return false
	}
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Client returns an API client that tries the given nodes in order, or all nodes if none are given.
func (c *Cluster) Client(nodes ...int) *client.Client { return c.client(false, nodes) }

// ClientAs returns an API client for one node that uses the given token instead of the administrator's token.
func (c *Cluster) ClientAs(token string, i int) *client.Client {
	return c.connect(client.Config{Token: token}, []int{i})
}

// Replica returns an API client that reads from one node's local replica.
func (c *Cluster) Replica(i int) *client.Client { return c.client(true, []int{i}) }

func (c *Cluster) client(stale bool, nodes []int) *client.Client {
	return c.connect(client.Config{Token: c.token, Stale: stale}, nodes)
}

func (c *Cluster) connect(cfg client.Config, nodes []int) *client.Client {
	cfg.HTTP, cfg.UserAgent = c.http, "tandem-local"
	for i := range c.Nodes() {
		if len(nodes) == 0 {
			cfg.Addrs = append(cfg.Addrs, c.API(i))
		}
	}
	for _, i := range nodes {
		cfg.Addrs = append(cfg.Addrs, c.API(i))
	}
	api, err := client.New(cfg)
	if err != nil {
		panic("local: " + err.Error()) // the addresses come from validated configurations
	}
	return api
}

// Kill ends nodes at once, as a loss of power would, and waits until they are
// gone.
func (c *Cluster) Kill(nodes ...int) error {
	var err error
	for _, i := range nodes {
		c.mu.Lock()
		p := c.procs[i]
		c.mu.Unlock()
		if p == nil {
			continue
		}
		if e := p.cmd.Process.Kill(); e != nil && !errors.Is(e, os.ErrProcessDone) {
			err = errors.Join(err, e)
		}
	}
	for _, i := range nodes {
		c.reap(i)
	}
	return err
}

// reap waits for a process that is about to end.
func (c *Cluster) reap(i int) {
	c.mu.Lock()
	p := c.procs[i]
	c.mu.Unlock()
	if p == nil {
		return
	}
	<-p.done
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.procs[i] == p {
		c.procs[i] = nil
		c.spent += p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()
	}
}

// Stop asks all nodes to stop, kills those that do not, and waits for them.
func (c *Cluster) Stop() error {
	c.mu.Lock()
	procs := slices.Clone(c.procs)
	c.mu.Unlock()
	for _, p := range procs {
		if p != nil {
			_ = p.cmd.Process.Signal(syscall.SIGTERM) // the process may have exited already
		}
	}
	deadline := time.NewTimer(stopTimeout)
	defer deadline.Stop()
	var err error
	for i, p := range procs {
		if p == nil {
			continue
		}
		select {
		case <-p.done:
		case <-deadline.C:
			err = errors.Join(err, fmt.Errorf("node %s did not stop in %v", c.Name(i), stopTimeout), p.cmd.Process.Kill())
			deadline.Reset(0)
		}
		c.reap(i)
	}
	c.http.CloseIdleConnections()
	return err
}

// Ready waits until all running nodes accept calls and know a leader.
func (c *Cluster) Ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	c.mu.Lock()
	procs := slices.Clone(c.procs)
	c.mu.Unlock()
	for i, p := range procs {
		if p == nil && c.sip == nil {
			continue
		}
		for {
			why := c.notReady(ctx, i)
			if why == "" {
				break
			}
			if err := c.ended(procs); err != nil {
				return err
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("node %s is not ready after %v: %s\n%s", c.Name(i), readyTimeout, why, c.tail(i))
			case <-time.After(pollEvery):
			}
		}
	}
	return nil
}

// notReady explains why a node does not accept calls yet.
func (c *Cluster) notReady(ctx context.Context, i int) string {
	s, _, err := c.Replica(i).Status(ctx)
	switch {
	case err != nil:
		return err.Error()
	case !s.Ready:
		return s.NotReady
	case s.Leader == "":
		return "no leader"
	}
	return ""
}

// ended returns an error if any of the processes has exited.
func (c *Cluster) ended(procs []*process) error {
	for i, p := range procs {
		if p == nil {
			continue
		}
		select {
		case <-p.done:
			return fmt.Errorf("node %s ended: %v\n%s", c.Name(i), p.cmd.ProcessState, c.tail(i))
		default:
		}
	}
	return nil
}

// tail returns the end of a node's log.
func (c *Cluster) tail(i int) string {
	if c.sip != nil {
		return ""
	}
	b, err := os.ReadFile(c.LogFile(i))
	if err != nil {
		return err.Error()
	}
	if len(b) > logTail {
		b = b[len(b)-logTail:]
		_, b, _ = cutLine(b)
	}
	return strings.TrimSpace(string(b))
}

func cutLine(b []byte) (line, rest []byte, ok bool) {
	at := slices.Index(b, '\n')
	if at < 0 {
		return nil, b, false
	}
	return b[:at], b[at+1:], true
}
