package export

import (
	"bytes"
	_ "embed" // embeds the font for Chinese text
	"strconv"
	"strings"
	"unicode"

	"github.com/go-fonts/dejavu/dejavusans"
	"github.com/go-text/typesetting/shaping"
	"golang.org/x/image/font/gofont/gobold"
	"golang.org/x/image/font/gofont/goregular"
)

//go:embed third_party/microhei.ttf
var microHei string

// style holds the font size, weight, alignment and colour of a text.
type style struct {
	size        float64 // font size in points
	bold, right bool
	grey        int // grey level from 0 (black) to 255
}

// The built-in fonts, in order of preference.
const (
	regularFont = iota // Latin, Greek and Cyrillic
	boldFont
	worldFont // adds Vietnamese, Arabic, Hebrew, Armenian and Georgian
	chineseFont
	builtInFonts
)

// builtInFont returns a copy of a font file, because the PDF library modifies it.
func builtInFont(i int) []byte {
	if i == chineseFont {
		return []byte(microHei)
	}
	return bytes.Clone([][]byte{regularFont: goregular.TTF, boldFont: gobold.TTF, worldFont: dejavusans.TTF}[i])
}

// printable replaces each character that no font has by '?'.
func (d *document) printable(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case d.setter.ResolveFace(r) != nil:
			return r
		case unicode.IsSpace(r):
			return ' '
		}
		return '?'
	}, text)
}

// usePlain selects a built-in font in which the PDF library can draw a text. It reports false if the text needs shaping.
func (d *document) usePlain(text string, s style) bool {
	fonts := [...]int{regularFont, worldFont, chineseFont}
	if s.bold {
		fonts[0] = boldFont
	}
	for _, font := range fonts {
		if !strings.ContainsFunc(text, func(r rune) bool { return needsShaping(r) || !d.setter.has(font, r) }) {
			d.setFont(font, s)
			return true
		}
	}
	return false
}

func needsShaping(r rune) bool {
	return r > 0xFFFF || r > unicode.MaxLatin1 && !unicode.In(r, unicode.Latin, unicode.Greek, unicode.Cyrillic, unicode.Han, unicode.Common)
}

// setFont selects a built-in font, and adds it to the document on first use.
func (d *document) setFont(font int, s style) {
	name := strconv.Itoa(font)
	if !d.embedded[font] {
		d.AddUTF8FontFromBytes(name, "", builtInFont(font))
		d.embedded[font] = true
	}
	if chosen := (fontChoice{name, s.size, d.PageNo()}); chosen != d.font {
		d.SetFont(name, "", s.size)
		d.font = chosen
	}
}

// fontChoice is the font setting that was most recently written to a page.
type fontChoice struct {
	name string
	size float64
	page int
}

// line is one line of a paragraph.
type line struct {
	text  string
	width float64
	runs  shaping.Line // from left to right; nil if the PDF library draws the text
}

func (d *document) widthOf(text string, s style) (width float64) {
	const widerThanAnyPage = 10_000
	for _, l := range d.wrap(text, widerThanAnyPage, s) {
		width += l.width
	}
	return width
}

// wrap breaks a text into lines that are no wider than width, at spaces where possible.
func (d *document) wrap(text string, width float64, s style) (lines []line) {
	if text = d.printable(text); !d.usePlain(text, s) {
		return d.setter.wrap([]rune(text), width, s)
	}
	plain := func(text string) line { return line{text: text, width: d.GetStringWidth(text)} }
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
		lines, text = append(lines, plain(text[:end])), strings.TrimLeft(text[end:], " ")
	}
	return append(lines, plain(text))
}

// leading returns the line spacing, in millimetres.
func (s style) leading() float64 { return s.size * 0.47 }

// paragraph draws a wrapped text in a column that starts at x and y, and returns the y coordinate at which the text
// ends.
func (d *document) paragraph(text string, x, y, width float64, s style) float64 {
	d.SetTextColor(s.grey, s.grey, s.grey)
	for _, l := range d.wrap(text, width, s) {
		indent := 0.0
		if s.right {
			indent = width - l.width
		}
		if baseline := y + 0.75*s.leading(); l.runs != nil {
			d.drawShaped(l, x+indent, baseline, s)
		} else {
			d.Text(x+indent, baseline, l.text)
		}
		y += s.leading()
	}
	return y
}
