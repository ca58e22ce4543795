package target

import (
	"cmp"
	"strings"
	"time"

	"tandem/node/client/cdrfield"
	"tandem/node/office/tabular"
)

// format is a file format with one record per line.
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
	cells := make([]string, len(columns))
	for i, c := range columns {
		cells[i] = text(r.value(c), timeLayout)
	}
	return tabular.AppendCSV(b, cells), nil
}

// The numeric codes that VOS3000 uses for the side that ended a call, the billing method and the billing mode.
var (
	pipeDirections = map[string]string{"caller": "0", "callee": "1"}
	pipeMethods    = map[string]string{"caller": "0", "callee": "1", "external": "2"}
	pipeModes      = map[string]string{"phone": "0", "mapping": "1", "bound": "2", "card": "3"}
)

// appendPipe appends a line of 18 fields separated by "|". Fields 1 to 9, 16 and 17 are in the same positions as in
// VOS3000. The last field is the ID of the call's first CDR, so an amendment appears as a later line with the same ID.
func appendPipe(b []byte, r *Record) ([]byte, error) {
	caller, callee := r.Numbers()
	for _, v := range []any{
		caller, callee, cmp.Or(r.Answered, r.Started), r.Ended, r.Duration.Milliseconds(), r.Reason.String(), cmp.Or(pipeDirections[r.EndedBy.String()], "2"),
		r.MappingGateway, r.RoutingGateway, cdrfield.IP(r.Source), cdrfield.IP(r.DestinationAddr), r.RawCaller, r.RawCallee, r.SentCaller, r.SentCallee,
		cmp.Or(pipeMethods[r.Method()], "0"), cmp.Or(pipeModes[r.Mode.String()], "-1"), r.firstID(),
	} {
		b = append(append(b, strings.ReplaceAll(text(v, time.DateTime), "|", "%7C")...), '|')
	}
	b[len(b)-1] = '\n'
	return b, nil
}
