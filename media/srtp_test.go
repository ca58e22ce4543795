package media

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/media/sdp"

	"github.com/pion/rtcp"
	"github.com/pion/srtp/v3"
)

// ciphers are the far ends of a call that is SRTP on side A and plain on side B.
type ciphers struct {
	t       *testing.T
	session *Session
	crypto  Crypto
	enc     *srtp.Context // encrypts for the phone on side A
	dec     *srtp.Context
	from    [2]netip.AddrPort
}

// secureCall makes a session whose packets are routed by hand.
func secureCall(t *testing.T, suite sdp.Suite) *ciphers {
	t.Helper()
	c := &ciphers{
		t:      t,
		crypto: Crypto{Suite: suite, Theirs: sdp.NewKeying(suite, [64]byte{1}), Ours: sdp.NewKeying(suite, [64]byte{2})},
		from:   [2]netip.AddrPort{netip.MustParseAddrPort(phone + ":4000"), netip.MustParseAddrPort(carrier + ":5000")},
	}
	if suite == sdp.SuiteAES128SHA32 || suite == sdp.SuiteAEAD256 {
		c.crypto.MKI = "\x00\x01"
	}
	c.phones()
	c.session = c.bare()
	return c
}

// bare is a session without sockets.
func (c *ciphers) bare() *Session {
	s := &Session{relay: &Relay{cfg: Config{IP: netip.MustParseAddr(service)}, start: time.Now()}}
	for side := range c.from {
		remote := at(c.from[side].String())
		if Side(side) == A {
			remote.Crypto = c.crypto
		}
		if err := s.SetRemote(Side(side), remote); err != nil {
			c.t.Fatal(err)
		}
	}
	return s
}

func (c *ciphers) phones() {
	var err error
	if c.enc, err = newContext(c.crypto.Suite, c.crypto.Theirs, c.crypto.MKI); err != nil {
		c.t.Fatal(err)
	}
	if c.dec, err = newContext(c.crypto.Suite, c.crypto.Ours, ""); err != nil {
		c.t.Fatal(err)
	}
}

// buffer copies a packet as an engine would hold it.
func buffer(b []byte) []byte { return append(make([]byte, 0, maxPacket+srtpOverhead), b...) }

