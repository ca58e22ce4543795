package wire_test

import (
	"strings"
	"testing"

	"tandem/cluster/wire"
)

func TestShared(t *testing.T) {
	text := func(c *wire.Codec, s *string) { c.String(s, 1000) }
	sharing := wire.SharingDecoder()
	decode := func(c *wire.Codec, b []byte) (v *string, err error) {
		c.Reset(b)
		wire.Shared(c, &v, text)
		return v, c.Finish()
	}
	for _, want := range []string{"", "a", "b", strings.Repeat("long", 100)} {
		e := wire.Encoder(nil)
		wire.Shared(e, new(&want), text)
		for _, c := range []*wire.Codec{sharing, wire.Decoder(nil)} {
			first, _ := decode(c, e.Buffer())
			second, err := decode(c, e.Buffer())
			if err != nil || *first != want || *second != want || (first == second) != (c == sharing) {
				t.Errorf("%q decodes to %q at %p and to %q at %p: %v", want, *first, first, *second, second, err)
			}
		}
	}
	for _, wrongLength := range []string{"", "\x00\x01a", "\x01\x01a", "\x03\x01a", "\x03\x01ab"} {
		if _, err := decode(sharing, []byte(wrongLength)); err == nil {
			t.Errorf("%q was accepted", wrongLength)
		}
	}
}
