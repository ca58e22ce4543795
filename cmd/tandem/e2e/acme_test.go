//go:build e2e

package e2e_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/node/client"
)

const (
	pebbleIP  = "127.0.0.1"
	acmeName  = "sip.example.com"
	acmeFlags = "--names " + acmeName + " --accept-terms --directory https://" + pebbleIP + ":14000/dir"
)

// The cluster obtains a certificate from Pebble while one node is down, and renews it after the leader has died. A node
// other than the leader answers the challenges.
func TestACME(t *testing.T) {
	l := initialized(t, `transports = ["udp", "tls"]`)
	roots := l.pebble()
	for _, m := range l.nodes {
		l.replaceInConfig(m, "\nlisten", fmt.Sprintf("\nacme_listen = \"%s:5002\"\nlisten", m.ip))
		l.start(m)
	}
	l.ready()
	l.must("apply", "--file", l.file("objects.toml", "%s", l.objects("1", ""))) // nodes close connections from unknown sources
	leader := l.leader()
	var others []*member
	for _, m := range l.nodes {
		if m != leader {
			others = append(others, m)
		}
	}
	down, answering := others[0], others[1]
	down.proc.kill()

	l.resolve(down.ip)
	l.must(strings.Fields("cluster certificate create main " + acmeFlags)...)
	within(t, 30*time.Second, "the order fails while the name points to the dead node", func() (bool, string) {
		var c client.Certificate
		out := l.must("cluster", "certificate", "show", "main", "--output", "json")
		return json.Unmarshal([]byte(out), &c) == nil && strings.Contains(c.Error, "validation of "+acmeName+" failed"), out
	})
	l.resolve(answering.ip)
	l.must("cluster", "certificate", "set", "main", "--email", "noc@example.com")
	first := l.presented(leader.ip+":5061", roots, nil)
	if other := l.presented(answering.ip+":5061", roots, nil); !other.Equal(first) {
		t.Errorf("the nodes present the certificates %v and %v", first.SerialNumber, other.SerialNumber)
	}

	l.start(down)
	l.ready()
	leader.proc.kill()
	renewed := l.presented(down.ip+":5061", roots, first)
	if out, _, _ := l.command("status"); !strings.Contains(out, "acme main") || !renewed.NotAfter.After(first.NotAfter) {
		t.Errorf("the renewed certificate expires at %v, and the status is:\n%s", renewed.NotAfter, out)
	}

	l.replaceInConfig(leader, leader.http(), "0.0.0.0:8444") // the console uses TLS unless it listens on loopback only
	l.start(leader)
	l.presented(leader.ip+":8444", roots, first)
}

// replaceInConfig replaces the first occurrence of a text in a node's configuration file.
func (l *lab) replaceInConfig(m *member, old, text string) {
	file, err := os.ReadFile(filepath.Join(l.dir, m.file()))
	if err != nil || !strings.Contains(string(file), old) {
		l.t.Fatalf("%q is not in %s: %v", old, m.file(), err)
	}
	l.file(m.file(), "%s", strings.Replace(string(file), old, text, 1))
}

// pebble starts the ACME server and its DNS server, and makes the nodes trust the ACME server. It returns the authority
// that issues the certificates, which are valid for 18 s.
func (l *lab) pebble() *x509.CertPool {
	t := l.t
	cert, key := filepath.Join(l.dir, "pebble.pem"), filepath.Join(l.dir, "pebble.key")
	if out, err := exec.Command("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=pebble",
		"-addext", "subjectAltName=IP:"+pebbleIP, "-out", cert, "-keyout", key).CombinedOutput(); err != nil {
		t.Fatalf("openssl: %v\n%s", err, out)
	}
	t.Setenv("SSL_CERT_FILE", cert)
	t.Setenv("PEBBLE_VA_NOSLEEP", "1")
	t.Setenv("PEBBLE_AUTHZREUSE", "0")
	config := l.file("pebble.json", `{"pebble": {"listenAddress": "%[1]s:14000", "managementListenAddress": "%[1]s:15000",
		"certificate": %q, "privateKey": %q, "httpPort": 5002, "tlsPort": 5001, "certificateValidityPeriod": 18}}`, pebbleIP, cert, key)
	start(t, l.dir, "dns", "pebble-challtestsrv", "-dns01", pebbleIP+":8053", "-management", pebbleIP+":8055",
		"-http01", "", "-https01", "", "-tlsalpn01", "", "-defaultIPv6", "")
	start(t, l.dir, "pebble", "pebble", "-config", config, "-dnsserver", pebbleIP+":8053")
	for _, port := range []int{8055, 14000, 15000} {
		listening(t, pebbleIP, port)
	}
	insecure := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}
	res, err := insecure.Get("https://" + pebbleIP + ":15000/roots/0")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	root, _ := io.ReadAll(res.Body)
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(root) {
		t.Fatalf("Pebble's root certificate is %q", root)
	}
	return roots
}

// resolve makes Pebble's DNS server answer every query with the given address.
func (l *lab) resolve(ip string) {
	res, err := http.Post("http://"+pebbleIP+":8055/set-default-ipv4", "application/json", strings.NewReader(fmt.Sprintf(`{"ip": %q}`, ip)))
	if err != nil {
		l.t.Fatal(err)
	}
	res.Body.Close()
}

// presented waits until a node presents a valid certificate other than old at addr, and returns it.
func (l *lab) presented(addr string, roots *x509.CertPool, old *x509.Certificate) (leaf *x509.Certificate) {
	within(l.t, 30*time.Second, addr+" presents a new certificate", func() (bool, string) {
		conn, err := tls.DialWithDialer(&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(customerIP)}}, "tcp", addr,
			&tls.Config{RootCAs: roots, ServerName: acmeName})
		if err != nil {
			return false, err.Error()
		}
		defer conn.Close()
		leaf = conn.ConnectionState().PeerCertificates[0]
		return old == nil || !leaf.Equal(old), "the old certificate"
	})
	return leaf
}
