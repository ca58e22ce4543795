package fsm_test

import (
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/fonts"
)

func TestUploadedFont(t *testing.T) {
	p := funded(t)
	apply := func(b core.Body, want core.Code) {
		t.Helper()
		p.index++
		if r := p.state.Apply(p.index, fsm.Entry{At: p.now, Commands: []core.Command{{Body: b}}}).Results[0]; r.Code != want {
			t.Fatalf("got %s (%s), want %s", r.Code, r.Detail, want)
		}
	}
	file := strings.Repeat("1234567", 150_000)
	parts := fonts.Parts("korean", []byte(file), fonts.CharsetOf(func(r rune) bool { return r == '예' }))
	p.must("set letterhead default name=예\ntalked acme for=60s")
	apply(&fsm.Put{Record: parts[0]}, core.OK)
	apply(&fsm.Put{Record: parts[2]}, core.Conflict)
	p.hears(p.run("invoice acme"), "no font has")
	for _, part := range parts { // the interrupted upload starts again
		apply(&fsm.Put{Record: part}, core.OK)
	}
	if strings.Join(p.state.Fonts.Files()[0], "") != file {
		t.Error("the stored file differs")
	}
	p.must("invoice acme")
	apply(&fsm.Put{Record: parts[0]}, core.Conflict)
	apply(&fsm.Delete{Entity: core.SubjectFont, ID: "korean"}, core.Conflict)
}
