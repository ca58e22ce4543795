package export

import (
	_ "embed" // the font for Chinese
	"strings"

	"golang.org/x/image/font/gofont/gobold"
	"golang.org/x/image/font/gofont/goregular"
	"golang.org/x/image/font/sfnt"
)

//go:embed third_party/microhei.ttf
var microHei string

// style is how a text is set.
type style struct {
	size        float64 // points
	bold, right bool
	grey        int // 0: black
}

// lacks reports whether a font has no glyph for a character. A font is added to the document
// when it is first asked.
func (d *document) lacks(font string) func(rune) bool {
	if d.fonts[font] == nil {
		file := map[string]string{"regular": string(goregular.TTF), "bold": string(gobold.TTF), "chinese": microHei}[font]
		d.AddUTF8FontFromBytes(font, "", []byte(file)) // a copy: the library writes to it
		parsed, err := sfnt.Parse([]byte(file))
		if err != nil {
			panic("export: built-in font: " + err.Error())
		}
		d.fonts[font] = parsed
	}
	return func(r rune) bool {
		glyph, _ := d.fonts[font].GlyphIndex(&d.buffer, r) // 0 with an error
		return glyph == 0
	}
}

// use selects the font for a text, and returns the text as far as that font can show it.
// The Go fonts have Latin, Greek and Cyrillic.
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

// fontChoice is what was last written to a page about its font.
type fontChoice struct {
	name string
	size float64
	page int
}

func (d *document) widthOf(text string, s style) float64 { return d.GetStringWidth(d.use(text, s)) }

// wrap breaks a text into lines of at most a width, at spaces where there are any.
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
			break // a single character
		}
		if space := strings.LastIndexByte(text[:end], ' '); space > 0 {
			end = space
		}
		lines, text = append(lines, text[:end]), strings.TrimLeft(text[end:], " ")
	}
	return append(lines, text)
}

// leading returns the distance of lines, in millimetres.
func (s style) leading() float64 { return s.size * 0.47 }

// paragraph sets a text into a column from y down, and returns where it ends.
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
