package fsm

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

// Setting types that several entities share.
var (
	shortText    = schema.Text(maxName)
	longText     = schema.Text(maxMemo)
	nameText     = shortText.Checked(validName)
	digitText    = schema.Text(maxNumber).Checked(number.Valid)
	currencyCode = shortText.Checked(validCurrency)

	callCount    = schema.Count("calls")
	percentage   = schema.Integer[uint32]("percent", 0, 100)
	priorityRank = schema.Integer[int32]("", math.MinInt32, math.MaxInt32)

	signedAmount = schema.Scalar(schema.Shape{Kind: schema.KindAmount, Title: "billing.Amount"}, wire.Int, billing.Amount.String, billing.ParseAmount)
	signedPrice  = schema.Scalar(schema.Shape{Kind: schema.KindAmount, Title: "billing.Price"}, wire.Int, billing.Price.String, billing.ParsePrice)
	moneyAmount  = signedAmount.Checked(notNegative)
	minutePrice  = signedPrice.Checked(notNegative)
	pointInTime  = schema.Scalar(schema.Shape{Kind: schema.KindTime, Title: "Time"}, wire.Int, printTime, parseTime)

	prefixList  = schema.List(schema.Blank(digitText, "any"), maxPrefixes).Normalised(number.Prefixes)
	numberSet   = schema.List(digitText, maxNumbers).Normalised(number.List)
	ipNetwork   = schema.Scalar(schema.Shape{Kind: schema.KindString}, each[Prefix], Prefix.String, ParsePrefix)
	networkList = schema.List(ipNetwork, maxAddrs)
	sipAddress  = schema.Scalar(schema.Shape{Kind: schema.KindString}, each[Addr], printSIPAddr, parseSIPAddr)

	accountRef   = schema.Ref("account")
	calendarRef  = schema.Ref("calendar")
	listRef      = schema.Ref("number list")
	mappingRef   = schema.Ref("mapping gateway")
	rateTableRef = schema.Ref("rate table")
	routingRefs  = schema.List(schema.Ref("routing gateway"), maxRoutes)
)

// readBy returns a validator that accepts a text if parse accepts it.
func readBy[T any](parse func(string) (T, error)) func(string) error {
	return func(text string) error {
		_, err := parse(text)
		return err
	}
}

// isName reports whether s is a valid object name. The characters are restricted because names appear in URLs, file
// names and ledger account names.
func isName(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return s != "" && len(s) <= maxName
}

func validName(s string) error {
	if !isName(s) {
		return fmt.Errorf("%q: letters, digits and . _ - only", s)
	}
	return nil
}

func validCurrency(s string) error {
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

func printTime(t Time) string {
	if t == 0 {
		return ""
	}
	return t.Std().Format("2006-01-02T15:04:05.000Z")
}

// parseTime parses an RFC 3339 time, or a date, which means the start of that day in UTC.
func parseTime(text string) (Time, error) {
	for _, layout := range []string{time.RFC3339Nano, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil && t.Unix() > 0 && Time(t.UnixMicro()) <= latestTime {
			return Time(t.Truncate(time.Millisecond).UnixMicro()), nil
		}
	}
	return 0, fmt.Errorf("time %.*q: want RFC 3339 after 1970, such as 2026-11-21T10:42:07Z", maxName, text)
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
