package api

import (
	"net/http"
	"testing"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/media"
	"tandem/media/prompt"
	"tandem/node/client"
)

func TestPrompts(t *testing.T) {
	w, ctx := callingWorld(t), t.Context()
	if _, _, err := w.admin.PutSound(ctx, "de.goodbye", media.Tone().WAV()); err != nil {
		t.Fatal(err)
	}
	for language, want := range map[string]map[string]string{
		"de": {"goodbye": client.PromptUploaded, "welcome": client.PromptMissing, "beep": client.PromptBuiltIn},
		"":   {"goodbye": client.PromptBuiltIn},
	} {
		list, err := w.admin.Prompts(ctx, language)
		if err != nil || len(list.Items) != len(prompt.All()) {
			t.Fatalf("%d prompts: %v", len(list.Items), err)
		}
		for _, p := range list.Items {
			if status, ok := want[p.Name]; ok && p.Status != status {
				t.Errorf("%s is %s, want %s", p.Sound, p.Status, status)
			}
		}
	}
	english, _ := prompt.Say("number:21", "", nil)
	if wav, err := w.admin.Say(ctx, "number:21,goodbye", "de"); string(wav) != string((english + media.Tone()).WAV()) {
		t.Errorf("%d bytes came back: %v", len(wav), err)
	}
	_, err := w.admin.Say(ctx, "number:x", "")
	wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)

	o := client.Origination{First: client.Dial{Account: "acme", Callee: "4420711"}, Play: client.Playback{Sound: "de/number:21,goodbye", Times: 2}}
	if _, err := w.admin.Originate(ctx, client.NewKey(), o); err != nil {
		t.Fatal(err)
	}
	w.View(func(st *fsm.State) {
		if p := st.Calls.List(calls.CallFilter{}, [16]byte{}, 0)[0].Control.Playback; p.Length != 2*(english+media.Tone()).Length() {
			t.Errorf("playback %+v", p)
		}
	})
	o.Play.Sound = "goodbye,nothing"
	_, err = w.admin.Originate(ctx, client.NewKey(), o)
	wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
}
