package sdp

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// For any body, the output of Rewrite must parse and match the original.
func FuzzSDP(f *testing.F) {
	for _, body := range sdpSamples() {
		f.Add([]byte(body))
	}
	f.Add([]byte("v=0\r\no=- 1 1 IN IP4 192.0.2.1\r\ns=-\r\nc=IN IP4 phone.example"))
	rw := Rewriting{Local: netip.MustParseAddrPort("203.0.113.1:20000"), SessionID: 7, Version: 9}
	f.Fuzz(func(t *testing.T, body []byte) {
		if p := ParametersOf(body, 0); p.Events(DefaultClock) >= 128 {
			t.Errorf("invalid payload type in %+v", p)
		}
		before, parseErr := Parse(body)
		out, err := rewrite(body, rw)
		if err != nil {
			if !errors.Is(err, ErrMalformed) && !errors.Is(err, ErrHostName) && !errors.Is(err, ErrNoAudio) {
				t.Errorf("error %v", err)
			}
			return
		}
		if parseErr != nil {
			t.Fatalf("rewritten, but not parsed: %v", parseErr)
		}
		after, err := Parse(out)
		if err != nil {
			t.Fatalf("%v in %q", err, out)
		}
		checkRewritten(t, before, after, rw)
	})
}

// checkRewritten compares a description with its rewritten form.
func checkRewritten(t *testing.T, before, after Description, rw Rewriting) {
	t.Helper()
	was, err := before.Audio()
	if err != nil {
		t.Fatal(err)
	}
	is, err := after.Audio()
	if err != nil {
		t.Fatal(err)
	}
	if is.RTP.Port() != rw.Local.Port() {
		t.Errorf("port %d", is.RTP.Port())
	}
	if host := is.RTP.Addr(); host != rw.Local.Addr() && !(host.IsUnspecified() && host == was.RTP.Addr()) {
		t.Errorf("address %s", host)
	}
	if after.SessionID != "7" || after.Version != "9" {
		t.Errorf("origin %s %s", after.SessionID, after.Version)
	}
	if len(after.Media) != len(before.Media) {
		t.Fatalf("%d sections, were %d", len(after.Media), len(before.Media))
	}
	for i, m := range after.Media {
		if m.RTP.Port() != 0 && m.RTP != is.RTP {
			t.Errorf("section %d is not refused: %s", i, m.RTP)
		}
	}
	clean := func(m Media) Media {
		m.RTP, m.RTCP, m.Line = netip.AddrPort{}, netip.AddrPort{}, 0
		return m
	}
	if diff := cmp.Diff(clean(was), clean(is), cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b })); diff != "" {
		t.Errorf("stream changed: %s", diff)
	}
}
