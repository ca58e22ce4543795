package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

func sampleBody(t *testing.T, k core.Kind) []byte {
	t.Helper()
	b, err := AppendBody(nil, "token/key", sample(t, k).Body)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// The state keeps parts of the commands, while the next log entry overwrites the bytes from which they were decoded.
func TestBodiesDoNotAliasTheLog(t *testing.T) {
	decoder := wire.LastingDecoder()
	for k := core.Kind(1); k <= core.LastKind; k++ {
		input := sampleBody(t, k)
		key, body, err := DecodeBodyWith(decoder, input)
		if err != nil {
			t.Fatal(err)
		}
		clear(input)
		if again, err := AppendBody(nil, key, body); err != nil || !bytes.Equal(again, sampleBody(t, k)) {
			t.Errorf("%s has changed with its input (%v)", k, err)
		}
	}
}

// A Checker must give the verdict of DecodeBody, whatever it has checked before.
func TestCheckerAgreesWithDecoding(t *testing.T) {
	checker := NewChecker()
	for k := core.Kind(1); k <= core.LastKind; k++ {
		valid := sampleBody(t, k)
		for i := range min(len(valid), 400) {
			zeroed, raised := bytes.Clone(valid), bytes.Clone(valid)
			zeroed[i], raised[i] = 0, valid[i]+1
			for _, b := range [][]byte{valid, valid[:i], zeroed, raised, zeroed[:i+1]} {
				_, _, want := DecodeBody(b)
				if got := checker.Check(b); fmt.Sprint(got) != fmt.Sprint(want) {
					t.Fatalf("%s as %x: got %v, want %v", k, b, got, want)
				}
			}
		}
	}
}
