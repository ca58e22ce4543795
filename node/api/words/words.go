// Package words matches the words of a search against a text. It knows the synonyms of Tandem's terms, including the
// terms of VOS3000 and the console's Chinese terms, so that the manual and the API's search accept the same words. It never
// reads the state.
//
//	words.Parse("vendor price list").Match("Import a carrier's rate deck") // true
package words

import (
	"regexp"
	"slices"
	"strings"
)

// synonyms lists groups of terms that mean the same thing. A search for one term also finds the others.
var synonyms = [][]string{
	{"customer", "client"},
	{"carrier", "vendor", "clearing account", "supplier"},
	{"reseller", "agent"},
	{"mapping gateway", "ingress", "inbound trunk"},
	{"routing gateway", "egress", "outbound trunk"},
	{"prefix", "code"},
	{"rate deck", "price list", "pricelist", "tariff"},
	{"cdr", "record", "call record"},
	{"failover", "hunting"},
	{"least-cost", "least cost", "lcr"},
	{"majority", "quorum"},
	{"reminder", "dunning"},
	{"payment", "top-up", "topup", "recharge"},
	{"capacity", "scale", "scaling"},
	{"cps", "calls per second"},
	{"data centre", "data center", "datacenter"},
	{"voice menu", "ivr", "auto attendant"},
	{"calling card", "phone card", "voucher"},
	{"rate table", "rate group"},
	{"live call", "current call", "active call"},
	{"audit trail", "audit log", "system log"},
	{"blacklist", "black list", "blocklist"},
	{"single sign-on", "sso", "oidc", "openid"},
}

// Terms holds one pattern for each term of a search. A pattern ignores case, and matches the start of a word.
type Terms []*regexp.Regexp

// Match reports whether text contains every term. A search without terms matches nothing.
func (terms Terms) Match(text string) bool {
	return len(terms) > 0 && !slices.ContainsFunc(terms, func(t *regexp.Regexp) bool { return !t.MatchString(text) })
}

// Parse returns one term for each word of query. A phrase that has synonyms, such as "price list", is one term.
func Parse(query string) (terms Terms) {
	words := strings.Fields(strings.ToLower(inEnglish(strings.ToValidUTF8(query, " "))))
	for len(words) > 0 {
		n, alternatives := 1, []string{regexp.QuoteMeta(words[0])}
		if singular, ok := strings.CutSuffix(alternatives[0], "s"); ok && len(singular) > 3 {
			alternatives[0] = singular
		}
		for length := 1; length <= min(len(words), 3); length++ {
			phrase := strings.Join(words[:length], " ")
			for _, group := range synonyms {
				if slices.Contains(group, phrase) || slices.Contains(group, strings.TrimSuffix(phrase, "s")) {
					n, alternatives = length, group
				}
			}
		}
		terms = append(terms, regexp.MustCompile(`(?i)(?:^|[^a-z0-9])(?:`+strings.Join(alternatives, "|")+`)`))
		words = words[n:]
	}
	return terms
}
