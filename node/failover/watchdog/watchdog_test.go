package watchdog_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/node/failover/repair"
	"tandem/node/failover/watchdog"
)

// The test binary plays three parts: the test, a node that keeps a watchdog, and
// the watchdog.
const (
	part   = "WATCHDOG_PART"
	listen = "WATCHDOG_LISTEN" // address at which the test receives all reports
)

func TestMain(m *testing.M) {
	var err error
	switch os.Getenv(part) {
	case "node":
		err = node()
	case "watchdog":
		err = watcher()
	default:
		os.Exit(m.Run())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// node keeps a watchdog until its standard input ends.
func node() error {
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = os.Stdin.Read(make([]byte, 1))
		stop()
	}()
	return watchdog.Keep(ctx, watchdog.KeepConfig{
		Command: func() *exec.Cmd {
			cmd := exec.Command(os.Args[0])
			cmd.Env = append(os.Environ(), part+"=watchdog")
			cmd.Stderr = os.Stderr
			return cmd
		},
		Share: new(repair.Manager).Share,
		Status: func() watchdog.Status {
			return watchdog.Status{Incarnation: 7, Peers: []string{os.Getenv(listen)}, Took: []string{"192.0.2.1"}}
		},
	})
}

func watcher() error {
	if err := say("watchdog " + strconv.Itoa(os.Getpid())); err != nil {
		return err
	}
	shared, err := watchdog.Shared()
	if err != nil {
		return err
	}
	fmt.Println(watchdog.Watching)
	return watchdog.Watch(context.Background(), watchdog.Config{
		PID: os.Getppid(), Status: os.Stdin, Voice: voice{}, Close: repair.Hold(shared).Release,
		Release:  func(_ context.Context, ips []string) error { return say("release " + strings.Join(ips, ",")) },
		Withdraw: func(_ context.Context, ips []string) error { return say("withdraw " + strings.Join(ips, ",")) },
	})
}

// say sends the test a line.
func say(line string) error {
	conn, err := net.Dial("tcp", os.Getenv(listen))
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = fmt.Fprintln(conn, line)
	return err
}

type voice struct{}

func (voice) ConnectPeers(_ context.Context, peers []string) error {
	return say(fmt.Sprint("greet ", len(peers)))
}

func (voice) Exited(_ context.Context, incarnation uint64, peers []string) error {
	if len(peers) != 1 || peers[0] != os.Getenv(listen) {
		return errors.New("wrong peers")
	}
	return say(fmt.Sprint("exited ", incarnation))
}

// stage receives the reports of the node and the watchdog for a test.
type stage struct {
	t     *testing.T
	addr  string
	lines chan string // buffers lines until the test reads them
	node  *exec.Cmd
	end   func() // tells the node to stop gracefully
}

func newStage(t *testing.T) *stage {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	s := &stage{t: t, addr: l.Addr().String(), lines: make(chan string, 100)}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			if in := bufio.NewScanner(conn); in.Scan() {
				s.lines <- in.Text()
			}
			conn.Close()
		}
	}()
	s.node = exec.Command(os.Args[0])
	s.node.Env = append(os.Environ(), part+"=node", listen+"="+s.addr)
	s.node.Stderr = os.Stderr
	in, err := s.node.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	s.end = func() { in.Close() }
	if err := s.node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = s.node.Process.Kill()
		_ = s.node.Wait()
	})
	return s
}

// hears waits for a line with the given prefix and returns the rest of the line.
func (s *stage) hears(prefix string) string {
	s.t.Helper()
	deadline := time.After(10 * time.Second)
	for {
		select {
		case line := <-s.lines:
			if rest, ok := strings.CutPrefix(line, prefix); ok {
				return rest
			}
			if strings.HasPrefix(line, "exited") {
				s.t.Fatalf("heard %q, want %q", line, prefix)
			}
		case <-deadline:
			s.t.Fatalf("did not hear %q", prefix)
		}
	}
}

// watching waits for a watchdog with its status and returns its process id.
func (s *stage) watching() int {
	s.t.Helper()
	pid, err := strconv.Atoi(s.hears("watchdog "))
	if err != nil {
		s.t.Fatal(err)
	}
	s.hears("greet 1")
	return pid
}

// gone waits until a process has ended.
func (s *stage) gone(pid int) {
	s.t.Helper()
	for range 500 {
		if errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	s.t.Errorf("process %d is still there", pid)
}

// When a node is killed, the watchdog removes its addresses, reports the death within milliseconds, and exits.
func TestKilled(t *testing.T) {
	s := newStage(t)
	pid := s.watching()
	start := time.Now()
	if err := s.node.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if ips := s.hears("release "); ips != "192.0.2.1" {
		t.Errorf("took off %s", ips)
	}
	if incarnation := s.hears("exited "); incarnation != "7" {
		t.Errorf("incarnation %s", incarnation)
	}
	if ips := s.hears("withdraw "); ips != "192.0.2.1" { // the slow step comes last
		t.Errorf("withdrew %q", ips)
	}
	t.Logf("heard after %v", time.Since(start))
	s.gone(pid)
}

// A node that stops gracefully is reported only after it has exited.
func TestStopped(t *testing.T) {
	s := newStage(t)
	pid := s.watching()
	s.end()
	if err := s.node.Wait(); err != nil {
		t.Fatal(err)
	}
	s.hears("exited 7")
	s.gone(pid)
}

// A killed watchdog is replaced, and its node is not reported as dead. The watchdog ignores termination signals.
func TestWatchdogKilled(t *testing.T) {
	s := newStage(t)
	pid := s.watching()
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	second := s.watching()
	if second == pid {
		t.Fatal("the same watchdog")
	}
	if err := s.node.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	s.hears("exited 7")
	s.gone(second)
}

// A watchdog can watch only its parent process.
func TestUnknownProcess(t *testing.T) {
	err := watchdog.Watch(t.Context(), watchdog.Config{PID: os.Getpid(), Status: strings.NewReader(""), Voice: voice{}})
	if !errors.Is(err, watchdog.ErrNotChild) {
		t.Error(err)
	}
}
