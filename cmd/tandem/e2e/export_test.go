//go:build e2e

package e2e_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A cluster is exported, and imported by a cluster with other keys. The old token works, a phone registers with its old
// password, and a card that was sold before the export pays for a call.
func TestExportAndImport(t *testing.T) {
	l := initializedWith(t, 1)
	node := l.nodes[0]
	l.start(node)
	l.ready()
	l.must("apply", "--file", l.file("objects.toml", "%s", l.objects("10", "")))
	const askTone = 700
	writeTone(t, filepath.Join(l.dir, "prompt.wav"), askTone)
	l.must("calls", "sound", "import", "enter-pin", "prompt.wav")
	l.must("number", "access", "create", "800", "--service", "cards", "--free")
	l.must("account", "card", "batch", "create", "b", "--value", "5", "--currency", "USD", "--rate-table", "sell")
	l.must("account", "card", "generate", "b", "1", "pins.csv")
	l.must("account", "card", "activate", "b")
	set := l.phone("3301", node, baresipTone)
	l.must("phone", "set", "3301", "--codecs", "PCMA")
	passphrase := l.file("passphrase", "seven lazy herons fish\r\n")
	l.must("cluster", "export", "all.zip", "--passphrase-file", passphrase)
	node.proc.kill()

	pins, err := os.ReadFile(filepath.Join(l.dir, "pins.csv"))
	if err != nil || os.RemoveAll(filepath.Join(l.dir, "cluster")) != nil {
		t.Fatal(err)
	}
	l.must("init", "--quiet", "--dir", "cluster", "--nodes", node.name+"="+node.ip)
	l.configure(node, nil)
	command := []string{"cluster", "import", "all.zip", "--config", node.file(), "--passphrase-file", passphrase, "--successor"}
	l.rejects(2, "--copy", command[:7]...)
	l.rejects(1, "passphrase", append(command[:5:5], "--successor")...)
	l.must(command...)
	l.rejects(1, "already contains a node's data", command...)
	l.start(node)
	l.ready()

	l.carrier("carrier", "carrier", carrierPort, nil, "-rtp_echo")
	set.Addr, set.Control, set.Ports = "127.0.0.1:5071", "127.0.0.1:5080", "41000-41100"
	phone := newBaresip(t, set)
	phone.do("dial", "sip:800@tandem")
	phone.wait("CALL_ESTABLISHED")
	phone.hears(askTone)
	for i, key := range strings.TrimSpace(string(pins[strings.LastIndex(string(pins), ",")+1:])) + "3399#" {
		phone.do("sndcode", string(key))
		within(t, 5*time.Second, "the node has the key", func() (bool, string) { return l.hasCounted(node, "menu-key", i+1), string(key) })
	}
	within(t, 20*time.Second, "the card's call is answered", func() (bool, string) {
		return strings.Contains(l.must("calls", "list", "--account", "card.b-00001"), "answered"), "no call"
	})
	phone.do("hangup", "")
	phone.wait("CALL_CLOSED")
	l.settled(10 * time.Second)
	if cards, err := l.api.Cards(t.Context(), "b"); err != nil || cards.Items[0].Spent == 0 {
		t.Errorf("the card has paid nothing: %+v, %v", cards.Items, err)
	}
}
