package headers

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// Limits on the settings of one gateway.
const (
	maxName     = 64  // bytes in the name of a header, a parameter or a media type
	maxText     = 256 // bytes in a value, a regular expression or a fixed header
	maxPatterns = 32  // entries of a pass list
	maxFixed    = 8   // fixed headers
	maxRules    = 32  // header rules
)

// Settings are the settings of a gateway or phone that say which headers it receives and how its URIs are written.
// Each list is a string with one item per line.
type Settings struct {
	PassHeaders  string
	BlockHeaders string
	PassBodies   string
	PassParams   string
	AddHeaders   string // each line has the form "Name: value"
	Rules        string // IDs of header rules, in order
	// Pinned holds the encoded rules themselves, as they were when a call started; see [Pin]. It is not a setting, and
	// is empty in the record of a gateway.
	Pinned string

	FromDomain   string
	TrunkGroup   string
	TrunkContext string
	Services     string // each line has the form "service=number"
	TrunkIn      TrunkPlace
	ISUP         ISUPMode
	UserPhone    bool
	Plus         bool
	ServiceURN   bool
}

// TrunkPlace says in which URIs a trunk group is sent (RFC 4904 section 6).
type TrunkPlace uint8

// The places of a trunk group.
const (
	TrunkInURI     TrunkPlace = iota // the trunk group on which the call is to leave the gateway
	TrunkInContact                   // the trunk group from which the call comes
	TrunkInBoth
)

// ISUPMode says how the ISUP part of a SIP-I message is handled.
type ISUPMode uint8

// The ISUP modes.
const (
	ISUPDrop   ISUPMode = iota
	ISUPPass            // crosses if the other gateway has this mode too
	ISUPReject          // a request whose ISUP part is required is rejected with 415
)

var (
	namePatterns = schema.Lines(schema.Text(maxName).Checked(validPattern), maxPatterns, nil)
	typePatterns = schema.Lines(schema.Text(maxName).Checked(validTypePattern), maxPatterns, nil)
	fixedHeaders = schema.Lines(schema.Text(maxText).Normalised(normalFixed), maxFixed, beginsHeader)
	ruleRefs     = schema.Lines(schema.Ref("header rule"), maxRules, nil)
	services     = schema.Lines(schema.Text(maxName).Checked(validService), maxPatterns, nil)
	domain       = schema.Text(maxText).Checked(madeOf("-.", "carrier.example.com"))
	trunkGroup   = schema.Text(maxName).Checked(madeOf("-._", "tg-1"))
	trunkContext = schema.Text(maxText).Checked(madeOf("-.+", "carrier.example.com or +1212"))
	trunkPlace   = schema.Enum[TrunkPlace]("uri", "contact", "both").Captioned("Request-URI", "Contact header", "Request-URI and Contact")
	isupMode     = schema.Enum[ISUPMode]("drop", "pass", "reject").Captioned("Accept and drop", "Pass between SIP-I gateways", "Reject if required")
)

// Describe adds the settings to the description of a gateway's profile. The argument h323 is the role of the gateways
// for which they are not available.
func (s *Settings) Describe(d *schema.Description, h323 string) {
	d.Group("SIP headers")
	schema.Add(d, 130, "pass_headers", &s.PassHeaders, namePatterns,
		"Headers from the other side of a call that this device receives, in requests and responses. A trailing "+
			"asterisk matches any text. Headers with credentials or routing information never pass").
		Label("Headers to pass").Example("User-to-User,X-*").Default("only the standard set").NotFor(h323)
	schema.Add(d, 131, "block_headers", &s.BlockHeaders, namePatterns,
		"Headers that never pass to or from this device, even if a pass list matches them").
		Label("Headers to block").Example("X-Internal-*,Subject").NotFor(h323)
	schema.Add(d, 132, "pass_bodies", &s.PassBodies, typePatterns,
		"Pass body parts of these media types to this device from the other side of a call. The device may also send these types").
		Label("Body types to pass").Example("application/xml,text/*").NotFor(h323)
	schema.Add(d, 133, "pass_params", &s.PassParams, namePatterns,
		"Parameters of the caller's Request-URI, From and P-Asserted-Identity that this device receives").
		Label("URI parameters to pass").Example("isub,cic").For("routing phone").NotFor(h323)
	schema.Add(d, 134, "add_header", &s.AddHeaders, fixedHeaders,
		"Headers that are added to the requests and responses that this device receives in a call. They replace other headers of the same name").
		Label("Fixed headers").Example("X-Trunk-Id: blue-7").NotFor(h323)
	schema.Add(d, 135, "header_rules", &s.Rules, ruleRefs,
		"Rules that change the SIP messages to and from this device. They run in this order").
		Label("Header rules").NotFor(h323)
	schema.Add(d, 136, "user_phone", &s.UserPhone, schema.Bool,
		"Add user=phone to the Request-URI, From, To and the caller ID headers if they contain a telephone number").
		Label("Send user=phone").For("routing").NotFor(h323)
	schema.Add(d, 137, "e164_plus", &s.Plus, schema.Bool,
		"Write a plus before the numbers in the Request-URI, From, To and the caller ID headers. Numbers that start "+
			"with 0 or have fewer than 7 digits get no plus").
		Label("Send E.164 with plus").For("routing").NotFor(h323)
	schema.Add(d, 138, "from_domain", &s.FromDomain, domain,
		"Use this domain in From and the caller ID headers. Contact and Via keep our address").
		Label("Domain in From").Example("trunk.example.com").Default("our address").For("routing").NotFor(h323)
	schema.Add(d, 139, "trunk_group", &s.TrunkGroup, trunkGroup,
		"Send this trunk group in the parameter tgrp (RFC 4904)").
		Label("Trunk group").Example("tg-1").For("routing").NotFor(h323)
	schema.Add(d, 140, "trunk_context", &s.TrunkContext, trunkContext,
		"The domain or number prefix in which the trunk group is defined. It is sent in the parameter trunk-context").
		Label("Trunk group context").Example("carrier.example.com").Default("the host of the URI").For("routing").NotFor(h323)
	schema.Add(d, 141, "trunk_group_in", &s.TrunkIn, trunkPlace,
		"Where the trunk group is sent. The Request-URI names the destination trunk group, and Contact names the originating trunk group").
		Label("Trunk group position").Default("uri").For("routing").NotFor(h323)
	schema.Add(d, 142, "isup", &s.ISUP, isupMode,
		"What happens to the ISUP part of a SIP-I message. It passes only if both gateways of the call are set to \"pass\"").
		Label("ISUP handling (SIP-I)").Default("drop").For("mapping routing").NotFor(h323)
	schema.Add(d, 143, "sos_numbers", &s.Services, services,
		"Route this device's calls to urn:service:sos and its sub-services to these emergency numbers. Write each entry as SERVICE=NUMBER").
		Label("Emergency service numbers").Example("sos=112,sos.police=110").Default("an emergency number of the switch").For("mapping phone").NotFor(h323)
	schema.Add(d, 144, "sos_urn", &s.ServiceURN, schema.Bool,
		"Send emergency calls to this gateway with urn:service:sos in the Request-URI instead of the number (RFC 5031)").
		Label("Send emergency URN").For("routing").NotFor(h323)
}

