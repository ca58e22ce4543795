package call

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/schema"
	"tandem/fsm/stir"
	"tandem/node/call/passport"
	"tandem/node/call/shaken"
	"tandem/sip"
)

// change sets the settings of a record, which are given as name=value.
func (s *stirWorld) change(kind core.SubjectKind, id string, settings ...string) {
	s.t.Helper()
	all, named := fsm.EntityOf(kind).Fields(), schema.Fields{}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		s.check(all.Named(name).Parse(value))
		named = append(named, all.Named(name))
	}
	s.ledger.must(s.t, fsm.Patch(core.Subject{Kind: kind, ID: id}, named))
}

func TestSigning(t *testing.T) {
	const usual = " " + signedCaller + " to [" + signedCallee + "]"
	set := func(kind core.SubjectKind, id string, settings ...string) func(*stirWorld) {
		return func(s *stirWorld) { s.change(kind, id, settings...) }
	}
	for name, tc := range map[string]struct {
		prepare func(*stirWorld)
		line    string
		want    string // the signature; empty: none
		shown   string // part of the INVITE
	}{
		"unknown number": {func(*stirWorld) {}, "", "own B" + usual, "Date: "},
		"own number":     {set(core.SubjectAccount, "c1", "own_numbers=own"), "", "own A" + usual, ""},
		"own phone": {func(s *stirWorld) {
			s.ledger.must(s.t, &fsm.Put{Record: &directory.Phone{Number: signedCaller, Account: "c1"}})
		}, "", "own A" + usual, ""},
		"by account":        {set(core.SubjectAccount, "c1", "attestation=C"), "", "own C" + usual, ""},
		"by gateway":        {set(core.SubjectMapping, "in", "attestation=A"), "", "own A" + usual, ""},
		"from abroad":       {set(core.SubjectMapping, "in", "foreign=true"), "", "own C" + usual, ""},
		"tech prefix":       {set(core.SubjectRouting, "gw1", "callee_plan=44:700144"), "", "own B" + usual, "sip:7001" + signedCallee + "@10.2.0.1:5060\nFrom: <sip:" + signedCaller + "@10.0.0.1>"},
		"national":          {set(core.SubjectRouting, "gw1", "caller_plan=1:", "callee_plan=44:0"), "", "own B" + usual, "To: <sip:" + signedCallee + "@"},
		"turned off":        {set(core.SubjectRouting, "gw1", "send_identity=none"), "", "", ""},
		"disabled":          {set(core.SubjectSigningKey, "own", "disabled=true"), "", "", ""},
		"expired":           {func(s *stirWorld) { s.addKey("own", s.root.Signer(-time.Minute)) }, "", "", ""},
		"no caller":         {func(*stirWorld) {}, "From: <sip:anonymous@anonymous.invalid>", "", ""},
		"withheld":          {func(*stirWorld) {}, "Privacy: id", "", "From: \"Anonymous\""},
		"withheld, trusted": {set(core.SubjectRouting, "gw1", "trusted=true"), "Privacy: id", "own B" + usual, "P-Asserted-Identity: <tel:+" + signedCaller + ">"},
		"asserted number": {func(s *stirWorld) {
			s.change(core.SubjectAccount, "c1", "own_numbers=own")
			s.change(core.SubjectMapping, "in", "trusted=true")
			s.change(core.SubjectRouting, "gw1", "trusted=true")
		}, "P-Asserted-Identity: <tel:+12025550177>", "own B 12025550177 to [" + signedCallee + "]", ""},
		"asserted number with a context": {func(s *stirWorld) {
			s.change(core.SubjectAccount, "c1", "own_numbers=own")
			s.change(core.SubjectMapping, "in", "trusted=true")
			s.change(core.SubjectRouting, "gw1", "trusted=true")
		}, "P-Asserted-Identity: <tel:" + signedCaller + ";phone-context=+49>", "own B 49" + usual[1:], "<tel:+49" + signedCaller + ">"},
		"reseller's key": {func(s *stirWorld) {
			s.addKey("reseller", s.signer)
			s.ledger.must(s.t, &fsm.Put{Record: &ledger.Account{ID: "r", Type: ledger.Customer, Currency: "EUR", IsReseller: true, Commission: 1, SigningKey: "reseller"}})
			s.change(core.SubjectAccount, "c1", "reseller=r")
		}, "", "reseller B" + usual, ""},
	} {
		stirBubble(t, name, func(t *testing.T, s *stirWorld) {
			s.ledger.must(t, &fsm.Put{Record: &lists.NumberList{Name: "own", Numbers: []string{signedCaller}}})
			s.signsTo("gw1")
			tc.prepare(s)
			s.dial(signedCallee, strings.FieldsFunc(tc.line, func(r rune) bool { return r == '\n' })...)
			contains(t, s.wire(), tc.shown)
			chain, got := s.signatures(s.one), ""
			s.busy()
			r := s.ledger.lastCDR(t)
			for _, p := range chain {
				got += fmt.Sprintf("%s %s %s to %s", r.Signed().Key, p.Attest, p.Orig, p.Dest)
				if !p.SignedBy(&s.signer.Key.PublicKey) || r.Signed().OrigID != p.OrigID || !strings.Contains(p.URL, r.Signed().Key) {
					t.Errorf("%+v is invalid, or differs from the CDR's %+v", p, r.Signed())
				}
			}
			if got != tc.want {
				t.Errorf("signed %q, want %q", got, tc.want)
			}
		})
	}
}

