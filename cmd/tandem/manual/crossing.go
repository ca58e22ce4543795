package manual

import (
	"fmt"
	"strings"

	"tandem/fsm/headers"
)

// crossingTables fills in the tables of the page crossing.md. They come from the table that the switch itself uses.
func crossingTables(page string) string {
	headerRows, bodyRows, paramRows := headers.Table()
	messages := []string{"First INVITE", "Other requests", "Responses"}
	return strings.NewReplacer(
		"{headers}", crossingTable("Header", messages, headerRows),
		"{bodies}", crossingTable("Body type", messages, bodyRows),
		"{parameters}", crossingTable("Parameter", messages[:1], paramRows),
	).Replace(page)
}

func crossingTable(title string, messages []string, rows []headers.Row) string {
	crossings := [...]string{
		headers.Never: "never", headers.Rebuilt: "rebuilt", headers.Named: "by name", headers.Listed: "by list",
		headers.Trusted: "trusted", headers.Always: "always",
	}
	lines := []string{
		fmt.Sprintf("| %s | %s | Marks | Notes |", title, strings.Join(messages, " | ")),
		"|" + strings.Repeat("---|", len(messages)+3),
	}
	for _, r := range rows {
		cells := []string{"`" + strings.Join(strings.Fields(r.Names), "`, `") + "`"}
		for _, c := range r.In[:len(messages)] {
			cells = append(cells, crossings[c])
		}
		var marks []string
		for bit, mark := range []string{"emergency", "personal", "protected", "secret"} {
			if r.Traits&(1<<bit) != 0 {
				marks = append(marks, mark)
			}
		}
		lines = append(lines, "| "+strings.Join(append(cells, strings.Join(marks, ", "), r.Note), " | ")+" |")
	}
	return strings.Join(lines, "\n")
}
