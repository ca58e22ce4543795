package export

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"codeberg.org/go-pdf/fpdf"
	"github.com/go-text/typesetting/font"

	"tandem/node/client"
)

// Page dimensions, in millimetres.
const (
	margin                = 20.0
	footHeight            = 26.0
	padding               = 1.5 // space at the left and the right of each cell
	logoWidth, logoHeight = 60.0, 18.0
)

const (
	// portraitColumns is the number of table columns that fit on a portrait page.
	portraitColumns = 7
	// maxPDFRows is the maximum number of rows in a table, which is about 500 pages.
	maxPDFRows = 20_000
	muted      = 100
)

// ErrTooLong is returned when a table in a PDF would have more than maxPDFRows rows.
var ErrTooLong = errors.New("a table in a PDF can have at most 20,000 rows")

// document is a PDF being written.
type document struct {
	*fpdf.Fpdf
	report        *client.Report
	width, bottom float64 // width and bottom edge of the area that holds the content
	y             float64

	setter   typesetter
	embedded [builtInFonts]bool
	font     fontChoice
	outlines int // glyphs that were drawn as outlines
}

func writePDF(out io.Writer, r *client.Report) error {
	orientation := "P"
	for _, t := range r.Tables {
		if len(t.Rows) > maxPDFRows {
			return ErrTooLong
		}
		if len(t.Columns) > portraitColumns {
			orientation = "L"
		}
	}
	d := &document{Fpdf: fpdf.New(orientation, "mm", "A4", ""), report: r}
	d.setter = typesetter{uploaded: r.Fonts, faces: map[int]*font.Face{}}
	width, height := d.GetPageSize()
	d.width, d.bottom = width-2*margin, height-footHeight
	d.SetTitle(r.Title+" "+cmp.Or(r.Number, r.Facts[0].Value), true)
	d.SetLang(r.Language)
	if !r.Created.IsZero() { // the same report then always gives the same bytes
		d.SetCreationDate(r.Created.UTC())
		d.SetModificationDate(r.Created.UTC())
		d.SetCatalogSort(true)
	}
	d.newPage()
	d.letterhead()
	d.heading()
	for i := range r.Tables {
		d.table(&r.Tables[i])
	}
	d.remarks()
	d.feet()
	return d.Output(out)
}

func (d *document) newPage() {
	d.AddPage()
	d.y = margin
}

func (d *document) letterhead() {
	from := &d.report.Issuer
	if from.Name == "" {
		return
	}
	// Skip an unreadable logo, so that it does not keep statements from being sent. The API never accepts such a logo.
	if logo, err := Logo(from.Logo); err == nil {
		options := fpdf.ImageOptions{ImageType: "png"}
		if size := d.RegisterImageOptionsReader("logo", options, bytes.NewReader(logo)); size != nil {
			d.ImageOptions("logo", margin, d.y, min(logoWidth, logoHeight*size.Width()/size.Height()), 0, false, options, 0, "")
		}
	}
	d.y = max(d.party(from, margin+d.width/2, style{size: 9, right: true, grey: muted}), d.y+logoHeight) + 12
}

func (d *document) party(p *client.Party, x float64, s style) float64 {
	y := d.paragraph(p.Name, x, d.y, d.width/2, style{size: s.size + 1, bold: true, right: s.right})
	for _, line := range p.Address {
		y = d.paragraph(line, x, y, d.width/2, s)
	}
	return y
}

// heading draws the report's title, its facts (labelled values such as the period) and its notes. They appear next to
// the recipient's address if the report has a recipient.
func (d *document) heading() {
	const labelWidth = 31
	r, x, end := d.report, margin, d.y
	if r.Recipient.Name != "" {
		x, end = margin+d.width/2+8, d.party(&r.Recipient, margin, style{size: 10})
	}
	width := margin + d.width - x
	y := d.paragraph(r.Title, x, d.y-1, width, style{size: 18, bold: true}) + 2
	for _, f := range r.Facts {
		d.paragraph(f.Label, x, y, labelWidth, style{size: 9, grey: muted})
		y = d.paragraph(f.Value, x+labelWidth, y, width-labelWidth, style{size: 9}) + 0.5
	}
	for _, note := range r.Notes {
		y = d.paragraph(note, x, y+1, width, style{size: 8, grey: muted})
	}
	d.y = max(y, end)
}

// grid holds the column widths and font size of a table.
type grid struct {
	columns []client.ReportColumn
	widths  []float64
	size    float64
}

