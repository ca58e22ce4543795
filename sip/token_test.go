package sip

import (
	"bytes"
	"testing"
)

// The function clean reads several bytes at once, so every byte is tried in every position, beside each kind of neighbour.
func TestClean(t *testing.T) {
	for _, filler := range []byte{' ', '\t', 'a', '~', 0x80, 0xff} {
		for at := range 20 {
			for c := range 256 {
				s := bytes.Repeat([]byte{filler}, 20)
				s[at] = byte(c)
				if want := c == '\t' || c >= ' ' && c != 0x7f; clean(string(s)) != want {
					t.Fatalf("clean(%q) is not %t", s, want)
				}
			}
		}
	}
}