func TestCertificatesForTheExpiryAlarm(t *testing.T) {
	stirBubble(t, "", func(t *testing.T, s *stirWorld) {
		all := s.service.Certificates()
		if len(all) != 2 || all[0].Name != "signing key own" || time.Until(all[0].Ends) > time.Hour || all[1].Name != "trust list us" {
			t.Errorf("%v", all)
		}
	})
}

func TestEachAttemptIsSignedAfresh(t *testing.T) {
	stirBubble(t, "", func(t *testing.T, s *stirWorld) {
		s.signsTo("gw1", "gw2")
		s.dial(signedCallee)
		s.one.says(100, false)
		pause(45 * time.Second)
		s.one.says(503, false)
		settle()
		first, second := s.signatures(s.one)[0], s.signatures(s.two)[0]
		if age := time.Since(second.Issued); age < 0 || age > 11*time.Second || first.OrigID == second.OrigID {
			t.Errorf("the second signature is %s old: %+v, then %+v", age, first, second)
		}
		s.two.says(486, false)
	})
}

func TestNewOwnerRepeatsTheSignature(t *testing.T) {
	stirBubble(t, "", func(t *testing.T, s *stirWorld) {
		s.signsTo("gw1")
		s.verifies(stir.PolicyMark)
		var sent []string
		s.lose(func(_, to netip.AddrPort, raw []byte) bool {
			if to.String() == gwOneAddr && hasPrefix(raw, "INVITE") {
				sent = append(sent, string(raw))
			}
			return to.String() == gwOneAddr
		})
		s.dial(signedCallee)
		s.node.stop()
		pause(2 * time.Second)
		s.service = shaken.New(s, s.secrets, nil, nil)
		s.start(s.configure)
		s.adoptAll()
		settle()
		s.mute("")
		if len(sent) != 2 || sent[0] != sent[1] || !strings.Contains(sent[1], "Identity: ") || !strings.Contains(sent[1], "verstat=") {
			t.Errorf("the INVITEs are:\n%s", strings.Join(sent, "\n"))
		}
	})
}

