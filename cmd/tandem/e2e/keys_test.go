//go:build e2e

package e2e_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// While calls are running, the SIP certificate is renewed on disk, and then the CA, all keys and all node certificates
// are replaced. No call is lost, and a node that is killed afterwards can rejoin. Finally, a node is removed and cannot
// rejoin.
func TestKeysChangeUnderCalls(t *testing.T) {
	l := initialized(t, `transports = ["udp", "tcp", "tls"]`, `certificate = "sip.crt"`, `key = "sip.key"`)
	l.certify("first")
	for _, m := range l.nodes {
		l.start(m)
	}
	l.ready()
	l.must("apply", "--file", l.file("objects.toml", "%s", l.objects("1000", "")))
	l.must("phone", "create", "1001", "--account", "acme", "--password", "a-long-password-1")
	l.mainCarrier("carrier")
	const calls = 120
	customers := l.customers(traffic{prefix: "49", caller: "442079460000", cps: 6, calls: calls, talk: 4 * time.Second})

	l.shows("first", 5*time.Second)
	key, crt := certificate(t, "second")
	l.file("sip.key", "%s", key) // a new key without its certificate has no effect
	if err := l.nodes[0].proc.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	l.shows("first", 5*time.Second)
	l.file("sip.crt", "%s", crt)
	l.shows("second", 20*time.Second)
	if status := l.status(); !strings.Contains(status, "sip until ") {
		t.Errorf("status does not say when the certificate ends:\n%s", status)
	}

	t.Log(l.must("cluster", "rotate", "--dir", "cluster"))
	phones := l.finish(customers, 90*time.Second)
	for id, p := range phones {
		if p.done < 0 {
			t.Errorf("call %s: %+v", id, *p)
		}
	}
	if len(phones) != calls {
		t.Errorf("%d calls of %d", len(phones), calls)
	}
	l.balanced(l.settled(10 * time.Second))

	l.nodes[1].proc.kill()
	l.start(l.nodes[1])
	l.ready()
	l.must("cluster", "backup", "create", "b1")
	l.must("cluster", "backup", "verify", "b1", "--key", filepath.Join("cluster", "cluster", "pki", "cluster.key"))

	gone := l.nodes[2]
	gone.proc.signal(syscall.SIGTERM, 40*time.Second)
	within(t, 20*time.Second, "it is removed", func() (bool, string) {
		_, errs, code := l.command("node", "remove", gone.name, "--yes")
		return code == 0, errs
	})
	if _, errs, code := l.command("serve", "--config", gone.file()); code != 1 || !strings.Contains(errs, "was removed") {
		t.Errorf("a removed node starts: %d %s", code, errs)
	}
	l.must("node", "admit", gone.name)
}

// certificate creates a certificate and a private key for a host name.
func certificate(t *testing.T, host string) (key, crt string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: host},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 3, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8})),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// certify writes a certificate and its key to the files that the nodes read.
func (l *lab) certify(host string) {
	l.t.Helper()
	key, crt := certificate(l.t, host)
	l.file("sip.key", "%s", key)
	l.file("sip.crt", "%s", crt)
}

// shows waits until all nodes present the certificate for a host name to TLS clients.
func (l *lab) shows(host string, limit time.Duration) {
	l.t.Helper()
	within(l.t, limit, "the certificate of "+host, func() (bool, string) {
		var names []string
		for _, m := range l.nodes {
			conn, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Second, LocalAddr: &net.TCPAddr{IP: net.ParseIP(customerIP)}},
				"tcp", net.JoinHostPort(m.ip, "5061"), &tls.Config{InsecureSkipVerify: true})
			if err != nil {
				return false, err.Error()
			}
			names = append(names, conn.ConnectionState().PeerCertificates[0].Subject.CommonName)
			conn.Close()
		}
		return !slices.ContainsFunc(names, func(n string) bool { return n != host }), fmt.Sprint(names)
	})
}
