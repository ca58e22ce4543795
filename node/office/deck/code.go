package deck

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"tandem/billing"
)

// Errors from parsing prefixes.
var (
	errScientific = errors.New("looks like a spreadsheet's scientific notation: format the column as text")
	errDigits     = errors.New("want digits, * and #")
	errDash       = errors.New("a range, or a country and an area? the table's layout can say it (codes: range or joined)")
)

// dash is the meaning of a dash between two numbers in a prefix cell.
type dash uint8

const (
	dashUnknown dash = iota
	dashRange        // a range of prefixes, as in 4420-4429
	dashJoined       // country code and area code, as in 44-20
)

// codesOf appends the prefixes in a cell to dst. It expands lists and ranges and removes the separators between groups
// of digits. If country is not empty, this country code is prepended to each prefix.
func codesOf(dst []string, cell, country string, d dash) ([]string, error) {
	country = strings.TrimPrefix(strings.TrimPrefix(country, "+"), "00")
	if strings.Trim(country, "0123456789") != "" {
		return dst, errors.New("want the digits of a country's code")
	}
	start := len(dst)
	if plainDigits(cell) && cell[0] != '0' {
		return expand(dst, country, cell, cell)
	}
	for part := range strings.FieldsFuncSeq(cell, func(c rune) bool { return c == ',' || c == ';' || c == '/' || c == '\n' || c == '\r' }) {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		means := d
		if a, b, _ := strings.Cut(part, "-"); d == dashUnknown && part != cell && len(a) == 3 && len(b) == 3 && a[:2] == b[:2] {
			means = dashRange // close numbers within a list, such as 207-209, are a range
		}
		from, to, err := span(part, country != "", means)
		if err != nil {
			return dst, err
		}
		if dst, err = expand(dst, country, from, to); err != nil {
			return dst, err
		}
		if len(dst)-start > maxCell {
			return dst, fmt.Errorf("more than %d codes in one cell", maxCell)
		}
	}
	if len(dst) == start {
		if country != "" && strings.TrimSpace(cell) == "" {
			return append(dst, country), nil // the row applies to the whole country
		}
		return dst, errors.New("is empty")
	}
	return dst, nil
}

// span returns the first and the last prefix of one list item in a cell. If behind is true, the country code is in a
// separate column and is not part of the item.
func span(part string, behind bool, d dash) (from, to string, err error) {
	if scientific(part) {
		return "", "", errScientific
	}
	groups := strings.Split(part, "-")
	for i := range groups {
		if groups[i], err = digitsOf(groups[i], i == 0); err != nil {
			return "", "", err
		}
	}
	n := len(groups)
	if n == 1 {
		return groups[0], groups[0], nil
	}
	a, b := groups[n-2], groups[n-1]
	if n > 2 { // a country code and a range, as in 44-7400-7499
		if a, b, err = span2(a, b, dashRange, true); err != nil {
			return "", "", err
		}
		head := strings.Join(groups[:n-2], "")
		return head + a, head + b, nil
	}
	return span2(a, b, d, behind)
}

// span2 returns the first and the last prefix that the text "a-b" stands for. The text is either a range or a country
// code with an area code. If both readings are possible, span2 uses d, the meaning of a dash in the rest of the file.
// It returns errDash if the meaning remains ambiguous.
func span2(a, b string, d dash, behind bool) (from, to string, err error) {
	switch could := couldBe(a, b, behind); {
	case could == dashRange, could == dashUnknown && d == dashRange:
		if len(b) < len(a) { // abbreviated end of a range, as in 442070-79
			b = a[:len(a)-len(b)] + b
		}
		return a, b, nil
	case could == dashJoined, could == dashUnknown && d == dashJoined:
		return a + b, a + b, nil
	}
	return "", "", errDash
}

// couldBe returns the only possible meaning of a dash between a and b, or dashUnknown if the numbers do not determine
// it.
func couldBe(a, b string, behind bool) dash {
	tail := a[max(len(a)-len(b), 0):]
	isRange := len(b) <= len(a) && tail < b
	isJoined := !behind && len(a) <= 3
	switch {
	case isRange && !isJoined:
		return dashRange
	case isJoined && !isRange:
		return dashJoined
	case !isRange:
		return dashUnknown
	}
	return dashUnknown
}

// digitsOf returns the digits of one number without spaces, dots and parentheses. If begins is true, it also removes a
// leading + or 00.
func digitsOf(text string, begins bool) (string, error) {
	text = strings.TrimSpace(text)
	if plainDigits(text) && (!begins || !strings.HasPrefix(text, "00") || len(text) < 3) {
		return text, nil
	}
	if begins {
		text = strings.TrimPrefix(text, "+")
		if len(text) > 2 && text[:2] == "00" { // international call prefix; no country code starts with 00
			text = text[2:]
		}
	}
	groups := strings.Fields(separating.Replace(text))
	for i := 1; i < len(groups); i++ {
		if len(groups[0]) > 3 && len(groups[i]) >= len(groups[0]) {
			return "", errors.New("several codes? write commas between them")
		}
	}
	text = strings.Join(groups, "")
	signs := strings.TrimLeft(text, "*#")
	if text == "" || strings.Trim(signs, "0123456789") != "" && signs == text || strings.Trim(signs, "0123456789*#") != "" {
		return "", errDigits
	}
	return text, nil
}

// plainDigits reports whether text is not empty and consists only of digits, as nearly all prefixes do.
func plainDigits(text string) bool {
	for i := range len(text) {
		if text[i] < '0' || text[i] > '9' {
			return false
		}
	}
	return text != ""
}

// expand appends every prefix in the inclusive range to dst, with country prepended.
func expand(dst []string, country, from, to string) ([]string, error) {
	if len(country)+len(to) > billing.MaxPrefix {
		return dst, fmt.Errorf("%d digits, at most %d are possible", len(country)+len(to), billing.MaxPrefix)
	}
	if from == to {
		return append(dst, country+from), nil
	}
	a, errA := strconv.ParseUint(from, 10, 63)
	b, errB := strconv.ParseUint(to, 10, 63)
	switch {
	case errA != nil || errB != nil || b < a || len(from) != len(to):
		return dst, fmt.Errorf("%s to %s is no range", from, to)
	case b-a >= maxRange:
		return dst, fmt.Errorf("a range of %d codes, at most %d are possible", b-a+1, maxRange)
	}
	for n := a; n <= b; n++ {
		digits := strconv.FormatUint(n, 10)
		dst = append(dst, country+strings.Repeat("0", len(from)-len(digits))+digits)
	}
	return dst, nil
}

// scientific reports whether a value looks like 1.2E+10.
func scientific(value string) bool {
	mantissa, exponent, ok := strings.Cut(strings.ToUpper(value), "E")
	return ok && exponent != "" && strings.Trim(mantissa, "0123456789.,-") == "" && strings.Trim(exponent, "0123456789+-") == ""
}

var separating = strings.NewReplacer("(", " ", ")", " ", ".", " ")