func TestSignedCallsKeepTheirSignatures(t *testing.T) {
	stirBubble(t, "tech prefixes", func(t *testing.T, s *stirWorld) {
		s.signsTo("gw1")
		s.change(core.SubjectMapping, "in", "callee_plan=9944:44")
		s.change(core.SubjectRouting, "gw1", "callee_plan=44:700144")
		theirs := s.identity(s.signer)
		s.dial("99"+signedCallee, "y: "+theirs, "Identity: a.b.c;ppt=rcd", "Identity: ..compact;ppt=rph")
		req, _ := s.one.last(sip.INVITE)
		if got := strings.Join(req.Headers.All("Identity"), " "); got != theirs+" a.b.c;ppt=rcd ..compact;ppt=rph" {
			t.Errorf("Identity: %s", got)
		}
		contains(t, req.URI+req.To, "sip:7001"+signedCallee+"@10.2.0.1:5060<sip:"+signedCallee+"@")
		if s.busy(); s.ledger.lastCDR(t).Identity.Result != stir.Unchecked {
			t.Errorf("the CDR has %v", s.ledger.lastCDR(t).Identity)
		}
	})
	const target = "442079462222"
	diverted := func(s *stirWorld, theirs string) {
		s.t.Helper()
		chain := s.signatures(s.one)
		if last := chain[len(chain)-1]; len(chain) != 2 || last.Div != signedCallee || last.Dest[0] != target || !last.SignedBy(&s.signer.Key.PublicKey) {
			s.t.Errorf("the signatures are %+v", chain)
		}
		contains(s.t, s.wire(), "Identity: "+theirs+"\n")
		contains(s.t, s.wire(), "To: <sip:"+signedCallee+"@")
		s.busy()
	}
	stirBubble(t, "redirected", func(t *testing.T, s *stirWorld) {
		s.change(core.SubjectRouting, "gw1", "signing_key=own", "redirect=recurse")
		s.verifies(stir.PolicyMark)
		theirs := s.identity(s.signer)
		s.dial(signedCallee, "Identity: "+theirs)
		s.one.says(302, false, func(res *sip.Response) {
			res.Headers = sip.Headers{{Name: "Contact", Value: "<sip:" + target + "@elsewhere>"}}
		})
		settle()
		diverted(s, theirs)
	})
	stirBubble(t, "forwarded by a phone", func(t *testing.T, s *stirWorld) {
		s.signsTo("gw1")
		s.verifies(stir.PolicyRequire)
		s.ledger.must(t, &fsm.Put{Record: &directory.Phone{Number: signedCallee, Account: "c1"}})
		s.change(core.SubjectPhone, signedCallee, "forward_always="+target)
		theirs := s.identity(s.signer)
		s.dial(signedCallee, "Identity: "+theirs)
		settle()
		contains(t, s.wire(), "verstat=TN-Validation-Passed")
		diverted(s, theirs)
	})
}

func TestMadeUpSignatureIsReplaced(t *testing.T) {
	for name, tc := range map[string]struct {
		setting       string
		genuine, kept bool
	}{
		"not verified":    {"verify_identity=off", false, true},
		"failed":          {"verify_identity=mark", false, false},
		"passed":          {"verify_identity=mark", true, true},
		"trusted gateway": {"trusted=true", false, true},
		"from abroad":     {"foreign=true", false, true},
	} {
		stirBubble(t, name, func(t *testing.T, s *stirWorld) {
			s.signsTo("gw1")
			s.change(core.SubjectMapping, "in", tc.setting)
			theirs := s.identity(s.root)
			if tc.genuine {
				theirs = s.identity(s.signer)
			}
			const date = "Date: Fri, 01 Jan 1999 00:00:00 GMT"
			s.dial(signedCallee, "Identity: "+theirs, date)
			if chain := s.signatures(s.one); len(chain) != 1 || (chain[0].OrigID == "their-id") != tc.kept || strings.Contains(s.wire(), date) != tc.kept {
				t.Errorf("the signatures are %+v in\n%s", chain, s.wire())
			}
			s.busy()
		})
	}
}

func TestCopiedSignatureGetsNoDivSignature(t *testing.T) {
	for name, tc := range map[string]struct {
		policy stir.Policy
		change func(*passport.Passport)
	}{
		"for another callee": {stir.PolicyOff, func(p *passport.Passport) { p.Dest = []string{"14155550000"} }},
		"old":                {stir.PolicyOff, func(p *passport.Passport) { p.Issued = p.Issued.Add(-10 * time.Minute) }},
		"failed":             {stir.PolicyMark, func(p *passport.Passport) { p.Orig = "18005550199" }},
	} {
		stirBubble(t, name, func(t *testing.T, s *stirWorld) {
			s.signsTo("gw1")
			s.verifies(tc.policy)
			s.change(core.SubjectMapping, "in", "trusted=true")
			s.ledger.must(t, &fsm.Put{Record: &directory.Phone{Number: signedCallee, Account: "c1"}})
			s.change(core.SubjectPhone, signedCallee, "forward_always=442079462222")
			s.dial(signedCallee, "Identity: "+s.identity(s.signer, tc.change))
			settle()
			if chain := s.signatures(s.one); len(chain) != 1 {
				t.Errorf("the signatures are %+v", chain)
			}
			s.busy()
		})
	}
}

