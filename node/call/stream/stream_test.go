package stream

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"tandem/media/codec"
	"tandem/media/record"
	"tandem/node/call/stream/streamtest"
	"tandem/node/host/outbound"
	"tandem/node/notify/webhook"
	"tandem/sip/siptest"
)

const (
	testURL    = "ws://127.0.0.1:1/media?token=hidden"
	testSecret = "key"
	packet     = 20 * time.Millisecond
)

// rig is a started stream and its server.
type rig struct {
	*Stream
	t      *testing.T
	server *streamtest.Server

	mu     sync.Mutex
	events []Event
}

func inRig(t *testing.T, agent bool, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, server: &streamtest.Server{}}
		defer r.server.Close()
		r.Stream = New(Config{
			URL: testURL, Secret: testSecret, ID: "MZ1", Agent: agent, Timeout: time.Second, Dial: r.server.Dial,
			Logger: slog.New(slog.DiscardHandler), Notify: func(ev Event) {
				r.mu.Lock()
				defer r.mu.Unlock()
				r.events = append(r.events, ev)
			},
		})
		r.Start(Start{Call: "c0ffee", Account: "acme", From: `49"30`, To: "4420", Answered: time.Now(), Epoch: 1})
		var running sync.WaitGroup
		defer running.Wait()
		defer r.Close()
		running.Go(func() { r.Run(t.Context()) })
		synctest.Wait()
		test(r)
	})
}

func pause(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) send(messages ...any) {
	r.server.Last().Send(messages...)
	synctest.Wait()
}

// listen plays the agent's audio for a number of packets, and returns how many of them had a tone.
func (r *rig) listen(packets, hz int) (heard int) {
	pcm := make([]int16, 160)
	for range packets {
		if r.Speak(pcm); siptest.IsTone(pcm, hz) {
			heard++
		}
		pause(packet)
	}
	return heard
}

func (r *rig) wantMarks(want ...string) {
	r.t.Helper()
	var got []string
	for _, m := range r.server.Last().Messages("mark") {
		got = append(got, m.Mark.Name)
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("marks %q, want %q", got, want)
	}
}

func (r *rig) last() Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.events[len(r.events)-1]
}

func TestMessagesOfACall(t *testing.T) {
	inRig(t, true, func(r *rig) {
		tone := codec.PCMA.NewEncoder(codec.NarrowRate, packet).Encode(nil, siptest.Tone(800, packet))
		for i := range uint32(3) {
			r.Add(time.Now(), record.Frame{Codec: codec.PCMA, Timestamp: 160 * i, Payload: tone})
			r.Add(time.Now(), record.Frame{Channel: 1, Codec: codec.PCMA, Timestamp: 160 * i, Payload: tone}) // the agent's own voice
			pause(packet)
		}
		r.Press('#')
		synctest.Wait()
		r.Close()
		synctest.Wait()
		c := r.server.Last()
		var events []string
		for i, m := range c.Messages("") {
			if events = append(events, m.Event); m.SequenceNumber != i || i > 0 && m.StreamSid != "MZ1" {
				t.Errorf("message %d is %+v", i, m)
			}
		}
		if got := strings.Join(events, " "); got != "connected start media media media dtmf stop" || c.Status() != ws.StatusNormalClosure {
			t.Fatalf("messages: %s, then status %d", got, c.Status())
		}
		start := c.Messages("start")[0].Start
		if start.CallSid != "c0ffee" || start.AccountSid != "acme" || start.StreamSid != "MZ1" || !slices.Equal(start.Tracks, []string{"inbound"}) ||
			start.MediaFormat.Encoding != "audio/x-mulaw" || start.MediaFormat.SampleRate != 8000 || start.MediaFormat.Channels != 1 ||
			start.CustomParameters["from"] != `49"30` || start.CustomParameters["resumed"] != "false" {
			t.Errorf("start: %+v", start)
		}
		began := c.Messages("start")[0].At
		for i, m := range c.Messages("media") {
			if m.Media.Chunk != i+1 || m.Media.Timestamp != 20*i || m.Media.Track != "inbound" || !siptest.IsTone(m.PCM(), 800) || m.At.Sub(began) != time.Duration(i)*packet {
				t.Errorf("audio %d arrives after %s as %+v", i, m.At.Sub(began), m.Media)
			}
		}
		if key := c.Messages("dtmf")[0].DTMF; key.Digit != "#" || key.Track != "inbound_track" {
			t.Errorf("key: %+v", key)
		}
	})
}

