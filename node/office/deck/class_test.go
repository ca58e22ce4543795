package deck

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/office/tabular"
)

// brief describes rows in one line.
func brief(rows []*rates.RateRow) string {
	var all []string
	for _, r := range rows {
		text := fmt.Sprintf("%s %s %s %d/%d %s", r.Prefix, r.Class, r.Price, r.First, r.Next, r.Sections)
		if r.Kind != rates.KindPrice {
			text += " " + r.Kind.String()
		}
		if r.Origins != "" {
			text += " (" + r.Origins + ")"
		}
		all = append(all, strings.Join(strings.Fields(text), " "))
	}
	return strings.Join(all, "; ")
}

// readBrief returns the rows of a deck, or its first error.
func readBrief(file []byte, o Options) string {
	d, err := Read(file, o)
	switch {
	case err != nil:
		return err.Error()
	case d.Wrong > 0:
		return d.Problems[0].Message
	}
	return brief(rowsOf(d))
}

const vosHeader = "Rate Prefix,Area Prefix,Rate Type,Area Name,Billing Rate,Billing Cycle,Minute Cost,Lock Type,Section Rate," +
	"Billing Rate for Calling Card Prompt,Billing Cycle for Calling Card Prompt\n"

func TestClasses(t *testing.T) {
	const eea = `{"groups":{"EEA":"49,33"}`
	for _, tt := range []struct{ file, answers, want string }{
		{"Origination Prefixes,Code,Rate\n,44,0.25\n\"49, +33\",44,0.02\nNo CLI,44,0.4\n", "{}", "44 0.25 1/1; 44 33 49 0.02 1/1 (33 49); 44 invalid 0.40 1/1"},
		{"Origin,Origin Code,Code,Rate\nEEA,33,44,0.02\nEEA,49,44,0.03\n", "{}", "44 EEA 33 0.02 1/1 (33); 44 EEA 49 0.03 1/1 (49)"},
		{"Origin Code,Code,Rate\n33 49,44,0.02\n", "{}", "could be one caller prefix or several"},
		{"Origin Code,Code,Rate\n033,44,0.02\n", "{}", "invalid caller prefix"},
		{"Origin Code,Code,Rate\n33,44,0.02\n", `{"ignore_columns":["1"]}`, "cannot be ignored"},
		{"Origin,Code,Rate\nEEA,44,0.02\n", "{}", "origin group not found"},
		{"Origin,Code,Rate\n,44,0.1\neea,44,0.02\n", eea + `,"origin_prices":"add"}`, "44 0.10 1/1; 44 EEA 0.02 0/0 surcharge (33 49)"},
		{"Code,Rate,Non-EEA Rate\n44,0.02,0.25\n", "{}", `"Non-EEA Rate" is not understood`},
		{"Code,Rate,Non-EEA Rate\n44,0.02,0.25\n", eea + `,"columns":{"price:Non-EEA":"3"}}`, "44 0.02 1/1; 44 Non-EEA 0.25 1/1 (not 33 49)"},
		{"Code,Rate,Origin Group,Surcharge per min,Increment\n44,0.02,Non-EEA,0.23,60\n44,0.02,anonymous,0.3,60\n", eea + "}",
			"44 0.02 60/60; 44 Non-EEA 0.23 0/0 surcharge (not 33 49); 44 invalid 0.30 0/0 surcharge"},
		{"Code,Rate,Origin Group,Surcharge\n44,0.02,EEA,0.23\n", eea + "}", `"Surcharge" is not understood`},
		{"Code,Rate,Origin Group,Surcharge per min\n44,0.02,,0.23\n", "{}", "which callers pay"},
		{"Prefix,Inter,Intra,IJ\n201555,0.004,0.03,\n", "{}", "1201555 interstate 0.004 1/1; 1201555 intrastate 0.03 1/1"},
		{"NPANXX,Jurisdiction,Rate\n2015551,Intrastate,0.03\n", "{}", "12015551 intrastate 0.03 1/1"},
		{"Prefix,Interstate,Intrastate\n44,0.004,0.03\n", "{}", "must be an NPA"},
		{"Prefix,Rate,Inter,Intra\n212555,0.02,,\n201555,0.02,0.004,0.03\n", "{}", "mixes US prefixes"},
		{"Prefix,Jurisdiction,Rate\n201555,INTER,0.004\n201555,,0.02\n", "{}", "mixes US prefixes"},
		{"Prefix,Jurisdiction,Rate\n201555,INTER,0.004\n201555,,0.02\n", `{"country_code":"1"}`, "1201555 0.02 1/1; 1201555 interstate 0.004 1/1"},
		{"Prefix,Rate,Intrastate\n1201,0.02,0.03\n447,0.1,\n", "{}", "1201 0.02 1/1; 1201 intrastate 0.03 1/1; 447 0.10 1/1"},
		{"Code,Rate,Intra Rate\n447,0.2,0.02\n", "{}", `"Intra Rate" is not understood`},
		{"LRN,Undetermined Rate\n1201555,0.02\n", "{}", "1201555 indeterminate 0.02 1/1"},
		{"Code,Origin Zone,Rate\n44,1,0.1\n", "{}", "origin group not found"},
		{"Code,Origin,Rate\n44,1,0.1\n", "{}", "44 1 0.10 1/1 (1)"},
		{"Code,Origin,Rate\n44,NA,0.1\n", "{}", "origin group not found"},
		{"Code,Origin,Rate\n44,NA,0.1\n44,1,0.2\n44,N/A,0.3\n", `{"groups":{"NA":"1","1":"33"}}`, "44 0.30 1/1; 44 1 0.20 1/1 (33); 44 NA 0.10 1/1 (1)"},
		{"Code,Origin,Origin Prefixes,Rate\n44,EEA,-,0.02\n", eea + "}", "44 EEA 0.02 1/1 (33 49)"},
		{classHeader + "44,0.5,ROW,7,,,\n49,0.5,ROW,,,,\n", "{}", "44 ROW 0.50 1/1 (7); 49 ROW 0.50 1/1 (7)"},
		{classHeader + "44,0.5,33 49,\"33,49\",,,\n49,0.5,33 49,,,,\n", "{}", "44 33 49 0.50 1/1 (33 49); 49 33 49 0.50 1/1 (33 49)"},

		{vosHeader + "0001,91,International,India,3.9166666666666665E-5,1,0.00235,No Lock,,0,0\n,91,International,India,0.001,6,,Locked,,0,0\n", "{}",
			"000191 0.00235 1/1; 91 0.01 6/6 locked"},
		{vosHeader + ",44,International,UK,0.000833,1,0.05,No Lock,\"0,0.05,60;1,0.02,30\",0,0\n", "{}", "44 0.05 1/1 60=0.05,30=0.02"},
		{vosHeader + ",44,International,UK,0.01,6,0.12,No Lock,,0,0\n", "{}", "does not match 0.01 per 6 s"},
		{vosHeader + ",44,International,UK,0.01,6,0.12,No Lock,,0,0\n", `{"ignore_columns":["Minute Cost"]}`, "44 0.10 6/6"},
		{vosHeader + ",44,International,UK,0.01,,,No Lock,,0,0\n", "{}", "needs a billing cycle"},
		{vosHeader + ",44,International,UK,0.01,60,,Half,,0,0\n", "{}", "unknown lock type"},
		{vosHeader + ",44,Lunar,UK,0.01,60,,No Lock,,0,0\n", "{}", "unknown rate type"},
		{vosHeader + ",44,International,UK,0.01,60,,No Lock,\"5,0.05,60\",0,0\n", "{}", "POSITION,FEE,SECONDS"},
		{vosHeader + ",44,International,UK,0.01,60,,No Lock,,0.02,60\n", "{}", "is not supported"},
		{vosHeader + "44,44,International,UK,0.01,60,,No Lock,,0,0\n", "{}", "equals the rate prefix"},
	} {
		got := readBrief([]byte(tt.file), Options{Answers: layout(t, tt.answers[1:len(tt.answers)-1])})
		if isRows := numeric(tt.want[:1]); isRows && got != tt.want || !strings.Contains(got, tt.want) {
			t.Errorf("%s\ngot  %s\nwant %s", tt.file, got, tt.want)
		}
	}
}