// send encrypts a packet from the phone and routes it. It returns nil if the packet was dropped.
func (c *ciphers) send(plain []byte, now time.Duration) []byte {
	c.t.Helper()
	sealed, err := c.enc.EncryptRTP(nil, plain, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	_, _, out := c.session.route(componentOf(A, false), buffer(sealed), c.from[A], now)
	return out
}

// hear routes a packet of side B and decrypts what the phone gets.
func (c *ciphers) hear(plain []byte, now time.Duration) []byte {
	c.t.Helper()
	_, _, out := c.session.route(componentOf(B, false), buffer(plain), c.from[B], now)
	if out == nil {
		return nil
	}
	got, err := c.dec.DecryptRTP(nil, out, nil)
	if err != nil {
		c.t.Fatalf("the phone cannot decrypt: %v", err)
	}
	return got
}

func TestSRTPOnOneSide(t *testing.T) {
	for suite := sdp.SuiteNone + 1; suite.Valid(); suite++ {
		t.Run(suite.String(), func(t *testing.T) {
			c := secureCall(t, suite)
			for i := range uint16(20) {
				plain := rtpPacket(7, i, uint32(i)*160)
				if got := c.send(plain, time.Second); !bytes.Equal(got, plain) {
					t.Fatalf("packet %d: carrier got %x, want %x", i, got, plain)
				}
				if got := c.hear(plain, time.Second); !bytes.Equal(got, plain) {
					t.Fatalf("packet %d: phone got %x, want %x", i, got, plain)
				}
			}
			if n := c.session.Stats().From[A].Dropped[DropCrypto]; n != 0 {
				t.Errorf("%d packets dropped", n)
			}
		})
	}
}

func TestSRTCP(t *testing.T) {
	c := secureCall(t, sdp.SuiteAES128SHA80)
	report, err := rtcp.Marshal([]rtcp.Packet{&rtcp.ReceiverReport{SSRC: 9}})
	if err != nil {
		t.Fatal(err)
	}
	sealed, err := c.enc.EncryptRTCP(nil, report, nil)
	if err != nil {
		t.Fatal(err)
	}
	from := netip.AddrPortFrom(c.from[A].Addr(), c.from[A].Port()+1)
	if _, _, out := c.session.route(componentOf(A, true), buffer(sealed), from, 0); !bytes.Equal(out, report) {
		t.Errorf("carrier got %x, want %x", out, report)
	}
	from = netip.AddrPortFrom(c.from[B].Addr(), c.from[B].Port()+1)
	_, _, out := c.session.route(componentOf(B, true), buffer(report), from, 0)
	if got, err := c.dec.DecryptRTCP(nil, out, nil); err != nil || !bytes.Equal(got, report) {
		t.Errorf("phone got %x, %v, want %x", got, err, report)
	}
}

// A packet that fails authentication is not relayed, and its source is not learned.
func TestSRTPRefusesWhatIsNotAuthentic(t *testing.T) {
	c := secureCall(t, sdp.SuiteAES128SHA80)
	forged := rtpPacket(7, 1, 160)
	for range 2 * learnPackets {
		if _, _, out := c.session.route(componentOf(A, false), buffer(forged), c.from[A], 0); out != nil {
			t.Fatal("a plain packet was relayed")
		}
	}
	if peer := c.session.State().Learned[A].RTP; peer.IsValid() {
		t.Errorf("%s was learned from forged packets", peer)
	}
	plain := rtpPacket(7, 2, 320)
	sealed, err := c.enc.EncryptRTP(nil, plain, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range [][]byte{plain, nil} { // the second time it is a replay
		if _, _, out := c.session.route(componentOf(A, false), buffer(sealed), c.from[A], 0); !bytes.Equal(out, want) {
			t.Errorf("time %d: got %x, want %x", i, out, want)
		}
	}
	if n := c.session.Stats().From[A].Dropped[DropCrypto]; n != 2*learnPackets+1 {
		t.Errorf("%d packets counted as not authentic", n)
	}
}

// An attacker who keeps sending new SSRCs from the right address neither fills the memory nor stops the stream.
func TestSRTPStrangeSSRCs(t *testing.T) {
	c := secureCall(t, sdp.SuiteAES128SHA80)
	sequence := uint16(65_000)
	for range 2000 { // past a wrap, so that the rollover counter matters
		sequence++
		c.send(rtpPacket(7, sequence, 0), 0)
	}
	first := c.session.legs[A].secure.in
	for i := range uint32(3 * maxUndecryptable) {
		c.session.route(componentOf(A, false), buffer(rtpPacket(100+i, 1, 1)), c.from[A], 0)
	}
	if c.session.legs[A].secure.in == first {
		t.Error("the context was not recreated")
	}
	plain := rtpPacket(7, sequence+1, 0)
	if got := c.send(plain, 0); !bytes.Equal(got, plain) {
		t.Errorf("got %x after the unknown sources, want %x", got, plain)
	}
}

// A new owner continues with the former owner's counters, even if the phone's sequence number wrapped after they were
// stored.
func TestSRTPTakeover(t *testing.T) {
	for _, suite := range []sdp.Suite{sdp.SuiteAES128SHA80, sdp.SuiteAEAD128} {
		for _, gap := range []uint16{1, 400} { // packets between the state and the takeover
			c := secureCall(t, suite)
			sequence := uint16(65_000)
			step := func() []byte { sequence++; return rtpPacket(7, sequence, uint32(sequence)*160) }
			for range 65_900 {
				plain := step()
				c.send(plain, 0)
				c.hear(plain, 0)
			}
			stored, err := c.session.State().MarshalBinary()
			if err != nil {
				t.Fatal(err)
			}
			before := sequence
			for range gap { // the second wrap happens within the 400 packets
				c.send(step(), 0)
			}
			if wrapped := sequence < before; wrapped != (gap == 400) {
				t.Fatalf("sequence numbers %d to %d", before, sequence)
			}
			var state State
			if err := state.UnmarshalBinary(stored); err != nil {
				t.Fatal(err)
			}
			if roc := state.Heard[A][0].ROC; roc == 0 {
				t.Fatalf("the stored rollover counter is %d", roc)
			}
			c.session = c.bare()
			if err := c.session.restore(state); err != nil {
				t.Fatal(err)
			}
			for range 3 {
				plain := step()
				if got := c.send(plain, 0); !bytes.Equal(got, plain) {
					t.Errorf("%s, gap %d: carrier got %x, want %x", suite, gap, got, plain)
				}
				if got := c.hear(plain, 0); !bytes.Equal(got, plain) {
					t.Errorf("%s, gap %d: phone got %x, want %x", suite, gap, got, plain)
				}
			}
		}
	}
}

func TestCryptoLines(t *testing.T) {
	const key = "d0RmdmcmVCspeEc3QGZiNWpVLFJhQX1cfHAwJSoj" // RFC 4568 section 4.1
	body := func(lines ...string) []byte {
		return []byte("v=0\r\no=- 1 1 IN IP4 192.0.2.1\r\ns=-\r\nc=IN IP4 192.0.2.1\r\nt=0 0\r\nm=audio 4000 RTP/SAVP 8\r\n" +
			strings.Join(append(lines, ""), "\r\n") + "m=video 4002 RTP/SAVP 96\r\na=crypto:9 AES_CM_128_HMAC_SHA1_80 inline:" + key + "\r\n")
	}
	for _, c := range []struct {
		line string
		want sdp.Suite
	}{
		{"a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:" + key, sdp.SuiteAES128SHA80},
		{"a=crypto:1 AES_CM_128_HMAC_SHA1_32 inline:" + key + "|2^20", sdp.SuiteAES128SHA32},
		{"a=crypto:1 aes_cm_128_hmac_sha1_80 inline:" + key + " WSH=128", sdp.SuiteAES128SHA80},
		{"a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:" + key + "|2^20|1:4", sdp.SuiteAES128SHA80}, // MKI
		{"a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:" + key + "|256:1", sdp.SuiteNone},
		{"a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:" + key + " UNENCRYPTED_SRTP", sdp.SuiteNone},
		{"a=crypto:1 F8_128_HMAC_SHA1_80 inline:" + key, sdp.SuiteNone},
		{"a=crypto:1 AEAD_AES_128_GCM inline:" + key, sdp.SuiteNone}, // 28 bytes, not 30
		{"a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:!!", sdp.SuiteNone},
		{"a=crypto:x AES_CM_128_HMAC_SHA1_80 inline:" + key, sdp.SuiteNone},
		{"a=crypto:1", sdp.SuiteNone},
	} {
		lines := parsed(t, body(c.line)).CryptoLines(0)
		got := sdp.SuiteNone
		if len(lines) > 0 {
			got = lines[0].Suite
		}
		if got != c.want || len(lines) > 1 {
			t.Errorf("%s: %v, want suite %q", c.line, lines, c.want)
		}
	}
	lines := parsed(t, body("a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:"+key)).CryptoLines(0)
	if hex.EncodeToString(lines[0].Key[:4]) != "77446676" {
		t.Fatalf("got %v", lines)
	}
	empty := parsed(t, []byte("v=0\r\no=- 1 1 IN IP4 192.0.2.1\r\ns=-\r\n"))
	if _, err := empty.WithCrypto(0, sdp.Plain); !errors.Is(err, sdp.ErrNoAudio) || empty.CryptoLines(0) != nil {
		t.Errorf("got %v, want ErrNoAudio and no keys", err)
	}
}

func parsed(t *testing.T, body []byte) sdp.Description {
	t.Helper()
	d, err := sdp.Parse(body)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestWithCrypto(t *testing.T) {
	line := sdp.CryptoLine{Tag: 3, Suite: sdp.SuiteAES128SHA80}
	plain := "v=0\r\no=- 1 1 IN IP4 192.0.2.1\r\ns=-\r\nc=IN IP4 192.0.2.1\r\nt=0 0\r\nm=audio 4000 RTP/AVPF 8\r\na=x-unknown: 1\r\nm=video 0 RTP/AVP 96\r\n"
	secured, err := parsed(t, []byte(plain)).WithCrypto(0, sdp.Mandatory, line)
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Replace(strings.Replace(plain, "RTP/AVPF", "RTP/SAVPF", 1), "m=video", line.String()+"\r\nm=video", 1)
	if string(secured) != want {
		t.Errorf("got\n%s\nwant\n%s", secured, want)
	}
	back, err := parsed(t, secured).WithCrypto(0, sdp.Plain)
	if err != nil || string(back) != plain {
		t.Errorf("got %v\n%s\nwant\n%s", err, back, plain)
	}
	cut, err := parsed(t, []byte(strings.TrimSuffix(plain[:strings.Index(plain, "m=video")], "\r\n"))).WithCrypto(0, sdp.Mandatory, line)
	if err != nil || !strings.HasSuffix(string(cut), "a=x-unknown: 1\r\n"+line.String()+"\r\n") {
		t.Errorf("got %v\n%s", err, cut)
	}
}

// echo returns a function that relays one packet from the plain side to the SRTP side, and the encrypted packet back.
func echo(tb testing.TB, suite sdp.Suite) func() {
	c := &ciphers{crypto: Crypto{Suite: suite}, from: [2]netip.AddrPort{ // both directions have the same key
		netip.MustParseAddrPort(phone + ":4000"), netip.MustParseAddrPort(carrier + ":5000"),
	}}
	s, packet := c.bare(), buffer(rtpPacket(1, 1, 1))
	return func() {
		binary.BigEndian.PutUint16(packet[2:], binary.BigEndian.Uint16(packet[2:])+1)
		for _, side := range []Side{B, A} {
			if _, _, packet = s.route(componentOf(side, false), packet, c.from[side], time.Second); packet == nil {
				tb.Fatal("dropped")
			}
		}
	}
}

// The key schedules and the state of the HMAC are reused for each packet.
func TestSRTPDoesNotAllocate(t *testing.T) {
	for _, suite := range []sdp.Suite{sdp.SuiteAES128SHA80, sdp.SuiteAEAD128} {
		// Under the race detector, the library's sync.Pool loses buffers at random. So one clean round is enough.
		relay, least := echo(t, suite), math.Inf(1)
		for range 100 {
			least = min(least, testing.AllocsPerRun(1, relay))
		}
		if least != 0 {
			t.Errorf("%s: %v allocations for two packets", suite, least)
		}
	}
}

// BenchmarkRouteSRTP encrypts one packet and decrypts one.
func BenchmarkRouteSRTP(b *testing.B) {
	for _, suite := range []sdp.Suite{sdp.SuiteAES128SHA80, sdp.SuiteAEAD128} {
		b.Run(suite.String(), func(b *testing.B) {
			relay := echo(b, suite)
			b.ReportAllocs()
			for b.Loop() {
				relay()
			}
		})
	}
}
