package shaken

import (
	"context"
	"crypto/x509"
	"errors"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/stir"
	"tandem/node/call/internal/saved"
	"tandem/node/call/passport"
)

// longestForwarding limits the age of the caller's signature in a forwarded call that has a fresh div signature. The
// call may have waited in a queue before it was forwarded (RFC 8946 section 4.2).
const longestForwarding = time.Hour

// InquiryFor returns a function that verifies the signature of a new call, and then calls done with a copy of the
// command that holds the result. The function never blocks. InquiryFor returns nil if the command needs no
// verification, or if s is nil.
func (s *Service) InquiryFor(body core.Body) func(done func(core.Body)) {
	start, ok := body.(*calls.StartCall)
	if !ok || s == nil || start.Signed == nil || start.Signed.Result != stir.Unchecked || !s.wanted(start) {
		return nil
	}
	informed, evidence := *start, *start.Signed // copies, because the call may read the originals concurrently
	informed.Signed = &evidence
	return func(done func(core.Body)) {
		select {
		case s.verifying <- struct{}{}:
			s.jobs <- func(ctx context.Context) {
				evidence.Result = stir.Unreachable
				_ = contain.Do(s.log, "STIR verification", func() { evidence.Result, evidence.Signer = s.verify(ctx, informed.Invite) })
				s.count("verify", evidence.Result.String())
				<-s.verifying
				done(&informed)
			}
		default:
			evidence.Result = stir.Unreachable
			s.count("verify", "overloaded")
			done(&informed)
		}
	}
}

func (s *Service) wanted(start *calls.StartCall) (wanted bool) {
	s.state.View(func(st *fsm.State) { wanted = start.Verifies(st.Calls, st.At()) })
	return wanted
}

// verify checks the signatures of a saved INVITE and their certificates. It returns the first failure or Passed, and
// the service provider code of the caller's signer if its certificate is trusted.
func (s *Service) verify(ctx context.Context, invite []byte) (_ stir.Result, signer string) {
	record, _ := saved.ReadInvite(invite) // this node has just encoded it
	chain, err := passport.Chain(record.Pass)
	if err != nil || chain == nil {
		return stir.Invalid, ""
	}
	trust, params := s.current()
	if len(trust.authorities) == 0 {
		return stir.Untrusted, ""
	}
	patience, cancel := context.WithTimeout(ctx, params.Timeout)
	defer cancel()
	v := verification{Service: s, trust: trust, fresh: params.Cache, giveUp: patience.Done()}
	for i := range chain { // start all downloads at once, because they share one timeout
		trust.certificates.start(ctx, &v, chain[i].URL)
	}
	for _, list := range trust.authorities {
		for _, url := range list.crls {
			trust.crls.start(ctx, &v, url)
		}
	}
	for i := range chain {
		result, code := v.check(ctx, &chain[i])
		if i == 0 {
			signer = code
		}
		if result != stir.Passed {
			return result, signer
		}
	}
	if len(chain) > 1 && time.Since(chain[0].Issued) > longestForwarding {
		return stir.Stale, signer
	}
	return stir.Passed, signer
}

// verification holds what the checks of one call share.
type verification struct {
	*Service
	trust  *trust
	fresh  time.Duration   // how long a downloaded file is used
	giveUp <-chan struct{} // closed when the call may wait no longer
}

// check verifies one signature, and returns the result and the signer's code.
func (v *verification) check(ctx context.Context, p *passport.Passport) (stir.Result, string) {
	file := v.trust.certificates.get(ctx, v, p.URL)
	if file == nil {
		return stir.Unreachable, ""
	}
	key, code, err := passport.Signer(file.chain[0])
	if err != nil {
		return stir.Untrusted, ""
	}
	path, result := file.validate(v.trust, time.Now())
	if result != stir.Passed {
		return result, ""
	}
	if !p.SignedBy(key) {
		return stir.Invalid, ""
	}
	for _, url := range path.crls {
		switch list := v.trust.crls.get(ctx, v, url); {
		case list == nil || !list.signedBy(v.trust.roots, path.chain):
			result = stir.Unreachable
		case list.hasAny(path.chain):
			return stir.Revoked, code
		case list.outdated(time.Now().Add(-graceTime)):
			result = stir.Unreachable
		}
	}
	return result, code
}

// certificateFile is a signer's certificate with its issuers, as downloaded.
type certificateFile struct {
	chain []*x509.Certificate
	valid atomic.Pointer[trustPath] // the result of the latest successful validation
}

// trustPath leads from a signer's certificate to a trusted root.
type trustPath struct {
	chain []*x509.Certificate
	ends  time.Time // when the first of the certificates expires
	crls  []string  // the revocation lists of all trust lists that have the root
}

// maxCertificates limits the certificates in one file, which bounds the work of validating a hostile file.
const maxCertificates = 8

func parseCertificates(body []byte) (*certificateFile, error) {
	chain, err := passport.Certificates(string(body))
	if err != nil || len(chain) > maxCertificates {
		return nil, errFormat
	}
	return &certificateFile{chain: chain}, nil
}

// validate finds the path to a trusted root. The result is Passed, Expired or Untrusted.
func (f *certificateFile) validate(t *trust, now time.Time) (*trustPath, stir.Result) {
	if path := f.valid.Load(); path != nil && !now.After(path.ends) {
		return path, stir.Passed
	}
	options := x509.VerifyOptions{Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	for _, c := range f.chain[1:] {
		options.Intermediates.AddCert(c)
	}
	path, failure := &trustPath{ends: f.chain[0].NotAfter}, stir.Untrusted
	for _, list := range t.authorities {
		options.Roots = list.roots
		chains, err := f.chain[0].Verify(options)
		if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
			failure = stir.Expired
		}
		if err == nil {
			path.chain, path.crls = append(path.chain, chains[0]...), append(path.crls, list.crls...)
		}
	}
	if path.chain == nil {
		return nil, failure
	}
	for _, c := range path.chain {
		if c.NotAfter.Before(path.ends) {
			path.ends = c.NotAfter
		}
	}
	f.valid.Store(path)
	return path, stir.Passed
}
