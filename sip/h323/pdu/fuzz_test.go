package pdu

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"
)

// fuzz runs a decoder. Its errors must wrap ErrMalformed. If the decoded value can be encoded, the result must decode,
// and a second round must not change it any more.
func fuzz(f *testing.F, kind string) {
	for _, p := range append(captured(f), samples(f)...) {
		if p.kind == kind {
			f.Add(p.data)
		}
	}
	encode := func(v any) ([]byte, error) {
		if c, ok := v.(Control); ok {
			v = &c
		}
		return v.(interface{ Encode() ([]byte, error) }).Encode()
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var previous []byte
		for round := range 3 {
			v, err := payload{kind: kind, data: data}.decode()
			if err != nil {
				if round > 0 || !errors.Is(err, ErrMalformed) {
					t.Fatalf("round %d: %v", round, err)
				}
				return
			}
			if s, ok := v.(fmt.Stringer); ok && (!utf8.ValidString(s.String()) || strings.ContainsAny(s.String(), "\r\x00\x1b")) {
				t.Fatalf("the description %q is not safe to display", s)
			}
			previous = data
			if data, err = encode(v); err != nil {
				return
			}
		}
		if string(data) != string(previous) {
			t.Fatalf("%x is encoded again as %x", previous, data)
		}
	})
}

func FuzzQ931(f *testing.F) { fuzz(f, "q931") }
func FuzzH245(f *testing.F) { fuzz(f, "h245") }
func FuzzRAS(f *testing.F)  { fuzz(f, "ras") }
