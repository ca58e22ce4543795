// Package passport reads and writes the Identity headers of STIR/SHAKEN (RFC 8224). Such a header holds a PASSporT: a
// signed JSON token with the caller, the callee and the time of a call (RFC 8225, RFC 8588 and RFC 8946).
//
// The package has no state, and does not decide which certificates are trusted. Use [Read] to describe the signatures
// of an INVITE, [Passport.SignedBy] to check one of them, and [Passport.Sign] to make one.
package passport

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/asn1"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
	"tandem/fsm/stir"
)

// The types of PASSporT that this package understands.
const (
	Shaken = "shaken" // vouches for the caller
	Div    = "div"    // vouches for a change of the callee
)

// scalarSize is the size in bytes of each of the two halves of an ES256 signature (RFC 7518 section 3.4).
const scalarSize = 32

var (
	errMalformed = errors.New("passport: malformed")
	errInfo      = errors.New("passport: the certificate URL is missing, is not HTTPS, or differs from the parameter info")
)

// Passport is the content of one Identity header. Numbers are E.164 digits without a plus.
type Passport struct {
	Type   string // Shaken or Div
	URL    string // of the signer's certificate
	Orig   string
	Dest   []string
	Issued time.Time
	Attest stir.Attestation // only for Shaken
	OrigID string           // only for Shaken
	Div    string           // only for Div: the callee before the change

	content   string // the signed text, as received
	signature []byte
}

// The fields of these structs are in alphabetical order, because signed JSON has sorted keys (RFC 8225 section 9).
type (
	header struct {
		Alg string `json:"alg"`
		Ppt string `json:"ppt"`
		Typ string `json:"typ"`
		X5u string `json:"x5u"`
	}
	claims struct {
		Attest string `json:"attest,omitempty"`
		Dest   struct {
			TN []string `json:"tn"`
		} `json:"dest"`
		Div    party  `json:"div,omitzero"`
		Iat    int64  `json:"iat"`
		Orig   party  `json:"orig"`
		OrigID string `json:"origid,omitempty"`
	}
	party struct {
		TN string `json:"tn"`
	}
)

// Parse parses the value of an Identity header without checking its signature. If it returns an error, the Passport
// holds the values that could be read.
func Parse(value string) (p Passport, _ error) {
	token, parameters := split(value)
	parts := strings.Split(token, ".")
	var h header
	var c claims
	if len(parts) != 3 || decode(parts[0], &h) != nil || decode(parts[1], &c) != nil {
		return p, errMalformed
	}
	p = Passport{
		Type: h.Ppt, Orig: digits(c.Orig.TN), Div: digits(c.Div.TN), Issued: time.Unix(c.Iat, 0),
		Attest: stir.Attestation(slices.Index([]string{"A", "B", "C"}, c.Attest) + 1), content: parts[0] + "." + parts[1],
	}
	if len(c.OrigID) <= core.MaxName && schema.CheckText(c.OrigID) == nil {
		p.OrigID = c.OrigID
	}
	if stir.ValidURL(h.X5u) == nil {
		p.URL = h.X5u
	}
	for _, tn := range c.Dest.TN[:min(len(c.Dest.TN), stir.MaxDest)] {
		p.Dest = append(p.Dest, digits(tn))
	}
	signature, err := base64.RawURLEncoding.DecodeString(parts[2])
	complete := p.Type == Shaken && p.Attest != 0 && p.OrigID != "" || p.Type == Div && p.Div != ""
	switch alg, ppt := parameters["alg"], parameters["ppt"]; {
	case err != nil, len(signature) != 2*scalarSize, h.Alg != "ES256", h.Typ != "passport", alg != "" && alg != h.Alg,
		ppt != "" && ppt != h.Ppt, !complete, p.Orig == "", len(p.Dest) == 0, c.Iat <= 0:
		return p, errMalformed
	case p.URL == "" || parameters["info"] != p.URL:
		return p, errInfo
	}
	p.signature = signature
	return p, nil
}

// split divides the value of an Identity header into the token and its parameters, without quotes or angle brackets.
func split(value string) (token string, parameters map[string]string) {
	token, rest, _ := strings.Cut(value, ";")
	parameters = map[string]string{}
	for rest != "" {
		var parameter string
		parameter, rest, _ = strings.Cut(rest, ";")
		if strings.Contains(parameter, "<") && !strings.Contains(parameter, ">") { // a URL with a semicolon
			end, after, _ := strings.Cut(rest, ">")
			parameter, rest = parameter+";"+end, after
		}
		name, text, _ := strings.Cut(parameter, "=")
		parameters[strings.ToLower(strings.TrimSpace(name))] = strings.Trim(text, " \t\"<>")
	}
	return strings.Trim(token, " \t\""), parameters
}

func decode(part string, into any) error {
	text, err := base64.RawURLEncoding.DecodeString(part)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// digits returns a signed number in canonical form (RFC 8224 section 8.3), or "" if it is not a number.
func digits(tn string) string {
	n, _ := number.Normalise(tn)
	return n.Digits
}

// SignedBy reports whether a parsed Passport has a valid signature by the given key.
func (p *Passport) SignedBy(key *ecdsa.PublicKey) bool {
	digest := sha256.Sum256([]byte(p.content))
	return p.signature != nil &&
		ecdsa.Verify(key, digest[:], new(big.Int).SetBytes(p.signature[:scalarSize]), new(big.Int).SetBytes(p.signature[scalarSize:]))
}

// token identifies the signature. It leaves out the second half of the signature, because anybody can compute another
// valid value for that half.
func (p *Passport) token() stir.Token {
	digest := sha256.Sum256(append([]byte(p.content), p.signature[:scalarSize]...))
	return stir.Token(digest[:len(stir.Token{})])
}

// Sign returns the value of an Identity header for the Passport. The key must be on the curve P-256. Signing is
// deterministic (RFC 6979), so every node produces the same bytes.
func (p *Passport) Sign(key *ecdsa.PrivateKey) (string, error) {
	c := claims{Attest: p.Attest.String(), Div: party{p.Div}, Iat: p.Issued.Unix(), Orig: party{p.Orig}, OrigID: p.OrigID}
	c.Dest.TN = p.Dest
	content := encode(header{Alg: "ES256", Ppt: p.Type, Typ: "passport", X5u: p.URL}) + "." + encode(c)
	digest := sha256.Sum256([]byte(content))
	der, err := key.Sign(nil, digest[:], crypto.SHA256)
	var halves struct{ R, S *big.Int }
	if err == nil {
		_, err = asn1.Unmarshal(der, &halves)
	}
	if err != nil {
		return "", fmt.Errorf("sign passport: %w", err)
	}
	signature := append(halves.R.FillBytes(make([]byte, scalarSize)), halves.S.FillBytes(make([]byte, scalarSize))...)
	return content + "." + base64.RawURLEncoding.EncodeToString(signature) + ";info=<" + p.URL + ">;alg=ES256;ppt=" + p.Type, nil
}

func encode(part any) string {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	_ = e.Encode(part) // cannot fail for a struct of strings and numbers
	return base64.RawURLEncoding.EncodeToString(bytes.TrimSpace(text.Bytes()))
}
