package deck

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"tandem/node/client"
	"tandem/node/office/tabular"
)

// A note is a row of a rate deck that is neither the header row nor a rate. Only notes that match these patterns are
// understood, and only above the header row. A pattern must match the whole note, because any further word could change
// its meaning.
var (
	dateNote     = regexp.MustCompile(`(?i)^(?:effective(?: date| from| on)?|valid from|g(?:ü|ue)ltig ab)[: ]+(.+)$`)
	zoneNote     = regexp.MustCompile(`(?i)^time ?zone[: ]+(.+)$`)
	currencyNote = regexp.MustCompile(`^(?i:currency)[: ]+([A-Z]{3})$`)
)

const (
	maxNotes     = 200 // maximum number of notes listed; unlisted notes that are not understood still stop the import
	maxNoteBytes = 1000
)

func noteOf(line int, cells []string) client.DeckNote {
	text := strings.Join(strings.Fields(strings.Join(cells, " ")), " ")
	if len(text) > maxNoteBytes {
		text = digest(text, maxNoteBytes)
	}
	return client.DeckNote{Row: line, Text: strings.Clone(text)}
}

// digest shortens a text to its first bytes and a hash of the whole text.
func digest(text string, keep int) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%s... #%x", strings.ToValidUTF8(text[:keep], ""), sum[:6])
}

// noteKey returns the key under which an import profile remembers a rate deck note that the user has chosen to ignore.
// The key matches only that note. It is kept short, because a note can hold pages of legal terms.
func noteKey(text string) string {
	const keep = 32
	if len(text) <= 2*keep && !strings.Contains(text, "*") {
		return text
	}
	return strings.ReplaceAll(digest(text, min(keep, len(text))), "*", "")
}

// matches reports whether a text equals a pattern in which * stands for any text.
func matches(pattern, text string) bool {
	parts := strings.Split(pattern, "*")
	rest, ok := strings.CutPrefix(text, parts[0])
	if len(parts) == 1 {
		return text == pattern
	}
	for i := 1; ok && i < len(parts)-1; i++ {
		_, rest, ok = strings.Cut(rest, parts[i])
	}
	return ok && strings.HasSuffix(rest, parts[len(parts)-1])
}

// isNote reports whether a row below the header row is a note: it has no number in a prefix or price column.
func (h *heading) isNote(cells []string) bool {
	if i := h.columns[name]; i > 0 && i <= len(cells) && !h.own && tabular.IsTotal(cells[i-1]) { // a spreadsheet sums prefixes too
		return true
	}
	for _, f := range [...]field{code, country, areaCode, npaNxx, npa, ratePrefix} {
		if numeric(h.at(cells, f)) {
			return false
		}
	}
	return !slices.ContainsFunc(h.prices, func(f field) bool { return numeric(h.at(cells, f)) })
}

// note records a free-text remark found in a rate deck. If the importer does not understand the remark, it asks the
// user about it, unless the user has already chosen to ignore it.
func (r *reader) note(n client.DeckNote) {
	l, key := &r.find.DeckLayout, noteKey(n.Text)
	known := slices.IndexFunc(l.IgnoreNotes, func(p string) bool { return p == key || matches(p, n.Text) })
	switch {
	case n.Meaning != "":
	case known >= 0:
		n.Meaning, r.ignoredNotes = client.DeckIgnored, appendNew(r.ignoredNotes, l.IgnoreNotes[known])
	case slices.Contains(l.IgnoreRows, n.Row):
		n.Meaning, r.ignoredNotes = client.DeckIgnored, appendNew(r.ignoredNotes, key)
	default:
		r.openNotes++
	}
	if notes := &r.head.reading.Notes; len(*notes) < maxNotes || n.Meaning == "" && r.openNotes <= maxNotes {
		*notes = append(*notes, n)
	}
}

func appendNew(list []string, text string) []string {
	if slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}

// readNotesAbove applies the notes above the header row, and the time zones in the column titles, to r.calendar.
func (r *reader) readNotesAbove() {
	h, c := &r.head, &r.calendar
	for _, n := range h.above {
		n.Meaning = r.understand(n.Text)
		r.note(n)
	}
	inTitle := func(f field) *time.Location {
		zone, _ := zoneIn(h.name(f))
		return zone
	}
	c.announced, c.noted = cmp.Or(c.announced, r.general.announced), cmp.Or(c.noted, r.general.noted)
	c.zones[0] = cmp.Or(inTitle(from), inTitle(clock), c.noted)
	c.zones[1] = cmp.Or(inTitle(until), c.zones[0])
}

// understand applies a free-text note from a rate deck, and returns what the note specifies, such as "currency" or
// "time zone". It returns "" if the note is not recognized, or if an earlier note has already specified the same thing.
func (r *reader) understand(text string) string {
	c := &r.calendar
	if m := currencyNote.FindStringSubmatch(text); m != nil && r.head.priceIn(m[1]) == nil {
		return "currency"
	}
	if m := zoneNote.FindStringSubmatch(text); m != nil && c.noted == nil {
		if c.noted = zoneOf(m[1]); c.noted != nil {
			return "time zone"
		}
	}
	if m := dateNote.FindStringSubmatch(text); m != nil && c.announced == "" {
		s, err := r.style.stampOf(m[1], "")
		if err == nil && s.wall.Year() >= firstYear || saysOneOf(m[1], "immediately") {
			c.announced, c.noted = m[1], cmp.Or(c.noted, s.zone)
			return "effective date"
		}
	}
	return ""
}
