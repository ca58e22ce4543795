package wire_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"tandem/cluster/wire"
)

func TestEntry(t *testing.T) {
	want := [][]byte{[]byte("first"), []byte("second")}
	entry := wire.AppendEntry(nil, 42, want)
	at, got, err := wire.SplitEntry(entry)
	if err != nil || at != 42 || !slices.EqualFunc(got, want, bytes.Equal) {
		t.Fatalf("SplitEntry = %d, %q, %v", at, got, err)
	}
	if &got[1][0] != &entry[bytes.Index(entry, want[1])] {
		t.Error("SplitEntry copied a command")
	}
	for name, c := range map[string]struct {
		entry []byte
		want  error
	}{
		"truncated":      {entry[:len(entry)-1], wire.ErrTruncated},
		"trailing bytes": {append(slices.Clone(entry), 0), wire.ErrMalformed},
		"other kind":     {wire.AppendFrame(nil, 1, 2, []byte{0, 0}), wire.ErrMalformed},
		"newer version":  {wire.AppendFrame(nil, 2, 1, []byte{0, 0}), wire.ErrVersion},
	} {
		if _, _, err := wire.SplitEntry(c.entry); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
