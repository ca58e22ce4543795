package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"tandem/fsm/core"
	"tandem/fsm/headers"
	"tandem/fsm/number"
	"tandem/fsm/route"
	"tandem/fsm/schema"
)

// The expected results are those of Go 1.26, which has Unicode 15.
func TestExpressionsIgnoreNewerUnicode(t *testing.T) {
	const unknown = "error parsing regexp: invalid character class range: "
	for expression, want := range map[string]string{
		`\p{L}\pN\P{^greek}\p{Decimal_Number}`: "",
		`\Q\p{Garay}\E\\p{Garay}`:              "",
		`\p{Garay}`:                            unknown + "`\\p{Garay}`",
		`[0\P{^Old_Italic}]`:                   unknown + "`\\P{^Old_Italic}`",
		`\p{signwriting}(`:                     unknown + "`\\p{signwriting}`",
		`(\Q\p{Garay}`:                         "error parsing regexp: missing closing ): `(\\Q\\p{Garay}`",
	} {
		_, plan := number.Compile([]number.Rule{{From: "~" + expression}})
		header := schema.Of(&headers.Rule{Direction: 1, Action: 1, Match: expression}).Check()
		for _, err := range []error{plan, header} {
			if (err == nil) != (want == "") || !strings.HasSuffix(fmt.Sprint(err), want) {
				t.Errorf("%s: got %v, want %s", expression, err, want)
			}
		}
	}
}

// Unicode 16 has added U+A7CB as the capital form of U+0264, which is one byte shorter.
func TestLetterCaseIgnoresNewerUnicode(t *testing.T) {
	if n, _ := number.Normalise("123;phone-context=É\ua7cb"); n.Context != "é\ua7cb" {
		t.Errorf("the phone context is %+q", n.Context)
	}
	if h, err := core.ParseHours("mon\ua7cbxday"); err == nil {
		t.Errorf("an unknown day is read as %s", h)
	}
	if _, err := route.ParseOrder("\ua7cb"); !strings.Contains(core.ClipDetail(err.Error()), `"\ua7cb"`) {
		t.Errorf("an unknown sort key gives the error %+q", err)
	}
}
