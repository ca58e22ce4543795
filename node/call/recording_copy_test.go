package call

import (
	"bytes"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm/directory"
	"tandem/media/sdp"
	"tandem/node/call/sipbody"
	"tandem/node/call/stream/streamtest"
	"tandem/sip"
	"tandem/sip/siptest"
)

const recorderAddr = "10.2.0.9:5060"

// recorder is a SIPREC server.
type recorder struct {
	*sip.Endpoint
	m *matrixCall

	mu       sync.Mutex
	status   int           // of its responses to INVITE and OPTIONS
	delay    time.Duration // of its final response to an INVITE
	deaf     bool          // it answers an INVITE although it has been cancelled
	invites  int
	sessions []*recorderSession
}

type recorderSession struct {
	invite   *sip.Request
	dialog   sip.Dialog
	answer   string
	metadata []byte
	media    [2]*siptest.Media
	began    time.Time
	ended    bool
}

func (m *matrixCall) newRecorder() *recorder {
	r := &recorder{m: m, status: 200}
	conn, err := m.net.listen(netipAddr(recorderAddr))
	m.check(err)
	r.Endpoint, err = sip.New(sip.Config{Packet: conn, Handler: r, Shards: 1, Supported: []string{"siprec"}})
	m.check(err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { m.noError(r.Run(ctx)) })
	m.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return r
}

func (r *recorder) Canceled(*sip.ServerTx, *sip.Request) {}
func (r *recorder) AckTimeout(*sip.ServerTx)             { r.m.t.Error("the recorder got no ACK") }
func (r *recorder) UnmatchedResponse(*sip.Response)      {}

func (r *recorder) Request(req *sip.Request, tx *sip.ServerTx) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if req.Method == sip.INVITE {
		r.invites++
	}
	if req.Method != sip.INVITE || r.delay == 0 {
		r.respond(req, tx)
		return
	}
	r.m.noError(tx.Respond(req.Response(180, "srs")))
	time.AfterFunc(r.delay, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if tx.Cancellation() != nil && !r.deaf {
			r.m.noError(tx.Respond(req.Response(487, "srs")))
		} else {
			r.respond(req, tx)
		}
	})
}

// respond sends the final response to a request. The caller holds r.mu.
func (r *recorder) respond(req *sip.Request, tx *sip.ServerTx) {
	res := req.Response(r.status, "srs")
	switch {
	case tx == nil:
		return
	case req.Method == sip.INVITE && r.status == 200:
		res.Headers.Add("Contact", "<"+r.Contact("srs", sip.UDP)+">;+sip.srs")
		res.SetBody(sipbody.SDP, []byte(r.accept(req).answer))
	case req.Method == sip.BYE:
		for _, s := range r.sessions {
			s.ended = s.ended || s.invite.CallID == req.CallID
		}
	}
	r.m.noError(tx.Respond(res))
}

// accept reads an INVITE, and opens the two streams. The first gets PCMA, and the second PCMU.
func (r *recorder) accept(req *sip.Request) *recorderSession {
	s, ip := &recorderSession{invite: req, began: time.Now()}, netipAddr(recorderAddr).Addr()
	_, params, err := mime.ParseMediaType(req.Headers.Get("Content-Type"))
	r.m.noError(err)
	parts, bodies := multipart.NewReader(bytes.NewReader(req.Body), params["boundary"]), map[string][]byte{}
	for part, err := parts.NextPart(); err == nil; part, err = parts.NextPart() {
		bodies[part.Header.Get("Content-Type")+part.Header.Get("Content-Disposition")], _ = io.ReadAll(part) // the checks below fail
	}
	s.metadata = bodies["application/rs-metadata+xml"+"recording-session"]
	offer, err := sdp.Parse(bodies[sipbody.SDP])
	r.m.noError(err)
	state := req.Invite("srs")
	s.dialog, err = state.Dialog(r.Contact("srs", sip.UDP))
	r.m.noError(err)
	s.answer = fmt.Sprintf("v=0\r\no=- 1 1 IN IP4 %[1]s\r\ns=-\r\nc=IN IP4 %[1]s\r\nt=0 0\r\n", ip)
	for i, offered := range offer.Media {
		format := []siptest.Format{{Type: 8, Name: "PCMA", Clock: 8000}, {Type: 0, Name: "PCMU", Clock: 8000}}[i]
		if label := fmt.Sprint("a=label:", i+1); offered.Direction != sdp.SendOnly || !bytes.Contains(bodies[sipbody.SDP], []byte(label)) {
			r.m.t.Errorf("stream %d is not sendonly, or lacks %s", i, label)
		}
		at := netip.AddrPortFrom(ip, uint16(40000+4*len(r.sessions)+2*i))
		s.media[i] = r.m.newMedia(at, 300, func() siptest.Stream {
			return siptest.Stream{Remote: offered.RTP, Paused: true, Receive: []siptest.Format{format}}
		})
		s.answer += fmt.Sprintf("m=audio %d RTP/AVP %d\r\na=recvonly\r\n", at.Port(), format.Type)
	}
	r.sessions = append(r.sessions, s)
	return s
}

