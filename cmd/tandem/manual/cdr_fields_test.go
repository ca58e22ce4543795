package manual

import (
	"slices"
	"strings"
	"testing"

	"tandem/node/client/cdrfield"
)

func TestCDRFieldTable(t *testing.T) {
	page, _ := Find("cdr-fields")
	_, table, _ := strings.Cut(page.Text, "| API | CSV export | Sinks | Parquet | Type | Meaning |\n")
	var rows [][]string
	for line := range strings.Lines(table) {
		if rows = append(rows, strings.Split(line, "|")); len(rows[len(rows)-1]) != 8 {
			t.Fatalf("this row does not have six cells: %s", line)
		}
	}
	for o := range cdrfield.Outputs {
		for _, c := range cdrfield.Columns(o) {
			if !slices.ContainsFunc(rows, func(row []string) bool { return row[1+o] == " `"+c.Name+"` " && strings.Contains(row[6], c.Field.Doc) }) {
				t.Errorf("%s: the table lacks %s", o, c.Name)
			}
		}
	}
	for _, want := range []string{
		"| `currency` | `cur` | `currency` | `currency` | text |",
		"| `sip_call_id_a` | `call-id_a` | `sip_call_id_a` | `inbound_call_id` | text |",
		"| `billed` | `billed` | `billed_ms` | `billed_duration` | duration |",
		"|  |  | `revenue` | `revenue` | amount |",
	} {
		if !strings.Contains(table, want) {
			t.Errorf("no row starts with %s", want)
		}
	}
}
