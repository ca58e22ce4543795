//go:build e2e

package e2e_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/node/client"
	"tandem/node/data/recovery"
	"tandem/node/host/config"
	"tandem/node/notify/mail/mailtest"
)

// TestReports gives one node a week of CDRs and transfers, which the other nodes fetch from it. An independent script
// then recomputes every report of every node from these rows, and reads the PDFs of the statements. Set
// TANDEM_E2E_PICTURES to keep the PDFs.
func TestReports(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := initialized(t)
	first, err := config.Load(filepath.Join(l.dir, l.nodes[0].file()))
	if err == nil {
		err = recovery.Seed(first, func(apply func(fsm.Entry) (fsm.Applied, error)) error {
			(&week{t: t, apply: apply}).play(length(2000, 200_000*9/7), listener.Addr().String())
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range l.nodes {
		l.start(m)
	}
	l.ready()
	l.must("report", "letterhead", "create", "default", "--name", "Example Telecom Ltd", "--address", "1 Wire Street; London E1 6AN; United Kingdom",
		"--footer", "Example Telecom Ltd · VAT GB 123 4567 89 · IBAN GB33 BUKB 2020 1555 5555 55")
	l.must("report", "letterhead", "logo", "default", l.file("logo.png", "%s", logo(t)))
	l.counted()
	l.mailedOnce(listener.(*net.TCPListener))
	l.must("report", "rebuild", "--addr", l.nodes[1].http())
	l.nodes[2].proc.kill()
	l.start(l.nodes[2])
	l.ready()
	l.counted()

	script := exec.Command("python3", append([]string{"testdata/recount.py", cmp.Or(os.Getenv("TANDEM_E2E_PICTURES"), l.dir)}, l.addrs()...)...)
	script.Env = append(os.Environ(), "TANDEM_TOKEN="+l.token)
	out, err := script.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Error(err)
	}
	l.readReportsInConsole()
}

// counted waits until each node can report all balances.
func (l *lab) counted() {
	for _, m := range l.nodes {
		within(l.t, length(time.Minute, 10*time.Minute), m.name+" has counted all records", func() (bool, string) {
			r, err := m.api.Report(l.t.Context(), "causes", client.ReportQuery{})
			return err == nil && !r.Partial, fmt.Sprint(r.Notes, err)
		})
	}
}

// resumedListener begins with a connection that has been accepted already.
type resumedListener struct {
	net.Listener
	first net.Conn
}

func (r *resumedListener) Accept() (conn net.Conn, _ error) {
	if conn, r.first = r.first, nil; conn != nil {
		return conn, nil
	}
	return r.Listener.Accept()
}

// mailedOnce transfers the leadership while the leader is waiting for the mail server to accept the first daily
// statement.
func (l *lab) mailedOnce(listener *net.TCPListener) {
	const recipients = 9 // all but the reseller's customer
	err := listener.SetDeadline(time.Now().Add(time.Minute))
	first, acceptErr := listener.Accept()
	if err := cmp.Or(err, acceptErr, listener.SetDeadline(time.Time{})); err != nil {
		l.t.Fatal(err)
	}
	within(l.t, time.Minute, "another node leads", func() (bool, string) {
		_, why, code := l.command("cluster", "raft", "transfer") // rejected until the other nodes are voters
		return code == 0, why
	})
	got, post := map[string]bool{}, mailtest.Serve(&resumedListener{listener, first}, mailtest.Config{})
	defer post.Close()
	within(l.t, 5*time.Minute, "all statements are mailed", func() (bool, string) {
		var schedule client.ReportSchedule
		text, _, _ := l.nodes[0].api.Raw(l.t.Context(), "GET", "/report-schedules/daily", "", nil)
		err := json.Unmarshal(text, &schedule)
		for len(post.Inbox) > 0 {
			m := <-post.Inbox
			if got[m.Subject] || len(m.Attachments) != 1 {
				l.t.Errorf("%q has come twice, or without its file", m.Subject)
			}
			got[m.Subject] = true
		}
		return err == nil && schedule.Next.After(time.Now()), string(text)
	})
	if len(got) < 3*recipients || len(got)%recipients != 0 {
		l.t.Errorf("%d mails: %v", len(got), got)
	}
}

func (l *lab) readReportsInConsole() {
	const password = "statement of account"
	l.must("user", "create", "clerk", "--role", "billing", "--password", password)
	l.must("user", "create", "baker", "--role", "portal", "--account", "bakery", "--password", password)
	b := newBrowser(l.t, "http://"+l.nodes[0].http(), "clerk", password)
	b.click("Reports")
	b.sees("Owed to carriers", "eurolink")
	b.picture("report-morning")
	b.click("Profit", "acme")
	b.sees("Mobile", "Margin %")
	b.picture("report-profit")
	b.click("Traffic")
	b.sees("Week before", "atlas1")
	b.picture("report-traffic")
	b.click("Sign out")
	b.signIn("baker", password)
	b.click("Statements")
	b.sees("Provisional")
	b.picture("portal-statements")
	b.click(time.Now().Format("2006-01"))
	b.sees("Solde final")
	b.picture("portal-statement")
}

// logo draws two rings.
func logo(t *testing.T) []byte {
	rings := image.NewNRGBA(image.Rect(0, 0, 330, 200))
	for i := range 330 * 200 {
		for _, centre := range []int{100, 230} {
			if x, y := i%330, i/330; math.Abs(math.Hypot(float64(x-centre), float64(y-100))-82) < 14 {
				rings.Set(x, y, color.NRGBA{20, uint8(centre - 30), 190, 255})
			}
		}
	}
	var file bytes.Buffer
	if err := png.Encode(&file, rings); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}