func TestSignatures(t *testing.T) {
	inRig(t, true, func(r *rig) {
		h := r.server.Last().Header
		if err := webhook.Verify(testSecret, h, []byte(testURL), time.Now()); err != nil || h.Get(webhook.HeaderID) != "MZ1" {
			t.Errorf("%v in %v", err, h)
		}
		mac := hmac.New(sha1.New, []byte(testSecret))
		mac.Write([]byte(testURL))
		if got, want := h.Get("X-Twilio-Signature"), base64.StdEncoding.EncodeToString(mac.Sum(nil)); got != want {
			t.Errorf("X-Twilio-Signature is %q, want %q", got, want)
		}
	})
}

func TestMarksAndClear(t *testing.T) {
	inRig(t, true, func(r *rig) {
		r.send(streamtest.Mark("idle"), streamtest.Audio(siptest.Tone(800, 10*packet)), streamtest.Mark("first"),
			streamtest.Audio(siptest.Tone(800, time.Minute)), streamtest.Mark("second"))
		pause(period)
		r.listen(9, 800)
		r.wantMarks("idle")
		if heard := r.listen(5, 800); heard != 5 {
			t.Errorf("%d of 5 packets have the tone", heard)
		}
		r.wantMarks("idle", "first")
		r.send(streamtest.Clear())
		r.wantMarks("idle", "first", "second")
		if heard := r.listen(5, 800); heard != 0 {
			t.Errorf("%d packets have the tone after the message clear", heard)
		}
		r.send(streamtest.Audio(siptest.Tone(550, packet*3/2)), streamtest.Mark("odd"))
		r.listen(3, 550)
		r.wantMarks("idle", "first", "second", "odd")
	})
}

func TestWaitingAudioIsBounded(t *testing.T) {
	inRig(t, true, func(r *rig) {
		minute := streamtest.Audio(siptest.Tone(800, time.Minute))
		r.send(minute, minute, minute)
		pause(time.Second)
		if r.playout.audio.Len() != maxAudio || r.last().Kind != Overflowed {
			t.Errorf("%d samples wait, and the last event is %v", r.playout.audio.Len(), r.last())
		}
		r.send(streamtest.Clear())
		if heard := r.listen(1, 800); heard != 0 {
			t.Error("the message clear has no effect on a full queue")
		}
	})
}

func TestOddFrames(t *testing.T) {
	inRig(t, true, func(r *rig) {
		c := r.server.Last()
		for _, f := range []ws.Frame{
			ws.NewTextFrame([]byte(`{"event":`)), ws.NewTextFrame([]byte(`{"event":"other"}`)), ws.NewTextFrame(nil),
			ws.NewBinaryFrame([]byte(`{"event":"mark","mark":{"name":"binary"}}`)),
			ws.NewFrame(ws.OpText, false, []byte(`{"event":"mark",`)), ws.NewPingFrame([]byte("?")),
			ws.NewFrame(ws.OpContinuation, true, []byte(`"mark":{"name":"parts"}}`)),
		} {
			c.SendFrame(f)
		}
		pause(packet)
		if r.wantMarks("parts"); len(c.Messages("pong")) != 1 {
			t.Error("the ping got no pong")
		}
		c.SendFrame(ws.NewTextFrame(make([]byte, maxMessage+1)))
		pause(packet)
		if c.Status() != ws.StatusMessageTooBig {
			t.Errorf("a huge message ends the connection with status %d", c.Status())
		}
	})
}

func TestLostAgent(t *testing.T) {
	for name, lose := range map[string]func(*streamtest.Conn){
		"crash":   (*streamtest.Conn).Drop,
		"freeze":  (*streamtest.Conn).Freeze,
		"restart": func(c *streamtest.Conn) { c.SendFrame(ws.NewCloseFrame(ws.NewCloseFrameBody(ws.StatusGoingAway, ""))) },
	} {
		t.Run(name, func(t *testing.T) {
			inRig(t, true, func(r *rig) {
				pause(3 * time.Second)
				lose(r.server.Last())
				pause(silentFor + 2*time.Second)
				start := r.server.Last().Messages("start")
				if len(r.server.Conns()) != 2 || start[0].StreamSid != "MZ1" || start[0].Start.CustomParameters["resumed"] != "true" {
					t.Fatalf("%d connections, the last with %+v", len(r.server.Conns()), start)
				}
				r.server.SetMode(streamtest.Refuses)
				lose(r.server.Last())
				lost := time.Now()
				pause(Patience + 2*time.Second)
				if ev := r.last(); ev.Kind != Failed || ev.Since.After(lost) || lost.Sub(ev.Since) > pingEvery+time.Second || strings.Contains(ev.Err.Error(), "hidden") {
					t.Errorf("the agent was lost at %s, and the last event is %v", lost, ev)
				}
			})
		})
	}
}

