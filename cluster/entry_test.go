package cluster

import (
	"testing"

	"github.com/klauspost/compress/s2"

	"tandem/cluster/wire"
)

func FuzzDecodeEntry(f *testing.F) {
	f.Add(new(entryEncoder).encode(1, [][]byte{EncodeEnvelope(Envelope{Node: "n1", Seq: 1, Body: []byte("x")})}))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		at, envelopes, err := DecodeEntry(b)
		if err != nil {
			return
		}
		raw := make([][]byte, len(envelopes))
		for i, e := range envelopes {
			raw[i] = EncodeEnvelope(e)
		}
		b, _ = s2.Decode(nil, b)
		if again := wire.AppendEntry(nil, at, raw); string(again) != string(b) {
			t.Errorf("%x is encoded as %x", b, again)
		}
	})
}
