package fsm_test

import (
	"fmt"
	"testing"

	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// TestOneExtensionShortensFewCalls lets an expensive call need the reserved money of hundreds of cheap calls.
func TestOneExtensionShortensFewCalls(t *testing.T) {
	x := newStory(t)
	x.unchecked = true
	x.must("setup\nprice std 4930:1/60/60\nprice std 4940:0.0001/1/1\nprice cost 4940:0/1/1\ntopup acme 2.06\nstart expensive callee=4930123456\nanswer expensive")
	for i := range 600 {
		x.must(fmt.Sprintf("start c%d callee=49401%05d", i, i))
	}
	before, shortened := x.state.Calls.List(calls.CallFilter{}, core.CallID{}, 0), 0
	x.run("extend expensive")
	for _, was := range before {
		if c, _ := x.state.Calls.Call(was.ID); c.Granted < was.Granted {
			shortened++
		}
	}
	if shortened != 256 {
		t.Errorf("%d calls were shortened, want the limit of 256", shortened)
	}
}
