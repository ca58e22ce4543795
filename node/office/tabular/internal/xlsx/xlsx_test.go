package xlsx

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/xuri/excelize/v2"
)

func firstSheet(file []byte) (rows [][]string, _ error) {
	b, err := Open(io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))), 4<<20)
	if err != nil {
		return nil, err
	}
	err = b.Rows(b.Sheets[0], func(number int, cells []string) bool {
		if number > 1000 {
			return false
		}
		rows = append(append(rows, make([][]string, number-1-len(rows))...), slices.Clone(cells))
		return true
	})
	return rows, err
}

func TestReadsAsExcelize(t *testing.T) {
	random, book := rand.New(rand.NewPCG(1, 2)), excelize.NewFile()
	for i := range 2000 {
		values := []any{i, random.Float64(), 1e-7, true, fmt.Sprint("Area ", i), `<Trinidad & "Tobago">`, " 中国\n移动 ", "0044", "a_x000D_b"}
		cell, err := excelize.CoordinatesToCellName(1+random.IntN(60), 1+random.IntN(900))
		if err = errors.Join(err, book.SetCellValue("Sheet1", cell, values[i%len(values)])); err != nil {
			t.Fatal(err)
		}
	}
	file, err := book.WriteToBuffer()
	if err != nil {
		t.Fatal(err)
	}
	want, theirs := book.GetRows("Sheet1", excelize.Options{RawCellValue: true})
	if got, ours := firstSheet(file.Bytes()); ours != nil || theirs != nil || !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("%d rows, %v; excelize reads others: %d, %v", len(got), ours, len(want), theirs)
	}
}

func workbook(t testing.TB, more, texts, rows string) []byte {
	return zipped(t, map[string]string{
		"_rels/.rels":         `<R><Relationship Id="a" Type="x/officeDocument" Target="/xl/w.xml"/></R>`,
		"xl/_rels/w.xml.rels": `<R><Relationship Id="a" Target="S.xml"/><Relationship Type="x/sharedStrings" Target="t.xml"/></R>`,
		"xl/w.xml":            `<workbook><sheets><sheet name="A" r:id="a"/></sheets>` + more + `</workbook>`,
		"xl/t.xml":            `<sst>` + texts + `</sst>`,
		"xl/s.xml":            `<?xml version="1.0"?><sheetData>` + rows + `</sheetData>`,
	})
}

