package chaos_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"tandem/chaos/workload"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
)

// webPages models the short-lived credentials of browser phones.
type webPages struct {
	*alone
	pages    []*webPage
	accepted map[core.Kind]int
}

// webPage is a credential. Its field Calls counts down.
type webPage struct {
	directory.SetCredential
	expires core.Time
	call    core.CallID // the latest that was admitted
}

// TestCredentialSwarm mixes the calls and transfers of browsers into the stories of TestAloneSwarm. No credential may get more
// than it names.
func TestCredentialSwarm(t *testing.T) {
	accepted := map[core.Kind]int{}
	for seed := *from; seed < *from+cmp.Or(*seeds, 3); seed++ {
		w := &webPages{alone: newAlone(seed, new(totals)), accepted: accepted}
		for range 300 {
			oneOf(w.alone, w.step, w.step, w.browse)()
		}
		if found := w.finish(); len(found) > 0 {
			t.Fatalf("repeat with: go test ./chaos -run TestCredentialSwarm -from %d -seeds 1\n%s", seed, strings.Join(found[:min(len(found), 5)], "\n"))
		}
	}
	if t.Log(accepted); *seeds == 0 && (accepted[core.KindStartCall] == 0 || accepted[core.KindReferCall] == 0) {
		t.Error("the stories need both calls and transfers with credentials")
	}
}

// browse creates, revokes or uses a credential.
func (w *webPages) browse() {
	n, callee := w.rng.IntN(20), workload.Callee(0, w.rng.IntN(100))
	if n < 3 || len(w.pages) == 0 {
		p := &webPage{SetCredential: directory.SetCredential{
			Phone: oneOf(w.alone, "4410001", "4410003"), ID: fmt.Sprint("web", w.index), For: oneOf(w.alone, 2*time.Second, time.Hour, time.Hour),
			Destinations: []string{oneOf(w.alone, "*", callee[:3]+"*")}, Calls: 1 + w.rng.Uint32N(4), MaxLength: oneOf(w.alone, 3*time.Second, time.Hour),
		}}
		if w.do(new(p.SetCredential)).Code == core.OK {
			p.expires, w.pages = w.at.Add(p.For), append(w.pages, p)
		}
		return
	}
	p := oneOf(w.alone, w.pages[max(0, len(w.pages)-2):]...)
	switch c, live := w.state.Calls.Call(p.call); {
	case n == 3:
		if w.do(&directory.SetCredential{Phone: p.Phone}).Code == core.OK {
			p.expires = w.at
		}
	case n < 12 && live:
		if w.do(&calls.ReferCall{Call: c.ID, Epoch: c.Epoch, By: calls.LegA, CSeq: uint32(w.index), Callee: callee}).Code == core.OK {
			w.spend(p, core.KindReferCall, callee)
		}
	default:
		node := w.serving()
		id := w.ring(node, &calls.StartCall{Phone: p.Phone, Credential: p.ID, Callee: callee})
		if c, live = w.state.Calls.Call(id); live {
			w.spend(p, core.KindStartCall, callee)
			if p.call = id; c.MaxLength > p.MaxLength && callee != workload.Emergency {
				w.bad("a call may last %v with %+v", c.MaxLength, *p)
			}
			w.from(node, &calls.AnswerCall{Call: id, Epoch: c.Epoch})
		}
	}
}

// spend checks that a credential allows the call or transfer that has just been accepted.
func (w *webPages) spend(p *webPage, kind core.Kind, callee string) {
	w.accepted[kind]++
	allowed := strings.HasPrefix(callee, strings.TrimSuffix(p.Destinations[0], "*"))
	if callee == workload.Emergency {
		return
	}
	if p.Calls == 0 || w.at >= p.expires || !allowed {
		w.bad("%s to %s was accepted at %v with %+v", kind, callee, w.at, *p)
		return
	}
	p.Calls--
}
