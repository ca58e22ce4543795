package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/members"
	"tandem/fsm/sounds"
	"tandem/media"
	"tandem/node/api/view"
	"tandem/node/client"
)

// callingWorld returns a test environment whose node has a service address from which it can place calls.
func callingWorld(t *testing.T) *world {
	w := newWorld(t)
	w.business()
	w.must(&members.NodeUp{Node: "n9", Incarnation: 1, Level: fsm.Level, Addresses: []members.ServiceAddress{{IP: "203.0.113.99"}}})
	return w
}

// refuseAll is a fake lookup server that rejects every number.
func refuseAll(_ context.Context, questions []directory.Question) (answers []directory.LookupAnswer) {
	for _, q := range questions {
		answers = append(answers, directory.LookupAnswer{Lookup: q.ID, Callee: q.Callee, Blocked: true})
	}
	return answers
}

func TestOriginate(t *testing.T) {
	w, ctx := callingWorld(t), t.Context()
	callback := client.Origination{First: client.Dial{Account: "acme", Callee: "4420711"}, Second: client.Dial{Callee: "4420722"}}
	placed, err := w.as(client.RoleBilling).Originate(ctx, "k", callback)
	if err != nil {
		t.Fatal(err)
	}
	if again, _ := w.as(client.RoleBilling).Originate(ctx, "k", callback); again != placed {
		t.Errorf("a repetition got %+v, the first request %+v", again, placed)
	}
	if c, _, _ := w.admin.Call(ctx, placed.Call); c.OnlyParty != "callee" || c.Caller != "4420722" || c.Reserved == 0 {
		t.Errorf("%+v", c)
	}
	_, err = w.admin.TransferCall(ctx, placed.Call, "early", client.CallTransfer{To: callback.Second})
	wants(t, err, http.StatusConflict, client.CodeConflict)
	for range 2 {
		if _, _, err := w.admin.Raw(ctx, http.MethodDelete, "/calls/"+placed.Call, "end", nil); err != nil {
			t.Error(err)
		}
	}
	_, err = w.admin.Originate(ctx, "", callback)
	wants(t, err, http.StatusBadRequest, client.CodeKeyMissing)
	_, err = w.admin.Play(ctx, view.CallID(w.place(1, "4420733")), client.Playback{Sound: sounds.Tone})
	wants(t, err, http.StatusConflict, client.CodeConflict) // this node has no access to the call's media
}

func TestOriginateRefusals(t *testing.T) {
	w := callingWorld(t)
	w.must(&fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: "4420666", List: fraud.NoAnswer}})
	w.must(&fsm.Put{Record: &directory.Lookup{ID: "spam", Prefixes: []string{"44208"}, URL: "https://spam.example/{callee}"}})
	type O = client.Origination
	test := O{
		First: client.Dial{Account: "acme", Callee: "4420711", Gateway: "telco-out"},
		Play:  client.Playback{Sound: sounds.Tone, Times: maxTestTones, HangUp: true},
	}
	_, err := w.as(client.RoleOperator).Originate(t.Context(), client.NewKey(), test)
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
	if _, _, err := w.as(client.RoleBilling).PatchAccount(t.Context(), "acme", client.Patch{"test_calls": true}); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		role, want string
		change     func(*O)
	}{
		{client.RoleOperator, "<nil>", func(*O) {}},
		{client.RoleOperator, "only the roles billing and admin", func(o *O) { o.Play.Times++ }},
		{client.RoleRouting, "only the roles billing and admin", func(o *O) { o.Play.HangUp = false }},
		{client.RoleOperator, "cannot be used in a callback", func(o *O) { o.Second.Callee = "4420722" }},
		{client.RoleOperator, "list of manual blocks", func(o *O) { o.First.Callee = "4420666" }},
		{client.RoleBilling, "second call", func(o *O) { o.Play.HangUp, o.Second.Callee = false, "4420666" }},
		{client.RoleBilling, "blocked by lookup", func(o *O) { o.First.Callee = "4420888" }},
		{client.RoleBilling, "blocked by lookup", func(o *O) { o.Play.HangUp, o.Second.Callee = false, "4420888" }},
		{client.RoleBilling, "exceed the limit of 10m", func(o *O) { o.Play.Times = 601 }},
		{client.RoleBilling, `sound "x"`, func(o *O) { o.Play.Sound = "x" }},
		{client.RoleBilling, `gateway "x"`, func(o *O) { o.First.Gateway = "x" }},
		{client.RoleBilling, `account "x"`, func(o *O) { o.First.Account = "x" }},
		{client.RoleBilling, "no mapping gateway", func(o *O) { o.First.MappingGateway = "phone:1" }},
		{client.RoleBilling, `customer account "telco"`, func(o *O) { o.First.Account = "telco" }},
	} {
		o := test
		tt.change(&o)
		_, err := w.as(tt.role).Originate(t.Context(), client.NewKey(), o)
		if !strings.Contains(fmt.Sprint(err), tt.want) || err != nil && problemOf(t, err).Hint == "" {
			t.Errorf("%+v: %v, want %s and a hint", o, err, tt.want)
		}
	}
}

