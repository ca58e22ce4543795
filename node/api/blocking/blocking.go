// Package blocking parses the phone numbers, IP addresses and list names in API requests about blacklists. It never
// reads the state. Call [Normalise] on an entry before [ListOf].
package blocking

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"tandem/fsm/fraud"
	"tandem/fsm/number"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/sip"
)

// Key returns the unique key of a blacklist entry, for use as a page cursor. No part of it contains a space.
func Key(b *fraud.BlacklistEntry) string {
	return strings.Join([]string{strconv.Itoa(int(b.List)), b.Scope, b.Account, b.Number}, " ")
}

// Normalise returns the normalised form of a number or IP address from a URL path. An IPv6 address stands for its whole
// network, as it does everywhere else that traffic sources are identified.
func Normalise(text string) (string, error) {
	if ip, err := netip.ParseAddr(text); err == nil && ip.Zone() == "" {
		return sip.Network(ip).String(), nil
	}
	n, err := number.Normalise(text)
	if err != nil || n.Digits == "" || strings.Count(text, ".") == 3 {
		return "", problem.BadField("path.number", text, "is neither a number nor an IP address")
	}
	return n.Digits, nil
}

// ListOf returns the blacklist to use for a number or IP address. It returns an error if the request asks to put a
// number on the list of IP addresses, or an IP address on a list of numbers.
func ListOf(entry, asked string) (fraud.BlacklistKind, error) {
	list := fraud.BlacklistKind(max(slices.Index(view.BlacklistKinds(), asked), 0))
	_, err := netip.ParseAddr(entry)
	switch address := err == nil; {
	case address && (list == 0 || list == fraud.Addresses):
		return fraud.Addresses, nil
	case address || list == fraud.Addresses:
		return 0, problem.BadField("body.list", asked, "is not a valid list for %s", entry)
	}
	return max(list, fraud.Malicious), nil
}
