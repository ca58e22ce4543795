package export

import (
	"errors"

	"github.com/go-text/typesetting/font"
	"github.com/go-text/typesetting/font/opentype"
	"github.com/go-text/typesetting/font/opentype/tables"
)

// maxGlyphPoints limits the outline of one glyph. The most intricate Chinese characters have about a thousand points.
const maxGlyphPoints = 20_000

var errLargeGlyph = errors.New("the font has a glyph with more than 20,000 points")

// checkGlyphs rejects a TrueType font whose outlines would exhaust the memory. A glyph can consist of copies of other
// glyphs, so a small file can describe billions of points.
func checkGlyphs(file *opentype.Loader) error {
	table := func(name string) []byte {
		raw, _ := file.RawTable(opentype.MustNewTag(name)) // a missing table is empty
		return raw
	}
	head, _, _ := font.LoadHeadTable(file, nil) // font.NewFont has checked these two tables
	maxp, _, _ := tables.ParseMaxp(table("maxp"))
	offsets, err := tables.ParseLoca(table("loca"), int(maxp.NumGlyphs), head.IndexToLocFormat == 1)
	if err != nil {
		return nil // the font has no TrueType outlines
	}
	glyphs, _ := tables.ParseGlyf(table("glyf"), offsets) // the library ignores a damaged table too
	if hasLargeGlyph(glyphs) {
		return errLargeGlyph
	}
	return nil
}

func hasLargeGlyph(glyphs tables.Glyf) bool {
	const tooMany = maxGlyphPoints + 1
	known := make([]int, len(glyphs))
	var points func(id int) int
	points = func(id int) int {
		if id >= len(glyphs) {
			return 1
		}
		if known[id] > 0 {
			return known[id]
		}
		known[id] = tooMany // applies if the glyph contains itself
		n := 1
		switch g := glyphs[id].Data.(type) {
		case tables.SimpleGlyph:
			n += len(g.Points)
		case tables.CompositeGlyph:
			for _, part := range g.Glyphs {
				n += points(int(part.GlyphIndex))
			}
		}
		known[id] = min(n, tooMany)
		return known[id]
	}
	for id := range glyphs {
		if points(id) == tooMany {
			return true
		}
	}
	return false
}