// Listing reports whether any pass list is set that can let an additional header or body part cross.
func (s *Settings) Listing() bool { return s.PassHeaders != "" || s.PassBodies != "" }

// ServiceNumber returns the number that is set for an emergency service such as "sos.fire", or else for its nearest
// parent service, such as "sos" (RFC 5031 section 3). It returns "" if there is none.
func (s *Settings) ServiceNumber(service string) (found string) {
	longest := 0
	for line := range strings.SplitSeq(s.Services, "\n") {
		if name, n, _ := strings.Cut(line, "="); len(name) > longest && strings.HasPrefix(service+".", name+".") {
			found, longest = n, len(name)
		}
	}
	return found
}

// consistsOf reports whether s is not empty and has only ASCII letters, digits and the given other characters.
func consistsOf(s, others string) bool {
	return s != "" && !strings.ContainsFunc(s, func(c rune) bool {
		return !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.ContainsRune(others, c))
	})
}

// ValidName reports whether s is acceptable as the name of a header, a parameter or a stored value.
func ValidName(s string) bool { return consistsOf(s, "-._+") }

func madeOf(others, example string) func(string) error {
	return func(s string) error {
		if !consistsOf(s, others) {
			return fmt.Errorf("%q may contain only letters, digits and the characters %s; for example, %s", s, others, example)
		}
		return nil
	}
}

func validPattern(s string) error {
	if s != "*" && !ValidName(strings.TrimSuffix(s, "*")) {
		return fmt.Errorf("%q is not a name such as User-to-User, or the start of a name followed by an asterisk, such as X-*", s)
	}
	return nil
}

func validTypePattern(s string) error {
	if s != "*" && (!strings.Contains(s, "/") || !consistsOf(strings.TrimSuffix(s, "*"), "-._+/")) {
		return fmt.Errorf("%q is not a media type such as application/xml or text/*", s)
	}
	return nil
}

// validHeader checks the name of a header that a rule or a fixed header reads or writes.
func validHeader(name string, written bool) error {
	switch traits := Header(name, "").Traits; {
	case !ValidName(name):
		return fmt.Errorf("%q is not a header name such as X-Account", name)
	case len(name) == 1:
		return fmt.Errorf("%q is a compact name: write the header's full name, which also matches the compact form", name)
	case traits&Secret != 0:
		return fmt.Errorf("%s holds credentials, so it cannot be read or changed", name)
	case written && traits&Protected != 0:
		return fmt.Errorf("%s cannot be changed, because the call depends on it", name)
	}
	return nil
}

// Structural reports whether a name stands for a part that a message has exactly once: From, To, the Request-URI or
// the reason phrase.
func Structural(name string) bool {
	matched, _ := Match("From\nTo\n"+RequestURI+"\n"+ReasonPhrase, name)
	return matched
}

func normalFixed(line string) (string, error) {
	name, value, _ := strings.Cut(line, ":")
	name, value = strings.TrimSpace(name), strings.TrimSpace(value)
	switch line = name + ": " + value; {
	case value == "" || len(line) > maxText:
		return "", fmt.Errorf("write a header as NAME: VALUE in at most %d bytes, such as X-Trunk-Id: blue-7", maxText)
	case Structural(name):
		return "", fmt.Errorf("a message has only one %s: use a header rule to change it", name)
	}
	return line, validHeader(name, true)
}

// beginsHeader reports whether the text after a comma is a new header, and not a further value of the previous header.
func beginsHeader(text string) bool {
	name, _, found := strings.Cut(text, ":")
	return found && ValidName(name) && !slices.Contains([]string{"sip", "sips", "tel", "http", "https", "urn", "cid"}, name)
}

func validService(line string) error {
	service, n, _ := strings.Cut(line, "=")
	if got, ok := number.Service(number.ServicePrefix + service); !ok || got != service || n == "" {
		return errors.New("write each entry as SERVICE=NUMBER, such as sos=112 or sos.police=110")
	}
	return number.Valid(n)
}
