//go:build e2e

package e2e_test

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/node/client"
	"tandem/node/notify/mail/mailtest"
	"tandem/node/notify/webhook"
)

// An operator sets up mail in the console, and a carrier fails. A mail and a signed webhook report the failure; the
// webhook succeeds only on a retry. The operator acknowledges the alarm, which closes when the carrier is back.
func TestAlarmReachesTheOperator(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	smtp := mailtest.Serve(listener, mailtest.Config{})
	defer smtp.Close()
	hooked := make(chan client.Notification, 100)
	var mended atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var n client.Notification
		body, _ := io.ReadAll(r.Body)
		if json.Unmarshal(body, &n) != nil || webhook.Verify("key", r.Header, body, time.Now()) != nil || !mended.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		hooked <- n
	}))
	defer hook.Close()

	d := newConsoleUser(t, "100")
	l := d.lab
	queriesAnswer := l.prometheus()
	changes := make(chan string, 100)
	d.peers.Go(func() {
		for e, err := range l.api.Events(t.Context(), client.EventQuery{Topics: []string{"alarm"}}) {
			if err == nil && e.Subject == "reserve" {
				changes <- e.Type
			}
		}
	})
	d.create("Channels", "ID", "noc", "Server URL", "smtp+plain://"+listener.Addr().String(),
		"Sender address", "tandem@example.com", "Alarm recipients", "noc@example.com")
	d.click("Send a test")
	d.until("the outcome", `return document.body.innerText.includes("accepted the test message")`)
	d.picture("alarms channel")
	if got := arrival(t, smtp.Inbox); !strings.Contains(got.Subject, "tested by olga") {
		t.Errorf("test mail %q", got.Subject)
	}
	l.must("alarm", "channel", "set", "noc", "--delay", "1s")
	l.must("alarm", "channel", "create", "hook", "--url", hook.URL, "--password", "key", "--delay", "1s", "--send-closed")
	within(t, time.Minute, "the ready rules", func() (bool, string) {
		_, stderr, code := l.command("alarm", "rule", "show", "gateway")
		return code == 0, stderr
	})
	l.must("alarm", "rule", "set", "gateway", "--for", "0", "--clear-after", "1s", "--channels", "noc,hook", "--subjects", "reserve")
	l.must("param", "set", "SS_SIP_OPTIONS_CHECK_PERIOD", "5")
	l.must("param", "set", "SIP_OPTIONS_MISSES", "1")
	l.must("gateway", "create", "reserve", "--role", "routing", "--account", "carrier", "--prefixes", "44", "--addrs", net.JoinHostPort(otherCarrier, strconv.Itoa(carrierPort)))

	if got := arrival(t, smtp.Inbox); got.Subject != "[critical] gateway reserve does not answer OPTIONS" {
		t.Errorf("mail %q", got.Subject)
	} else if !strings.Contains(got.Text, "/#/alarms?open=") {
		t.Errorf("the mail does not link to the console:\n%s", got.Text)
	}
	d.open("Alarms", "Screen")
	d.sees("Test the gateway")
	d.seesNo("tandem gateway")
	d.click("Undelivered")
	d.sees("hook", "503")
	mended.Store(true)
	d.picture("alarms undelivered")
	d.click("Not closed", "Acknowledge")
	d.fill("Note", "ticket 4711")
	d.click("Confirm")
	d.sees("Acknowledged")
	d.picture("alarms list")
	d.click("Critical")
	d.sees("Symptoms", "olga: ticket 4711")
	d.picture("alarms one")
	if status := l.status(); !strings.Contains(status, "acknowledged by olga") {
		t.Errorf("status:\n%s", status)
	}

	d.answerAt(otherCarrier)
	if opened, closed := arrival(t, hooked), arrival(t, hooked); opened.Attempt < 2 || closed.Change != "closed" || len(smtp.Inbox) > 0 {
		t.Errorf("webhooks %+v, %+v; %d more mails", opened, closed, len(smtp.Inbox))
	}
	for _, want := range []string{"alarm.opened", "alarm.acknowledged", "alarm.closed"} {
		if got := arrival(t, changes); got != want {
			t.Errorf("event %s, want %s", got, want)
		}
	}
	queriesAnswer()
}

func arrival[T any](t *testing.T, from <-chan T) (got T) {
	t.Helper()
	select {
	case got = <-from:
	case <-time.After(time.Minute):
		t.Fatalf("no %T within a minute", got)
	}
	return got
}

// prometheus starts a real Prometheus server that scrapes the nodes. The returned function checks that each panel of
// our dashboards gets data.
func (l *lab) prometheus() (queriesAnswer func()) {
	t, deploy := l.t, filepath.Join("..", "..", "..", "deploy")
	promtool := func(args ...string) string {
		out, err := exec.Command("promtool", args...).CombinedOutput()
		if err != nil {
			t.Errorf("promtool %q: %v\n%s", args, err, out)
		}
		return string(out)
	}
	promtool("test", "rules", filepath.Join(deploy, "prometheus", "rules_test.yml"))
	const address = "127.0.0.90:9090"
	l.file("prometheus.yml", "scrape_configs: [{job_name: tandem, scrape_interval: 2s, authorization: {credentials: %q}, static_configs: [{targets: ['%s']}]}]",
		l.token, strings.Join(l.addrs(), "', '"))
	server := exec.CommandContext(t.Context(), "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", "--web.listen-address="+address)
	server.Dir = l.dir
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // it was killed
	return func() {
		variables := strings.NewReplacer("$job", "tandem", "$__rate_interval", "1m")
		for _, name := range []string{"cluster.json", "traffic.json"} {
			var board struct {
				Panels []struct{ Targets []struct{ Expr string } }
			}
			text, err := os.ReadFile(filepath.Join(deploy, "grafana", name))
			if err != nil || json.Unmarshal(text, &board) != nil || len(board.Panels) == 0 {
				t.Fatalf("%s has no panels: %v", name, err)
			}
			for _, panel := range board.Panels {
				if query := variables.Replace(panel.Targets[0].Expr); !strings.Contains(promtool("query", "instant", "http://"+address, query), "=>") {
					t.Errorf("%s: no data for %s", name, query)
				}
			}
		}
	}
}
