package login

import (
	"testing"
	"time"
)

func TestPassword(t *testing.T) {
	stored := Hash("right")
	if !Verify(stored, "right") || Verify(stored, "wrong") || Verify("", "") || stored == Hash("right") {
		t.Errorf("%s is no salted hash of its password alone", stored)
	}
}

// The one-time code is from RFC 6238 appendix B.
func TestStep(t *testing.T) {
	const secret, code, step = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ", "081804", 0x23523EC
	for off, want := range map[int64]uint64{-60: 0, -30: step, 0: step, 30: step, 60: 0} {
		if got := Step(secret, code, time.Unix(1111111109+off, 0)); got != want {
			t.Errorf("%d s off: step %d, want %d", off, got, want)
		}
	}
	if Step("", "", time.Now()) != 0 {
		t.Error("no code matches no secret")
	}
}
