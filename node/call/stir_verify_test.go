package call

import (
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/lists"
	"tandem/fsm/stir"
	"tandem/node/call/passport"
	"tandem/node/call/passport/passporttest"
	"tandem/sip"
)

// verificationCase is a call with its expected result, and the status with which the policy "require" rejects it.
type verificationCase struct {
	lines  func(s *stirWorld) []string
	result stir.Result
	status int
}

func verificationCases() map[string]verificationCase {
	changed := func(change func(*passport.Passport), more ...string) func(*stirWorld) []string {
		return func(s *stirWorld) []string { return append(more, "Identity: "+s.identity(s.signer, change)) }
	}
	signedBy := func(issue func(*stirWorld) *passporttest.Holder) func(*stirWorld) []string {
		return func(s *stirWorld) []string {
			by := issue(s)
			s.files.Store("/sp.pem", by.PEM())
			return []string{"Identity: " + s.identity(by)}
		}
	}
	const first = "442079461111"
	toFirst := func(p *passport.Passport) { p.Dest = []string{first} }
	forwarded := func(by func(*stirWorld) *passporttest.Holder) func(*stirWorld) []string {
		return func(s *stirWorld) []string {
			div := s.identity(by(s), func(p *passport.Passport) { p.Type, p.Div = passport.Div, first })
			return changed(toFirst, "To: <sip:"+first+"@a.example>", "Identity: "+div)(s)
		}
	}
	return map[string]verificationCase{
		"valid":            {changed(func(*passport.Passport) {}), stir.Passed, 0},
		"forwarded":        {forwarded(func(s *stirWorld) *passporttest.Holder { return s.signer }), stir.Passed, 0},
		"forged div":       {forwarded(func(s *stirWorld) *passporttest.Holder { return s.root }), stir.Invalid, 438},
		"no div":           {changed(toFirst, "To: <sip:"+first+"@a.example>"), stir.Retargeted, 438},
		"unsigned":         {func(*stirWorld) []string { return nil }, stir.Unsigned, 428},
		"garbage":          {func(*stirWorld) []string { return []string{"Identity: a.b.c"} }, stir.Invalid, 438},
		"wrong key":        {func(s *stirWorld) []string { return []string{"Identity: " + s.identity(s.root)} }, stir.Invalid, 438},
		"old":              {changed(func(p *passport.Passport) { p.Issued = p.Issued.Add(-62 * time.Second) }), stir.Stale, 403},
		"from the future":  {changed(func(p *passport.Passport) { p.Issued = p.Issued.Add(62 * time.Second) }), stir.Stale, 403},
		"other caller":     {changed(func(p *passport.Passport) { p.Orig = "12025550101" }), stir.Mismatched, 438},
		"other country":    {changed(func(p *passport.Passport) { p.Orig = "86" + signedCaller }), stir.Mismatched, 438},
		"other callee":     {changed(toFirst), stir.Mismatched, 438},
		"untrusted PAI":    {changed(func(p *passport.Passport) { p.Orig = first }, "P-Asserted-Identity: <tel:+"+first+">"), stir.Mismatched, 438},
		"expired":          {signedBy(func(s *stirWorld) *passporttest.Holder { return s.root.Signer(-time.Hour) }), stir.Expired, 437},
		"other root":       {signedBy(func(*stirWorld) *passporttest.Holder { return passporttest.NewRoot("root").Signer(time.Hour) }), stir.Untrusted, 437},
		"not for calls":    {signedBy(func(s *stirWorld) *passporttest.Holder { return s.root.Server() }), stir.Untrusted, 437},
		"server is silent": {changed(func(p *passport.Passport) { p.URL = "https://cr.example/none" }), stir.Unreachable, 436},
		"no CRL": {signedBy(func(s *stirWorld) *passporttest.Holder {
			s.files.Delete("/crl")
			return s.root.Signer(time.Hour)
		}), stir.Unreachable, 436},
		"forged revocation list": {func(s *stirWorld) []string {
			s.files.Store("/crl", string(passporttest.NewRoot("forger").Revoke()))
			return []string{"Identity: " + s.identity(s.signer)}
		}, stir.Unreachable, 436},
		"revoked": {func(s *stirWorld) []string {
			administrator := passporttest.NewRoot("policy administrator")
			s.ledger.must(s.t, &fsm.Put{Record: &stir.TrustList{ID: "pa", Certificates: oneLine(administrator.PEM())}})
			s.files.Store("/crl", string(administrator.Revoke(s.signer)))
			return []string{"Identity: " + s.identity(s.signer)}
		}, stir.Revoked, 437},
	}
}