// open returns the sessions that have got no BYE.
func (r *recorder) open() []*recorderSession {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.sessions), func(s *recorderSession) bool { return s.ended })
}

func (r *recorder) respondWith(status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status = status
}

// ask sends a request in a session, and returns the response.
func (r *recorder) ask(s *recorderSession, method sip.Method, body string) *sip.Response {
	req, responses := s.dialog.Request(method), make(chan *sip.Response, 1)
	if body != "" {
		req.SetBody(sipbody.SDP, []byte(body))
	}
	_, err := r.Endpoint.Request(req, sip.Options{}, func(res *sip.Response, _ error) { responses <- res })
	r.m.check(err)
	return <-responses
}

func inCell(t *testing.T, cell string, test func(*matrixCall)) {
	synctest.Test(t, func(t *testing.T) { test(newMatrixCall(t, strings.Fields(cell))) })
}

func TestRecorderGetsMetadata(t *testing.T) {
	inCell(t, "direct siprec takeover", func(m *matrixCall) {
		m.join()
		first := m.recorder.open()[0]
		if h := first.invite.Headers; !h.HasTag("Require", "siprec") || !strings.HasSuffix(h.Get("Contact"), ";+sip.src") {
			t.Errorf("the INVITE has the headers %v", h)
		}
		var got struct {
			XMLName xml.Name `xml:"urn:ietf:params:xml:ns:recording:1 recording"`
			Parties []struct {
				ID   string `xml:"participant_id,attr"`
				Name struct {
					Address string `xml:"aor,attr"`
				} `xml:"nameID"`
			} `xml:"participant"`
			Streams []struct {
				ID    string `xml:"stream_id,attr"`
				Label string `xml:"label"`
			} `xml:"stream"`
			Senders []struct {
				Party  string `xml:"participant_id,attr"`
				Stream string `xml:"send"`
			} `xml:"participantstreamassoc"`
		}
		m.check(xml.Unmarshal(first.metadata, &got))
		since := m.listen()
		for i, p := range []*matrixParty{m.a, m.b} {
			if got.Senders[i].Party != got.Parties[i].ID || got.Senders[i].Stream != got.Streams[i].ID || got.Streams[i].Label != fmt.Sprint(i+1) ||
				first.media[i].Heard(p.tone, since) < audioWindow/2 {
				t.Errorf("stream %d does not belong to party %s: %+v", i+1, p.name, got)
			}
		}
		contains(t, got.Parties[1].Name.Address, "sip:"+numberB+"@")
		m.takeOver(m.converse)
		if open := m.recorder.open(); !bytes.Equal(open[len(open)-1].metadata, first.metadata) {
			t.Errorf("the metadata has changed from\n%s\nto\n%s", first.metadata, open[len(open)-1].metadata)
		}
	})
}

func TestRecorderControlsItsSession(t *testing.T) {
	inCell(t, "direct siprec", func(m *matrixCall) {
		m.join()
		s := m.recorder.open()[0]
		res := m.recorder.ask(s, sip.UPDATE, strings.ReplaceAll(s.answer, "recvonly", "inactive"))
		if heard := s.media[0].Heard(m.a.tone, m.listen()); res.Status != 200 || bytes.Count(res.Body, []byte("a=inactive")) != 2 || heard != 0 {
			t.Errorf("a paused recorder hears %s after status %d with\n%s", heard, res.Status, res.Body)
		}
		for body, want := range map[string]int{s.answer: 200, "v=0\r\n": 488} {
			if res := m.recorder.ask(s, sip.UPDATE, body); res.Status != want {
				t.Errorf("status %d, want %d", res.Status, want)
			}
		}
		m.converse()
		if res := m.recorder.ask(s, sip.BYE, ""); res.Status != 200 {
			t.Errorf("the BYE got %d", res.Status)
		}
		pause(2 * time.Second)
		if m.hears(m.a, m.b, m.listen()); len(m.recorder.open()) != 1 || m.node.relay.Totals().Sessions != 1 {
			t.Error("the copy continues after the recorder's BYE")
		}
	})
}

