package api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"tandem/cluster"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/media/record"
	"tandem/node/client"
	"tandem/node/data/recording"
)

// noPeers is a cluster in which no other node answers.
type noPeers struct{}

func (noPeers) Handle(string, cluster.Handler) {}

func (noPeers) Call(context.Context, string, string, []byte) ([]byte, error) {
	return nil, errors.New("unreachable")
}

func (w *world) newRecordings() *recording.Store {
	return recording.New(recording.Config{
		Node: "n2", Peers: noPeers{}, Params: core.DefaultParams, Archives: func() []recording.Archive { return nil },
		Members: func() ([]members.Member, bool) {
			return []members.Member{{Node: "n1", Up: true}, {Node: "n2", Up: true}}, true
		},
		Now: func() core.Time {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.at
		},
	})
}

func TestRecordingNeedsPermissionAndIsAudited(t *testing.T) {
	w := newWorld(t)
	w.business()
	for n, percent := range []string{"100", "0"} {
		w.must(&core.SetParameter{Name: "RECORDING_PERCENT", Value: percent})
		id := w.place(byte(n+1), "8613800138000")
		w.wait(2 * time.Second)
		w.owned(&calls.EndCall{Call: id, Epoch: 1, How: calls.EndDecision, Reason: core.EndNormal, By: core.ByServer})
	}
	live := fmt.Sprintf("GET /calls/%x/audio", w.place(3, "8613800138000"))
	const about, audio = "GET /cdrs/1/recording", "GET /cdrs/1/recording/audio"
	browsers := map[string]*testBrowser{}
	for name, settings := range map[string]client.Patch{
		"boss": {"role": "admin"}, "shop": {"role": "portal", "account": "acme", "may_listen": true}, "ears": {"role": "viewer", "may_listen": true},
	} {
		browsers[name] = w.user(name, settings)
		browsers[name].signIn(200, name, userPassword, "")
	}
	for _, request := range []string{about, audio, live} {
		browsers["boss"].gets(403, request, "")
		browsers["shop"].gets(403, request, "")
	}
	v := browsers["ears"]
	if got := v.gets(200, about, "").Body.String(); !strings.Contains(got, `"gaps":[{"from":0,"to":2.`) || !strings.Contains(got, `["node n1"]`) {
		t.Errorf("a recording on a dead node: %s", got)
	}
	if got := v.gets(200, audio, "").Body.Len(); int64(got) < record.WAVSize(2*time.Second) {
		t.Errorf("%d bytes of audio", got)
	}
	v.gets(404, "GET /cdrs/2/recording/audio", "")
	v.gets(409, live, "") // the call is not relayed
	heard := w.state.Access.Trail(0, 10, func(a *access.Audited) bool { return a.Action == core.KindListen })
	if len(heard) != 1 || heard[0].By.Name != "ears" || heard[0].About != (core.CallID{15: 1}).Subject() {
		t.Errorf("audit trail: %+v", heard)
	}

	w.late = cluster.ErrNoLeader
	v.gets(503, audio, "") // no audio without an entry in the audit trail
	w.late = nil
	for range recording.MaxPlaying {
		w.recordings.Admit()
	}
	v.gets(429, audio, "")

	sam := w.withRights("sam", access.Rights{access.Users: access.Edit})
	sam.gets(403, "PATCH /users/sam", `{"may_listen":true}`)

	w.wait(91 * 24 * time.Hour)
	v.signIn(200, "ears", userPassword, "")
	v.gets(410, audio, "")
}
