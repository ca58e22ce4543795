package core

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

const maxNumbers = 24 << 10

// Setting types that several entities share.
var (
	ShortText    = schema.Text(MaxName)
	LongText     = schema.Text(MaxMemo)
	NameText     = ShortText.Checked(ValidName)
	DigitText    = schema.Text(MaxNumber).Checked(number.Valid)
	CurrencyCode = ShortText.Checked(ValidCurrency)

	CallCount    = schema.Count("calls")
	Percentage   = schema.Integer[uint32]("percent", 0, 100)
	PriorityRank = schema.Integer[int32]("", math.MinInt32, math.MaxInt32)

	SignedAmount = schema.Scalar(schema.Shape{Kind: schema.KindAmount, Title: "billing.Amount"}, wire.Int, billing.Amount.String, billing.ParseAmount)
	SignedPrice  = schema.Scalar(schema.Shape{Kind: schema.KindAmount, Title: "billing.Price"}, wire.Int, billing.Price.String, billing.ParsePrice)
	MoneyAmount  = SignedAmount.Checked(notNegative)
	MinutePrice  = SignedPrice.Checked(notNegative)
	PointInTime  = schema.Scalar(schema.Shape{Kind: schema.KindTime, Title: "Time"}, wire.Int, PrintTime, parseTime)

	PrefixList  = schema.List(schema.Blank(DigitText, "any"), MaxPrefixes).Normalised(number.Prefixes)
	NumberSet   = schema.List(DigitText, maxNumbers).Normalised(number.List)
	IpNetwork   = schema.Scalar(schema.Shape{Kind: schema.KindString}, WireEach[Prefix], Prefix.String, ParsePrefix)
	NetworkList = schema.List(IpNetwork, MaxAddrs)
	SipAddress  = schema.Scalar(schema.Shape{Kind: schema.KindString}, WireEach[Addr], printSIPAddr, parseSIPAddr)

	AccountRef   = schema.Ref("account")
	CalendarRef  = schema.Ref("calendar")
	ListRef      = schema.Ref("number list")
	MappingRef   = schema.Ref("mapping gateway")
	RateTableRef = schema.Ref("rate table")
	RoutingRefs  = schema.List(schema.Ref("routing gateway"), MaxRoutes)
)

// ReadBy returns a validator that accepts a text if parse accepts it.
func ReadBy[T any](parse func(string) (T, error)) func(string) error {
	return func(text string) error {
		_, err := parse(text)
		return err
	}
}

// IsName reports whether s is a valid object name. The characters are restricted because names appear in URLs, file
// names and ledger account names.
func IsName(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return s != "" && len(s) <= MaxName
}

func ValidName(s string) error {
	if !IsName(s) {
		return fmt.Errorf("%q: letters, digits and . _ - only", s)
	}
	return nil
}

func ValidCurrency(s string) error {
	if len(s) != 3 || strings.ContainsFunc(s, func(r rune) bool { return r < 'A' || r > 'Z' }) {
		return fmt.Errorf("%q: three capital letters (ISO 4217)", s)
	}
	return nil
}

func notNegative[T ~int64](v T) error {
	if v < 0 {
		return fmt.Errorf("%v: negative", v)
	}
	return nil
}

func PrintTime(t Time) string {
	if t == 0 {
		return ""
	}
	return t.Std().Format("2006-01-02T15:04:05.000Z")
}

// parseTime parses an RFC 3339 time, or a date, which means the start of that day in UTC.
func parseTime(text string) (Time, error) {
	for _, layout := range []string{time.RFC3339Nano, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil && t.Unix() > 0 && Time(t.UnixMicro()) <= LatestTime {
			return Time(t.Truncate(time.Millisecond).UnixMicro()), nil
		}
	}
	return 0, fmt.Errorf("time %.*q: want RFC 3339 after 1970, such as 2026-11-21T10:42:07Z", MaxName, text)
}

// SIPPort is the default port for SIP addresses (RFC 3261 section 19.1.2).
const SIPPort = 5060

func parseSIPAddr(text string) (Addr, error) {
	a, err := ParseAddr(text)
	a.Port = cmp.Or(a.Port, SIPPort)
	return a, err
}

func printSIPAddr(a Addr) string {
	if a.IsZero() {
		return ""
	}
	return a.String()
}

const maxRecipients = 32

var (
	MailAddress    = LongText.Checked(validMailAddress)
	MailRecipients = schema.List(MailAddress, maxRecipients)
)

func ServerOf(url string) string {
	scheme, host := SchemeAndHost(url)
	return scheme + "://" + host
}

func SchemeAndHost(url string) (scheme, host string) {
	scheme, rest, _ := strings.Cut(url, "://")
	return scheme, rest[:strings.IndexAny(rest+"/", "/?#")]
}

func validMailAddress(s string) error {
	if local, domain, _ := strings.Cut(s, "@"); local == "" || domain == "" || strings.ContainsAny(domain, "@ ,;") {
		return fmt.Errorf("%q: want name@example.com or Name <name@example.com>", s)
	}
	return nil
}

const MaxRuleAccounts = 256

var RuleAccounts = schema.List(AccountRef, MaxRuleAccounts)

var SealedText = schema.Secret(func(c *wire.Codec, v *string) { c.String(v, MaxSealed) }, func(v *string) bool { return *v != "" })

var StatementLanguage = schema.OneOf("en", "de", "es", "fr", "ru", "zh")

// MaxSealed is the maximum length of an encrypted password, including the encryption overhead.
const MaxSealed = 512

var ExactPercent = schema.Scalar(schema.Shape{Kind: schema.KindAmount, Title: "billing.Percent"}, WirePercent, billing.Percent.String, billing.ParsePercent)
