package target

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/fsm/cdrs"
	"tandem/node/client/cdrfield"
	"tandem/node/office/tabular"
)

// collector is a Target that sends each record as a trace, in the JSON encoding of OTLP/HTTP. The trace ID is the call
// ID, and the span IDs are derived from the record, so a record that is sent again has the same IDs.
type collector struct {
	poster
	url string
}

func newCollector(c Config) collector {
	u := *c.URL
	u.Path = cmp.Or(strings.TrimSuffix(u.Path, "/"), "/v1/traces")
	return collector{newPoster(c), u.String()}
}

// Values of OTLP's SpanKind and StatusCode.
const (
	spanInternal = 1
	spanServer   = 2
	spanClient   = 3
	statusError  = 2
)

type object = map[string]any

type span struct {
	Trace      string   `json:"traceId"`
	ID         string   `json:"spanId"`
	Parent     string   `json:"parentSpanId,omitempty"`
	Name       string   `json:"name"`
	Kind       int      `json:"kind"`
	Start      int64    `json:"startTimeUnixNano,string"`
	End        int64    `json:"endTimeUnixNano,string"`
	Attributes []object `json:"attributes,omitempty"`
	Status     object   `json:"status,omitempty"`
}

func (c collector) Write(ctx context.Context, b Batch) error {
	if len(b.Records) == 0 {
		return nil
	}
	var spans []*span
	for i := range b.Records {
		spans = append(spans, spansOf(&b.Records[i])...)
	}
	body, err := json.Marshal(object{"resourceSpans": []object{{
		"resource":   object{"attributes": []object{keyValue("service.name", "tandem")}},
		"scopeSpans": []object{{"scope": object{"name": "tandem"}, "spans": spans}},
	}}})
	if err != nil {
		return err
	}
	answer, err := c.post(ctx, c.url, "application/json", body)
	if count := rejectedSpans.FindStringSubmatch(answer); err == nil && count != nil {
		n, _ := strconv.Atoi(count[1]) // the pattern limits the digits
		return Dropped(min(n, len(b.Records)))
	}
	return err
}

// rejectedSpans finds the count of a partial success. It is a pattern, because a long message can truncate the JSON.
var rejectedSpans = regexp.MustCompile(`"rejected_?[sS]pans"\s*:\s*"?([1-9]\d{0,8})`)

// spansOf returns the OpenTelemetry spans of a call. The root span covers the whole call. It has one child span for
// each INVITE to a gateway and one for the talk time.
func spansOf(r *Record) (spans []*span) {
	add := func(name string, kind int, from, to time.Time) *span {
		s := &span{
			Trace: r.traceID(), ID: fmt.Sprintf("%013x%03x", r.id(), len(spans)), Name: name, Kind: kind,
			Start: from.UnixNano(), End: max(from.UnixNano(), to.UnixNano()),
		}
		if len(spans) > 0 {
			s.Parent = spans[0].ID
		}
		spans = append(spans, s)
		return s
	}
	started, ended := r.Started.Std(), r.Ended.Std()
	call := add("call", spanServer, started, ended)
	for _, c := range columns {
		switch c.Name {
		case "id", "account", "mapping_gateway", "routing_gateway", "caller", "callee", "area", "pdd_ms", "reason", "sip_status", "q850", "sip_call_id_a", "node":
			call.Attributes = append(call.Attributes, keyValue("tandem."+c.Name, r.value(c)))
		}
	}
	if r.Failed {
		call.Status = object{"code": statusError, "message": tabular.Clean(cmp.Or(r.Detail, r.Reason.String()))}
	}
	sent := slices.DeleteFunc(slices.Clone(r.Attempts), func(a cdrs.Attempt) bool { return a.Skipped != "" })
	for i, a := range sent {
		end, last := cmp.Or(r.Answered, r.Ended).Std(), i == len(sent)-1
		if !last {
			end = started.Add(sent[i+1].Start)
		}
		s := add("INVITE "+a.Gateway, spanClient, started.Add(a.Start), end)
		s.Attributes = []object{keyValue("server.address", cdrfield.IP(a.Address)), keyValue("tandem.sip_status", a.Status), keyValue("tandem.pdd_ms", a.PDD.Milliseconds())}
		if a.Status/100 != 2 && (!last || r.Failed) {
			s.Status = object{"code": statusError}
		}
	}
	if r.Answered != 0 {
		add("talk", spanInternal, r.Answered.Std(), ended)
	}
	return spans
}

func keyValue(key string, value any) object {
	kind := "intValue"
	if _, ok := value.(string); ok {
		kind = "stringValue"
	}
	return object{"key": key, "value": object{kind: text(value, timeLayout)}}
}
