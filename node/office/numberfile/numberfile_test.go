package numberfile

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"tandem/fsm/numtable"
	"tandem/node/client"
	"tandem/node/office/tabular"
)

type reading struct {
	file   string
	layout client.FileLayout
	want   string // the values and what was skipped, or "!" and a part of the error
}

func check(t *testing.T, read func(io.Reader, client.FileLayout) ([]string, []string, error), all []reading) {
	t.Helper()
	for _, c := range all {
		for _, file := range []io.Reader{client.FileOf([]byte(c.file)), iotest.HalfReader(strings.NewReader(c.file))} {
			values, skipped, err := read(file, c.layout)
			got := strings.Join(append(values, skipped...), " ")
			if cause, refused := strings.CutPrefix(c.want, "!"); refused != (err != nil) || refused && !strings.Contains(err.Error(), cause) || !refused && got != c.want {
				t.Errorf("%.80q: got %.200q, %v; want %s", c.file, got, err, c.want)
			}
		}
	}
}

func workbook(t *testing.T, sheets ...[][]any) string {
	var all []tabular.Sheet
	for i, rows := range sheets {
		all = append(all, tabular.Sheet{Name: fmt.Sprint("S", i+1), Rows: slices.Values(rows)})
	}
	var b bytes.Buffer
	if err := tabular.WriteSheets(&b, all...); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestList(t *testing.T) {
	const two = "33140000001 33140000002"
	book := [][]any{{"Number"}, {tabular.Number("33140000001")}, {}, {"+33 1 40 00 00 02"}}
	check(t, List, []reading{
		{file: "\ufeff33140000001\r\n33140000002\r\n", want: two},
		{file: "33140000001\r\r33140000002", want: two},
		{file: "Prefix\n4490\n+44 91*\n2000..2999", want: "4490* 4491* 2000..2999"},
		{file: "Range\n2000..2999\n4490", want: "!a prefix or a complete number"},
		{file: "\xff\xfe1\x001\x002\x00\r\x00\n\x00", want: "112"},
		{file: "1\x001\x002\x00", want: "!line 1 is not UTF-8 text"},
		{file: "1\x001\x002\x00", layout: client.FileLayout{Encoding: "utf-16le"}, want: "112"},
		{file: "112\n# B\xfcro\n", want: "!line 2 is not UTF-8 text: save the file as UTF-8, or name its encoding"},
		{file: "112\n# B\xfcro\n", layout: client.FileLayout{Encoding: "windows-1252"}, want: "112"},
		{file: "112\n\x81\n", layout: client.FileLayout{Encoding: "gbk"}, want: "!line 2 is not gbk text"},
		{file: "112", layout: client.FileLayout{Encoding: "morse"}, want: "!unknown encoding"},
		{file: "# \"old\" ones, 2026\n \"33140000001\" \n\u00a033140000002 # ticket 7\n#31#", want: two + " #31#"},
		{file: "sep=;\nPHONE NUMBER;\n=\"33140000001\";\n;\n'33140000002;", want: two},
		{file: "33140000001.0\n+33 (0)1 40 00 00 02", want: two},
		{file: "33140000001;33140000002;", want: two},
		{file: "33890*\n33892000000-33892004999", want: "33890* 33892000000-33892004999"},
		{file: "Blocked in January\n\n33140000001\n33140000002", want: two + ` line 1 is read as a title: "Blocked in January"`},
		{file: workbook(t, book), want: two},
		{file: workbook(t, book, book), want: "!say which sheet"},
		{file: workbook(t, [][]any{{"x"}}, book), layout: client.FileLayout{Sheet: "s2"}, want: two},
		{file: "name,number\nAnn,33140000001", want: `!line 1: column "name" is unknown`},
		{file: "name,number\nAnn,33140000001", layout: client.FileLayout{IgnoreColumns: []string{"Name"}}, want: `33140000001 column "name" is ignored`},
		{file: "1,33140000001\n2,33140000002", layout: client.FileLayout{Columns: []string{"number=2"}, IgnoreColumns: []string{"1"}}, want: two + " column 1 is ignored"},
		{file: "number,phone\n1,2", want: "!two columns hold number"},
		{file: "33140000001,20270104", want: `!line 1: "20270104" is in column 2`},
		{file: "33140000001,33140000002\n33140000003,33140000004", want: "!is in column 2"},
		{file: "3,314E+10\n3,315E+10", want: "!scientific notation"},
		{file: "33140000001\n3,314E+10", layout: client.FileLayout{IgnoreColumns: []string{"2"}}, want: "!scientific notation"},
		{file: "Ann 33140000001\n33140000002", want: "!line 1"},
		{file: "O3140000001\n33140000002", want: "!line 1"},
		{file: "33140000001\n3.314E+10", want: "!line 2"},
		{file: "33140000001\n\"33140000002\n33140000003", want: "!row 2"},
		{file: "#N/A\n33140000001", want: "!line 1"},
		{file: "33140000001\n#REF!", want: "!line 2"},
		{file: "number\n", want: "!no rows"},
		{file: "112\n" + strings.Repeat(",", 2*tabular.MaxRowBytes), want: "!bytes in a row (row 2)"},
	})
	entries := []string{"#31#", "*21*", "2000..2999", "33890*", "33892000000-33892004999"}
	check(t, List, []reading{{file: string(AppendList(nil, entries)), want: strings.Join(entries, " ")}})
}

func TestBatch(t *testing.T) {
	check(t, Batch, []reading{
		{file: "\ufeff+33140000001\n0033140000002", want: "+33140000001 0033140000002"},
		{file: "33140000001\nsoon", want: "!line 2"},
		{file: strings.Repeat("112\n", MaxBatchRows+1), want: "!more than 100000 rows"},
	})
}

func TestNetworks(t *testing.T) {
	const two = "192.0.2.0/24 2001:db8::1"
	read := func(file io.Reader, layout client.FileLayout) (texts, skipped []string, _ error) {
		networks, skipped, err := Networks(file, layout)
		for _, n := range networks {
			texts = append(texts, n.String())
		}
		return texts, skipped, err
	}
	check(t, read, []reading{
		{file: "; DROP\r\n192.0.2.0/24 ; SBL1\r\n\n2001:db8::1 # exit", want: two},
		{file: "\ufeffIP address\n192.0.2.0/24\n2001:db8::1", want: two},
		{file: "192.0.2.0/24;2001:db8::1", want: two},
		{file: "fc00::1\n", want: "fc00::1"},
		{file: "192.0.2.1;192.0.2.2\n192.0.2.3", want: "!is in column 2"},
		{file: "192.0.2.1\n<html>", want: "!line 2"},
		{file: "192.0.2.256\n192.0.2.1", want: "!line 1"},
		{file: "# nothing today\n", want: "!empty"},
	})
}

// exported returns the rows of a table's export, without the header.
func exported(file io.Reader, layout client.FileLayout) (rows, skipped []string, _ error) {
	runs, skipped, err := Table(file, layout, true)
	if err != nil {
		return nil, nil, err
	}
	var b strings.Builder
	err = tabular.WriteCSV(&b, TableRows(slices.Collect(numtable.Merge(runs))))
	return strings.Fields(b.String())[1:], skipped, err
}

func TestTable(t *testing.T) {
	const rows = "44700-44799,3 44750,004 044750, 44*,1 192.0.2.0/24,"
	const dated = "number,ported on,routing number\n12125550101,20261130,12125550000\n"
	check(t, exported, []reading{
		{file: "\ufeffE164;RN\n44*;1\r\n\n# blocks\n+44700-+44799;3\n\"44750\" ; \"004\"\n044750\n192.0.2.0/24\n33;7\n33;-", want: rows},
		{file: "number,value\n" + strings.ReplaceAll(rows, " ", "\n"), want: rows},
		{file: "441\n442\t7", want: "441, 442,7"},
		{file: dated, want: `!column "ported on" is unknown`},
		{file: dated, layout: client.FileLayout{IgnoreColumns: []string{"2"}}, want: `12125550101,12125550000 column "ported on" is ignored`},
		{file: "routing number,number\n7,441", want: "441,7"},
		{file: "a,b\n441,7", want: `!column "a" is unknown`},
		{file: "a,b\n441,7", layout: client.FileLayout{Columns: []string{"number=b", "value=a"}}, want: "7,441"},
		{file: "#,number\n1,441", want: `!column "#" is unknown`},
		{file: "441,7,note", want: `!"note" is in column 3`},
		{file: "1\nx", want: "!line 2"},
		{file: "1,x", want: "!line 1: the value"},
		{file: "20-19", want: "!lower one first"},
	})
	if _, _, err := Table(io.MultiReader(strings.NewReader("1\n2"), iotest.ErrReader(io.ErrUnexpectedEOF)), client.FileLayout{}, true); err == nil {
		t.Error("a file that broke off was taken")
	}
}

// A stream is read once, although its first rows are read for each separator.
func TestLongStream(t *testing.T) {
	const rows = 50_000
	var file bytes.Buffer
	for i := range rows {
		fmt.Fprintf(&file, "%d;%100d\r\n", 33140000000+i, i)
	}
	if got, _, err := exported(&file, client.FileLayout{}); err != nil || len(got) != rows || got[rows-1] != "33140049999,49999" {
		t.Errorf("%d rows, %v", len(got), err)
	}
}

func BenchmarkTable(b *testing.B) {
	for _, rows := range []int{100_000, 1_000_000} {
		var file []byte
		for i := range rows {
			file = fmt.Appendf(file, "%d,%d\n", 12000000000+i*7919%rows, 12000000000+i%1000)
		}
		b.Run(fmt.Sprint(rows), func(b *testing.B) {
			for b.Loop() {
				if _, _, err := Table(bytes.NewReader(file), client.FileLayout{}, true); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
