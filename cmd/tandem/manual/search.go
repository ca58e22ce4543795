package manual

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
	{"cdr", "record"},
	{"failover", "hunting"},
	{"least-cost", "least cost", "lcr"},
	{"majority", "quorum"},
	{"reminder", "dunning"},
	{"payment", "top-up", "topup", "recharge"},
	{"capacity", "scale", "scaling"},
	{"cps", "calls per second"},
	{"data centre", "data center", "datacenter"},
}

// Match is a page that contains all terms of a query.
type Match struct {
	Page
	Excerpt string // the line that matches best, without Markdown markers
	score   int
}

// The scores that a search term earns, by where it occurs in a page. Each occurrence in the body text scores 1, up to a
// total of maxInText.
const (
	inTitle    = 40
	inHeading  = 20
	maxInText  = 15
	maxExcerpt = 200 // in characters
)

// Search returns the pages that contain every word of query or a synonym of it, the best match first. It ignores case,
// and a word also matches longer words that start with it.
func Search(pages []Page, query string) (found []Match) {
	terms := termsOf(query)
	for _, p := range pages {
		if len(terms) == 0 || slices.ContainsFunc(terms, func(t *regexp.Regexp) bool { return !t.MatchString(p.Text) }) {
			continue
		}
		m := Match{Page: p, Excerpt: excerpt(p.Text, terms)}
		headings := strings.Join(heading.FindAllString(p.Text, -1), "\n")
		for _, t := range terms {
			m.score += len(t.FindAllStringIndex(p.Text, maxInText))
			if t.MatchString(p.Topic + " " + p.Title) {
				m.score += inTitle
			} else if t.MatchString(headings) {
				m.score += inHeading
			}
		}
		if p.Section == Reference {
			m.score /= 2 // these pages mention almost everything
		}
		found = append(found, m)
	}
	slices.SortStableFunc(found, func(a, b Match) int { return b.score - a.score })
	return found
}

var heading = regexp.MustCompile(`(?m)^## .*`)

// termsOf returns one pattern for each word of query. A phrase that has synonyms, such as "price list", is one term.
func termsOf(query string) (terms []*regexp.Regexp) {
	words := strings.Fields(strings.ToLower(strings.ToValidUTF8(query, " ")))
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

// excerpt returns the line of a page that contains the most search terms, ignoring the title. The first line wins a
// tie.
func excerpt(text string, terms []*regexp.Regexp) string {
	best, most := "", 0
	for _, line := range strings.Split(text, "\n")[1:] {
		n := 0
		for _, t := range terms {
			if t.MatchString(line) {
				n++
			}
		}
		if n > most {
			best, most = line, n
		}
	}
	runes := []rune(strings.Trim(strings.NewReplacer("`", "", "**", "").Replace(best), "#*| "))
	if len(runes) > maxExcerpt {
		return string(runes[:maxExcerpt]) + "..."
	}
	return string(runes)
}
