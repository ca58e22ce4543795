package call

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/fsm/stir"
	"tandem/node/call/passport"
	"tandem/node/call/passport/passporttest"
	"tandem/node/call/shaken"
	"tandem/node/host/vault"
	"tandem/sip"
)

// The numbers of a signed call.
const signedCaller, signedCallee = "12025550100", "442079460000"

// stirWorld is a world with a certificate authority, a web server for certificates, and the signing key "own".
type stirWorld struct {
	*world
	root, signer *passporttest.Holder
	files        sync.Map // what https://cr.example serves, by path; other paths never get a response
	service      *shaken.Service
	secrets      *vault.Vault
	configure    func(*Config)
}

// View implements [shaken.State].
func (s *stirWorld) View(f func(*fsm.State)) {
	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()
	f(s.ledger.state)
}

func stirBubble(t *testing.T, name string, body func(t *testing.T, s *stirWorld)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &stirWorld{root: passporttest.NewRoot("root")}
			s.secrets, _ = vault.New(make([]byte, 32))
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			web := s.root.Server().TLS()
			s.service = shaken.New(s, s.secrets, func(context.Context, string, string) (net.Conn, error) {
				ours, theirs := net.Pipe()
				running.Go(func() { s.serve(tls.Server(theirs, web)) })
				return ours, nil
			}, nil)
			s.configure = func(c *Config) { c.Identities = s.service }
			s.world = newWorld(t, "10", s.configure)
			running.Go(func() { s.noError(s.service.Run(t.Context())) })
			between := s.root.Authority("intermediate")
			s.signer = between.Signer(time.Hour)
			s.files.Store("/sp.pem", s.signer.PEM()+between.PEM())
			s.files.Store("/crl", string(s.root.Revoke()))
			s.ledger.must(t, &fsm.Put{Record: &stir.TrustList{ID: "us", Certificates: oneLine(s.root.PEM()), CRLs: []string{"https://cr.example/crl"}}})
			s.addKey("own", s.signer)
			body(t, s)
		})
	})
}

func oneLine(pem string) string { return strings.ReplaceAll(pem, "\n", "") }

func (s *stirWorld) serve(conn net.Conn) {
	defer conn.Close()
	request := make([]byte, 4096)
	if n, err := conn.Read(request); err == nil {
		if file, ok := s.files.Load(strings.Fields(string(request[:n]))[1]); ok {
			body := file.(string)
			_ = (&http.Response{StatusCode: 200, ProtoMajor: 1, ContentLength: int64(len(body)), Body: io.NopCloser(strings.NewReader(body))}).Write(conn)
		}
		_, _ = io.Copy(io.Discard, conn) // until the node hangs up
	}
}

func (s *stirWorld) addKey(id string, holder *passporttest.Holder) {
	key := &stir.SigningKey{ID: id, Certificate: oneLine(holder.PEM()), URL: "https://cr.example/" + id + ".pem"}
	s.check(shaken.Seal(s.secrets, key, holder.KeyPEM()))
	s.ledger.must(s.t, &fsm.Put{Record: key})
}

// identity returns an Identity header for the usual call, as another carrier would make it.
func (s *stirWorld) identity(by *passporttest.Holder, change ...func(*passport.Passport)) string {
	p := passport.Passport{
		Type: passport.Shaken, URL: "https://cr.example/sp.pem", Orig: signedCaller, Dest: []string{signedCallee},
		Issued: time.Now(), Attest: stir.Partial, OrigID: "their-id",
	}
	for _, f := range change {
		f(&p)
	}
	value, err := p.Sign(by.Key)
	s.check(err)
	return value
}

// dial starts a call from signedCaller with the given header lines. A line may replace From or To.
func (s *stirWorld) dial(callee string, lines ...string) {
	s.caller.gotten = nil
	s.caller.call(callee, func(spec *sip.InviteSpec) {
		spec.From = "<sip:+" + signedCaller + "@a.example>"
		for _, line := range lines {
			switch name, value, _ := strings.Cut(line, ": "); name {
			case "From":
				spec.From = value
			case "To":
				spec.To = value
			default:
				spec.Pass.Add(name, value)
			}
		}
	})
	settle()
}

func (s *stirWorld) verifies(policy stir.Policy) {
	s.ledger.profile(s.t, "", func(p *directory.Profile) { p.Verify = policy })
}

func (s *stirWorld) signsTo(gateways ...string) {
	for _, id := range gateways {
		s.ledger.profile(s.t, id, func(p *directory.Profile) { p.SigningKey = "own" })
	}
}

// signatures returns the chain of signatures in the last INVITE to a gateway.
func (s *stirWorld) signatures(to *phone) []passport.Passport {
	s.t.Helper()
	req, _ := to.last(sip.INVITE)
	chain, err := passport.Chain(req.Headers)
	s.check(err)
	if len(chain) != len(req.Headers.All("Identity")) {
		s.t.Errorf("not all signatures belong to the chain: %v", req.Headers)
	}
	return chain
}

// busy ends the call that the first gateway has received.
func (s *stirWorld) busy() {
	s.one.says(486, false)
	settle()
}
