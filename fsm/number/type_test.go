package number

import (
	"slices"
	"testing"
)

func TestTypeOf(t *testing.T) {
	for want, numbers := range map[Type][]string{
		Fixed:    {"442079460000", "12125550123", "390669884857", "4930123456789", "4490", "449098", "2125550123", "02079460000", "999123456789"},
		Mobile:   {"447400123456", "447700900123", "4474001234561", "4915112345678", "8613800138000", "86138001380001", "393471234567"},
		TollFree: {"448001111", "18005550100", "80012345678"},
		Premium:  {"449098791234", "44909879123400", "499001234567", "49900123456789012", "19005550100", "33899123456"},
	} {
		for _, n := range numbers {
			if got, _ := TypeOf(n); got != want {
				t.Errorf("%s has the type %d, want %d", n, got, want)
			}
		}
	}
}

func TestDropTrunk(t *testing.T) {
	for n, want := range map[string]string{
		"4407700900123": "447700900123", "004409098790000": "00449098790000", "44#07700900123#": "44#7700900123#", "49030123456789": "4930123456789",
		"8601012345678": "861012345678", "112125550123": "12125550123", "360612345678": "3612345678", "789161234567": "79161234567", "340912345678": "34912345678",
		"390669884857": "", "78121234567": "", "781212345678": "", "2250123456789": "", "4401234": "", "5302345678": "", "44002079460000": "", "101931380013800": "", "": "",
	} {
		if want == "" {
			want = n
		}
		if got, overlong := DropTrunk(n); got != want || overlong {
			t.Errorf("%s: got %s, %v; want %s", n, got, overlong, want)
		}
	}
	if got, overlong := DropTrunk("440909879000012"); got != "44909879000012" || !overlong {
		t.Errorf("got %s, %v", got, overlong)
	}
}

func TestCorrectedForms(t *testing.T) {
	for _, c := range []struct {
		dialled, listed string
		seen            bool
	}{
		{"4490987900000", "449098790000", true}, {"0044909879000012", "449098790000", true}, {"440909879000012#", "449098790000", true},
		{"86138001380001", "8613800138000", true}, {"121255501239", "12125550123", true}, {"4990012345670000", "499001234567", true},
		{"493012345612", "4930123456", false}, {"390669884857", "39669884857", false}, {"44001", "4400", false}, {"449098790000", "44909879000", false},
	} {
		for _, planned := range []bool{false, true} {
			f := Received(c.dialled)
			f.Planned = planned
			if seen := slices.ContainsFunc(slices.Collect(f.All()), func(n Form) bool { return n.Digits == c.listed }); seen != (c.seen && planned) {
				t.Errorf("%s as %s, with numbering plans %v: %v", c.dialled, c.listed, planned, seen)
			}
		}
	}
}

func TestRouting(t *testing.T) {
	const abroad = "abroad"
	for _, c := range [][3]string{
		{"12125550123", "2125550199", "12125550199"}, {"12125550123", "2125550123", ""}, {"12125550123", "12125550199", "12125550199"},
		{"12125550123", "12125550123", ""}, {"12125550123", "212612345678", abroad}, {"12125550123", "8765550199", abroad},
		{"01112125550123", "2125550199", "01112125550199"}, {"447400123456", "07700900123", "447700900123"}, {"447400123456", "7400123456", ""},
		{"447400123456", "4930123456", abroad}, {"447400123456", "004477", "4477"}, {"8613700000001", "8613800", "8613800"},
		{"07400123456", "5566", "5566"}, {"4302345678", "7207081999", "7207081999"},
	} {
		got, err := Routing(c[1], c[0])
		if err != nil {
			got = abroad
		}
		if got != c[2] {
			t.Errorf("%s for %s: got %q, want %q", c[1], c[0], got, c[2])
		}
	}
}

func BenchmarkTypeOf(b *testing.B) {
	for b.Loop() {
		TypeOf("447400123456")
	}
}
