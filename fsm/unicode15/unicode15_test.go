package unicode15_test

import (
	"fmt"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"tandem/fsm/unicode15"
)

// The expected values in this file were computed with Go 1.26.

func TestToLower(t *testing.T) {
	var count, sum int64
	for r := range unicode.MaxRune + 1 {
		if unicode.ToLower(r) == r {
			continue
		}
		if lower, _ := utf8.DecodeRuneInString(unicode15.ToLower(string(r))); lower != r {
			count, sum = count+1, sum+int64(r)*int64(lower)
		}
	}
	if count != 1433 || sum != 2084384907829 {
		t.Errorf("%d letters with the checksum %d change their case: adapt ToLower to Unicode %s", count, sum, unicode.Version)
	}
}

// Apply uses package strings to compare texts with ASCII words, to split them at spaces and to find control characters.
func TestTablesThatApplyUsesDirectly(t *testing.T) {
	var ascii, spaces, controls []rune
	for r := rune(unicode.MaxASCII + 1); r <= unicode.MaxRune; r++ {
		if min(unicode.ToLower(r), unicode.ToUpper(r), unicode.SimpleFold(r)) <= unicode.MaxASCII {
			ascii = append(ascii, r)
		}
		if unicode.IsSpace(r) {
			spaces = append(spaces, r)
		}
		if unicode.IsControl(r) {
			controls = append(controls, r)
		}
	}
	const want = "[130 131 17f 212a] [85 a0 1680 2000 2001 2002 2003 2004 2005 2006 2007 2008 2009 200a 2028 2029 202f 205f 3000] 32"
	if got := fmt.Sprintf("%x %x %d", ascii, spaces, len(controls)); got != want {
		t.Errorf("Unicode %s gives %s, want %s", unicode.Version, got, want)
	}
}

func TestClassNames(t *testing.T) {
	accepted := map[string]bool{}
	try := func(name string) {
		if _, err := unicode15.ParseExpression(`\p{` + name + `}`); err == nil {
			accepted[strings.ToLower(name)] = true
		}
	}
	for _, name := range []string{"Any", "Assigned", "ASCII"} {
		try(name)
	}
	for name := range unicode.Categories {
		try(name)
	}
	for name := range unicode.CategoryAliases {
		try(name)
	}
	for name := range unicode.Scripts {
		try(name)
	}
	if len(accepted) != 200 {
		t.Errorf("%d names are accepted", len(accepted))
	}
}
