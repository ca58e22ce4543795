package api

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/sounds"
	"tandem/media"
	"tandem/media/prompt"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

func (s *server) addPrompts(api huma.API) {
	op := func(path, id, summary string) huma.Operation {
		return openapi.Tagged("calls", openapi.Operation(api, http.MethodGet, path, id, summary))
	}
	say := op("/prompts/audio", "say-phrase", "Download a prompt or a phrase as callers hear it")
	say.Responses["200"] = soundResponse()
	openapi.Register(api, op("/prompts", "list-prompts", "List the built-in prompts, and which of them a language still lacks"), s.prompts)
	openapi.Register(api, say, s.sayPhrase)
}

// InLanguage selects the language of prompts.
type InLanguage struct {
	Reading
	Language string `query:"language" maxLength:"32" pattern:"^[A-Za-z0-9._-]*$" doc:"A language such as de; default: the parameter CALL_LANGUAGE"`
}

func (s *server) prompts(ctx context.Context, in *InLanguage) (out *page[client.Prompt], _ error) {
	s.cfg.State.View(func(st *fsm.State) {
		language := cmp.Or(in.Language, st.Params().Language)
		var items []client.Prompt
		for _, p := range prompt.All() {
			item := client.Prompt{Name: p.Name, Text: p.Text, Sound: language + "." + p.Name, Status: client.PromptMissing}
			if _, ok := st.Calls.Sound(item.Sound); ok {
				item.Status = client.PromptUploaded
			} else if language == prompt.English || !p.Spoken() {
				item.Status = client.PromptBuiltIn
			}
			items = append(items, item)
		}
		out = listed(ctx, items, "", st.Index())
	})
	return out, nil
}

type sayPhrase struct {
	InLanguage
	Phrase string `query:"phrase" required:"true" maxLength:"256" doc:"A prompt or a phrase, such as balance,amount:12.50:USD"`
}

func (s *server) sayPhrase(_ context.Context, in *sayPhrase) (*soundFile, error) {
	language := in.Language
	s.cfg.State.View(func(st *fsm.State) { language = cmp.Or(language, st.Params().Language) })
	sound, err := prompt.Say(in.Phrase, language, s.uploadedSound)
	if err != nil {
		return nil, problem.BadField("query.phrase", in.Phrase, "%v", err).WithHint("tandem help prompts")
	}
	return &soundFile{Type: client.SoundType, Body: sound.WAV()}, nil
}

func (s *server) uploadedSound(id string) media.Sound {
	var n sounds.Sound
	s.cfg.State.View(func(st *fsm.State) { n, _ = st.Calls.Sound(id) })
	return media.Sound(n.Audio)
}

// playbackOf converts an API request to play audio into a calls.Playback. Errors are reported under the given field
// name. If the audio is a phrase made of several prompts, playbackOf validates it and computes its duration, which the
// state machine cannot do. The name of a single sound is validated later, by the state machine.
func (s *server) playbackOf(field string, p client.Playback) (calls.Playback, error) {
	to := map[string]calls.Legs{"caller": calls.LegA, "callee": calls.LegB}[p.To]
	sound, err := prompt.Say(p.Sound, "", s.uploadedSound)
	if err != nil && strings.ContainsAny(p.Sound, ",:/") {
		return calls.Playback{}, problem.BadField(field, p.Sound, "%v", err).WithHint("tandem help prompts")
	}
	return calls.Playback{Sound: p.Sound, To: to, Times: p.Times, HangUp: p.HangUp, Length: sound.Length()}, nil
}
