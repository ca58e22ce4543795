package export

import (
	"slices"
	"testing"

	"github.com/go-text/typesetting/font/opentype/tables"
)

func TestNestedGlyphs(t *testing.T) {
	glyphs := tables.Glyf{{}}
	for level := range tables.GlyphID(30) {
		copies := slices.Repeat([]tables.CompositeGlyphPart{{GlyphIndex: level}}, 10)
		glyphs = append(glyphs, tables.Glyph{Data: tables.CompositeGlyph{Glyphs: copies}})
	}
	if hasLargeGlyph(glyphs[:4]) || !hasLargeGlyph(glyphs) || !hasLargeGlyph(glyphs[1:2]) {
		t.Error("want a thousand copies accepted, and 10^30 copies and a glyph that contains itself rejected")
	}
}