func TestTimedChanges(t *testing.T) {
	d := read(t, "Time of timing replace,Mode of timing replace,"+vosHeader+
		"2027-03-01 00:00,Append replace,,44,International,UK,0.01,60,0.01,No Lock,,0,0\n"+
		"2027-03-02 00:00,Delete,,49,International,DE,0.01,60,0.01,No Lock,,0,0\n")
	got := show(new(d.Row(0))) + "; " + show(new(d.Row(1)))
	if want := `44 0.01/60/60 "UK" from 2027-03-01T00:00:00Z; 49 closed from 2027-03-02T00:00:00Z`; got != want || !d.Amends {
		t.Errorf("got %s, amends: %t", got, d.Amends)
	}
}

// workbook builds a workbook from texts whose first line is the name of a sheet. Cells are separated by |.
func workbook(t *testing.T, sheets ...string) []byte {
	var all []tabular.Sheet
	for _, text := range sheets {
		lines := strings.Split(text, "\n")
		var rows [][]any
		for _, line := range lines[1:] {
			var cells []any
			for cell := range strings.SplitSeq(line, "|") {
				cells = append(cells, cell)
			}
			rows = append(rows, cells)
		}
		all = append(all, tabular.Sheet{Name: lines[0], Rows: slices.Values(rows)})
	}
	var file bytes.Buffer
	if err := tabular.WriteSheets(&file, all...); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func TestOriginSheets(t *testing.T) {
	const (
		prices = "Rates\nDestination|Code|Rate|Increment\nTurkey Mobile|90530, 90531|0.15|60/1"
		groups = "Groups\nOrigin Group|Country|Prefix\nMaghreb|Algeria|213\n|Morocco|212"
		base   = "90530 0.15 60/1; 90530 Maghreb 0.45 60/1 (212 213); 90531 0.15 60/1"
	)
	for _, tt := range []struct {
		sheets        []string
		answers, want string
	}{
		{[]string{groups, "OBR\nCode|Origin|Surcharge\n90|Maghreb|0.45", prices}, "{}", "90 Maghreb 0.45 0/0 surcharge (212 213); 90530 0.15 60/1; 90531 0.15 60/1"},
		{[]string{prices, "OBR\nDestination|Origin|Rate\nTurkey mobile|Maghreb|0.45", groups}, "{}", base + "; 90531 Maghreb 0.45 60/1 (212 213)"},
		{[]string{prices, "OBR\nCode|Origin|Rate\n90530|Maghreb|0.45", groups, "Terms\nPay in time"}, `{"sheet":"Rates"}`, base},
		{[]string{prices, "OBR\nCode|Zone|Rate\n90530|Maghreb|0.45", groups}, `{"origin_columns":{"class":"Zone"}}`, base},
		{[]string{"OBR\nCode|Origin|Rate\n90|Maghreb|0.45\n90||0.1", groups}, "{}", "90 0.10 1/1; 90 Maghreb 0.45 1/1 (212 213)"},
		{[]string{prices, "OBR\nCode|Origin|Rate\n90530|Maghreb|0.45", groups, "Terms\nPay in time"}, "{}", "say which sheet"},
		{[]string{prices, "OBR\nCode|Origin|Rate|Extra\n90530|Maghreb|0.45|1", groups}, "{}", `sheet "OBR": column 4: "Extra" is not understood`},
		{[]string{prices, "OBR\nCode|Origin|Rate\n90530|Maghreb|0.45"}, "{}", `(sheet "OBR")`},
		{[]string{prices, "OBR\nDestination|Origin|Rate\nPeru|Maghreb|0.45", groups}, "{}", "no destination on the sheet of prices"},
		{[]string{prices, "Surcharges\nCode|Origin|Rate\n90530|Maghreb|0.45", groups}, "{}", "its name suggests surcharges"},
		{[]string{prices, "Surcharges\nCode|Origin|Rate\n90530|Maghreb|0.45", groups}, `{"origin_prices":"replace"}`, base},
		{[]string{prices, "OBR\nCode|Origin|Rate\n90530|Maghreb|0.45", groups + "\nEurope||\n|France|33"}, `{"ignore_notes":["Europe"]}`, base},
	} {
		got := readBrief(workbook(t, tt.sheets...), Options{Answers: layout(t, tt.answers[1:len(tt.answers)-1])})
		if isRows := numeric(tt.want[:1]); isRows && got != tt.want || !strings.Contains(got, tt.want) {
			t.Errorf("%q\ngot  %s\nwant %s", tt.sheets, got, tt.want)
		}
	}
}

func TestOriginSheetWithoutDates(t *testing.T) {
	d, err := Read(workbook(t, "Rates\nCode|Rate|Effective Date\n90|0.15|2027-02-01", "OBR\nCode|Origin|Surcharge\n90|No CLI|0.45"), Options{})
	if err != nil || d.Len() != 2 {
		t.Fatal(err, d)
	}
	if base, surcharge := d.Row(0).From, d.Row(1).From; surcharge != base {
		t.Errorf("the surcharge starts at %d, but the base price at %d", surcharge, base)
	}
}

const (
	classHeader = "Code,Rate,Rate Class,Origin Prefixes,Rate Kind,Sections,Change\n"
	classDeck   = classHeader + "4,0.1,invalid,,surcharge,,\n44,0.25,,,,60=0.3,\n44,0.02,EEA,\"33,49\",,,\n49,0.2,,,,,\n49,0.03,EEA,,,,\n"
)

func TestMergeClasses(t *testing.T) {
	for _, tt := range []struct{ amendment, says, row string }{
		{"44,0.03,EEA,,,,", "raised 1", "44 0.25 1/1 60=0.30; 44 EEA 0.03"},
		{"44,0.01,EEA,,,,", "lowered 1", "44 EEA 0.01"},
		{"44,0.2,,,,60=0.31,", "raised 1", "44 0.20 1/1 60=0.31; 44 EEA 0.02"},
		{"44,0.25,,,,60=0.2,", "lowered 1", "60=0.20"},
		{"44,0.02,EEA,33,,,", "raised 2", "49 EEA 0.03 1/1 (33)"},
		{"44,0.02,EEA,,,,Deleted", "raised 1", "60=0.30; 49"},
		{"44,0.02,,,,,Deleted", "removed 1", "surcharge; 49 0.20"},
		{"49,0.2,,,,,\n49,0.1,other,,,,", "raised 1", "49 0.20 1/1; 49 other 0.10"},
		{"49,0.5,invalid,,,,", "raised 1", "49 invalid 0.50"},
		{"49,0,,,locked,,", "removed 1", "49 0.00 1/1 locked"},
		{"3,0.1,invalid,,surcharge,,", "raised 1", "3 invalid 0.10 0/0 surcharge"},
		{"4,0.1,invalid,,,,Deleted", "lowered 1", "44 0.25"},
		{"44,0.02,EEA,,,,", "", "44 EEA 0.02 1/1 (33 49)"},
	} {
		old := read(t, classDeck)
		d, err := Read([]byte(classHeader+tt.amendment), Options{Groups: old.groups})
		if err != nil || d.Wrong > 0 {
			t.Fatal(tt.amendment, err, d)
		}
		chunks, out, _ := Merge(old.rows, d, Update, core.InstantOf(testNow()), 0)
		var rows []*rates.RateRow
		for i := range chunks[0].Len() {
			r := chunks[0].Row(i)
			r.Origins = rates.Groups{rates.Group(out.Groups[0])}.Origins(r.Class)
			rows = append(rows, &r)
		}
		says := ""
		for name, n := range map[string]int{"added": out.Added, "removed": out.Removed, "raised": out.Raised, "lowered": out.Lowered, "altered": out.Altered} {
			if n > 0 {
				says += fmt.Sprint(name, " ", n)
			}
		}
		if says != tt.says || !strings.Contains(brief(rows), tt.row) {
			t.Errorf("%s: %s, want %s with %s\n%s", tt.amendment, says, tt.says, tt.row, brief(rows))
		}
	}
}

// A deck for a customer is read back with the same terms, from CSV and from a workbook with three sheets.
func TestOfferClasses(t *testing.T) {
	old := read(t, classDeck)
	rows, err := Markup{Percent: 10 * billing.Par, Fixed: billing.Par / 100, Decimals: 9}.Apply(old.rows)
	if err != nil {
		t.Fatal(err)
	}
	offer := Offer(rows, old, "USD", 2e9)
	var text, book bytes.Buffer
	if sheets := Workbook(offer); len(sheets) != 3 || tabular.WriteCSV(&text, offer) != nil || tabular.WriteSheets(&book, sheets...) != nil {
		t.Fatalf("%d sheets, or a file cannot be written", len(sheets))
	}
	const want = "4 invalid 0.11 0/0 surcharge; 44 0.285 1/1 60=0.34; 44 EEA 0.032 1/1 (33 49); 49 0.23 1/1; 49 EEA 0.043 1/1 (33 49)"
	for _, file := range [...][]byte{text.Bytes(), book.Bytes()} {
		if got := readBrief(file, Options{}); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	if n := strings.Count(text.String(), "Increase"); n != old.Len() {
		t.Errorf("%d increases in\n%s", n, &text)
	}
}
