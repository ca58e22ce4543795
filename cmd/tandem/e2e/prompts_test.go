//go:build e2e

package e2e_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestPrompts imports a language whose prompts are tones. Third-party softphones must hear the announcement of a failed
// call as early media, and music on hold. TestEachMomentOfAnnouncements in package node/call covers node failures.
func TestPrompts(t *testing.T) {
	l := newLab(t, "10", "")
	const announcement, music = 1100, 1300
	dir := t.TempDir()
	writeTone(t, filepath.Join(dir, "unreachable.wav"), announcement)
	writeTone(t, filepath.Join(dir, "hold-music.wav"), music)
	l.must("calls", "prompt", "import", "de", dir)
	if missing := l.must("calls", "prompt", "list", "--language", "de", "--missing"); strings.Contains(missing, "unreachable") || !strings.Contains(missing, "no-balance") {
		t.Errorf("missing prompts:\n%s", missing)
	}
	set := l.phone("3302", l.nodes[1], linphoneTone)
	set.Ports = "42000"
	bob := newLinphone(t, set)
	set = l.phone("3301", l.nodes[0], baresipTone)
	set.Addr, set.Control, set.Ports = "127.0.0.1:5071", "127.0.0.1:5080", "41000-41100"
	alice := newBaresip(t, set)
	l.phone("3303", l.nodes[0], baresipTone) // never registers
	l.must("phone", "set", "3301", "--announce", "on", "--language", "de", "--hold-music", "hold-music")

	alice.do("dial", "sip:3303@tandem")
	alice.wait("CALL_PROGRESS")
	alice.hears(announcement)
	alice.do("hangup", "")
	alice.wait("CALL_CLOSED")

	alice.do("dial", "sip:3302@tandem")
	alice.wait("CALL_ESTABLISHED")
	bob.speak()
	alice.hears(linphoneTone)
	bob.record() // the hold starts a new stream
	alice.do("hold", "")
	bob.wait("has been paused by")
	time.Sleep(2 * talkTime) // linphone writes its recording when the stream ends
	alice.do("hangup", "")
	bob.heard(music)
	l.balanced(l.settled(10 * time.Second))
}
