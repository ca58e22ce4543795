package shaken

import (
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/stir"
	"tandem/node/call/passport/passporttest"
)

func TestDownloads(t *testing.T) {
	root := passporttest.NewRoot("root")
	var requests atomic.Int32
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1); r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "/good", http.StatusFound)
		case "/large":
			fmt.Fprint(w, root.PEM(), strings.Repeat("\n", maxCertificateSize))
		case "/many":
			fmt.Fprint(w, strings.Repeat(root.PEM(), maxCertificates+1))
		default:
			fmt.Fprint(w, root.PEM())
		}
	}))
	server.TLS = root.Server().TLS()
	server.StartTLS()
	defer server.Close()
	loopback, _ := core.ParsePrefix("127.0.0.0/8")
	for _, tc := range []struct {
		url      string
		allowed  []core.Prefix
		want     string
		requests int32
	}{
		{server.URL + "/good", nil, "private-address", 0},
		{strings.Replace(server.URL, "127.0.0.1", "localhost", 1), nil, "private-address", 0},
		{server.URL + "/good", []core.Prefix{loopback}, "loaded", 1},
		{server.URL + "/moved", []core.Prefix{loopback}, "failed", 1},
		{server.URL + "/large", []core.Prefix{loopback}, "too-large", 1},
		{server.URL + "/many", []core.Prefix{loopback}, "malformed", 1},
	} {
		s := New(nil, nil, nil, nil)
		v := &verification{Service: s, trust: s.newTrust([]stir.TrustList{{Certificates: root.PEM()}}, tc.allowed), fresh: time.Hour}
		requests.Store(0)
		for range 2 { // first many calls at once, then from the cache
			var calls sync.WaitGroup
			for range 20 {
				calls.Go(func() {
					if file := v.trust.certificates.get(t.Context(), v, tc.url); (file != nil) != (tc.want == "loaded") {
						t.Errorf("%s: got %v", tc.url, file)
					}
				})
			}
			calls.Wait()
		}
		s.running.Wait()
		if got := s.Counts(); len(got) != 1 || got[Outcome{"download", tc.want}] != 1 || requests.Load() != tc.requests {
			t.Errorf("%s: %v after %d requests, want %s once", tc.url, got, requests.Load(), tc.want)
		}
	}
}

func TestDownloadLimits(t *testing.T) {
	s, started := New(nil, nil, nil, nil), 0
	for host := range 2 * maxDownloads / maxDownloadsPerHost {
		for i := range maxDownloadsPerHost + 1 {
			if s.reserve(fmt.Sprint(host)) {
				if started++; i == maxDownloadsPerHost {
					t.Errorf("host %d has too many downloads", host)
				}
			}
		}
	}
	if s.release("0", nil); started != maxDownloads || !s.reserve("other") {
		t.Errorf("%d downloads started, or a finished download has left no room", started)
	}
}

func TestRevocationListOfVersion1(t *testing.T) {
	const byOpenSSL = `-----BEGIN X509 CRL-----
MIGpMFEwCgYIKoZIzj0EAwIwDzENMAsGA1UEAwwEcm9vdBcNMjYxMjI3MTAwNzI0
WhcNMjcwMTAzMTAwNzI0WjAUMBICAQcXDTI2MTIyNzEwMDcyM1owCgYIKoZIzj0E
AwIDSAAwRQIgBo7gbRuDtEJzMj6TqPiVCPb+IRXroer2VLlRDQjjcUUCIQD6uATm
E9V9CADWyZMKGPa/RR9mMRwSUCxuuT/4Pdu8cA==
-----END X509 CRL-----`
	const root = "0\x0f1\r0\v\x06\x03U\x04\x03\f\x04root" // CN=root
	if list, err := parseRevocationList([]byte(byOpenSSL)); err != nil || len(list.revoked) != 1 || !list.revoked[revoked{root, "7"}] {
		t.Errorf("got %v, %v", list, err)
	}
	if _, err := parseRevocationList(passporttest.NewRoot("root").Certificate.Raw); err == nil {
		t.Error("a certificate was read as an empty revocation list")
	}
}

func TestForgedRevocationList(t *testing.T) {
	root := passporttest.NewRoot("root")
	for signer, want := range map[*passporttest.Holder]bool{root: true, passporttest.NewRoot("root"): false} {
		list, err := parseRevocationList(signer.Revoke())
		if err != nil || list.signedBy([]*x509.Certificate{root.Certificate}, nil) != want {
			t.Errorf("the list is authentic: %v, want %v (%v)", !want, want, err)
		}
	}
}
