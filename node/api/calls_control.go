package api

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/call"
	"tandem/node/client"
)

func (s callsAPI) addCallControl(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("calls", openapi.Operation(api, method, path, id, summary, append(roles, client.RoleBilling)...))
	}
	originate := op(http.MethodPost, "/calls", "originate-call", "Place a call, or a callback between two numbers", client.RoleOperator, client.RoleRouting)
	originate.Description = "The answer comes before anybody rings: follow the call by its id, and find its CDR by the same. " +
		"The roles operator and routing place test calls only: through a named gateway, with the tone for at most 30 seconds and hang_up. "
	openapi.Register(api, openapi.Once(originate), s.originate)
	openapi.Register(api, openapi.Once(op(http.MethodPost, "/calls/{id}/transfer", "transfer-call", "Connect one party of a call with another number")), s.transferCall)
	openapi.Register(api, op(http.MethodPut, "/calls/{id}/playback", "play-sound", "Play a sound into a call", client.RoleOperator), s.playSound)
	openapi.Register(api, op(http.MethodDelete, "/calls/{id}/playback", "stop-playback", "Stop the sound of a call", client.RoleOperator), s.stopPlayback)
}

type originateCall struct {
	Keyed
	Body client.Origination
}

// maxTestTones bounds the seconds that a role which may not spend money keeps a call up.
const maxTestTones = 30

func (s callsAPI) originate(ctx context.Context, in *originateCall) (*object[client.Placed], error) {
	b := &calls.Originate{First: dialOf(in.Body.First), Second: dialOf(in.Body.Second), Playback: playbackOf(in.Body.Play)}
	if b.First.Account == "" {
		return nil, problem.BadField("body.first.account", "", "is missing: somebody has to pay")
	}
	p := &b.Playback
	if test := b.First.Gateway != "" && p.Sound == calls.SoundTone && p.HangUp && p.Times <= maxTestTones; !test && !isAccountant(ctx) {
		return nil, problem.New(http.StatusForbidden, client.CodeForbidden, "who may call at whose expense is for billing to decide").
			WithHint("your role places test calls of up to %d s: tandem gateway test GATEWAY NUMBER --account ACCOUNT", maxTestTones)
	}
	var first, second []calls.Question
	s.cfg.State.View(func(st *fsm.State) { first, second = b.Questions(st.Calls, s.logTime(st)) })
	b.First.Answers, b.Second.Answers = s.lookUp(ctx, first), s.lookUp(ctx, second)
	return s.place(ctx, in.Key, in, b)
}

type transferCall struct {
	KeyedCall
	Body client.CallTransfer
}

func (s callsAPI) transferCall(ctx context.Context, in *transferCall) (*object[client.Placed], error) {
	if _, err := s.codecOf(in.id()); err != nil {
		return nil, err
	}
	keep := map[string]core.Party{"caller": core.ByCaller, "callee": core.ByCallee}[in.Body.Keep]
	b := &calls.TransferCall{Call: in.id(), Keep: keep, To: dialOf(in.Body.To), Blind: in.Body.Blind}
	var questions []calls.Question
	s.cfg.State.View(func(st *fsm.State) { questions = b.Questions(st.Calls, s.logTime(st)) })
	b.To.Answers = s.lookUp(ctx, questions)
	return s.place(ctx, in.Key, in, b)
}

// place commits an order that opens a call. A repetition is known by its request, since lookups
// may answer otherwise the second time.
func (s callsAPI) place(ctx context.Context, key string, request any, order core.Body) (*object[client.Placed], error) {
	if err := needKey(key); err != nil {
		return nil, err
	}
	digest := sha256.Sum256(fmt.Appendf(nil, "%#v", request))
	r, err := s.commitAs(ctx, key, fsm.Change{Request: core.Hash(digest[:])}, order)
	if err != nil {
		return nil, err
	}
	return &object[client.Placed]{Index: r.Index, Body: client.Placed{Call: view.CallID(r.Call), Index: r.Index, At: view.Time(r.At)}}, nil
}

type playSound struct {
	KeyedCall
	Body client.Playback
}

func (s callsAPI) playSound(ctx context.Context, in *playSound) (*object[client.Done], error) {
	switch codec, err := s.codecOf(in.id()); {
	case err != nil:
		return nil, err
	case codec != "" && !media.Playable(codec):
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "the call talks in %s, and sounds are played in PCMA or PCMU", codec).
			WithHint("limit the codecs of one of its gateways: --codecs PCMA,PCMU")
	}
	return s.remove(ctx, in.Key, &calls.Play{Call: in.id(), Playback: playbackOf(in.Body)})
}

func (s callsAPI) stopPlayback(ctx context.Context, in *KeyedCall) (*object[client.Done], error) {
	return s.remove(ctx, in.Key, &calls.Play{Call: in.id()})
}

// codecOf refuses an answered call whose media is beyond our reach, which Apply cannot see. About
// any other call Apply decides, so that a repeated request gets its first answer.
func (s callsAPI) codecOf(id core.CallID) (string, error) {
	var c calls.Call
	s.cfg.State.View(func(st *fsm.State) { c, _ = st.Calls.Call(id) })
	if c.State != calls.CallAnswered {
		return "", nil
	}
	codec, err := call.Codec(&c)
	if err != nil {
		return "", problem.New(http.StatusConflict, client.CodeConflict, "the call cannot be changed: %v", err).WithHint("tandem help control")
	}
	return codec, nil
}

func dialOf(d client.Dial) calls.Dial {
	return calls.Dial{Account: d.Account, Ingress: d.Ingress, Caller: d.Caller, Callee: d.Callee, Gateway: d.Gateway}
}

func playbackOf(p client.Playback) calls.Playback {
	to := map[string]calls.Legs{"caller": calls.LegA, "callee": calls.LegB}[p.To]
	return calls.Playback{Sound: p.Sound, To: to, Times: p.Times, HangUp: p.HangUp}
}