func TestSounds(t *testing.T) {
	w, ctx := callingWorld(t), t.Context()
	minute := media.Sound(strings.Repeat(string(media.Tone()), 60))
	if _, _, err := w.admin.PutSound(ctx, "hello", minute.WAV()); err != nil {
		t.Fatal(err)
	}
	if wav, err := w.admin.SoundFile(ctx, "hello"); string(wav) != string(minute.WAV()) {
		t.Errorf("%d bytes came back: %v", len(wav), err)
	}
	music := media.Sound(strings.Repeat(string(minute[1:]), 5) + "12345")
	if _, _, err := w.admin.PutSound(ctx, "music", music.WAV()); err != nil {
		t.Fatal(err)
	}
	if r := w.apply("", &fsm.Put{Record: (&sounds.Sound{ID: "hello", Audio: string(music)}).Parts()[1]}); r.Code != core.Conflict {
		t.Errorf("a part was appended to another upload: %s", r.Code)
	}
	_, _, err := w.admin.PutSound(ctx, "long", (music + "x").WAV())
	wants(t, err, http.StatusRequestEntityTooLarge, client.CodeTooLarge)
	_, _, err = w.admin.PutSound(ctx, "song", []byte("ID3"))
	wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
	for i := 6; i < sounds.MaxBytes/len(minute); i++ {
		w.must(&fsm.Put{Record: &sounds.Sound{ID: fmt.Sprint(i), Audio: string(minute)}})
	}
	if _, _, err = w.admin.PutSound(ctx, "hello", minute.WAV()); err != nil {
		t.Errorf("a sound cannot be replaced at the limit: %v", err)
	}
	if wav, err := w.admin.SoundFile(ctx, "music"); string(wav) != string(music.WAV()) {
		t.Errorf("%d bytes of music came back: %v", len(wav), err)
	}
	_, _, err = w.admin.PutSound(ctx, "hello", music.WAV())
	wants(t, err, http.StatusInsufficientStorage, core.Full.String())
	if wav, _ := w.admin.SoundFile(ctx, "hello"); string(wav) != string(minute.WAV()) {
		t.Error("a rejected upload has changed the sound")
	}
	_, _, err = w.admin.PutSound(ctx, "more", minute[:8].WAV())
	wants(t, err, http.StatusInsufficientStorage, core.Full.String())
}

func TestFeed(t *testing.T) {
	w := newWorld(t)
	w.business()
	for n := range byte(3) {
		w.owned(&calls.EndCall{Call: w.place(n+1, "4420711"), Epoch: 1, How: calls.EndFact, Reason: core.EndNormal})
	}
	for query, want := range map[string]string{"limit=2": "[{1} {2}]", "after=2": "[{3}]", "after=3": "[]", "after=18446744073709551615": "[]"} {
		var got struct{ Items []struct{ Seq int } }
		body, _, err := w.admin.Raw(t.Context(), http.MethodGet, "/cdrs/feed?"+query, "", nil)
		if err != nil || json.Unmarshal(body, &got) != nil || fmt.Sprint(got.Items) != want {
			t.Errorf("%s: %v, want %s: %v", query, got.Items, want, err)
		}
	}
}
