//go:build e2e

package e2e_test

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestSecureTransfer lets third-party softphones with TLS, SRTP and Opus complete a recorded attended transfer, with default
// settings for the phones. Then the node of the call is killed.
func TestSecureTransfer(t *testing.T) {
	cert, key, _ := authority(t, "127.0.0.61", "127.0.0.62", "127.0.0.63")
	l := newLab(t, "10", "", `transports = ["udp", "tls"]`, fmt.Sprintf("certificate = %q", cert), fmt.Sprintf("key = %q", key))
	l.must("account", "set", "acme", "--record", "100")
	secure := func(number string, at *member, hz int, ports string) phoneSet {
		p := l.phone(number, at, hz)
		p.Registrar, p.CA, p.Opus, p.Ports = at.ip+":5061", cert, true, ports
		return p
	}
	caller := newLinphone(t, secure("1001", l.nodes[0], linphoneTone, "42000"))
	transferor := newLinphone(t, secure("1002", l.nodes[1], 1300, "42100-42200"))
	set := secure("1003", l.nodes[2], baresipTone, "41000-41100")
	set.Addr, set.Control = "127.0.0.1:5071", "127.0.0.1:5080"
	target := newBaresip(t, set)
	checkEncrypted := captureRTP(t)

	caller.do("call sip:1002@tandem")
	transferor.speak()
	transferor.do("pause")
	transferor.wait("is now paused")
	caller.wait("has been paused by")
	transferor.do("call sip:1003@tandem")
	target.wait("CALL_ESTABLISHED")
	transferor.speak()
	target.hears(1300)
	target.do("mute", "") // so the caller's recording has the target's tone only if it arrives after the kill
	caller.record()
	transferor.do("transfer 1 --to-call 2")
	caller.speak()
	target.hears(linphoneTone)

	l.kill(l.nodes[0], 3*time.Second)
	target.do("mute", "")
	target.hears(linphoneTone)
	time.Sleep(talkTime) // linphone writes its recording when the stream ends
	checkEncrypted()
	target.do("hangup", "")
	caller.do("terminate")
	caller.heard(baresipTone)

	b := l.settled(20 * time.Second)
	for _, c := range b.cdrs {
		if !c.Recorded || c.Codec != "opus" {
			t.Errorf("CDR %d: %+v", c.Seq, c)
		}
	}
	l.balanced(b)
}

// captureRTP watches the RTP of the softphones until the returned function is called, which fails the test if any of it
// was plain. The first byte of an Opus payload rarely changes (RFC 6716 section 3.1), but is random once it is encrypted.
func captureRTP(t *testing.T) (check func()) {
	const ipv4, firstPort, lastPort, longestRun = 0x0008, 41000, 42300, 5
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, ipv4)
	if err != nil {
		t.Fatal(err)
	}
	socket, flows := os.NewFile(uintptr(fd), "packets"), map[[2]int][]byte{}
	t.Cleanup(func() { socket.Close() })
	var reader sync.WaitGroup
	reader.Go(func() {
		b := make([]byte, 64)
		for n, err := socket.Read(b); err == nil; n, err = socket.Read(b) {
			from, to, rtp := int(b[20])<<8|int(b[21]), int(b[22])<<8|int(b[23]), b[28:]
			if port := max(from, to); n > 40 && b[9] == unix.IPPROTO_UDP && port >= firstPort && port <= lastPort && rtp[0] == 0x80 && rtp[1]&0x7f >= 96 {
				flows[[2]int{from, to}] = append(flows[[2]int{from, to}], rtp[12])
			}
		}
	})
	return func() {
		socket.Close()
		reader.Wait()
		if len(flows) < 4 {
			t.Errorf("only %d RTP streams were seen", len(flows))
		}
		for ports, first := range flows {
			if slices.ContainsFunc(first, func(b byte) bool { return bytes.Contains(first, bytes.Repeat([]byte{b}, longestRun+1)) }) {
				t.Errorf("plain RTP between the ports %v", ports)
			}
		}
	}
}
