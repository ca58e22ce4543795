package number

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// This file reads the numbers that people type, that files list and that lookup servers return. [Normalise] reads those in
// SIP messages. Apply must not call these functions, so that they can change without a feature level.

// maxE164 is the maximum length of an international number (ITU-T E.164 section 6.1).
const maxE164 = 15

// maxTyped is the maximum length of a typed number or range in bytes, with its separators.
const maxTyped = 512

// Parse reads one complete number, such as "+44 (0)20 7946 0001", and returns it in normal form. It accepts the digits
// of every script, the usual separators, and the ".0" that programs append to a whole number. It drops a trunk 0 after
// the country code of a number that is marked as international. It rejects an empty text, and every text that could
// mean something else: a prefix, a range, several numbers, a date, or a number that a spreadsheet has rounded.
// The error quotes the text, names the cause, and wraps ErrSymbol or ErrLong.
func Parse(text string) (string, error) { return read(text, typed.number) }

// ParseKeys is like [Parse], for digits that select something, such as a tech prefix or a short code. Its * is always a
// dialled key. The empty text stays empty.
func ParseKeys(text string) (string, error) {
	if plain(text) {
		return text, nil
	}
	return Parse(text)
}

// ParsePrefix reads the first digits of a number, such as "4490" or "+44 90", for a field that holds only prefixes.
// It rejects "4490*", because the * may be a wildcard or a dialled key. The key is written as \*, as in a dial plan.
func ParsePrefix(text string) (string, error) { return read(text, typed.prefix) }

// ParseEntry reads one entry of a number list, and returns it in the form that the list stores: a number as [Parse]
// returns it, a wildcard such as "4490*", or a range such as "448700000000-448700004999". A range of numbers with
// fewer than seven digits is written and stored as "2000..2999", because 2000-2999 may be one local number.
// It rejects a number such as `12\*`, whose stored form would be a wildcard.
func ParseEntry(text string) (string, error) { return read(text, typed.entry) }

// ParseRange reads a range such as "4420700-4420799", for a field that holds only ranges.
func ParseRange(text string) (Range, error) {
	r, err := typed(strings.Map(ascii, text[:min(len(text), maxTyped)])).bounds(1)
	if err != nil || len(text) > maxTyped {
		first, last, _ := strings.Cut(text, "-")
		return Range{}, Range{first, last}.check()
	}
	return r, nil
}

// ParseDialled reads a number for a call that is placed or simulated. Like an INVITE, the text may have the parameters of a
// URI, as in "+1 212 555 0123;npdi;rn=+12125550199". The result keeps these parameters and a leading +.
func ParseDialled(text string) (string, error) {
	digits, parameters, _ := strings.Cut(text, ";")
	if _, sos := Service(text); sos || plain(text) {
		return text, nil
	} else if parameters == "" || !unicode.IsLetter(rune(parameters[0])) {
		digits = text
	}
	n, err := ParseKeys(strings.NewReplacer("%23", "#", "%2A", "*", "%2B", "+").Replace(digits))
	if err != nil {
		return "", err
	}
	if isGlobal(digits) {
		n = "+" + n
	}
	return n + text[len(digits):], nil
}

// Searched returns a search text in normal form if it is a number or the start of a number, and otherwise unchanged.
func Searched(text string) string {
	if n, err := ParseKeys(text); err == nil {
		return n
	}
	return text
}

// SearchWords splits a search text into words that must all match. A number with a leading + or with parentheses is one word
// in normal form. Other digits stay as they are, because they may be part of a name, an address or a date.
func SearchWords(text string) []string {
	if strings.ContainsAny(text, "+(") {
		text = Searched(text)
	}
	return strings.Fields(text)
}

// Quote returns a number or prefix in normal form as a text that [Parse] and [ParsePrefix] read back unchanged.
func Quote(n string) string {
	if digits, wild := wildcard(n); wild {
		return digits + strings.Repeat(`\*`, len(n)-len(digits))
	}
	return n
}

