package sim_test

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"tandem/chaos/sim"
)

// keptStream opens a stream from the peer to the owner at the address vip, and arms the owner's end.
func keptStream(t *testing.T, peer, owner *sim.Process) (theirs net.Conn, ours *sim.Conn, saved []byte) {
	t.Helper()
	owner.Host().Claim(vip)
	l, err := owner.Listen(at(vip, 1720))
	wantErr(t, "listen", err, nil)
	theirs, err = peer.Dial(t.Context(), at(vip, 1720))
	wantErr(t, "dial", err, nil)
	accepted, err := l.Accept()
	wantErr(t, "accept", err, nil)
	ours = accepted.(*sim.Conn)
	saved, err = ours.Save()
	wantErr(t, "save and keep", errors.Join(err, ours.Keep()), nil)
	return theirs, ours, saved
}

func TestRestoredStream(t *testing.T) {
	for name, end := range map[string]func(*sim.Process, *sim.Conn){
		"kill":       func(owner *sim.Process, _ *sim.Conn) { owner.Kill() },
		"power loss": func(owner *sim.Process, _ *sim.Conn) { owner.Host().Vanish() },
		"hand-over":  func(_ *sim.Process, c *sim.Conn) { wantErr(t, "abandon", c.Abandon(), nil) },
	} {
		bubble(t, sim.Config{}, func(t *testing.T, n *sim.Net, peer, owner *sim.Process) {
			write := func(c net.Conn, text string) {
				_, err := io.WriteString(c, text)
				wantErr(t, name+": write", err, nil)
				time.Sleep(100 * time.Millisecond)
			}
			theirs, ours, saved := keptStream(t, peer, owner)
			write(theirs, "unread ")
			end(owner, ours)
			write(theirs, "retransmitted ")
			next := n.Host("c", addrC).Start()
			restored, err := next.Restore(saved)
			wantErr(t, name+": restore", err, nil)
			next.Host().Claim(vip)
			write(restored, "hello")
			write(theirs, "new")
			wantErr(t, name+": deadline", restored.SetReadDeadline(time.Now().Add(time.Second)), nil)
			if got, err := io.ReadAll(restored); string(got) != "retransmitted new" || !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%s: the new owner read %q, %v", name, got, err)
			}
			wantErr(t, name+": close", restored.Close(), nil)
			if got, err := io.ReadAll(theirs); string(got) != "hello" || err != nil {
				t.Errorf("%s: the peer read %q, %v", name, got, err)
			}
		})
	}
}

func TestFailedRestore(t *testing.T) {
	bubble(t, sim.Config{}, func(t *testing.T, _ *sim.Net, peer, owner *sim.Process) {
		restore := func(saved []byte) error {
			c, err := owner.Restore(saved)
			if err == nil {
				_, err = c.Read(make([]byte, 1))
			}
			return err
		}
		_, ours, saved := keptStream(t, peer, owner)
		wantErr(t, "while the old socket exists", restore(saved), syscall.ETIMEDOUT)
		wantErr(t, "abandon", ours.Abandon(), nil)
		peer.Host().Restart()
		wantErr(t, "after the peer has restarted", restore(saved), syscall.ECONNRESET)
		if restore([]byte("nonsense")) == nil {
			t.Error("an invalid description was accepted")
		}
	})
}

// A killed process leaves a closed socket, which Linux discards when it answers data with a reset. The next owner of the
// address may use the same ports for a new stream, and that stream must be able to move to the first host.
func TestRestoreOnPortsOfResetStream(t *testing.T) {
	bubble(t, sim.Config{}, func(t *testing.T, n *sim.Net, peer, first *sim.Process) {
		gateway := at(peer.Host().Addr(), 1720)
		l, err := peer.Listen(gateway)
		wantErr(t, "listen", err, nil)
		dial := func(owner *sim.Process) (ours *sim.Conn, theirs net.Conn) {
			owner.Host().Claim(vip)
			c, err := owner.DialFrom(t.Context(), vip, gateway)
			wantErr(t, "dial", err, nil)
			theirs, err = l.Accept()
			wantErr(t, "accept", err, nil)
			return c.(*sim.Conn), theirs
		}
		old, theirs := dial(first)
		first.Kill()
		_, err = io.WriteString(theirs, "late")
		wantErr(t, "write", err, nil)
		time.Sleep(time.Second)

		ours, _ := dial(n.Host("c", addrC).Start())
		if ours.LocalAddr().String() != old.LocalAddr().String() {
			t.Fatalf("the streams use the ports %v and %v, want the same port", old.LocalAddr(), ours.LocalAddr())
		}
		saved, err := ours.Save()
		wantErr(t, "save and abandon", errors.Join(err, ours.Abandon()), nil)
		first.Host().Claim(vip)
		restored, err := first.Host().Start().Restore(saved)
		wantErr(t, "restore", err, nil)
		_, err = io.WriteString(restored, "hello")
		wantErr(t, "write after the move", err, nil)
	})
}
