package api

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/sounds"
	"tandem/media/codec"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/call"
	"tandem/node/client"
)

func (s *server) addCallControl(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("calls", openapi.Operation(api, method, path, id, summary, append(roles, client.RoleBilling)...))
	}
	originate := op(http.MethodPost, "/calls", "originate-call", "Place a call, or a callback between two numbers", client.RoleOperator, client.RoleRouting)
	originate.Description = "The response is sent before any phone rings. Use the call's id to follow the call and to find " +
		"its CDR. The roles operator and routing can place only test calls. " +
		"A test call goes through a named gateway, plays the tone for at most 30 seconds, sets hang_up, " +
		"and is charged to an account that has the setting test_calls. "
	openapi.Register(api, openapi.Once(originate), s.originate)
	openapi.Register(api, openapi.Once(op(http.MethodPost, "/calls/{id}/transfer", "transfer-call", "Transfer one party of a call to another number")), s.transferCall)
	openapi.Register(api, op(http.MethodPut, "/calls/{id}/playback", "play-sound", "Play a sound into a call", client.RoleOperator), s.playSound)
	openapi.Register(api, op(http.MethodDelete, "/calls/{id}/playback", "stop-playback", "Stop playing a sound into a call", client.RoleOperator), s.stopPlayback)
}

type originateCall struct {
	Keyed
	Body client.Origination
}

// maxTestTones is the maximum duration of a test call, in seconds, if the API user's role may not spend money.
const maxTestTones = 30

func (s *server) originate(ctx context.Context, in *originateCall) (*object[client.Placed], error) {
	playback, err := s.playbackOf("body.play.sound", in.Body.Play)
	from, to := &in.Body.First, &in.Body.Second
	if err = cmp.Or(err, readParties("body.first", &from.Caller, &from.Callee), readParties("body.second", &to.Caller, &to.Callee)); err != nil {
		return nil, err
	}
	b := &calls.Originate{First: dialOf(in.Body.First), Second: dialOf(in.Body.Second), Playback: playback}
	if b.First.Account == "" {
		return nil, problem.BadField("body.first.account", "", "is required: name the account that pays for the call")
	}
	p := &b.Playback
	if test := b.First.Gateway != "" && p.Sound == sounds.Tone && p.HangUp && p.Times <= maxTestTones; !test && !isAccountant(ctx) {
		return nil, problem.New(http.StatusForbidden, client.CodeForbidden, "only the roles billing and admin can place calls that are not test calls").
			WithHint("your role can place test calls of up to %d s: tandem gateway test GATEWAY NUMBER --account ACCOUNT", maxTestTones)
	}
	var first, second []directory.Question
	s.cfg.State.View(func(st *fsm.State) { first, second = b.Questions(st.Calls, s.logTime(st)) })
	b.First.Answers, b.Second.Answers = s.lookUp(ctx, first), s.lookUp(ctx, second)
	return s.place(ctx, in.Key, in, b)
}

type transferCall struct {
	KeyedCall
	Body client.CallTransfer
}

func (s *server) transferCall(ctx context.Context, in *transferCall) (*object[client.Placed], error) {
	if _, err := s.codecOf(in.id()); err != nil {
		return nil, err
	}
	if err := readParties("body.to", &in.Body.To.Caller, &in.Body.To.Callee); err != nil {
		return nil, err
	}
	keep := map[string]core.Party{"caller": core.ByCaller, "callee": core.ByCallee}[in.Body.Keep]
	b := &calls.TransferCall{Call: in.id(), Keep: keep, To: dialOf(in.Body.To), Blind: in.Body.Blind}
	var questions []directory.Question
	s.cfg.State.View(func(st *fsm.State) { questions = b.Questions(st.Calls, s.logTime(st)) })
	b.To.Answers = s.lookUp(ctx, questions)
	return s.place(ctx, in.Key, in, b)
}

// place commits a command that starts a call. To recognise a retry, it compares a hash of the API request and not of
// the command, because number lookups may produce a different command the second time.
func (s *server) place(ctx context.Context, key string, request any, order core.Body) (*object[client.Placed], error) {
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

func (s *server) playSound(ctx context.Context, in *playSound) (*object[client.Done], error) {
	switch name, err := s.codecOf(in.id()); {
	case err != nil:
		return nil, err
	case name != "" && codec.ByName(name) == codec.None:
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "the call uses the codec %s, in which sounds cannot be played", name).
			WithHint("restrict the codecs of one of the call's gateways to PCMA and PCMU (--codecs PCMA,PCMU)")
	}
	playback, err := s.playbackOf("body.sound", in.Body)
	if err != nil {
		return nil, err
	}
	return s.commitAndConfirm(ctx, in.Key, &calls.Play{Call: in.id(), Playback: playback})
}

func (s *server) stopPlayback(ctx context.Context, in *KeyedCall) (*object[client.Done], error) {
	return s.commitAndConfirm(ctx, in.Key, &calls.Play{Call: in.id()})
}

// codecOf returns the codec of an answered call. It returns an error if the switch has no access to the call's media.
// That check is made here because the state machine cannot make it.
//
// For an unanswered or ended call, codecOf returns "" and no error, and lets the state machine decide. A retried API
// request thus gets its original response even if the call has ended since.
func (s *server) codecOf(id core.CallID) (string, error) {
	var c calls.Call
	s.cfg.State.View(func(st *fsm.State) { c, _ = st.Calls.Call(id) })
	if c.State != calls.CallAnswered {
		return "", nil
	}
	name, err := call.Codec(&c)
	if err != nil {
		return "", problem.New(http.StatusConflict, client.CodeConflict, "the call cannot be changed: %v", err).WithHint("tandem help control")
	}
	return name, nil
}

func dialOf(d client.Dial) calls.Dial {
	return calls.Dial{Account: d.Account, MappingGateway: d.MappingGateway, Caller: d.Caller, Callee: d.Callee, Gateway: d.Gateway}
}
