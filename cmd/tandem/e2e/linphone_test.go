//go:build e2e

package e2e_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// linphone is the third-party softphone linphonec. The test controls it by typing commands on its standard input.
type linphone struct {
	*process
	dir   string
	play  string // file that it plays
	keys  io.Writer
	read  int      // bytes of output that wait has consumed
	files []string // recordings; they are written when their streams end
}

// newLinphone starts linphonec and registers it. It answers calls automatically.
func newLinphone(t *testing.T, p phoneSet) *linphone {
	t.Helper()
	p.write(t, "linphone.conf", "rc")
	if err := os.MkdirAll(filepath.Join(p.Dir, ".local", "share", "linphone"), 0o700); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("linphonec", "-a", "-S", "-c", filepath.Join(p.Dir, "rc"), "-d", "6", "-l", filepath.Join(p.Dir, "messages"))
	cmd.Env = append(os.Environ(), "HOME="+p.Dir, "XDG_DATA_HOME="+p.Dir+"/.local/share", "XDG_CONFIG_HOME="+p.Dir+"/.config")
	keys, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	l := &linphone{process: launch(t, p.Dir, "linphone", cmd), dir: p.Dir, play: p.Play, keys: keys}
	l.do("soundcard use files")
	within(t, 30*time.Second, "linphone is registered", func() (bool, string) {
		l.do("status register")
		out, err := os.ReadFile(l.log)
		return strings.Contains(string(out), "registered, identity"), fmt.Sprintf("%s %v", out, err)
	})
	return l
}

// do types a command.
func (l *linphone) do(command string) {
	l.t.Helper()
	if _, err := fmt.Fprintln(l.keys, command); err != nil {
		l.t.Fatalf("linphone: %s: %v", command, err)
	}
}

// wait waits for the next output that matches, and skips all earlier output.
func (l *linphone) wait(pattern string) {
	l.t.Helper()
	match := regexp.MustCompile(pattern)
	within(l.t, 10*time.Second, "linphone says "+pattern, func() (bool, string) {
		out, err := os.ReadFile(l.log)
		if err != nil {
			return false, err.Error()
		}
		at := match.FindIndex(out[l.read:])
		if at == nil {
			return false, string(out[l.read:])
		}
		l.read += at[1]
		return true, ""
	})
}

// record starts a new recording file for the next audio stream.
func (l *linphone) record() {
	l.files = append(l.files, filepath.Join(l.dir, fmt.Sprintf("heard%d.wav", l.read)))
	l.do("record " + l.files[len(l.files)-1])
}

// speak starts playing the phone's audio file. It must be called again for each stream.
func (l *linphone) speak() {
	l.t.Helper()
	l.wait("Media streams established")
	l.do("play " + l.play)
}

// heard waits for the end of the call, and checks that each of its recordings holds
// a tone.
func (l *linphone) heard(hz int) {
	l.t.Helper()
	l.wait("ended")
	for _, file := range l.files {
		within(l.t, 5*time.Second, "a recording", func() (bool, string) {
			d, err := heard(file, hz)
			return d >= enoughTone, fmt.Sprintf("%v of %d Hz in %s %v", d, hz, file, err)
		})
	}
	l.files = nil
}