// measure makes each column as wide as its cells. The widest text column takes the remaining space and wraps. If too
// little space remains, the font size is reduced. Numbers never wrap.
func (d *document) measure(t *client.ReportTable, rows [][]string) grid {
	const leastText, air = 40, 6
	g, widest, sum := grid{t.Columns, make([]float64, len(t.Columns)), 9}, 0, 0.0
	for i, c := range t.Columns {
		for _, bold := range [...]bool{true, false} { // some numbers are wider in the regular font
			for _, row := range rows {
				g.widths[i] = max(g.widths[i], d.widthOf(row[i], style{size: g.size, bold: bold})+0.1)
			}
		}
		sum += g.widths[i]
		if !c.Numeric && g.widths[i] > g.widths[widest] {
			widest = i
		}
	}
	room := d.width - 2*padding*float64(len(g.widths))
	scale := min(room/(sum-max(g.widths[widest]-leastText, 0)), 1)
	extra := min(max(room-sum, 0)/float64(len(g.widths)), air)
	for i := range g.widths {
		g.widths[i] = g.widths[i]*scale + extra
		room -= g.widths[i]
	}
	g.widths[widest] += room
	g.size *= scale
	return g
}

func (d *document) table(t *client.ReportTable) {
	const leastRoom = 30 // millimetres needed for a title, a header and one row
	rows := display(t, d.report.Language)
	g := d.measure(t, rows)
	if d.y += 8; d.y+leastRoom > d.bottom {
		d.newPage()
	}
	if t.Title != d.report.Title {
		d.y = d.paragraph(t.Title, margin+padding, d.y, d.width, style{size: 11, bold: true}) + 1.5
	}
	d.head(g, rows[0])
	for n, row := range rows[1:] {
		needed := d.heightOf(g, row)
		if n == len(t.Rows)-1 { // keep the totals on the same page as the last row
			needed += float64(len(t.Totals)) * d.heightOf(g, nil)
		}
		if d.y+needed > d.bottom {
			d.newPage()
			d.head(g, rows[0])
		}
		if n == len(t.Rows) {
			d.rule(d.y, 0)
		} else if n > 0 {
			d.rule(d.y, 225)
		}
		d.row(g, row, n >= len(t.Rows))
	}
}

// remarks draws the paragraphs that follow the tables, and keeps them on one page.
func (d *document) remarks() {
	const gap = 1
	s, width, height := style{size: 9}, d.width-2*padding, 0.0
	for _, text := range d.report.Remarks {
		height += float64(len(d.wrap(text, width, s)))*s.leading() + gap
	}
	if d.y += 6; height > 0 && d.y+height > d.bottom {
		d.newPage()
	}
	for _, text := range d.report.Remarks {
		d.y = d.paragraph(text, margin+padding, d.y, width, s) + gap
	}
}

func (d *document) head(g grid, titles []string) {
	d.SetFillColor(236, 240, 245)
	d.Rect(margin, d.y, d.width, d.heightOf(g, titles), "F")
	d.row(g, titles, true)
}

func (d *document) heightOf(g grid, row []string) float64 {
	s, lines := style{size: g.size}, []int{1}
	for i, cell := range row {
		lines = append(lines, len(d.wrap(cell, g.widths[i], s)))
	}
	return float64(slices.Max(lines))*s.leading() + padding
}

func (d *document) row(g grid, row []string, bold bool) {
	x, top := margin+padding, d.y+padding/2
	for i, cell := range row {
		d.y = max(d.y, d.paragraph(cell, x, top, g.widths[i], style{size: g.size, bold: bold, right: g.columns[i].Numeric})+padding/2)
		x += g.widths[i] + 2*padding
	}
}

func (d *document) rule(y float64, grey int) {
	d.SetDrawColor(grey, grey, grey)
	d.Line(margin, y, margin+d.width, y)
}

// feet draws the footer of every page. It runs last, when the page count is known.
func (d *document) feet() {
	top, split := d.bottom+6, d.width*2/3
	for page := 1; page <= d.PageCount(); page++ {
		d.SetPage(page)
		d.rule(top-1.5, 200)
		d.paragraph(d.report.Issuer.Footer, margin, top, split-padding, style{size: 7.5, grey: muted})
		d.paragraph(fmt.Sprintf("%s   %d / %d", d.report.Number, page, d.PageCount()), margin+split, top, d.width-split, style{size: 7.5, grey: muted, right: true})
	}
}
