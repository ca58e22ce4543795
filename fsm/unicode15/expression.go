package unicode15

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
)

// ParseExpression parses a regular expression in the syntax of package regexp. It rejects a class such as \p{Garay} that Go 1.26 does
// not know, with the same error as that version.
func ParseExpression(expression string) (*syntax.Regexp, error) {
	// Only the parser can tell a class from literal text, so a mark makes each newer name unknown to it.
	mark := rune(0xe000) // the first character for private use
	for strings.ContainsRune(expression, mark) {
		mark++
	}
	marked := namedClass.ReplaceAllStringFunc(expression, func(class string) string {
		if name := strings.TrimPrefix(class[len(`\p{`):len(class)-1], "^"); slices.Contains(classNames, separators.Replace(ToLower(name))) {
			return class
		}
		return class[:len(class)-1] + string(mark) + "}"
	})
	if marked != expression {
		_, err := syntax.Parse(marked, syntax.Perl)
		if e, failed := errors.AsType[*syntax.Error](err); failed {
			return nil, &syntax.Error{Code: e.Code, Expr: strings.ReplaceAll(e.Expr, string(mark), "")}
		}
	}
	return syntax.Parse(expression, syntax.Perl)
}

var (
	namedClass = regexp.MustCompile(`\\[pP]\{[^\\}]*[A-Za-z][^\\}]*\}`)
	separators = strings.NewReplacer("_", "", "-", "", " ", "")
)

// classNames holds the categories and scripts that Go 1.26 accepts, in lower case and without separators. That version accepts no
// script whose name has several words, such as Old_Italic.
var classNames = strings.Fields(`
	adlam ahom any arabic armenian ascii assigned avestan balinese bamum batak bengali bhaiksuki bopomofo brahmi braille
	buginese buhid c carian casedletter cc cf chakma cham cherokee chorasmian closepunctuation cn cntrl co combiningmark common
	connectorpunctuation control coptic cs cuneiform currencysymbol cypriot cyrillic dashpunctuation decimalnumber deseret
	devanagari digit dogra duployan elbasan elymaic enclosingmark ethiopic finalpunctuation format georgian glagolitic gothic
	grantha greek gujarati gurmukhi han hangul hanunoo hatran hebrew hiragana inherited initialpunctuation javanese kaithi
	kannada katakana kawi kharoshthi khmer khojki khudawadi l lao latin lc lepcha letter letternumber limbu lineseparator lisu
	ll lm lo lowercaseletter lt lu lycian lydian m mahajani makasar malayalam mandaic manichaean marchen mark mathsymbol mc me
	medefaidrin miao mn modi modifierletter modifiersymbol mongolian mro multani myanmar n nabataean nandinagari nd newa nko nl
	no nonspacingmark number nushu ogham openpunctuation oriya osage osmanya other otherletter othernumber otherpunctuation
	othersymbol p palmyrene paragraphseparator pc pd pe pf phoenician pi po privateuse ps punct punctuation rejang runic s
	samaritan saurashtra sc separator sharada shavian siddham sinhala sk sm so sogdian soyombo spaceseparator spacingmark
	sundanese surrogate symbol syriac tagalog tagbanwa takri tamil tangsa tangut telugu thaana thai tibetan tifinagh tirhuta
	titlecaseletter toto ugaritic unassigned uppercaseletter vai vithkuqi wancho yezidi yi z zl zp zs`)
