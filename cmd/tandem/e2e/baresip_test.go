//go:build e2e

package e2e_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// baresip is the third-party softphone baresip. The test controls it through its control port, with JSON in netstrings.
type baresip struct {
	*process
	dir     string // its files and recordings
	control net.Conn

	mu     sync.Mutex // guards events
	events []baresipEvent
	read   int // number of events that wait has consumed
}

// baresipEvent is an unsolicited event from baresip, or its response to a command.
type baresipEvent struct {
	Response bool   `json:"response"`
	OK       bool   `json:"ok"`
	Type     string `json:"type"`
	Param    string `json:"param"`
	Data     string `json:"data"`
}

// newBaresip starts baresip and registers it.
func newBaresip(t *testing.T, p phoneSet) *baresip {
	t.Helper()
	b := &baresip{dir: p.Dir}
	p.write(t, "baresip.conf", "config")
	for _, empty := range []string{"accounts", "contacts"} {
		if err := os.WriteFile(filepath.Join(p.Dir, empty), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	command, dial := exec.Command, new(net.Dialer).DialContext
	if p.Host != nil {
		command, dial = p.Host.command, p.Host.dial
	}
	b.process = launch(t, p.Dir, "baresip", command("baresip", "-s", "-v", "-f", p.Dir))
	within(t, 10*time.Second, "baresip takes commands", func() (ok bool, missing string) {
		var err error
		b.control, err = dial(t.Context(), "tcp", p.Control)
		return err == nil, fmt.Sprint(err)
	})
	over := make(chan struct{})
	go func() {
		defer close(over)
		b.listen(bufio.NewReader(b.control))
	}()
	t.Cleanup(func() {
		_ = b.control.Close()
		<-over
	})
	codecs := "PCMU/8000/1,PCMA/8000/1"
	if p.Opus {
		codecs = "opus/8000/1"
	}
	if p.CA != "" {
		codecs += ";mediaenc=srtp-mand"
	}
	b.do("uanew", fmt.Sprintf(`<sip:%[1]s@tandem;transport=%[2]s>;auth_user=%[1]s;auth_pass=%[3]s;outbound="sip:%[4]s;transport=%[2]s";regint=60;`+
		`audio_codecs=%[5]s;answermode=auto`, p.User, p.Transport("udp"), p.Password, p.Registrar, codecs))
	b.wait("REGISTER_OK")
	return b
}

// listen records events until the connection ends.
func (b *baresip) listen(from *bufio.Reader) {
	for {
		length, err := from.ReadString(':')
		if err != nil {
			return
		}
		n, err := strconv.Atoi(strings.TrimSuffix(length, ":"))
		if err != nil {
			return
		}
		text := make([]byte, n+1) // a netstring ends with a comma
		if _, err := io.ReadFull(from, text); err != nil {
			return
		}
		var e baresipEvent
		if json.Unmarshal(text[:n], &e) == nil {
			b.mu.Lock()
			b.events = append(b.events, e)
			b.mu.Unlock()
		}
	}
}

// do sends a command.
func (b *baresip) do(command, params string) {
	b.t.Helper()
	text, err := json.Marshal(map[string]string{"command": command, "params": params})
	if err != nil {
		b.t.Fatal(err)
	}
	if _, err := fmt.Fprintf(b.control, "%d:%s,", len(text), text); err != nil {
		b.t.Fatalf("baresip: %s: %v", command, err)
	}
}

// wait waits for the next event of a type, and skips all earlier events.
func (b *baresip) wait(kind string) (param string) {
	b.t.Helper()
	within(b.t, 10*time.Second, "baresip says "+kind, func() (bool, string) {
		b.mu.Lock()
		defer b.mu.Unlock()
		next := b.events[b.read:]
		i := slices.IndexFunc(next, func(e baresipEvent) bool { return e.Type == kind })
		if i >= 0 {
			param, b.read = next[i].Param, b.read+i+1
		}
		return i >= 0, fmt.Sprintf("%+v", next)
	})
	return param
}

// hears waits until the phone has received more of the given tone.
func (b *baresip) hears(hz int) {
	b.t.Helper()
	hearsMore(b.t, filepath.Join(b.dir, "dump-*-dec.wav"), hz)
}
