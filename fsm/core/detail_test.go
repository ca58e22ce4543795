package core_test

import (
	"fmt"
	"testing"
	"unicode"
	"unicode/utf8"

	"tandem/fsm/core"
)

func TestDetailsQuoteAsUnicode15(t *testing.T) {
	const text = "é\"\u20c1\U0001fae9"
	if got, want := core.ClipDetail(fmt.Sprintf("%q is %s", text, "\u20c1")), `"é\"\u20c1\U0001fae9" is `+"\u20c1"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	var count, sum int64
	for r := range unicode.MaxRune + 1 {
		if c := string(r); r > unicode.MaxASCII && utf8.ValidRune(r) && core.ClipDetail(fmt.Sprintf("%q", c)) == `"`+c+`"` {
			count, sum = count+1, sum+int64(r)
		}
	}
	if count != 148903 || sum != 15750893219 { // computed with Go 1.26
		t.Errorf("%d characters with the sum %d stay unescaped: add those of Unicode %s to newerRunes in package unicode15", count, sum, unicode.Version)
	}
}
