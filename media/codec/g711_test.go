package codec

import "testing"

// The expected values are the segment boundaries from ITU-T G.711, table 1a.
func TestALaw(t *testing.T) {
	for sample, want := range map[int]byte{
		0: 0xd5, -1: 0x55, 255: 0xda, 256: 0xc5, 511: 0xca, 512: 0xf5, 1024: 0xe5, 32767: 0xaa, -32768: 0x2a,
	} {
		if got := ALaw(sample); got != want {
			t.Errorf("%d is %#x, want %#x", sample, got, want)
		}
	}
}

func TestG711(t *testing.T) {
	if FromALaw(0xd5) != 8 || FromALaw(0x2a) != -32256 || FromMuLaw(0xff) != 0 || FromMuLaw(0) != -32124 {
		t.Error("the ends of the tables are wrong")
	}
	for i := range 256 {
		if code := byte(i); ALaw(FromALaw(code)) != code || MuLaw(FromMuLaw(code)) != code && code != 0x7f { // µ-law has two zeros
			t.Errorf("code %#x does not come back", code)
		}
	}
}
