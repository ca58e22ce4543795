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

// Limits on the values of settings.
const (
	MaxSealed       = 512      // bytes of an encrypted password, including the encryption overhead
	MaxRuleAccounts = 256      // accounts or mapping gateways that one rule can name
	maxNumbers      = 24 << 10 // numbers in one list or group
	maxRecipients   = 32       // addresses that one mail is sent to
)

// Setting types for text.
var (
	ShortText         = schema.Text(MaxName) // free text of up to MaxName bytes
	LongText          = schema.Text(MaxMemo) // free text of up to MaxMemo bytes
	NameText          = ShortText.Checked(ValidName)
	CurrencyCode      = ShortText.Checked(ValidCurrency).Formatted("currency")
	MailAddress       = LongText.Checked(validMailAddress)
	SecureURL         = LongText.Checked(CheckSecureURL)
	MailRecipients    = schema.List(MailAddress, maxRecipients)
	StatementLanguage = schema.OneOf("en", "de", "es", "fr", "ru", "zh").
				Captioned("English", "German", "Spanish", "French", "Russian", "Chinese")
)

// SealedText is the setting type for a password that the receiving node has encrypted.
var SealedText = schema.Secret(
	func(c *wire.Codec, v *string) { c.String(v, MaxSealed) },
	func(v *string) bool { return *v != "" })

// Setting types for counts, money and time.
var (
	CallCount    = schema.Count("calls")
	Percentage   = schema.Integer[uint32]("percent", 0, 100)
	PriorityRank = schema.Integer[int32]("", math.MinInt32, math.MaxInt32)

	ExactPercent = schema.Scalar(schema.Shape{Kind: schema.KindAmount, Title: "billing.Percent"}, WirePercent, billing.Percent.String, billing.ParsePercent)
	SignedAmount = schema.Scalar(schema.Shape{Kind: schema.KindAmount, Title: "billing.Amount"}, wire.Int, billing.Amount.String, billing.ParseAmount)
	SignedPrice  = schema.Scalar(schema.Shape{Kind: schema.KindAmount, Title: "billing.Price"}, wire.Int, billing.Price.String, billing.ParsePrice)
	MoneyAmount  = SignedAmount.Checked(notNegative)
	MinutePrice  = SignedPrice.Checked(notNegative)
	PointInTime  = schema.Scalar(schema.Shape{Kind: schema.KindTime, Title: "Time"}, wire.Int, FormatTime, parseTime)
)

// Setting types for telephone numbers and IP addresses.
var (
	digits     = schema.Text(MaxNumber).Checked(number.Valid)
	DigitText  = schema.Written(digits, number.ParseKeys, verbatim) // one number, or keys such as a tech prefix
	PrefixText = schema.Written(digits, number.ParsePrefix, number.Quote)
	PrefixList = schema.List(schema.Blank(PrefixText, "any"), MaxPrefixes).Normalised(number.Prefixes)
	NumberSet  = schema.List(schema.Written(digits, number.Parse, number.Quote), maxNumbers).Normalised(number.List)
	// NumberEntries holds numbers, and also the wildcards and ranges that [number.ParseEntry] reads.
	NumberEntries = schema.List(schema.Written(schema.Text(MaxNumber).Checked(number.ValidEntry), number.ParseEntry, number.QuoteEntry), maxNumbers).Normalised(number.Entries)
	IPNetwork     = schema.Scalar(schema.Shape{Kind: schema.KindString}, WireEach[Prefix], Prefix.String, ParsePrefix)
	NetworkList   = schema.List(IPNetwork, MaxAddrs)
	SIPAddress    = schema.Scalar(schema.Shape{Kind: schema.KindString}, WireEach[Addr], formatSIPAddr, parseSIPAddr)
)

// Setting types that refer to other records. The named records must exist.
var (
	AccountRef   = schema.Ref("account")
	CalendarRef  = schema.Ref("calendar")
	ListRef      = schema.Ref("number list")
	MappingRef   = schema.Ref("mapping gateway")
	RateTableRef = schema.Ref("rate table")
	RoutingRefs  = schema.List(schema.Ref("routing gateway"), MaxRoutes)
	RuleAccounts = schema.List(AccountRef, MaxRuleAccounts)
)

// NumberOrWord returns the type of a setting that holds a number or a keyword. The function valid checks both.
func NumberOrWord(valid func(string) error) *schema.Type[string] {
	return schema.Written(schema.Text(MaxNumber).Checked(valid), func(text string) (string, error) { return number.Searched(text), nil }, verbatim)
}

func verbatim(text string) string { return text }

// EnumName returns the name of value i of an enumeration, or "unknown" if the value has no name.
func EnumName(names []string, i int) string {
	if i < len(names) && names[i] != "" {
		return names[i]
	}
	return "unknown"
}

// ParsedBy returns a validator that accepts a text if parse accepts it.
func ParsedBy[T any](parse func(string) (T, error)) func(string) error {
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

// ValidName returns an error unless [IsName] accepts s.
func ValidName(s string) error {
	if !IsName(s) {
		return fmt.Errorf("%q may contain only letters, digits and . _ -", s)
	}
	return nil
}

// ValidCurrency returns an error unless s has the form of an ISO 4217 code, which is three capital letters.
func ValidCurrency(s string) error {
	if len(s) != 3 || strings.ContainsFunc(s, func(r rune) bool { return r < 'A' || r > 'Z' }) {
		return fmt.Errorf("%q is not a currency code: use three capital letters, such as USD (ISO 4217)", s)
	}
	return nil
}

func validMailAddress(s string) error {
	if local, domain, _ := strings.Cut(s, "@"); local == "" || domain == "" || strings.ContainsAny(domain, "@ ,;") {
		return fmt.Errorf("%q is not an email address: write name@example.com or Name <name@example.com>", s)
	}
	return nil
}

func notNegative[T ~int64](v T) error {
	if v < 0 {
		return fmt.Errorf("%v must not be negative", v)
	}
	return nil
}

// FormatTime formats a time as RFC 3339 in UTC, with milliseconds. It returns "" for the zero Time.
func FormatTime(t Time) string {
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
	return 0, fmt.Errorf("invalid time %.*q: write it like 2026-11-21T10:42:07Z (RFC 3339, after 1970)", MaxName, text)
}

// SIPPort is the default port for SIP addresses (RFC 3261 section 19.1.2).
const SIPPort = 5060

func parseSIPAddr(text string) (Addr, error) {
	a, err := ParseAddr(text)
	a.Port = cmp.Or(a.Port, SIPPort)
	return a, err
}

func formatSIPAddr(a Addr) string {
	if a.IsZero() {
		return ""
	}
	return a.String()
}

// ServerOf returns the scheme and host of a URL, such as "https://example.com:8443".
func ServerOf(url string) string {
	scheme, host := SchemeAndHost(url)
	return scheme + "://" + host
}

// SchemeAndHost returns the scheme of a URL and its host, including any port. It does not validate the URL.
func SchemeAndHost(url string) (scheme, host string) {
	scheme, rest, _ := strings.Cut(url, "://")
	return scheme, rest[:strings.IndexAny(rest+"/", "/?#")]
}

// CheckSecureURL returns an error unless a URL is safe for secrets: it must use HTTPS, or HTTP to a port of 127.0.0.1.
func CheckSecureURL(s string) error {
	local := strings.HasPrefix(s, "http://127.0.0.1:") && !strings.Contains(s, "@")
	if scheme, host := SchemeAndHost(s); host == "" || scheme != "https" && !local {
		return fmt.Errorf("%q must be a URL that starts with https://", s)
	}
	return nil
}