// QuoteEntry returns an entry of a number list as a text that [ParseEntry] reads back unchanged.
func QuoteEntry(entry string) string {
	if _, wild := WildcardIn(entry); wild {
		return entry
	}
	return Quote(entry)
}

// typedError says why a text is not a number.
type typedError struct{ text, cause string }

func (e typedError) Error() string { return fmt.Sprintf("%.*q %s", maxQuoted, e.text, e.cause) }
func (e typedError) Unwrap() error { return ErrSymbol }

// typed is a text with the ASCII forms of its digits, spaces and dashes, and without spaces around it.
type typed string

func read(text string, as func(typed) (string, error)) (string, error) {
	if text != "" && plain(text) && text[len(text)-1] != '*' {
		return text, nil
	}
	if len(text) > maxTyped {
		return "", fmt.Errorf("%.*q has too many digits, the limit is %d: %w", maxQuoted, text, MaxDigits, ErrLong)
	}
	n, err := as(typed(strings.TrimSpace(strings.Map(ascii, text))))
	switch {
	case err != nil:
		return "", typedError{text, err.Error()}
	case len(n) > MaxDigits:
		return "", fmt.Errorf("%.*q has too many digits, the limit is %d: %w", maxQuoted, text, MaxDigits, ErrLong)
	}
	return n, nil
}

// ascii returns the ASCII character that r stands for, or else r. It drops invisible marks, which come with numbers that
// are copied from address books.
func ascii(r rune) rune {
	switch {
	case r <= unicode.MaxASCII:
	case r >= '\uff01' && r <= '\uff5e': // full-width forms
		return r - '\uff01' + '!'
	case unicode.Is(unicode.Zs, r):
		return ' '
	case unicode.Is(unicode.Pd, r), r == '\u2212':
		return '-'
	case unicode.Is(unicode.Cf, r):
		return -1
	case unicode.IsDigit(r): // Unicode encodes the digits of a script as a run from 0 to 9
		zero := r
		for unicode.IsDigit(zero - 1) {
			zero--
		}
		return '0' + (r-zero)%10
	}
	return r
}

func (t typed) number() (string, error) {
	if _, err := t.bounds(shortestCertain); err == nil {
		return "", errors.New("is a range, but this field takes single numbers")
	}
	if digits, wild := wildcard(string(t)); wild {
		return "", fmt.Errorf(`looks like a prefix, but this field takes complete numbers; if the * is a dialled key, write %s\*`, digits)
	}
	w, err := t.split()
	if err != nil {
		return "", err
	}
	if w.several() {
		return "", errors.New("may be one number, a range or several numbers: write each number by itself, without separators")
	}
	return w.join()
}

func (t typed) prefix() (string, error) {
	if _, wild := wildcard(string(t)); wild {
		return "", errors.New(`is ambiguous: a prefix needs no *, so leave it out, or write \* if it is a dialled key`)
	}
	w, err := t.split()
	if err != nil {
		return "", err
	}
	// "44 49" may be two prefixes and "4471-9" a range, but "1-242" is neither.
	if g := w.groups; !w.global && len(g) > 1 && (strings.Contains(string(t), " ") || len(g[0]) >= len(g[1])) || w.several() {
		return "", errors.New("may be one prefix, a range or several prefixes: write each prefix by itself, without separators")
	}
	return w.join()
}

func (t typed) entry() (string, error) {
	if r, err := t.bounds(shortestCertain); err == nil && len(r.First) < shortestCertain {
		return r.First + ".." + r.Last, nil
	} else if err == nil {
		return r.String(), nil
	}
	digits, wild := wildcard(string(t))
	if !wild {
		n, err := t.number()
		if _, misread := WildcardIn(n); misread {
			return "", errors.New("ends with a dialled *, which would be read as a wildcard here: put the number into a number group")
		}
		return n, err
	}
	if digits == "" || len(digits) < len(t)-1 {
		return "", errors.New("is ambiguous: write the first digits and one *, such as 4490*, or a range")
	}
	prefix, err := typed(strings.TrimSpace(digits)).prefix()
	return prefix + "*", err
}

