package passport

import (
	"crypto/elliptic"
	"encoding/base64"
	"math/big"
	"strings"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/stir"
	"tandem/node/call/passport/passporttest"
	"tandem/sip"
)

func signed(t testing.TB, change func(*Passport)) string {
	p := Passport{
		Type: Shaken, URL: "https://cr.example/a.pem;v=1", Orig: "12025550100", Dest: []string{"12025550199"},
		Issued: time.Unix(1e9, 0), Attest: stir.Full, OrigID: "id",
	}
	change(&p)
	value, err := p.Sign(passporttest.NewRoot("root").Key)
	if err != nil {
		t.Fatal(err)
	}
	return value
}

func read(values ...string) *stir.Evidence {
	var headers sip.Headers
	for _, value := range values {
		headers.Add("Identity", value)
	}
	return Read(headers, time.Unix(1e9, 0))
}

func TestRead(t *testing.T) {
	good := signed(t, func(*Passport) {})
	div := func(from, to string) string {
		return signed(t, func(p *Passport) { p.Type, p.Div, p.Dest = Div, from, []string{to} })
	}
	for name, tc := range map[string]struct {
		values []string
		want   string
	}{
		"plain":           {[]string{good}, "unchecked 12025550199"},
		"quoted ppt":      {[]string{strings.Replace(good, ";ppt=shaken", ` ; ppt="shaken"`, 1)}, "unchecked 12025550199"},
		"forwarded twice": {[]string{div("12", "13"), div("12025550199", "12"), good, div("77", "78")}, "unchecked 13"},
		"forwarding loop": {[]string{good, div("12025550199", "12025550199")}, "unchecked 12025550199"},
		"only div":        {[]string{div("1", "2")}, "invalid "},
		"only priority":   {[]string{"a.b.c;ppt=rph"}, "none"},
		"compact form":    {[]string{"..c2ln;info=<https://cr.example/a.pem>"}, "invalid "},
		"no attestation":  {[]string{signed(t, func(p *Passport) { p.Attest = 0 })}, "invalid "},
		"hostile origid":  {[]string{signed(t, func(p *Passport) { p.OrigID = "a\nb" })}, "invalid "},
		"other algorithm": {[]string{strings.Replace(good, "ES256", "RS256", 1)}, "invalid "},
		"other info":      {[]string{strings.Replace(good, "a.pem", "b.pem", 1)}, "unreachable "},
		"plain HTTP":      {[]string{signed(t, func(p *Passport) { p.URL = "http://cr.example/a.pem" })}, "unreachable "},
	} {
		got := "none"
		if e := read(tc.values...); e != nil {
			got = e.Result.String() + " " + strings.Join(e.Dest, ",")
		}
		if got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

// Anybody can turn an ECDSA signature into a second valid one. That must not hide a replay.
func TestMirroredSignatureHasTheSameToken(t *testing.T) {
	value := signed(t, func(*Passport) {})
	p, _ := Parse(value)
	old := base64.RawURLEncoding.EncodeToString(p.signature)
	s := new(big.Int).SetBytes(p.signature[scalarSize:])
	s.Sub(elliptic.P256().Params().N, s).FillBytes(p.signature[scalarSize:])
	mirrored := strings.Replace(value, old, base64.RawURLEncoding.EncodeToString(p.signature), 1)
	if mirrored == value || read(mirrored).Token != read(value).Token {
		t.Error("the tokens differ")
	}
}

// FuzzRead checks that whatever is read from a header fits into the StartCall command.
func FuzzRead(f *testing.F) {
	f.Add(signed(f, func(*Passport) {}))
	f.Add(signed(f, func(p *Passport) {
		p.Orig, p.OrigID, p.URL = strings.Repeat("1", 99), strings.Repeat("i", 99), strings.Repeat("u", 999)
	}))
	f.Fuzz(func(t *testing.T, value string) {
		if e := read(value); e != nil {
			if err := core.Decode(core.Encode(nil, &e.Verdict), new(stir.Verdict)); err != nil {
				t.Fatal(err)
			}
		}
	})
}
