package export

import (
	"flag"
	"os"
	"testing"

	"github.com/go-text/typesetting/font"

	"tandem/fsm/fonts"
)

var update = flag.Bool("update", false, "rewrite the character set of the built-in fonts")

// The state machine must issue exactly the invoices that this package can print.
func TestBuiltInCharacters(t *testing.T) {
	const file = "../../../../fsm/fonts/built_in.bin"
	setter := typesetter{faces: map[int]*font.Face{}}
	want := fonts.CharsetOf(func(r rune) bool { return setter.ResolveFace(r) != nil })
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); fonts.Charset(got) != want {
		t.Errorf("%s is stale (%v): run this test with -update", file, err)
	}
}

func TestArabicIsJoinedAndRunsFromTheRight(t *testing.T) {
	setter, text := typesetter{faces: map[int]*font.Face{}}, []rune("شركة")
	run := setter.wrap(text, 100, style{size: 10})[0].runs[0]
	isolated, _ := run.Face.NominalGlyph(text[0])
	if rightmost := run.Glyphs[len(run.Glyphs)-1]; rightmost.TextIndex() != 0 || rightmost.GlyphID == isolated {
		t.Errorf("the rightmost glyph is %+v, want the initial form of the first letter", rightmost)
	}
}
