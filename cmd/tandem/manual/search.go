package manual

import (
	"regexp"
	"slices"
	"strings"

	"tandem/node/api/words"
)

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
	terms := words.Parse(query)
	for _, p := range pages {
		if !terms.Match(p.Text) {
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

// excerpt returns the line of a page that contains the most search terms, ignoring the title. The first line wins a
// tie.
func excerpt(text string, terms words.Terms) string {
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
