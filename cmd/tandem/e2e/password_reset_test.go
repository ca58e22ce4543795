//go:build e2e

package e2e_test

import (
	"fmt"
	"net"
	"regexp"
	"testing"

	"tandem/node/notify/mail/mailtest"
)

// A reset link still works after the node that mailed it has died.
func TestResetLinkOutlivesNode(t *testing.T) {
	l := initialized(t)
	for _, m := range l.nodes {
		l.start(m)
	}
	l.ready()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	smtp := mailtest.Serve(listener, mailtest.Config{})
	defer smtp.Close()
	l.must("alarm", "channel", "create", "default", "--url", "smtp+plain://"+listener.Addr().String(), "--from", "noc@example.com", "--reset-url", "https://switch.example.com")
	l.must("user", "create", "pat@example.com", "--role", "viewer", "--password", "new")

	sender := l.leader()
	if _, _, err := sender.api.Raw(t.Context(), "POST", "/password-reset", "", []byte(`{"user": "pat@example.com"}`)); err != nil {
		t.Fatal(err)
	}
	within(t, stepTimeout, "the mail arrives", func() (bool, string) { return len(smtp.Inbox) > 0, "" })
	token := regexp.MustCompile(`token=(\w+)`).FindStringSubmatch((<-smtp.Inbox).Text)[1]
	sender.proc.kill()

	within(t, stepTimeout, "the other nodes accept changes", func() (bool, string) {
		_, why, code := l.command("user", "unlock", "admin")
		return code == 0, why
	})
	reset := fmt.Appendf(nil, `{"user": "pat@example.com", "token": %q, "password": %q}`, token, consolePassword)
	if _, _, err := l.api.Raw(t.Context(), "PUT", "/password-reset", "", reset); err != nil {
		t.Fatal(err)
	}
	signIn := fmt.Appendf(nil, `{"user": "pat@example.com", "password": %q}`, consolePassword)
	if _, _, err := l.api.Raw(t.Context(), "POST", "/session", "", signIn); err != nil {
		t.Fatal(err)
	}
}
