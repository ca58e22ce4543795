package shaken

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/stir"
	"tandem/node/call/passport"
	"tandem/node/call/passport/passporttest"
)

// repository is a web server in a synctest bubble, and a verification that downloads from it.
type repository struct {
	*verification
	state *fsm.State
	conns chan net.Conn
}

func (r *repository) View(fn func(*fsm.State)) { fn(r.state) }
func (r *repository) Addr() net.Addr           { return &net.TCPAddr{} }

func (r *repository) Close() error {
	close(r.conns)
	return nil
}

func (r *repository) Accept() (net.Conn, error) {
	if conn, open := <-r.conns; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func newRepository(t *testing.T, root *passporttest.Holder, serve http.HandlerFunc) *repository {
	r := &repository{state: fsm.New(fsm.Config{}), conns: make(chan net.Conn)}
	put := &fsm.Put{Record: &stir.TrustList{ID: "us", Certificates: strings.Join(strings.Fields(root.PEM()), " "), CRLs: []string{"https://cr.example/crl"}}}
	if result := r.state.Apply(1, fsm.Entry{At: 1, Commands: []core.Command{{Body: put}}}).Results[0]; result.Code != core.OK {
		t.Fatal(result.Detail)
	}
	s := New(r, nil, func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		r.conns <- far
		return near, nil
	}, nil)
	trust, _ := s.current()
	r.verification = &verification{Service: s, trust: trust, fresh: time.Hour}
	server := &http.Server{Handler: serve}
	go func() { _ = server.Serve(tls.NewListener(r, root.Server().TLS())) }() // it ends with an error when it is closed
	t.Cleanup(func() {
		time.Sleep(time.Minute) // both ends of a pipe give up sending their last alert
		server.Close()
	})
	return r
}

func TestBusyRepositoryIsAskedAgainSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := passporttest.NewRoot("root")
		var failures atomic.Int32
		r := newRepository(t, root, func(w http.ResponseWriter, _ *http.Request) {
			if failures.Add(-1) >= 0 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			fmt.Fprint(w, root.PEM())
		})
		has := func(name string) bool {
			return r.trust.certificates.get(t.Context(), r.verification, "https://cr.example/"+name) != nil
		}
		if failures.Store(1); !has("a") {
			t.Error("one failure has failed a call")
		}
		failures.Store(100)
		if first := has("b"); first || has("b") || failures.Load() != 97 {
			t.Errorf("%d requests during an outage, want 3", 100-failures.Load())
		}
		failures.Store(0)
		if time.Sleep(time.Second); !has("b") {
			t.Error("a short outage is remembered for long")
		}
	})
}

func TestOutdatedRevocationList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root := passporttest.NewRoot("root")
		signer := root.Signer(100 * time.Hour)
		var crl atomic.Value
		publish := func() {
			der, err := x509.CreateRevocationList(rand.Reader,
				&x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(time.Minute)}, root.Certificate, root.Key)
			if crl.Store(der); err != nil {
				t.Fatal(err)
			}
		}
		r := newRepository(t, root, func(w http.ResponseWriter, req *http.Request) {
			if req.URL.Path == "/crl" {
				w.Write(crl.Load().([]byte))
			} else {
				fmt.Fprint(w, signer.PEM())
			}
		})
		p := signedBy(t, signer)
		after := func(wait time.Duration, want stir.Result, alarms int) {
			t.Helper()
			time.Sleep(wait)
			if got, _ := r.check(t.Context(), &p); got != want || len(r.OutdatedLists()) != alarms {
				t.Errorf("after %v: got %v and %v, want %v and %d outdated lists", wait, got, r.OutdatedLists(), want, alarms)
			}
		}
		publish()
		after(0, stir.Passed, 0)
		after(2*time.Minute, stir.Passed, 1)
		after(24*time.Hour, stir.Unreachable, 1)
		time.Sleep(5 * time.Minute)
		publish()
		after(0, stir.Passed, 0)
	})
}

func signedBy(t *testing.T, signer *passporttest.Holder) passport.Passport {
	p := passport.Passport{Type: passport.Shaken, URL: "https://cr.example/signer", Orig: "1", Dest: []string{"2"}, Issued: time.Now(), Attest: 1, OrigID: "o"}
	value, err := p.Sign(signer.Key)
	if err == nil {
		p, err = passport.Parse(value)
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}
