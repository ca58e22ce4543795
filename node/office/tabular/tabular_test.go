package tabular

import (
	"bytes"
	"encoding/csv"
	"slices"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"
	"pgregory.net/rapid"

	"tandem/fsm/schema"
)

func TestCSV(t *testing.T) {
	got := string(AppendCSV(nil, []string{"-0.5", "+4420", `=LINK("x")`, " @a", "-1+1", "a;=b", "\x1b[2K\rx", ""}))
	if want := "-0.5,+4420,\"'=LINK(\"\"x\"\")\",' @a,'-1+1,\"a;'=b\",\ufffd[2K\ufffdx,\n"; got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// No text becomes an escape sequence, another line, another cell or a formula.
func TestHostileCells(t *testing.T) {
	text := rapid.StringOf(rapid.SampledFrom([]rune("=+-@ ;,\"\t\r\n\x1b\u009b\u202ea1")))
	rapid.Check(t, func(t *rapid.T) {
		row := []string{text.Draw(t, "first"), text.Draw(t, "second")}
		line := string(AppendCSV(nil, row))
		for _, out := range []string{strings.TrimSuffix(line, "\n"), Lines([][]string{row}, []bool{true, false})[0]} {
			if err := schema.CheckText(out); err != nil {
				t.Fatal(err)
			}
		}
		cells, err := csv.NewReader(strings.NewReader(line)).Read()
		if err != nil || len(cells) != len(row) {
			t.Fatalf("%q is read as %q, %v", line, cells, err)
		}
		for _, cell := range cells {
			if cell = strings.TrimSpace(cell); strings.IndexAny(cell, "=@") == 0 ||
				strings.IndexAny(cell, "+-") == 0 && strings.ContainsAny(strings.Split(cell, ";")[0][1:], "a=+-@") {
				t.Fatalf("%q has the formula %q", line, cell)
			}
		}
	})
}

func TestWorkbookHasNoFormulas(t *testing.T) {
	var file bytes.Buffer
	if err := WriteXLSX(&file, slices.Values([][]any{{"=1+1\x1b", Styled{Text: "=1+1\x1b", Numeric: true}}})); err != nil {
		t.Fatal(err)
	}
	book, err := excelize.OpenReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	defer book.Close()
	for _, cell := range []string{"A1", "B1"} {
		formula, _ := book.GetCellFormula("Sheet1", cell)
		if value, err := book.GetCellValue("Sheet1", cell); err != nil || formula != "" || value != "=1+1\ufffd" {
			t.Errorf("%s: formula %q, value %q, %v", cell, formula, value, err)
		}
	}
}