// wildcard reports whether a text ends with stars and has no other * or #, and returns the text before the stars. Service
// codes such as *21* are not wildcards.
func wildcard(text string) (before string, ok bool) {
	before = strings.TrimRight(text, "*")
	return before, before != text && !strings.ContainsAny(before, `*#\`)
}

// shortestCertain is the length from which two equally long numbers around a dash cannot be the parts of one number.
const shortestCertain = 7

// bounds reads a range. If a dash separates its ends, they must have at least the given length.
func (t typed) bounds(shortest int) (Range, error) {
	text := string(t)
	for i := range len(text) {
		last, dots := strings.CutPrefix(text[i:], "..")
		if !dots && text[i] != '-' && text[i] != '~' {
			continue
		} else if !dots {
			last = text[i+1:]
		}
		r := Range{typed(strings.TrimSpace(text[:i])).end(), typed(strings.TrimSpace(last)).end()}
		if len(r.First) == len(r.Last) && (text[i] != '-' || len(r.First) >= shortest) && r.check() == nil {
			return r, nil
		}
	}
	return Range{}, errors.New("is not a range: write two numbers of equal length, the lower one first, such as 4420700-4420799")
}

// end reads one end of a range. It returns "" if t is not a number.
func (t typed) end() string {
	w, err := t.split()
	if err != nil || w.several() {
		return ""
	}
	n, _ := w.join()
	return n
}

// written is a number as its author has grouped it.
type written struct {
	global     bool     // it begins with +
	groups     []string // the runs of digits
	separators string   // all characters between the groups
	optional   int      // the index of a group that was written as (0) after other digits, or 0
}

// split finds the groups of digits. It rejects texts that are not phone numbers.
func (t typed) split() (w written, _ error) {
	text := strings.ReplaceAll(string(t), `\*`, "*")
	if whole, ok := strings.CutSuffix(text, ".0"); ok && decimal(whole) && whole[0] != '0' && len(whole) <= maxE164 {
		text = whole
	}
	if err := foreign(text); err != nil {
		return w, err
	}
	for i := 0; i < len(text); {
		end := i
		for end < len(text) && isSymbol(text[end]) {
			end++
		}
		switch c := text[i]; {
		case end > i:
			if i > 0 && strings.HasPrefix(text[i-1:], "(0)") {
				w.optional = len(w.groups)
			}
			w.groups = append(w.groups, text[i:end])
		case c == '+' && len(w.groups) == 0 && !w.global:
			w.global = true
		case !isSeparator(c):
			return w, unexpected(text[i:])
		default:
			w.separators += string(c)
		}
		i = max(end, i+1)
	}
	switch {
	case len(w.groups) == 0:
		return w, errors.New("has no digits")
	case strings.Trim(text, "-.") != text || strings.Contains(text, "..") || strings.Count(text, "(") != strings.Count(text, ")"):
		return w, errors.New("is incomplete, or is a range whose ends differ in length or are in the wrong order")
	}
	return w, nil
}

// foreign returns an error if a text that has only the characters of a number is a value of another kind.
func foreign(text string) error {
	if mantissa, exponent, ok := strings.Cut(strings.ToUpper(text), "E"); ok && decimal(strings.TrimLeft(exponent, "+-")) &&
		decimal(strings.NewReplacer(".", "", ",", "").Replace(mantissa)) {
		return errors.New("is in scientific notation, which loses digits: format the column as text and enter the numbers again")
	}
	host, _, _ := strings.Cut(text, "/")
	dotted, dashed := strings.Split(host, "."), strings.Split(text, "-")
	octet := func(s string) bool {
		return decimal(s) && (len(s) == 1 || s[0] != '0' && (len(s) == 2 || len(s) == 3 && s <= "255"))
	}
	switch {
	case len(dotted) == 4 && !slices.ContainsFunc(dotted, func(s string) bool { return !octet(s) }), strings.Count(text, ":") > 1:
		return errors.New("is not a telephone number: for an IP network, use a network list and write it like 192.0.2.0/24")
	case len(dotted) == 2 && decimal(dotted[0]) && decimal(dotted[1]):
		return errors.New("has a decimal point: format the column as text, or write the number without the dot")
	case len(dashed) == 3 && date(dashed[0], dashed[1], dashed[2]), len(dotted) == 3 && date(dotted[2], dotted[1], dotted[0]):
		return errors.New("looks like a date: if it is a number, write it without separators")
	}
	return nil
}

func decimal(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }

func date(year, month, day string) bool {
	return len(year) == 4 && len(month) == 2 && len(day) == 2 && year >= "1970" && year < "2100" && month <= "12" && day <= "31"
}

// unexpected explains the first character of rest, which cannot be part of a number.
func unexpected(rest string) error {
	c := []rune(rest)[0]
	switch {
	case strings.ContainsRune(",;/|&+\t\r\n、", c):
		return fmt.Errorf("contains %q, so it may be several numbers: write each number by itself, with digits only", c)
	case strings.Trim(rest, "xX?%_") == "":
		return fmt.Errorf("ends with %q, which is not a wildcard: write a complete number, or use a prefix or a range where the field allows one", rest)
	}
	return fmt.Errorf("is not a number: it contains %q, but only digits, *, #, a leading + and separators are allowed", c)
}

// several reports whether the groups could also be read as a range or as a list of numbers.
func (w written) several() bool {
	if len(w.groups) == 1 {
		return false
	}
	all := strings.Join(w.groups, "")
	n := International(all[strings.LastIndexAny(all, "*#")+1:]) // without a tech prefix
	if w.optional > 0 {
		n = withoutTrunk(n)
	}
	first, last := w.groups[0], w.groups[len(w.groups)-1]
	alike := !slices.ContainsFunc(w.groups, func(g string) bool { return len(g) != len(first) })
	switch {
	case len(n) > maxE164, len(first) >= shortestCertain && len(w.groups) == 2 && decimal(first):
		return true
	case !w.global && alike && w.separators == "-":
		return first <= last
	case !w.global && alike && strings.Trim(w.separators, " ") == "" && first[0] != '0':
		return len(first) >= 4 || len(first) == 3 && len(w.groups) == 2
	}
	// A complete number is followed by more digits, as in 44 20 7946 0000-99.
	return len(w.groups) > 2 && Possible(strings.TrimSuffix(n, last)) && !Possible(n) && !Possible(withoutTrunk(n))
}

// join returns the number in normal form.
func (w written) join() (string, error) {
	n := strings.Join(w.groups, "")
	if !w.global && w.optional == 0 && (len(w.groups) == 1 || !strings.HasPrefix(n, "00")) {
		return n, nil
	}
	international := International(n)
	exit, intact := strings.CutSuffix(n, international)
	short := withoutTrunk(international)
	if w.optional > 0 {
		p, rest := planOf(strings.TrimPrefix(strings.Join(w.groups[:w.optional], ""), exit))
		if p.lengths == 0 || rest != "" || short == international {
			return "", errors.New("has a (0) that may or may not be dialled: write the number as it is dialled from abroad")
		}
	}
	if !intact {
		return n, nil
	}
	return exit + short, nil
}

// withoutTrunk removes a trunk 0 that follows the country code of an international number or prefix. It keeps a 0 that
// can be part of the number, as in Italy.
func withoutTrunk(n string) string {
	p, rest := planOf(n)
	if p.lengths == 0 || len(rest) < 2 || rest[0] != '0' || p.zero && (p.trunk != "0" || rest[1] == '0' || rangeOf(n).complete()) {
		return n
	}
	return n[:len(n)-len(rest)] + rest[1:]
}
