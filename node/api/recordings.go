package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media/record"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/call"
	"tandem/node/client"
	"tandem/node/data/recording"
)

// audioStalls is how long a client may read no audio before it is disconnected.
const audioStalls = 30 * time.Second

func (s *server) addRecordings(api huma.API) {
	op := func(tag, path, id, summary, about string) huma.Operation {
		o := openapi.Tagged(tag, openapi.Operation(api, http.MethodGet, path, id, summary))
		o.Description = about + "The user or token needs the setting may_listen. "
		return o
	}
	audio := func(tag, path, id, summary string) huma.Operation {
		o := op(tag, path, id, summary, "The request is written to the audit trail before any audio is sent. ")
		o.Responses["200"] = &huma.Response{
			Description: "A WAV file at 8,000 Hz, with the caller on the left channel and the callee on the right channel",
			Content:     map[string]*huma.MediaType{client.SoundType: {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}}},
		}
		return o
	}
	openapi.Register(api, op("cdrs", "/cdrs/{seq}/recording", "get-recording", "Show the length and the gaps of a call's recording", ""), s.recording)
	huma.Register(api, audio("cdrs", "/cdrs/{seq}/recording/audio", "download-recording", "Download a call's recording"), s.recordingAudio)
	huma.Register(api, audio("calls", "/calls/{id}/audio", "listen-to-call", "Listen to a live call for up to 30 minutes"), s.listen)
}

// recorded looks up the CDR of a recorded call by CDR ID. It returns an error if the call was not recorded or if the
// recording has expired.
func (s *server) recorded(ctx context.Context, number uint64) (*calls.CDR, error) {
	switch r, _, err := s.numbered(ctx, number); {
	case err != nil:
		return nil, err
	case !r.Recorded:
		return nil, problem.NotFound("recording of CDR %d", number).WithHint("the call was not recorded: tandem help recording")
	case s.cfg.Recordings.Expired(r.Answered):
		return nil, problem.New(http.StatusGone, client.CodeExpired, "the recording of CDR %d has expired and was deleted", number).
			WithHint("the parameter RECORDING_DAYS_KEPT sets how long recordings are kept")
	default:
		return &r, nil
	}
}

func (s *server) tooManyListeners() *problem.Error {
	p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "this node is already playing %d recordings or live calls", recording.MaxPlaying).
		WithHint("try again later, or use another node")
	p.RetryAfter = retryAfter
	return p
}

func (s *server) recording(ctx context.Context, in *getCDR) (*object[client.Recording], error) {
	r, err := s.recorded(ctx, in.Seq)
	if err != nil {
		return nil, err
	}
	release, ok := s.cfg.Recordings.Admit()
	if !ok {
		return nil, s.tooManyListeners()
	}
	defer release()
	found := s.cfg.Recordings.Find(ctx, r)
	gaps, undecodable, err := found.FindGaps(ctx)
	if err != nil {
		return nil, s.unavailable(err)
	}
	out := client.Recording{
		Length: client.Seconds(found.Length), Parts: found.Parts(), Undecodable: undecodable,
		Gaps: []client.RecordingGap{}, Unreachable: []string{},
	}
	if len(gaps) > 0 { // otherwise the unreachable places have only further copies
		out.Unreachable = append(out.Unreachable, found.Unreachable...)
	}
	for _, g := range gaps {
		out.Gaps = append(out.Gaps, client.RecordingGap{From: client.Seconds(g.From), To: client.Seconds(g.To)})
	}
	return &object[client.Recording]{Index: r.Index, Body: out}, nil
}

func (s *server) recordingAudio(ctx context.Context, in *getCDR) (*huma.StreamResponse, error) {
	r, err := s.recorded(ctx, in.Seq)
	if err != nil {
		return nil, err
	}
	return s.audited(&access.Listen{Call: r.Call, CDR: in.Seq}, func(ctx huma.Context, w audioWriter) error {
		found := s.cfg.Recordings.Find(ctx.Context(), r)
		ctx.SetHeader("Content-Disposition", fmt.Sprintf(`attachment; filename="cdr-%d.wav"`, in.Seq))
		ctx.SetHeader("Content-Length", strconv.FormatInt(record.WAVSize(found.Length), 10))
		return found.WriteWAV(ctx.Context(), w)
	}), nil
}

func (s *server) listen(_ context.Context, in *getCall) (*huma.StreamResponse, error) {
	live := func() (c calls.Call) {
		s.cfg.State.View(func(st *fsm.State) { c, _ = st.Calls.Call(in.id()) })
		return c
	}
	c := live()
	if c.State != calls.CallAnswered {
		return nil, problem.NotFound("answered call %s", in.ID).WithHint("you can listen only after a call has been answered and before it ends")
	}
	if _, err := call.Codec(&c); err != nil {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "you cannot listen to the call: %v", err).WithHint("tandem help recording")
	}
	return s.audited(&access.Listen{Call: c.ID}, func(ctx huma.Context, w audioWriter) error {
		ctx.SetHeader("X-Accel-Buffering", "no") // otherwise nginx buffers the audio
		who := requesterFrom(ctx.Context())
		return s.cfg.Recordings.Listen(ctx.Context(), w, c.ID, c.Answered, func() (core.NodeID, bool) {
			now := live()
			return now.Owner, now.State == calls.CallAnswered && s.identify(&who, ctx.Operation()) == nil
		})
	}), nil
}

// audited returns a response that streams audio by calling play. It first records the access in the audit trail. If
// play fails, the connection is aborted so that the client sees an incomplete response.
func (s *server) audited(entry *access.Listen, play func(huma.Context, audioWriter) error) *huma.StreamResponse {
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		release, ok := s.cfg.Recordings.Admit()
		if !ok {
			s.refuse(ctx, s.tooManyListeners())
			return
		}
		defer release()
		if _, err := s.commit(ctx.Context(), "", entry); err != nil {
			p, _ := errors.AsType[*problem.Error](err)
			s.refuse(ctx, cmp.Or(p, s.unavailable(err)))
			return
		}
		ctx.SetHeader("Content-Type", client.SoundType)
		_, w := humago.Unwrap(ctx)
		if err := play(ctx, audioWriter{w}); err != nil {
			s.log.Info("sending audio failed", "call", fmt.Sprintf("%x", entry.Call[:]), "err", err)
			panic(http.ErrAbortHandler)
		}
	}}
}

// audioWriter sends audio at once, and fails if the client stops reading.
type audioWriter struct{ w http.ResponseWriter }

func (a audioWriter) Write(b []byte) (int, error) {
	control := http.NewResponseController(a.w)
	_ = control.SetWriteDeadline(time.Now().Add(audioStalls)) // fails only in tests
	defer control.SetWriteDeadline(time.Time{})
	n, err := a.w.Write(b)
	return n, cmp.Or(err, control.Flush())
}
