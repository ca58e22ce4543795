package target

import (
	"cmp"
	"strings"
	"time"
)

// format is how records stand in a file, a line each.
type format struct {
	suffix, header string
	appendLine     func([]byte, *Record) ([]byte, error)
}

var formats = map[string]format{
	"csv":   {".csv", columnNames() + "\n", appendCSV},
	"jsonl": {".jsonl", "", appendJSON},
	"pipe":  {".txt", "", appendPipe},
}

func appendJSON(b []byte, r *Record) ([]byte, error) {
	line, err := r.MarshalJSON()
	return append(append(b, line...), '\n'), err
}

func appendCSV(b []byte, r *Record) ([]byte, error) {
	for _, c := range columns {
		cell := text(c.of(r), timeLayout)
		if isFormula(cell) {
			cell = "'" + cell
		}
		if strings.ContainsAny(cell, `,;"`) {
			cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
		}
		b = append(append(b, cell...), ',')
	}
	b[len(b)-1] = '\n'
	return b, nil
}

// isFormula reports whether a spreadsheet would run a text, which a caller may have chosen.
func isFormula(s string) bool {
	return strings.IndexAny(s, "=+-@") == 0 && strings.Trim(s, "+-.0123456789") != ""
}

// VOS3000's codes.
var (
	pipeDirections = map[string]string{"caller": "0", "callee": "1"}
	pipeModes      = map[string]string{"phone": "0", "mapping": "1"}
)

// appendPipe writes 18 fields. Fields 1 to 9, 16 and 17 are where VOS3000 has them. The last one
// is the id of the call's first CDR, so an amendment is a later line with the same id.
func appendPipe(b []byte, r *Record) ([]byte, error) {
	const callerPays = 0
	for _, v := range []any{
		r.Caller, r.Callee, cmp.Or(r.Answered, r.Started), r.Ended, r.Duration.Milliseconds(), r.Reason, cmp.Or(pipeDirections[r.EndedBy], "2"),
		r.Ingress, r.Egress, r.SourceIP, r.EgressIP, r.RawCaller, r.RawCallee, r.SentCaller, r.SentCallee,
		callerPays, cmp.Or(pipeModes[r.Mode], "-1"), r.firstID(),
	} {
		b = append(append(b, strings.ReplaceAll(text(v, time.DateTime), "|", "%7C")...), '|')
	}
	b[len(b)-1] = '\n'
	return b, nil
}
