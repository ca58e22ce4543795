package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/client"
)

func (s *server) addSounds(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return tagged("calls", operation(api, method, path, id, summary, roles...))
	}
	get := op(http.MethodGet, "/sounds/{id}", "get-sound", "Download a sound")
	get.Responses["200"] = &huma.Response{
		Description: "The sound",
		Content:     map[string]*huma.MediaType{client.SoundType: {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}}},
	}
	register(api, op(http.MethodGet, "/sounds", "list-sounds", "List the sounds that can be played into calls"), s.sounds)
	register(api, get, s.sound)
	register(api, op(http.MethodPut, "/sounds/{id}", "put-sound",
		"Store a sound: a mono WAV file of 8,000 Hz and at most a minute", client.RoleOperator, client.RoleBilling), s.putSound)
	register(api, op(http.MethodDelete, "/sounds/{id}", "delete-sound", "Delete a sound", client.RoleOperator, client.RoleBilling), s.deleteSound)
}

func (s *server) sounds(ctx context.Context, in *Paging) (*page[client.Sound], error) {
	page := func(st *fsm.State, after string, limit int) []calls.Sound { return st.Calls.Sounds(after, limit) }
	return pageOf(ctx, s, in, page, func(n *calls.Sound) string { return n.ID }, nil, showSound)
}

type soundFile struct {
	Type string `header:"Content-Type"`
	Body []byte
}

func (s *server) sound(_ context.Context, in *getNamed) (*soundFile, error) {
	var n calls.Sound
	s.cfg.State.View(func(st *fsm.State) { n, _ = st.Calls.Sound(in.ID) })
	if n.ID == "" {
		return nil, notThere("sound %q", in.ID).hint("tandem sound list")
	}
	return &soundFile{Type: client.SoundType, Body: media.Sound(n.Audio).WAV()}, nil
}

type putSound struct {
	Named
	Keyed
	RawBody []byte `contentType:"audio/wav"`
}

func (s *server) putSound(ctx context.Context, in *putSound) (*object[client.Sound], error) {
	audio, err := media.ReadWAV(in.RawBody)
	if err != nil {
		return nil, badField("body", "", "%v", err).hint("convert it: ffmpeg -i FILE -ac 1 -ar 8000 sound.wav")
	}
	n := &calls.Sound{ID: in.ID, Audio: string(audio)}
	if n.Length() > calls.LongestSound {
		return nil, problem(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "the sound lasts %s, and may last %s", n.Length(), calls.LongestSound).
			hint("cut it; a playback can repeat it")
	}
	r, err := s.commit(ctx, in.Key, &fsm.Put{Record: n})
	if err != nil {
		return nil, err
	}
	return &object[client.Sound]{Index: r.Index, Body: showSound(n)}, nil
}

func (s *server) deleteSound(ctx context.Context, in *deleteNamed) (*object[client.Done], error) {
	return s.remove(ctx, in.Key, &fsm.Delete{Entity: core.SubjectSound, ID: in.ID})
}

func showSound(n *calls.Sound) client.Sound {
	return client.Sound{ID: n.ID, Length: client.Seconds(n.Length())}
}