func TestFailingReceiverLeavesTheCallAlone(t *testing.T) {
	for _, kind := range []string{"copied", "siprec"} {
		t.Run(kind, func(t *testing.T) {
			inCell(t, "direct "+kind, func(m *matrixCall) {
				m.join()
				if kind == "siprec" {
					m.recorder.respondWith(481)
				} else {
					m.receiver.Last().Freeze()
					m.receiver.SetMode(streamtest.Refuses)
				}
				pause(11 * time.Second)
				since := m.listen()
				m.hears(m.a, m.b, since)
				m.hears(m.b, m.a, since)
				if m.stat(AudioFailures) < 2 {
					t.Errorf("%d failures were counted", m.stat(AudioFailures))
				}
				if kind == "siprec" {
					m.recorder.respondWith(200)
				} else {
					m.receiver.SetMode(streamtest.Accepts)
				}
				m.restarted = time.Now()
				pause(7 * time.Second)
				m.converse()
			})
		})
	}
}

// TestRecorderGetsNothingAfterTheCall ends a call in each state of its recording session.
func TestRecorderGetsNothingAfterTheCall(t *testing.T) {
	for name, c := range map[string]struct {
		status   int
		delay    time.Duration
		deaf     bool
		takeover bool
		sessions int
	}{
		"recording":           {status: 200, sessions: 1},
		"between attempts":    {status: 503},
		"ringing":             {status: 200, delay: time.Second},
		"answer meets CANCEL": {status: 200, delay: time.Second, deaf: true, sessions: 1},
		"after a takeover":    {status: 503, takeover: true},
	} {
		t.Run(name, func(t *testing.T) {
			inCell(t, "direct siprec", func(m *matrixCall) {
				r := m.recorder
				r.mu.Lock()
				r.status, r.delay, r.deaf = c.status, c.delay, c.deaf
				r.mu.Unlock()
				if m.join(); c.takeover {
					m.node.stop()
					m.startAt(nodeAddr, m.configure)
					m.adoptAll()
					pause(recorderDelay / 2)
				}
				m.a.HangUp()
				m.wantCDRs("gw1 normal caller")
				r.respondWith(200)
				ended := time.Now()
				if pause(100 * time.Millisecond); m.node.relay.Totals().Sessions > 0 {
					t.Error("the copy keeps its media ports")
				}
				pause(time.Minute)
				if open := r.open(); len(open) > 0 || len(r.sessions) != c.sessions || r.invites != 1 {
					t.Errorf("%d INVITEs have begun %d sessions, of which %d are open", r.invites, len(r.sessions), len(open))
				}
				for _, s := range r.sessions {
					if heard := s.media[0].Heard(m.a.tone, ended); heard > 0 {
						t.Errorf("the recorder hears %s after the call", heard)
					}
				}
			})
		})
	}
}

func TestEncryptedCallIsNotCopiedInTheClear(t *testing.T) {
	for _, cell := range []string{"direct a-srtp", "direct b-srtp", "menu a-srtp"} {
		t.Run(cell, func(t *testing.T) {
			inCell(t, cell, func(m *matrixCall) {
				m.recorder = m.newRecorder()
				m.copyCalls(recorderGateway(directory.Stream{}))
				m.join()
				m.converse()
				for _, s := range m.recorder.sessions {
					if heard := s.media[0].Heard(m.a.tone, time.Time{}) + s.media[1].Heard(m.b.tone, time.Time{}); heard > 0 {
						t.Errorf("the recorder has heard %s", heard)
					}
				}
				if m.stat(CopiesWithheld) == 0 || len(m.recorder.open()) > 0 {
					t.Errorf("%d copies were withheld, and %d are open", m.stat(CopiesWithheld), len(m.recorder.open()))
				}
			})
		})
	}
}

func TestCopyIsAnnounced(t *testing.T) {
	inCell(t, "direct copied notices", func(m *matrixCall) {
		m.set("RECORDING_ANNOUNCEMENT", "caller")
		m.join()
		pause(time.Second)
		if a, b := m.a.media.Heard(m.a.notice, time.Time{}), m.b.media.Heard(m.b.notice, time.Time{}); a < noticeLength/2 || b > 0 || len(m.taps) > 0 {
			t.Errorf("the parties have heard the announcement for %s and %s, and %d recordings exist", a, b, len(m.taps))
		}
	})
}
