package isup

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"
)

const (
	itu = "application/ISUP;version=itu-t92+"
	// sampleIAM calls the national number 2079460001, ended by ST. It has the calling number 4930123, the additional
	// calling number 4930999 and a hop counter.
	sampleIAM = "01 00 2001 0a 03 02 0a 08 8310 0297640010 0f 0a06 8413 94032103 c007 06 8410 94039909 3d01 1f 00"
)

func octets(text string) []byte {
	b, _ := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	return b
}

func TestApply(t *testing.T) {
	for name, tc := range map[string]struct {
		change         Change
		kind, in, want string
	}{
		"nothing":  {Change{Untrusted: true}, itu, sampleIAM, sampleIAM},
		"callee":   {Change{Callee: &Number{"4420", true}}, itu, sampleIAM, "01 00 2001 0a 03 02 07 05 8410 44020f 0a06 8413 94032103 c007 06 8410 94039909 3d01 1f 00"},
		"caller":   {Change{Caller: &Number{"030", false}}, itu, sampleIAM, "01 00 2001 0a 03 02 0a 08 8310 0297640010 0f 0a04 8213 3000 3d01 1f 00"},
		"hidden":   {Change{Hide: true}, itu, sampleIAM, strings.NewReplacer("8413", "8417", "06 8410", "06 8414").Replace(sampleIAM)},
		"removed":  {Change{Hide: true, Untrusted: true}, itu, sampleIAM, "01 00 2001 0a 03 02 0a 08 8310 0297640010 0f 3d01 1f 00"},
		"shown":    {Change{Show: true}, itu, strings.Replace(sampleIAM, "8413", "8417", 1), sampleIAM},
		"ANSI":     {Change{Callee: &Number{"12", false}}, "application/isup;base=ansi92", "01 00 6001 0a 03 06 00 03 8090a2 03 0310 55", "01 00 6001 0a 03 06 00 03 8090a2 03 0210 21"},
		"ANM":      {Change{Untrusted: true}, itu, "09 01 2103 0417 44 00", "09 00"},
		"REL":      {Change{Untrusted: true}, itu, "0c 02 00 02 8090", "0c 02 00 02 8090"},
		"cut off":  {Change{}, itu, sampleIAM[:40], ""},
		"no digit": {Change{Callee: &Number{"x", false}}, itu, sampleIAM, ""},
	} {
		if got := tc.change.Apply(octets(tc.in), tc.kind); !bytes.Equal(got, octets(tc.want)) {
			t.Errorf("%s: % x", name, got)
		}
	}
}

// FuzzApply checks that the result for an untrusted gateway can be parsed and has no withheld calling number.
func FuzzApply(f *testing.F) {
	f.Add(octets(sampleIAM), "4420", true)
	f.Fuzz(func(t *testing.T, raw []byte, digits string, hide bool) {
		got := Change{Callee: &Number{Digits: digits}, Hide: hide, Untrusted: true}.Apply(raw, itu)
		if _, ok := parse(got, itu); len(got) > 0 && got[0] == iam && (!ok || Withheld(got, itu)) {
			t.Errorf("% x became % x", raw, got)
		}
	})
}

func TestLaterMessagesCarryNoCalledNumber(t *testing.T) {
	later := Change{Checked: func(Number) bool { return true }}
	for _, message := range []string{sampleIAM, "02 0200 02 0021", "28 02 0200 02 0021", "43 01 0502 0021 00"} {
		raw, _ := hex.DecodeString(strings.ReplaceAll(message, " ", ""))
		if got := later.Apply(raw, itu); got != nil {
			t.Errorf("%x is passed on", got)
		}
	}
}
