package export

import (
	_ "embed" // embeds the font for Chinese text
	"strings"

	"golang.org/x/image/font/gofont/gobold"
	"golang.org/x/image/font/gofont/goregular"
	"golang.org/x/image/font/sfnt"
)

//go:embed third_party/microhei.ttf
var microHei string

// style holds the font size, weight, alignment and colour of a text.
type style struct {
	size        float64 // font size in points
	bold, right bool
	grey        int // grey level from 0 (black) to 255
}

// lacks returns a function that reports whether a font has no glyph for a character. The font is added to the document
// on first use.
func (d *document) lacks(font string) func(rune) bool {
	if d.fonts[font] == nil {
		file := map[string]string{"regular": string(goregular.TTF), "bold": string(gobold.TTF), "chinese": microHei}[font]
		d.AddUTF8FontFromBytes(font, "", []byte(file)) // pass a copy, because the library modifies it
		parsed, err := sfnt.Parse([]byte(file))
		if err != nil {
			panic("export: built-in font: " + err.Error())
		}
		d.fonts[font] = parsed
	}
	return func(r rune) bool {
		glyph, _ := d.fonts[font].GlyphIndex(&d.buffer, r) // the glyph is 0 on error
		return glyph == 0
	}
}

// use selects a font in which to draw the text. It returns the text with each character that the font lacks replaced by
// '?'. The default fonts cover Latin, Greek and Cyrillic, and a separate font covers Chinese.
func (d *document) use(text string, s style) string {
	font := "regular"
	if s.bold {
		font = "bold"
	}
	if lacks := d.lacks(font); strings.ContainsFunc(text, func(r rune) bool { return lacks(r) && !d.lacks("chinese")(r) }) {
		font = "chinese"
	}
	if chosen := (fontChoice{font, s.size, d.PageNo()}); chosen != d.font {
		d.SetFont(font, "", s.size)
		d.font = chosen
	}
	lacks := d.lacks(font)
	return strings.Map(func(r rune) rune {
		if lacks(r) {
			return '?'
		}
		return r
	}, text)
}

// fontChoice is the font setting that was most recently written to a page.
type fontChoice struct {
	name string
	size float64
	page int
}

func (d *document) widthOf(text string, s style) float64 { return d.GetStringWidth(d.use(text, s)) }

// wrap breaks a text into lines that are no wider than width, at spaces where possible.
func (d *document) wrap(text string, width float64, s style) (lines []string) {
	text = d.use(text, s)
	for d.GetStringWidth(text) > width {
		end := 0
		for i := range text {
			if end > 0 && d.GetStringWidth(text[:i]) > width {
				break
			}
			end = i
		}
		if end == 0 {
			break // a single character cannot be split
		}
		if space := strings.LastIndexByte(text[:end], ' '); space > 0 {
			end = space
		}
		lines, text = append(lines, text[:end]), strings.TrimLeft(text[end:], " ")
	}
	return append(lines, text)
}

// leading returns the line spacing, in millimetres.
func (s style) leading() float64 { return s.size * 0.47 }

// paragraph draws a wrapped text in a column that starts at x and y, and returns the y coordinate at which the text
// ends.
func (d *document) paragraph(text string, x, y, width float64, s style) float64 {
	d.SetTextColor(s.grey, s.grey, s.grey)
	for _, line := range d.wrap(text, width, s) {
		indent := 0.0
		if s.right {
			indent = width - d.GetStringWidth(line)
		}
		d.Text(x+indent, y+0.75*s.leading(), line)
		y += s.leading()
	}
	return y
}
