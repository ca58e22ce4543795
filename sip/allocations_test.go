//go:build !race

package sip

import (
	"runtime"
	"testing"
)

// The race detector changes what stays on the stack, so the counts hold only without it.
func TestAllocationsOfParsing(t *testing.T) {
	const runs, mostObjects, mostBytes = 1000, 5, 1200
	raw := []byte("INVITE sip:4420@192.0.2.1 SIP/2.0\r\nVia: SIP/2.0/UDP 192.0.2.9:5060;branch=z9hG4bK1\r\n" +
		"From: <sip:1555@192.0.2.9>;tag=a\r\nTo: <sip:4420@192.0.2.1>\r\nCall-ID: one\r\nCSeq: 1 INVITE\r\n" +
		"Contact: <sip:1555@192.0.2.9:5060>\r\nMax-Forwards: 70\r\nAllow: INVITE, ACK, BYE\r\nContent-Length: 0\r\n\r\n")
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	objects := testing.AllocsPerRun(runs, func() {
		if m, failure := parse(raw); failure != nil || len(m.req.Headers) != 2 {
			t.Fatal(m, failure)
		}
	})
	runtime.ReadMemStats(&after)
	if bytes := (after.TotalAlloc - before.TotalAlloc) / runs; objects > mostObjects || bytes > mostBytes {
		t.Errorf("an INVITE costs %.0f allocations and %d bytes, want at most %d and %d", objects, bytes, mostObjects, mostBytes)
	}
}