func TestVerification(t *testing.T) {
	for name, tc := range verificationCases() {
		stirBubble(t, name+", marked", func(t *testing.T, s *stirWorld) {
			s.verifies(stir.PolicyMark)
			s.dial(signedCallee, tc.lines(s)...)
			pause(time.Second) // STIR_FETCH_TIMEOUT
			contains(t, s.wire(), "From: <sip:"+signedCaller+";verstat="+tc.result.Verstat()+"@10.0.0.1;user=phone>")
			s.busy()
			got := s.ledger.lastCDR(t).Identity.Value().Verdict
			want := stir.Verdict{Result: stir.Passed, Attest: stir.Partial, Orig: signedCaller, OrigID: "their-id", URL: "https://cr.example/sp.pem", Signer: "1234"}
			if got.Result != tc.result || tc.result == stir.Passed && got != want {
				t.Errorf("the CDR has %#v, want %s", got, tc.result)
			}
		})
		stirBubble(t, name+", required", func(t *testing.T, s *stirWorld) {
			s.verifies(stir.PolicyRequire)
			s.dial(signedCallee, tc.lines(s)...)
			if pause(time.Second); tc.status == 0 {
				s.busy()
				return
			}
			if r := s.ledger.lastCDR(t); s.caller.final().Status != tc.status || r.Reason != core.EndIdentity || r.Identity.Result != tc.result {
				t.Errorf("status %d, want %d; CDR %s, %v", s.caller.final().Status, tc.status, r.Reason, r.Identity)
			}
		})
	}
}

func TestReplay(t *testing.T) {
	stirBubble(t, "", func(t *testing.T, s *stirWorld) {
		s.verifies(stir.PolicyReject)
		line := "Identity: " + s.identity(s.signer)
		s.dial(signedCallee, line)
		s.one.says(503, false)
		settle()
		s.two.says(503, false)
		settle()
		s.dial(signedCallee, line) // the sender's route failover
		s.busy()
		s.caller.want(100, 486)
		s.node.stop()
		s.start(s.configure) // the state remembers the signature, and not the node
		s.dial(signedCallee, line)
		if r := s.ledger.lastCDR(t); s.caller.final().Status != 438 || r.Identity.Result != stir.Replayed {
			t.Errorf("status %d, %v", s.caller.final().Status, r.Identity)
		}
		pause(3 * time.Minute)
		s.dial(signedCallee, line)
		s.caller.want(403)
		s.View(func(st *fsm.State) {
			if used := st.Stir.Bounds()[0].Used; used != 0 {
				t.Errorf("%d signatures are still remembered", used)
			}
		})
	})
}

func TestCachedCertificates(t *testing.T) {
	stirBubble(t, "", func(t *testing.T, s *stirWorld) {
		s.verifies(stir.PolicyMark)
		s.set("STIR_CACHE_TIME", "600")
		after := func(wait time.Duration, want stir.Result) {
			t.Helper()
			pause(wait)
			s.dial(signedCallee, "Identity: "+s.identity(s.signer))
			pause(time.Second)
			if s.busy(); s.ledger.lastCDR(t).Identity.Result != want {
				t.Errorf("%v, want %s", s.ledger.lastCDR(t).Identity, want)
			}
		}
		after(0, stir.Passed)
		s.files.Clear()
		after(11*time.Minute, stir.Passed) // the old files stay in use while their server is down
		s.files.Store("/crl", string(s.root.Revoke(s.signer)))
		after(time.Minute, stir.Revoked)
		after(time.Hour, stir.Expired)
	})
}

func TestEmergencyCallsSkipIdentityChecks(t *testing.T) {
	stirBubble(t, "", func(t *testing.T, s *stirWorld) {
		s.verifies(stir.PolicyRequire)
		s.set("CALLER_VALIDITY", "required")
		s.ledger.must(t, &fsm.Put{Record: &lists.NumberList{Name: lists.EmergencyList, Numbers: []string{"44999"}}})
		s.ledger.must(t, &fsm.Put{Record: &lists.NumberList{Name: lists.DoNotOriginate, Numbers: []string{"123"}}})
		s.files.Clear()
		s.dial("44999", "From: <sip:123@a.example>", "Identity: "+s.identity(s.signer))
		s.busy() // without waiting for the certificate
		s.caller.want(100, 486)
	})
}

func TestRulesUseTheResult(t *testing.T) {
	stirBubble(t, "", func(t *testing.T, s *stirWorld) {
		s.verifies(stir.PolicyMark)
		g, _ := s.ledger.state.Directory.RoutingGateway("gw1")
		g.Rules.Identities = []stir.Grade{stir.GradeA}
		s.ledger.must(t, &fsm.Put{Record: &g})
		s.ledger.must(t, &fsm.Put{Record: &fraud.FraudRule{ID: "spoofed", Identities: []stir.Grade{stir.GradeFailed}, Action: fraud.Forbid}})
		s.dial(signedCallee, "Identity: "+s.identity(s.signer, func(p *passport.Passport) { p.Attest = stir.Full }))
		s.busy()
		s.dial(signedCallee, "Identity: "+s.identity(s.signer))
		s.two.says(486, false)
		settle()
		s.dial(signedCallee, "Identity: "+s.identity(s.root))
		if s.caller.want(403); s.one.count(sip.INVITE) != 1 || s.two.count(sip.INVITE) != 1 {
			t.Errorf("the gateways got %d and %d calls", s.one.count(sip.INVITE), s.two.count(sip.INVITE))
		}
	})
}

