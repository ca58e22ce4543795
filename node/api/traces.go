package api

import (
	"bytes"
	"context"
	"encoding/hex"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/privacy"
	"tandem/node/client"
	"tandem/node/data/trace"
)

func (s *server) addTraces(api huma.API) {
	op := openapi.Tagged("calls", openapi.Operation(api, http.MethodGet, "/traces/{id}", "trace-call",
		"Show the SIP and H.323 messages of a call, both legs", client.RoleOperator, client.RoleBilling, client.RoleRouting))
	op.Description = "Each node stores the messages of its calls, within the parameters TRACE_DAYS_KEPT and TRACE_DISK_LIMIT. " +
		"Messages are missing if their node is unreachable. Credentials, SRTP keys and DTMF digits are masked."
	content := map[string]*huma.MediaType{}
	for _, f := range traceForms() {
		content[f.kind] = &huma.MediaType{Schema: &huma.Schema{Type: huma.TypeString, Format: f.format}}
	}
	op.Responses["200"] = &huma.Response{Description: "The messages in the requested format", Content: content}
	openapi.Register(api, op, s.trace)
}

type getTrace struct {
	ID   string `path:"id" pattern:"^([0-9a-f]{32}|[0-9]{1,19}|register:[!-~]{1,64})$" patternDescription:"a call's id or a cdr's number, or register:USER for the registrations of a user"`
	Form string `query:"form" enum:"ladder,text,json,pcap" default:"ladder"`
	Reading
}

// traceForm is an output format for SIP traces.
type traceForm struct {
	name, kind, format string
	write              func(io.Writer, []trace.Message) error
}

func traceForms() []traceForm {
	return []traceForm{
		{"ladder", "text/plain", "", trace.Ladder},
		{"text", "text/plain", "", trace.Text},
		{"json", "application/json", "", trace.JSON},
		{"pcap", "application/vnd.tcpdump.pcap", "binary", trace.PCAP},
	}
}

type traceAnswer struct {
	Type    string `header:"Content-Type"`
	Partial bool   `header:"X-Tandem-Partial"`
	Body    []byte
}

// trace collects the SIP messages of a live or ended call.
func (s *server) trace(ctx context.Context, in *getTrace) (*traceAnswer, error) {
	var r calls.CDR
	var q trace.Query
	var err error
	if user, ok := strings.CutPrefix(in.ID, "register:"); ok {
		q.Registrant = user
	} else if r, err = s.recordOf(ctx, "path.id", in.ID); err != nil {
		return nil, err
	}
	messages, err := s.messagesOf(ctx, &r, q)
	if err != nil {
		s.cfg.Logger.Warn("trace is incomplete", "call", in.ID, "err", err)
	}
	if len(messages) == 0 && q.Registrant != "" {
		return nil, problem.NotFound("SIP trace of the registrations of %s", q.Registrant).
			WithHint("registrations are kept in memory for a few minutes only: make the phone register again, then repeat the trace")
	}
	if len(messages) == 0 {
		return nil, problem.NotFound("trace of call %s", in.ID).WithHint("messages are kept within TRACE_DAYS_KEPT " +
			"and TRACE_DISK_LIMIT, and not at all for an unknown source or a connection that could not be opened")
	}
	if requesterFrom(ctx).token.HideNumbers {
		trace.Outline(messages, privacy.Text)
	}
	out := &traceAnswer{Partial: err != nil}
	var body bytes.Buffer
	for _, f := range traceForms() {
		if f.name == in.Form {
			out.Type = f.kind
			if err := f.write(&body, messages); err != nil {
				return nil, err
			}
		}
	}
	out.Body = body.Bytes()
	return out, nil
}

// traceMargin is how long before the start and after the end of a call its messages are expected.
const traceMargin = 10 * time.Minute

// messagesOf returns the messages of a call, and any other messages that q selects. An error means that messages may
// be missing. It searches the time of the call first, which is faster and ignores other calls with the same Call-ID.
// It then searches all times, because the time in a CDR can differ from the hosts' clocks.
func (s *server) messagesOf(ctx context.Context, r *calls.CDR, q trace.Query) ([]trace.Message, error) {
	if s.cfg.Traces == nil {
		return nil, nil
	}
	q.CallIDs = []string{r.SIPCallIDA} // the Call-IDs of our own legs are derived from the call's ID
	if r.Started != 0 {
		during := q
		during.From = r.Started.Add(-traceMargin).Std().Unix()
		if r.Ended != 0 {
			during.To = r.Ended.Add(traceMargin).Std().Unix()
		}
		if messages, err := s.cfg.Traces.Trace(ctx, r.Call, during); len(messages) > 0 {
			return messages, err
		}
	}
	return s.cfg.Traces.Trace(ctx, r.Call, q)
}

// recordOf returns the CDR of a call that is given by its ID or its CDR number. For a live call, only the identifiers,
// the start, the mapping gateway and the numbers as received are set. The argument field names the input in an error.
func (s *server) recordOf(ctx context.Context, field, text string) (r calls.CDR, err error) {
	var number uint64
	if len(text) < hex.EncodedLen(len(r.Call)) {
		if number, err = strconv.ParseUint(text, 10, 64); err != nil {
			return r, problem.BadField(field, text, "is neither a call id nor a CDR number")
		}
	} else {
		_, _ = hex.Decode(r.Call[:], []byte(text)) // the schema has already validated the ID
		s.cfg.State.View(func(st *fsm.State) {
			live, isLive := st.Calls.Call(r.Call)
			r.SIPCallIDA, r.MappingGateway, r.RawCaller, r.RawCallee = live.SIPCallID, live.MappingGateway, live.RawCaller, live.RawCallee
			r.Started = live.Started
			if !isLive {
				seq, _ := st.Calls.Ended(r.Call)
				number = st.Serials().CDR(seq)
			}
		})
		if number == 0 {
			return r, nil
		}
	}
	r, _, err = s.numbered(ctx, number)
	return r, err
}
