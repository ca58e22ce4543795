package api

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/trace"
)

// ring provides the SIP traces of all nodes, and simulates one node that does not respond.
type ring struct{ *trace.Store }

func (r ring) Trace(ctx context.Context, id core.CallID, q trace.Query) ([]trace.Message, error) {
	q.Prefix = view.CallID(id)
	found, err := r.Find(ctx, q)
	return found, errors.Join(err, errors.New("n3: no answer"))
}

// keep records a SIP message with the given Call-ID.
func (r ring) keep(first, callID string) {
	r.Record(trace.Message{
		At: time.Unix(1_700_000_000, 0), Transport: "udp",
		Local: netip.MustParseAddrPort("203.0.113.20:5060"), Peer: netip.MustParseAddrPort("198.51.100.7:5060"),
		Raw: []byte(first + "\r\nCall-ID: " + callID + "\r\n\r\n"),
	})
}

func TestTrace(t *testing.T) {
	w := newWorld(t)
	w.business()
	id := w.place(1, "8613800138000")
	var record calls.Call
	w.View(func(s *fsm.State) { record, _ = s.Calls.Call(id) })
	kept := w.kept
	kept.keep("INVITE sip:a@x SIP/2.0", record.SIPCallID)
	kept.keep("INVITE sip:b@x SIP/2.0", view.CallID(id)+"-leg-b")
	kept.keep("ACK sip:b@x SIP/2.0\r\nAuthorization: Digest response=\"secret\"", record.SIPCallID)
	kept.keep("OPTIONS sip:other@x SIP/2.0", "other")

	c := w.as(client.RoleOperator)
	text, err := c.Trace(t.Context(), view.CallID(id), "text")
	if got := string(text); err != nil || !strings.Contains(got, "sip:a@x") || !strings.Contains(got, "sip:b@x") || strings.Contains(got, "other") || strings.Contains(got, "secret") {
		t.Errorf("got %v\n%s", err, got)
	}
	if text, err := w.as(client.RoleAdmin).Trace(t.Context(), view.CallID(id), "text"); err != nil || strings.Contains(string(text), "secret") {
		t.Errorf("the administrator got %v\n%s", err, text)
	}
	if pcap, err := c.Trace(t.Context(), view.CallID(id), "pcap"); err != nil || len(pcap) < 24 || pcap[0] != 0xd4 {
		t.Errorf("got %v, %x", err, pcap)
	}
	for _, bad := range []struct{ id, want string }{
		{strings.Repeat("e", 32), "trace of call"},
		{"7777", "CDR 7777"},
		{"xyz", "path.id"},
	} {
		if _, err := c.Trace(t.Context(), bad.id, "ladder"); err == nil || !strings.Contains(err.Error(), bad.want) {
			t.Errorf("%s: got %v, want %q", bad.id, err, bad.want)
		}
	}
}

// After a restore, CDR numbers are higher than the internal sequence numbers. Traces are requested by CDR number, and
// an ended call is identified by its CDR number.
func TestTraceOfANewGeneration(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.View(func(s *fsm.State) {
		if err := s.BeginGeneration(2); err != nil {
			t.Fatal(err)
		}
	})
	id := w.place(1, "8613800138000")
	w.kept.keep("INVITE sip:a@x SIP/2.0", "x@y")
	ended, err := w.admin.EndCall(t.Context(), view.CallID(id))
	if err != nil || ended.CDR < 1<<40 {
		t.Fatalf("ended as cdr %d, %v", ended.CDR, err)
	}
	number := strconv.FormatUint(ended.CDR, 10)
	for _, name := range []string{number, view.CallID(id)} {
		if text, err := w.admin.Trace(t.Context(), name, "text"); err != nil || !strings.Contains(string(text), "sip:a@x") {
			t.Errorf("%s: got %v\n%s", name, err, text)
		}
	}
	_, _, err = w.admin.Call(t.Context(), view.CallID(id))
	if p := wants(t, err, http.StatusNotFound, client.CodeNotFound); !strings.HasSuffix(p.Hint, " "+number) {
		t.Errorf("hint %q does not name cdr %s", p.Hint, number)
	}
}

func TestTraceOfRegistrations(t *testing.T) {
	w := newWorld(t)
	w.kept.keep("REGISTER sip:x SIP/2.0\r\nTo: <sip:1001@x>\r\nCSeq: 1 REGISTER", "a")
	w.kept.keep("SIP/2.0 401 Unauthorized\r\nt: <sip:1001@x>;tag=1\r\nCSeq: 1 REGISTER", "a")
	w.kept.keep("REGISTER sip:x SIP/2.0\r\nTo: <sip:21001@x>\r\nCSeq: 1 REGISTER", "b")
	w.kept.keep("INVITE sip:1001@x SIP/2.0\r\nTo: <sip:1001@x>\r\nCSeq: 1 INVITE", "c")
	if _, err := w.admin.Trace(t.Context(), "register:1002", "text"); err == nil || !strings.Contains(err.Error(), "registrations of 1002") {
		t.Errorf("without messages: %v", err)
	}
	text, err := w.admin.Trace(t.Context(), "register:1001", "text")
	if err != nil || strings.Count(string(text), "Call-ID: a") != 2 || strings.Count(string(text), "Call-ID") != 2 {
		t.Errorf("%v:\n%s", err, text)
	}
}
