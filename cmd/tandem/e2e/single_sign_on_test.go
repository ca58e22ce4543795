//go:build e2e

package e2e_test

import (
	"fmt"
	"net"
	"net/http/httptest"
	"net/http/httputil"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestSingleSignOn(t *testing.T) {
	l := initialized(t)
	for _, m := range l.nodes {
		l.start(m)
	}
	l.ready()
	var serving atomic.Pointer[member]
	serving.Store(l.nodes[0])
	balancer := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", serving.Load().http()
	}})
	t.Cleanup(balancer.Close)
	console := balancer.URL + "/"
	issuer, provider := l.startIdentityProvider(console)

	_, _, err := l.api.Raw(t.Context(), "PUT", "/users/olga", "", fmt.Appendf(nil, `{"role": "admin", "password": %q}`, consolePassword))
	succeeds(t, err)
	l.must("user", "identity-provider", "create", "staff", "--name", "Company login", "--issuer", issuer, "--client-id", "tandem",
		"--client-secret", "a secret/with+symbols", "--console-urls", console, "--groups", "noc:operator")
	b := newBrowser(t, console+"#/cluster", "olga", consolePassword)
	b.click("Sign out")
	b.sees("Continue with Company login")
	b.loadAxe()
	b.inspect("sign-in with a provider")

	b.signOn("eve", func() {
		l.nodes[0].proc.kill()
		serving.Store(l.nodes[1])
	})
	b.sees("Sign out", "eve@example.com")
	b.until("the user is back on the first screen", `return location.href === args[0]`, console+"#/cluster")
	b.do(chromedp.Reload())
	b.click("Sign out")

	for name, reason := range map[string]string{
		"forged": "failed to verify signature", "unsigned": "malformed jwt", "expired": "token is expired",
		"replayed": "belongs to another sign-in", "guest": "no group that has a role",
	} {
		b.signOn(name, func() {})
		b.sees(reason)
	}
	if users := l.must("user", "list"); strings.Count(users, "@example.com") != 1 {
		t.Errorf("a rejected person has a user:\n%s", users)
	}
	b.do(chromedp.Navigate(console + "?code=stolen&state=stolen"))
	b.sees("did not begin in this browser")

	provider.kill()
	b.click("Continue with Company login")
	b.sees("identity provider is not available")
	b.signIn("olga", consolePassword)
}

func (l *lab) startIdentityProvider(redirectURI string) (issuer string, _ *process) {
	const addr = "127.0.0.1:9443"
	script, err := filepath.Abs("testdata/identity-provider.mjs")
	succeeds(l.t, err)
	p := start(l.t, l.dir, "identity-provider", "node", script, "http://"+addr, redirectURI)
	within(l.t, stepTimeout, "the identity provider listens (make console installs it)", func() (bool, string) {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil, fmt.Sprint(err)
	})
	return "http://" + addr, p
}

// signOn signs in at the identity provider. It calls meanwhile just before the browser returns to the console.
func (b *browser) signOn(name string, meanwhile func()) {
	b.t.Helper()
	b.sees("Continue with Company login")
	b.leavePage(`find("button", "Continue with Company login").click()`, "[name=login]")
	b.run(`document.forms[0].login.value = args[0]`, name)
	b.leavePage(`document.forms[0].submit()`, "[value=consent]")
	meanwhile()
	b.leavePage(`document.forms[0].submit()`, "#app main")
}

// leavePage runs a script that loads another page, and waits for an element of that page.
func (b *browser) leavePage(script, selector string) {
	b.t.Helper()
	b.run("setTimeout(() => " + script + ")")
	within(b.t, stepTimeout, "the next page has "+selector, func() (bool, string) {
		there, err := chromedp.Run(b.tab, chromedp.Evaluate[bool](fmt.Sprintf("!!document.querySelector(%q)", selector)))
		return there, fmt.Sprint(err) // a script fails while its page is replaced
	})
}
