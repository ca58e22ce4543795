package hep

import (
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"net/url"
	"testing"
	"time"

	"tandem/media"
	"tandem/node/data/trace"
)

func TestPacket(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	e := New(Config{
		URL: &url.URL{Scheme: "udp", Host: server.LocalAddr().String()}, Password: "key", Node: "n1", Dialer: &net.Dialer{},
		Correlate: func(id string) string { return "caller of " + id },
	})
	const head = "INVITE sip:1@b SIP/2.0\r\nCall-ID: b\r\nAuthorization: Digest RESPONSE="
	raw := []byte(head + "abc\r\n\r\n")
	e.Capture(trace.Message{
		At: time.Unix(258, 3000), Direction: trace.Out, Transport: "tls", Raw: raw,
		Local: netip.MustParseAddrPort("10.0.0.1:1"), Peer: netip.MustParseAddrPort("10.0.0.2:2"),
	})
	clear(raw) // the socket reuses its buffer
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- e.Run(ctx) }()
	defer func() { cancel(); <-done }()

	b := make([]byte, 1000)
	n, _, err := server.ReadFrom(b)
	if err != nil || string(b[:4]) != "HEP3" || int(binary.BigEndian.Uint16(b[4:])) != n {
		t.Fatalf("%q, %v", b[:n], err)
	}
	chunks := map[uint32]string{}
	for b = b[6:n]; len(b) > 0; b = b[binary.BigEndian.Uint16(b[4:]):] {
		chunks[binary.BigEndian.Uint32(b)] = string(b[6:binary.BigEndian.Uint16(b[4:])])
	}
	for kind, want := range map[uint32]string{
		1: "\x02", 2: "\x06", 3: "\x0a\x00\x00\x01", 4: "\x0a\x00\x00\x02", 7: "\x00\x01", 8: "\x00\x02", 9: "\x00\x00\x01\x02", 10: "\x00\x00\x00\x03",
		11: "\x01", 14: "key", 15: head + "***\r\n\r\n", 17: "caller of b", 19: "n1",
	} {
		if chunks[kind] != want {
			t.Errorf("chunk %d is %q, want %q", kind, chunks[kind], want)
		}
	}
}

func TestQueueIsBounded(t *testing.T) {
	for size, fit := range map[int]int{1: maxMessages, 4096: maxQueued / 4096} {
		e, m := New(Config{}), trace.Message{Raw: make([]byte, size)}
		for range fit + 3 {
			e.Capture(m)
		}
		if n := e.Dropped.Load(); n != 3 {
			t.Errorf("%d messages of %d bytes dropped, want 3", n, size)
		}
	}
}

func TestRTCPLeavesRoomForSIP(t *testing.T) {
	e := New(Config{})
	for range maxMessages {
		e.CaptureRTCP(media.RTCP{Session: "s", Packet: []byte{0x80}})
	}
	for range maxMessages / 2 {
		e.Capture(trace.Message{Raw: []byte("I")})
	}
	if n := e.Dropped.Load(); n != maxMessages/2 {
		t.Errorf("%d messages dropped, want only half of the RTCP", n)
	}
}