func zipped(t testing.TB, parts map[string]string) []byte {
	var file bytes.Buffer
	z := zip.NewWriter(&file)
	for name, content := range parts {
		w, err := z.CreateHeader(&zip.FileHeader{Name: name})
		if err == nil {
			_, err = io.WriteString(w, content)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

const (
	oddTexts = `<si/><si><r><t>To</t></r> <r><t>kyo</t></r><rPh><t>no</t></rPh></si>`
	oddRows  = `<row/><x:row><x:c a=">" t = 's'><x:v>1</x:v></x:c><c/><!-- <c> it's --><c><f>1+1</f><v>2</v></c>` +
		`<c r="E2" t="inlineStr"><is><t>&#65;<![CDATA[<&amp;>]]></t></is></c><c r="XFD2" s="1"/></x:row>`
)

func TestOddAndHostileWorkbooks(t *testing.T) {
	long := "<t>" + strings.Repeat("x", maxText/2) + "</t>"
	wholeRow, cell := "<si><t>_x0041_"+strings.Repeat("x", maxRowText-1)+"</t></si>", `<c t="s"><v>0</v></c>`
	for want, file := range map[string][]byte{
		`[[] ["Tokyo" "" "2" "" "A<&amp;>"]] <nil>`: workbook(t, "", oddTexts, oddRows),
		`[["" "Tokyo"]] <nil>`:                      workbook(t, "", oddTexts, `<row><c at="x"r='B1't="s"><v>1</v></c></row>`),

		"a tag has more":  workbook(t, "", "", "<"+strings.Repeat("x", maxText)+"/>"),
		"checksum error":  bytes.Replace(workbook(t, "", "", `<row><c><v>1</v></c></row>`), []byte("<v>1"), []byte("<v>2"), 1),
		"does not exist":  workbook(t, "", "", `<row><c t="s"><v>0</v></c></row>`),
		"unexpected EOF":  workbook(t, "", "", `<row><c><v>1`),
		"200 columns":     workbook(t, "", "", `<row><c r="ZZZZZZZZZZZZZZZZ1"><v>1</v></c></row>`),
		"unpacks to more": workbook(t, "", "", strings.Repeat(long, 9)),
		"a cell has more": workbook(t, "", "<si>"+strings.Repeat(long, 3)+"</si>", ""),
		"repeat too much": workbook(t, "", wholeRow, strings.Repeat("<row>"+cell+"</row>", 160)),
		"kB of text":      workbook(t, "", wholeRow, "<row>"+cell+cell+"</row>"),
		"a name of more":  zipped(t, map[string]string{strings.Repeat("d", maxName) + "/w.xml": ""}),
		"relationships":   zipped(t, map[string]string{"_rels/.rels": "<R>" + strings.Repeat("<Relationship/>", maxRelations+1) + "</R>"}),
		"50 sheets":       workbook(t, "<sheets>"+strings.Repeat("<sheet/>", maxSheets)+"</sheets>", "", ""),
		"1904":            workbook(t, `<workbookPr date1904="1"/>`, "", ""),
	} {
		rows, err := firstSheet(file)
		if got := fmt.Sprintf("%q %v", rows, err); !strings.Contains(got, want) {
			t.Errorf("%.200s, want %s", got, want)
		}
	}
}

// A compressed stream can deliver one byte at a time. A long tag must not be searched again after each byte.
func TestLongTagInSmallReads(t *testing.T) {
	tag := strings.Repeat("x", 10_000)
	s, searched := newScanner(iotest.OneByteReader(strings.NewReader("<"+tag+">")), new(int64(maxText))), 0
	for !s.cut() && s.fill() {
		searched += len(s.rest)
	}
	if s.err != nil || string(s.tag) != tag || searched > 3*len(tag) {
		t.Errorf("read %d of %d bytes, and searched %d: %v", len(s.tag), len(tag), searched, s.err)
	}
}

// A space in the end tag changes nothing, except that the cell is read tag by tag.
func TestPlainCellsReadLikeOthers(t *testing.T) {
	parts := []string{"", "<c>", "<c/>", `<c t="s">`, `<c r="C1" s="2" t="s">`, `<c t="s" r="B1">`, `<c r="B1"/>`, `<c s=">">`,
		"<v>1</v></c>", "<v></v></c>", "<v>&lt;</v></c>", "<is><t> a></t></is></c>", "<v>1</t></is></c>", "<v>"}
	random := rand.New(rand.NewPCG(1, 1))
	for range 600 {
		sheet := "<row>"
		for range 2 {
			sheet += parts[random.IntN(8)] + parts[random.IntN(len(parts))]
		}
		read := func(endTag string) string {
			rows, err := firstSheet(workbook(t, "", oddTexts, strings.ReplaceAll(sheet, "</c>", endTag)+"</row>"))
			return fmt.Sprintf("%q %v", rows, err)
		}
		if got, want := read("</c>"), read("</c >"); got != want {
			t.Errorf("%s: got %s, want %s", sheet, got, want)
		}
	}
}

func TestOnlyShortValuesAreInterned(t *testing.T) {
	for size, want := range map[int]float64{256: 0, 257: 1} {
		r, value, text := new(row), bytes.Repeat([]byte("x"), size), ""
		if got := testing.AllocsPerRun(10, func() { text = r.text(nil, 1, value, false) }); got != want || text != string(value) {
			t.Errorf("a repeated value of %d bytes is read as %q with %v allocations, want %v", size, text, got, want)
		}
	}
}

func FuzzRows(f *testing.F) {
	f.Add(oddTexts, oddRows)
	f.Fuzz(func(t *testing.T, texts, sheet string) {
		rows, _ := firstSheet(workbook(t, "", texts, sheet))
		if slices.ContainsFunc(rows, func(cells []string) bool { return len(cells) > maxColumns }) {
			t.Error("too many columns")
		}
	})
}
