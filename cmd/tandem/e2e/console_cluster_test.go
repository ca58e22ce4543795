//go:build e2e

package e2e_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"tandem/node/client"
)

// browse opens the console of a node from the desk, in a browser that trusts the cluster's CA.
func (s *installed) browse(node int) *browser {
	home := s.t.TempDir()
	store := filepath.Join(home, ".pki", "nssdb")
	succeeds(s.t, os.MkdirAll(store, 0o700))
	succeeds(s.t, exec.Command("certutil", "-d", "sql:"+store, "-A", "-n", "tandem", "-t", "C,,", "-i", s.ca()).Run())
	s.tandem("user", "create", "olga", "--role", "admin", "--password", consolePassword)
	// Chromium aborts a page load when an address changes, and a new link confirms its IPv6 address after about 2 s.
	within(s.t, 10*time.Second, "the desk's addresses have settled", func() (bool, string) {
		out, err := s.desk.command("ip", "addr", "show", "dev", "eth0").CombinedOutput()
		link := string(out)
		return err == nil && strings.Contains(link, "state UP") && !strings.Contains(link, "tentative"), link
	})
	atDesk := chromedp.ModifyCmdFunc(func(cmd *exec.Cmd) {
		there := s.desk.command(cmd.Path, cmd.Args[1:]...)
		cmd.Path, cmd.Args = there.Path, there.Args
	})
	return newBrowser(s.t, "https://"+s.hosts[node].ip.String()+":8443", "olga", consolePassword, atDesk, chromedp.Env("HOME="+home))
}

// A cluster that "tandem init" has installed is administered from another machine, over TLS.
func TestConsoleOverTLS(t *testing.T) {
	e := newEthernet(t)
	e.edit = func(config string) string { return config + "\n[chaos]\nenabled = true\n" }
	s := e.install()
	b := s.browse(0)
	b.click("Audit trail")
	b.sees("Sign in", "10.0.0.9")
	_, _, err := s.Client(0).PlayGame(t.Context(), client.GameRequest{Reason: "drill", For: client.Seconds(time.Minute), Faults: []string{"0s slowdisk n2 1ms for 5s"}})
	succeeds(t, err)
	b.sees("Faults are being injected", "slowdisk n2")

	b.click("Cluster")
	b.sees("survives the failure of any one node", "Without a leader")
	backup, _ := b.download("Download backup")
	s.tandem("cluster", "backup", "verify", backup)

	const elections = `find("h2", "Elections")?.closest("section").querySelectorAll("tr").length`
	before := eval[int](b, "return "+elections)
	b.click("Change leader", "Confirm")
	b.until("another election is listed", "return "+elections+" > args[0]", before)

	b.click("Drain")
	b.fill("Reason", "upgrade")
	b.click("Confirm")
	b.sees("Drained", "0 of 3 nodes")
	b.picture("job drain")

	s.kill(0, false)
	b.click("Undrain", "Confirm")
	b.sees("cannot survive another node failure")
	b.seesNo("Drained")
}