// A proxy in front of a dead agent may accept each new connection.
func TestAgentThatAcceptsButIsSilent(t *testing.T) {
	inRig(t, true, func(r *rig) {
		pause(3 * time.Second)
		lost := time.Now()
		r.server.SetMode(streamtest.Stalls)
		r.server.Last().Freeze()
		pause(2 * (silentFor + Patience))
		if ev := r.last(); ev.Kind != Failed || ev.Since.After(lost) {
			t.Errorf("the agent was lost at %s, and the last event is %v", lost, ev)
		}
	})
}

// An agent's library may serve each new connection until its queue is full.
func TestAgentThatHangsSoonAfterEachStart(t *testing.T) {
	inRig(t, true, func(r *rig) {
		pause(3 * time.Second)
		for range 8 * (silentFor + Patience) / steadyAfter {
			r.server.Last().Freeze()
			pause(steadyAfter / 2)
		}
		if ev := r.last(); ev.Kind != Failed {
			t.Errorf("the last event is %v", ev)
		}
	})
}

// A receiver that restarts may close its connections in the normal way.
func TestCopyContinuesAfterAHangUp(t *testing.T) {
	inRig(t, false, func(r *rig) {
		pause(3 * time.Second)
		r.server.Last().HangUp()
		pause(time.Second)
		if n := len(r.server.Conns()); n != 2 || len(r.server.Last().Messages("media")) == 0 {
			t.Errorf("%d connections, and the last event is %v", n, r.last())
		}
	})
}

func TestCopyKeepsTrying(t *testing.T) {
	inRig(t, false, func(r *rig) {
		r.server.SetMode(streamtest.Forbids)
		r.server.Last().Drop()
		pause(time.Minute)
		if ev := r.last(); ev.Kind != Interrupted || !strings.Contains(ev.Err.Error(), "403") || len(r.server.Conns()) > 20 {
			t.Errorf("%v after %d connections", ev, len(r.server.Conns()))
		}
		r.server.SetMode(streamtest.Accepts)
		pause(longestPause + time.Second)
		c := r.server.Last()
		if audio := c.Messages("media"); len(audio) == 0 || audio[0].Media.Timestamp < 60_000 || len(c.Messages("start")[0].Start.Tracks) != 2 {
			t.Fatalf("the copy does not continue at the present time: %d messages", len(audio))
		}
		r.Leave()
		synctest.Wait()
		if len(c.Messages("stop")) != 0 || c.Status() != ws.StatusGoingAway {
			t.Errorf("leaving sends %v and status %d", c.Messages("stop"), c.Status())
		}
	})
}

func TestDialOverTLS(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/moved" {
			http.Redirect(w, r, "/media", http.StatusFound)
		} else if socket, _, _, err := ws.UpgradeHTTP(r, w); err == nil {
			defer socket.Close()
			_ = ws.WriteFrame(socket, ws.NewTextFrame([]byte("hello"))) // the client reports a failure
		}
	}))
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	server.StartTLS()
	defer server.Close()
	url, roots := "ws"+strings.TrimPrefix(server.URL, "http"), x509.NewCertPool()
	roots.AddCert(server.Certificate())
	cfg := Config{URL: url + "/media", Timeout: time.Minute, TLS: &tls.Config{RootCAs: roots}}
	c, err := dial(t.Context(), &cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	if text, err := c.readFrame(); string(text) != "hello" {
		t.Errorf("read %q, %v", text, err)
	}
	cfg.URL = url + "/moved"
	if _, err := dial(t.Context(), &cfg); err == nil || !strings.Contains(err.Error(), "302") {
		t.Errorf("a redirect gives %v", err)
	}
	cfg.URL, cfg.TLS = url+"/media", nil
	if _, err := dial(t.Context(), &cfg); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("an unknown certificate gives %v", err)
	}
	// Without the policy, the unspecified address would reach this test's own server.
	cfg.URL = strings.Replace(cfg.URL, "127.0.0.1", "0.0.0.0", 1)
	t.Setenv("NO_PROXY", "*")
	if _, err := dial(t.Context(), &cfg); !errors.Is(err, outbound.ErrForbidden) {
		t.Errorf("an address outside the policy gives %v", err)
	}
}