func TestVerstatPasses(t *testing.T) {
	const passed = ";verstat=TN-Validation-Passed"
	for _, line := range []string{
		"From: <sip:+" + signedCaller + passed + "@a.example>", "P-Asserted-Identity: <tel:+" + signedCaller + passed + ">",
		"P-Asserted-Identity: <sip:+" + signedCaller + "@a.example" + passed + ">",
	} {
		stirBubble(t, line, func(t *testing.T, s *stirWorld) {
			for _, trusted := range [][2]bool{{true, true}, {false, true}, {true, false}} {
				s.ledger.profile(t, "", func(p *directory.Profile) { p.Trusted = trusted[0] })
				s.ledger.profile(t, "gw1", func(p *directory.Profile) { p.Trusted = trusted[1] })
				if s.dial(signedCallee, line); strings.Contains(s.wire(), passed) != (trusted[0] && trusted[1]) {
					t.Errorf("trusted %v:\n%s", trusted, s.wire())
				}
				s.busy()
			}
		})
	}
}

func TestCallerChecks(t *testing.T) {
	stirBubble(t, "", func(t *testing.T, s *stirWorld) {
		s.ledger.must(t, &fsm.Put{Record: &lists.NumberList{Name: lists.DoNotOriginate, Numbers: []string{"18005550100"}}})
		s.ledger.must(t, &fsm.Put{Record: &lists.Area{ID: "mobile", Prefixes: []string{"447"}, Type: lists.AreaMobile}})
		s.ledger.profile(t, "", func(p *directory.Profile) { p.Foreign = true })
		s.set("CALLER_VALIDITY", "valid")
		s.set("CALLER_HOME_COUNTRY", "44")
		s.set("BLOCKING_URL", "https://example.com") // does not apply to these checks
		for caller, want := range map[string]core.EndReason{
			"+18005550100": core.EndDoNotOriginate, "0018005550100": core.EndDoNotOriginate, "anonymous": core.EndBusy, "12025550100": core.EndBusy,
			"1202555010": core.EndInvalidCaller, "11025550100": core.EndInvalidCaller, "2851234567": core.EndInvalidCaller, "123": core.EndInvalidCaller,
			"442079460001": core.EndInvalidCaller, "447700900123": core.EndBusy, "390612345678": core.EndBusy,
		} {
			if s.dial(signedCallee, "From: <sip:"+caller+"@a.example>"); len(s.ledger.live()) > 0 {
				s.busy()
			} else {
				s.caller.want(403)
			}
			if got := s.ledger.lastCDR(t).Reason; got != want {
				t.Errorf("%s: %s, want %s", caller, got, want)
			}
		}
	})
}

func TestNetworkBlocked(t *testing.T) {
	stirBubble(t, "by a carrier", func(t *testing.T, s *stirWorld) {
		const reason = `SIP;cause=603;text="v=analytics1;url=https://example.com;id=7";location=RLN`
		s.ledger.profile(t, "gw1", func(p *directory.Profile) { p.ErrorCodes = "603" })
		s.dial(signedCallee)
		s.one.says(603, false, func(res *sip.Response) {
			res.Reason = "Network Blocked"
			res.Headers.Add("Reason", reason)
		})
		settle()
		if res := s.caller.final(); res.Reason != "Network Blocked" || res.Headers.Get("Reason") != reason || s.two.count(sip.INVITE) > 0 {
			t.Errorf("%s %v, and %d further attempts", res.Reason, res.Headers, s.two.count(sip.INVITE))
		}
	})
	stirBubble(t, "by our blacklist", func(t *testing.T, s *stirWorld) {
		s.set("SS_BLACK_LIST_CALLER_MALICIOUS_CALL_LIMIT", "1")
		s.dial(signedCallee)
		s.caller.want(403)
		s.set("BLOCKING_TEL", "+12025550111")
		s.set("BLOCKING_LOCATION", "LN")
		s.dial(signedCallee)
		res, r := s.caller.final(), s.ledger.lastCDR(t)
		want := `SIP;cause=603;text="v=analytics1;tel=+12025550111;id=` + r.Call.Subject().ID + `";location=LN`
		if res.Status != 603 || res.Reason != "Network Blocked" || strings.Join(res.Headers.All("Reason"), ",") != want || r.SIPStatus != 603 {
			t.Errorf("%d %s %v; the CDR has %d", res.Status, res.Reason, res.Headers, r.SIPStatus)
		}
	})
}
