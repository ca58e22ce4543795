package main

import (
	"strings"
	"testing"
)

// prints runs a command, and reports whether its output contains a text. The command must succeed.
func (s *sandbox) prints(line, text string) bool {
	s.t.Helper()
	out, code := s.run(line)
	if code != 0 {
		s.t.Fatalf("%s: %s", line, out)
	}
	return strings.Contains(out, text)
}

func TestParamSetStoresAProvisionalDefault(t *testing.T) {
	s := newBusiness(t)
	restore := s.save()
	if s.prints("param set RTP_TIMEOUT None", "nothing to change") || !s.prints("param set RTP_TIMEOUT None", "nothing to change") {
		t.Error("the default must be stored exactly once")
	}
	if !s.prints("param set RTP_TIMEOUT 30", "param set RTP_TIMEOUT None") {
		t.Error("a value that was set has no undo")
	}
	if restore(); s.prints("param set RTP_TIMEOUT 30", "undo") {
		t.Error("an undo is printed, but it cannot unset the parameter")
	}
}

func TestApplyKeepsBlocksAndLocksThatWereSetByHand(t *testing.T) {
	const file = `
[[account]]
id = "acme"
block_callee = []
[[routing_gateway]]
id = "out"
rules.deny_callee = ["4491"]
rules.deny_types = ["mobile"]
rules.deny_pairs = []
[[phone]]
number = "1000"
rules.deny_caller = []
`
	s := newBusiness(t)
	s.write(map[string]string{"keep.toml": file, "replace.toml": strings.ReplaceAll(file, "]]\n", "]]\nreplace_members = true\n")})
	s.must(`
account set acme --block-callee 4490 --locked
gateway set out --deny-callee 4490 --deny-types premium --deny-pairs 33:4980
phone set 1000 --deny-caller 4490`)
	for _, name := range []string{"keep.toml", "keep.toml", "replace.toml"} {
		s.must("apply -f " + name)
		for _, c := range [][2]string{
			{"account show acme", "4490"}, {"phone show 1000", "4490"},
			{"gateway show out", "4490"}, {"gateway show out", "premium"}, {"gateway show out", "4980"},
		} {
			if got := s.prints(c[0]+" -o json", `"`+c[1]+`"`); got != (name == "keep.toml") {
				t.Errorf("after %s, %s has %s: %t", name, c[0], c[1], got)
			}
		}
		if !s.prints("gateway show out -o json", `"4491"`) || !s.prints("account set acme --locked", "nothing to change") {
			t.Errorf("%s has not added its prefix, or has unlocked the account", name)
		}
	}
}
