package api

import (
	"bytes"
	"context"
	"encoding/hex"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/client"
	"tandem/node/data/trace"
)

func (s callsAPI) addTraces(api huma.API) {
	op := openapi.Tagged("calls", openapi.Operation(api, http.MethodGet, "/traces/{id}", "trace-call",
		"Show the SIP and H.323 messages of a call, both legs", client.RoleOperator, client.RoleBilling, client.RoleRouting))
	op.Description = "Each node keeps its most recent SIP messages in memory. " +
		"Messages are missing if their node is unreachable or has restarted. " +
		"Digest responses and SRTP keys are hidden from all roles except admin."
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
func (s callsAPI) trace(ctx context.Context, in *getTrace) (*traceAnswer, error) {
	var id core.CallID
	var q trace.Query
	var err error
	if user, ok := strings.CutPrefix(in.ID, "register:"); ok {
		q.Registrant = user
	} else if id, q.CallIDs, err = s.legs(ctx, in.ID); err != nil {
		return nil, err
	}
	var messages []trace.Message
	if s.cfg.Traces != nil {
		if messages, err = s.cfg.Traces.Trace(ctx, id, q); err != nil {
			s.cfg.Logger.Warn("trace is incomplete", "call", in.ID, "err", err)
		}
	}
	if len(messages) == 0 && q.Registrant != "" {
		return nil, problem.NotFound("SIP trace of the registrations of %s", q.Registrant).
			WithHint("SIP messages are kept in memory for a few minutes only: make the phone register again, then repeat the trace")
	}
	if len(messages) == 0 {
		return nil, problem.NotFound("trace of call %s", in.ID).WithHint("messages are kept in memory for a few " +
			"minutes only, and not at all for an unknown source or a connection that could not be opened")
	}
	if asking(ctx).token.Role != client.RoleAdmin {
		messages = trace.Veil(messages)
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

// legs returns the identifiers needed to find a call's SIP messages: our call ID, from which the Call-IDs of outbound
// legs are derived, and the caller's Call-ID from the live call or its CDR.
func (s callsAPI) legs(ctx context.Context, text string) (id core.CallID, callIDs []string, err error) {
	if len(text) < hex.EncodedLen(len(id)) {
		number, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return id, nil, problem.BadField("path.id", text, "is neither a call id nor a CDR number")
		}
		return s.legsEnded(ctx, number)
	}
	_, _ = hex.Decode(id[:], []byte(text)) // the schema has already validated the ID
	var live calls.Call
	var isLive bool
	var number uint64
	s.cfg.State.View(func(st *fsm.State) {
		if live, isLive = st.Calls.Call(id); !isLive {
			seq, _ := st.Calls.Ended(id)
			number = st.Serials().CDR(seq)
		}
	})
	if number != 0 {
		return s.legsEnded(ctx, number)
	}
	return id, []string{live.SIPCallID}, nil
}

func (s callsAPI) legsEnded(ctx context.Context, number uint64) (id core.CallID, callIDs []string, err error) {
	r, _, err := s.numbered(ctx, number)
	if err != nil {
		return id, nil, err
	}
	return r.Call, []string{r.SIPCallIDA}, nil
}
