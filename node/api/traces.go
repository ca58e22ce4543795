package api

import (
	"bytes"
	"context"
	"encoding/hex"
	"io"
	"net/http"
	"strconv"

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
		"Show the SIP messages of a call, both legs", client.RoleOperator, client.RoleBilling, client.RoleRouting))
	op.Description = "The newest messages are kept in memory on each node; those of nodes that do not answer, or that were restarted, are missing. Answers to challenges and SRTP keys are blacked out for all but the administrator."
	content := map[string]*huma.MediaType{}
	for _, f := range traceForms() {
		content[f.kind] = &huma.MediaType{Schema: &huma.Schema{Type: huma.TypeString, Format: f.format}}
	}
	op.Responses["200"] = &huma.Response{Description: "The messages in the form that was asked for", Content: content}
	openapi.Register(api, op, s.trace)
}

type getTrace struct {
	ID   string `path:"id" pattern:"^([0-9a-f]{32}|[0-9]{1,19})$" patternDescription:"a call's id or a cdr's number"`
	Form string `query:"form" enum:"ladder,text,json,pcap" default:"ladder"`
	Reading
}

// traceForm is a way to show messages.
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

// trace collects the messages of a call, live or ended.
func (s callsAPI) trace(ctx context.Context, in *getTrace) (*traceAnswer, error) {
	id, callIDs, err := s.legs(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	var messages []trace.Message
	if s.cfg.Traces != nil {
		if messages, err = s.cfg.Traces.Trace(ctx, id, callIDs); err != nil {
			s.cfg.Logger.Warn("trace is not complete", "call", in.ID, "err", err)
		}
	}
	if len(messages) == 0 {
		return nil, problem.NotFound("messages of call %s", in.ID).WithHint("they are kept for some minutes, in memory: trace a call while it is live or just after")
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

// legs finds what the messages of a call are known by: its id, from which the names
// of the legs towards gateways follow, and the caller's Call-ID in its record or CDR.
func (s callsAPI) legs(ctx context.Context, text string) (id core.CallID, callIDs []string, err error) {
	if len(text) < hex.EncodedLen(len(id)) {
		number, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return id, nil, problem.BadField("path.id", text, "is neither a call's id nor a cdr's number")
		}
		return s.legsEnded(ctx, number)
	}
	_, _ = hex.Decode(id[:], []byte(text)) // the schema has checked it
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
