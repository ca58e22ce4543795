package export

import (
	"bytes"
	"encoding/base64"
	"errors"
	"image"
	"image/png"
	"slices"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"

	"tandem/node/client"
)

func sample(rows ...[]string) *client.Report {
	return &client.Report{Title: "Bill", Language: "de", Facts: []client.ReportFact{{Label: "Period", Value: "today"}}, Tables: []client.ReportTable{{
		Key: "bill", Title: "Bill", Rows: rows, Totals: [][]string{{"Total", "-123456.50"}},
		Columns: []client.ReportColumn{{Key: "to", Title: "To"}, {Key: "net", Title: "Net", Numeric: true}},
	}}}
}

func written(t *testing.T, format string, r *client.Report) []byte {
	t.Helper()
	file, err := As(format, r)
	if err != nil {
		t.Fatal(err)
	}
	return file.Data
}

func TestHostileCellsStayText(t *testing.T) {
	r := sample([]string{"=1+\x1b1", "-1234.50"})
	if got := string(written(t, "csv", r)); got != "to,net\n'=1+\ufffd1,-1234.50\n" {
		t.Errorf("CSV: %q", got)
	}
	if got := Text(r); !strings.HasSuffix(got, "=1+\ufffd1    -1.234,50\nTotal  -123.456,50\n") {
		t.Errorf("text: %q", got)
	}
	book, err := excelize.OpenReader(bytes.NewReader(written(t, "xlsx", r)))
	if err != nil {
		t.Fatal(err)
	}
	defer book.Close()
	formula, _ := book.GetCellFormula("bill", "A5")
	if net, err := book.GetCellValue("bill", "B5"); net != "-1,234.50" || formula != "" {
		t.Errorf("XLSX: %q, formula %q: %v", net, formula, err)
	}
}

func TestPDFTakesAnyText(t *testing.T) {
	rows := [][]string{{"中国 (移动) \\ Россия", "1.00"}, {"🙂 مصر \xff\x00", ""}, {strings.Repeat("W", 256), "9223372036854.775807"}}
	if pages := bytes.Count(written(t, "pdf", sample(slices.Repeat(rows, 8)...)), []byte("/Type /Page\n")); pages != 2 {
		t.Errorf("%d pages", pages)
	}
	if _, err := As("pdf", sample(make([][]string, maxPDFRows+1)...)); !errors.Is(err, ErrTooLong) {
		t.Errorf("too many rows: %v", err)
	}
}

func TestLogo(t *testing.T) {
	logo := func(width int) string {
		var file bytes.Buffer
		if err := png.Encode(&file, image.NewNRGBA64(image.Rect(0, 0, width, 1))); err != nil { // 16 bits, which fpdf refuses
			t.Fatal(err)
		}
		return base64.StdEncoding.EncodeToString(file.Bytes())
	}
	r := sample()
	if r.Issuer = (client.Party{Name: "We", Logo: logo(maxLogoSide)}); !bytes.Contains(written(t, "pdf", r), []byte("/Subtype /Image")) {
		t.Error("the PDF has no image")
	}
	for _, bad := range []string{"?", "AAAA", logo(maxLogoSide + 1), logo(10)[:64]} {
		if _, err := Logo(bad); err == nil {
			t.Errorf("%.20s is accepted", bad)
		}
	}
}
