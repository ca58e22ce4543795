//go:build e2e

package e2e_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"tandem/node/client"
)

// manager stands in for systemd. It is a socket that receives a node's notifications.
type manager struct {
	path string
	mu   sync.Mutex // guards said
	said []string
}

func newManager(t *testing.T) *manager {
	m := &manager{path: filepath.Join(t.TempDir(), "notify")}
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: m.path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	var reading sync.WaitGroup
	t.Cleanup(func() {
		conn.Close()
		reading.Wait()
	})
	reading.Go(func() {
		for b := make([]byte, 4096); ; {
			n, err := conn.Read(b)
			if err != nil {
				return
			}
			m.mu.Lock()
			m.said = append(m.said, strings.Split(string(b[:n]), "\n")...)
			m.mu.Unlock()
		}
	})
	return m
}

// heard returns the index of the first line that begins with text, or -1.
func (m *manager) heard(text string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.IndexFunc(m.said, func(line string) bool { return strings.HasPrefix(line, text) })
}

// await waits for a line.
func (m *manager) await(t *testing.T, text string) {
	t.Helper()
	within(t, 15*time.Second, "the node says "+text, func() (bool, string) {
		m.mu.Lock()
		defer m.mu.Unlock()
		return slices.ContainsFunc(m.said, func(line string) bool { return strings.HasPrefix(line, text) }), fmt.Sprint(m.said)
	})
}

// A node must notify systemd when it is ready, while it is alive, and when it needs more time to stop.
func TestSystemd(t *testing.T) {
	l := newLab(t, "10", "")
	n := l.nodes[2]
	m := restartManaged(t, l, 2)
	if s, _, err := n.api.Status(t.Context()); err != nil || !s.Ready {
		t.Errorf("it says that it is ready: %+v %v", s, err)
	}
	m.await(t, "WATCHDOG=1")
	if m.heard("STOPPING=1") >= 0 {
		t.Error("it stops without having been asked to")
	}
	n.proc.signal(syscall.SIGTERM, 30*time.Second)
	if code := n.proc.wait(time.Second); code != 0 {
		t.Errorf("exit %d", code)
	}
	m.await(t, "STOPPING=1")
	m.await(t, "EXTEND_TIMEOUT_USEC=")
}

// An upgrade keeps a node drained while it waits for "systemctl restart", so a drained node must count as started.
func TestSystemdStartsDrainedNode(t *testing.T) {
	l := newLab(t, "10", "")
	if _, _, err := l.api.Cluster().Drain(t.Context(), l.nodes[2].name, client.DrainRequest{Persistent: true}); err != nil {
		t.Fatal(err)
	}
	restartManaged(t, l, 2).await(t, "STATUS=the node is draining")
}

// restartManaged restarts a node as systemd would, and waits until the node reports that it is ready.
func restartManaged(t *testing.T, l *lab, i int) *manager {
	n := l.nodes[i]
	n.proc.signal(syscall.SIGTERM, 30*time.Second)
	m := newManager(t)
	cmd := exec.Command(l.binary, "serve", "--config", n.file())
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+m.path, "WATCHDOG_USEC=1000000")
	n.proc = launch(t, l.dir, n.name, cmd)
	m.await(t, "READY=1")
	return m
}