// lookupServer passes the answer of the lookup "service" to the state machine with each new call.
type lookupServer struct {
	Proposer
	answer *directory.LookupAnswer
}

func (a lookupServer) Submit(cmd Command, done func(fsm.Result, error)) {
	if start, ok := cmd.Body.(*calls.StartCall); ok {
		informed := *start
		a.answer.Lookup, a.answer.Callee = "service", signedCallee
		informed.Answers, cmd.Body = []directory.LookupAnswer{*a.answer}, &informed
	}
	a.Proposer.Submit(cmd, done)
}

func (s *stirWorld) looksUp(l directory.Lookup) *directory.LookupAnswer {
	answer := new(directory.LookupAnswer)
	l.ID = "service"
	s.ledger.must(s.t, &fsm.Put{Record: &l})
	s.node.stop()
	s.start(s.configure, func(c *Config) { c.Proposer = lookupServer{c.Proposer, answer} })
	return answer
}

func TestSigningService(t *testing.T) {
	stirBubble(t, "", func(t *testing.T, s *stirWorld) {
		s.signsTo("gw1")
		answer := s.looksUp(directory.Lookup{URL: "sip:10.9.0.1", Signs: true})
		answer.Identity = s.identity(s.root)
		s.dial(signedCallee)
		if chain := s.signatures(s.one); len(chain) != 1 || !chain[0].SignedBy(&s.root.Key.PublicKey) {
			t.Errorf("the signatures are %+v", chain)
		}
		s.busy()
		if r := s.ledger.lastCDR(t); *r.Signed() != (stir.Signature{Attest: stir.Partial, OrigID: "their-id"}) {
			t.Errorf("the CDR has %+v", r.Signed())
		}
		answer.Identity = s.identity(s.root, func(p *passport.Passport) { p.Orig = "12025550101" })
		s.dial(signedCallee)
		if chain := s.signatures(s.one); len(chain) != 1 || !chain[0].SignedBy(&s.signer.Key.PublicKey) {
			t.Errorf("our own key has not replaced a signature for another caller: %+v", chain)
		}
		s.busy()
		*answer = directory.LookupAnswer{Failure: "no answer"}
		if s.dial(signedCallee); !s.signatures(s.one)[0].SignedBy(&s.signer.Key.PublicKey) {
			t.Error("our own key has not replaced the failed service")
		}
		s.busy()
	})
}

func TestExternalBlacklist(t *testing.T) {
	stirBubble(t, "", func(t *testing.T, s *stirWorld) {
		s.ledger.must(t, &fsm.Put{Record: &lists.NumberList{Name: lists.DoNotOriginate, Numbers: []string{"18005550100"}}})
		s.change(core.SubjectAccount, "c1", "block_callee=449")
		answer := s.looksUp(directory.Lookup{URL: "https://x/{callee}", Block: []string{"spam"}, Rewrite: directory.RewriteCaller | directory.RewriteCallee})
		for want, given := range map[string]directory.LookupAnswer{
			"blocked [survey SPAM] " + signedCaller + " " + signedCallee: {Categories: []string{"survey", "SPAM"}},
			"busy [survey] 12025550101 442079463333":                     {Categories: []string{"survey"}, NewCaller: "12025550101", NewCallee: "442079463333"},
			"forbidden [] " + signedCaller + " 449000":                   {NewCallee: "449000"},
			"no-rate [] " + signedCaller + " 33123":                      {NewCallee: "33123"},
			"do-not-originate [] 18005550100 " + signedCallee:            {NewCaller: "18005550100"},
		} {
			*answer = given
			if s.dial(signedCallee); len(s.ledger.live()) > 0 {
				contains(t, s.wire(), "sip:"+given.NewCallee+"@10.2.0.1:5060\nFrom: <sip:"+given.NewCaller+"@")
				s.busy()
			}
			r := s.ledger.lastCDR(t)
			if got := fmt.Sprintf("%s %s %s %s", r.Reason, r.Identity.Value().Categories, r.Caller, r.Callee); got != want {
				t.Errorf("%q, want %q", got, want)
			}
		}
	})
}
