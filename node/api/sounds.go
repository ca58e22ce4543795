package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/sounds"
	"tandem/media"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

// maxSoundFile is the size limit of a WAV file. Five minutes of stereo with 24 bits at 48 kHz take 87 MB.
const maxSoundFile = 100 << 20

func (s *server) addSounds(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("calls", openapi.Operation(api, method, path, id, summary, roles...))
	}
	get := op(http.MethodGet, "/sounds/{id}", "get-sound", "Download a sound")
	get.Responses["200"] = soundResponse()
	openapi.Register(api, op(http.MethodGet, "/sounds", "list-sounds", "List the sounds that can be played into calls"), s.sounds)
	openapi.Register(api, get, s.sound)
	put := s.takingFile(op(http.MethodPut, "/sounds/{id}", "put-sound", "Upload a sound", client.RoleOperator, client.RoleBilling),
		"The body is a WAV file of up to five minutes and 100 MB. It is converted to mono at 8,000 Hz. It replaces a sound with the same ID, unless you send If-None-Match: *.")
	put.RequestBody.Content = soundResponse().Content
	openapi.Register(api, put, s.putSound)
	openapi.Register(api, op(http.MethodDelete, "/sounds/{id}", "delete-sound", "Delete a sound", client.RoleOperator, client.RoleBilling), s.deleteSound)
	s.addPrompts(api)
}

func soundResponse() *huma.Response {
	return &huma.Response{
		Description: "The sound",
		Content:     map[string]*huma.MediaType{client.SoundType: {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}}},
	}
}

func (s *server) sounds(ctx context.Context, in *Paging) (*page[client.Sound], error) {
	page := func(st *fsm.State, after string, limit int) []sounds.Sound { return st.Calls.Sounds(after, limit) }
	return pageOf(ctx, s, in, page, func(n *sounds.Sound) string { return n.ID }, nil, view.Sound)
}

type soundFile struct {
	Type string `header:"Content-Type"`
	Body []byte
}

func (s *server) sound(_ context.Context, in *getNamed) (*soundFile, error) {
	var n sounds.Sound
	s.cfg.State.View(func(st *fsm.State) { n, _ = st.Calls.Sound(in.ID) })
	if n.ID == "" {
		return nil, problem.NotFound("sound %q", in.ID).WithHint("tandem calls sound list")
	}
	return &soundFile{Type: client.SoundType, Body: media.Sound(n.Audio).WAV()}, nil
}

type putSound struct {
	Named
	Keyed
	NoneMatch string `header:"If-None-Match" enum:"*" doc:"With *, the request fails with 412 if the sound already exists"`
}

func (s *server) putSound(ctx context.Context, in *putSound) (*object[client.Sound], error) {
	file, err := uploaded(ctx, maxSoundFile)
	if p, ok := errors.AsType[*problem.Error](err); ok && p.Code == client.CodeTooLarge {
		return nil, p.WithHint("convert the file to a mono WAV file at 8,000 Hz")
	} else if err != nil {
		return nil, err
	}
	audio, err := media.ReadWAV(file)
	if err != nil {
		return nil, problem.BadField("body", "", "%v", err).WithHint("convert the file to a mono WAV file at 8,000 Hz")
	}
	n := &sounds.Sound{ID: in.ID, Audio: string(audio)}
	if n.Length() > sounds.Longest {
		return nil, problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "the sound is %s long, but the limit is %s", n.Length(), sounds.Longest).
			WithHint("upload a shorter sound; for a longer playback, set the number of repetitions when you play the sound")
	}
	var first fsm.Change
	if in.NoneMatch != "" {
		first.If = fsm.IfNew
	}
	r, err := commitParts(ctx, s, in.Key, first, n.Parts())
	if err != nil {
		return nil, err
	}
	return &object[client.Sound]{Index: r.Index, Body: view.Sound(n)}, nil
}

func (s *server) deleteSound(ctx context.Context, in *deleteNamed) (*object[client.Done], error) {
	return s.commitAndConfirm(ctx, in.Key, &fsm.Delete{Entity: core.SubjectSound, ID: in.ID})
}
