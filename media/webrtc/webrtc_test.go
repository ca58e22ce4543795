package webrtc

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"tandem/media/sdp"

	"github.com/pion/dtls/v4"
	"github.com/pion/logging"
	"github.com/pion/stun/v4"
)

const user, password = "ours:theirs", "0123456789012345678901"

func peer() netip.AddrPort { return netip.MustParseAddrPort("198.51.100.7:4000") }

// A call that rings during an upgrade has been told the fingerprint that the previous release has derived.
func TestCertificateNeverChanges(t *testing.T) {
	const want = "sha-256 5F:7D:DB:EC:81:BA:9F:FF:B4:61:ED:3F:6F:1B:19:D0:77:4C:5B:76:85:25:42:F9:C3:B8:EA:03:2A:1B:C7:6A"
	if got := (Identity{1}).Fingerprint().String(); got != want {
		t.Errorf("fingerprint %s, want %s", got, want)
	}
}

func check(name, secret string, before, after stun.Setter) []byte {
	return stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.NewUsername(name), before, stun.NewShortTermIntegrity(secret), after, stun.Fingerprint).Raw
}

func TestAnswer(t *testing.T) {
	nominate, other := stun.RawAttribute{Type: stun.AttrUseCandidate}, stun.NewSoftware("test")
	for name, c := range map[string]struct {
		request             []byte
		answered, nominated bool
	}{
		"check":                      {check(user, password, other, other), true, false},
		"nomination":                 {check(user, password, nominate, other), true, true},
		"unauthenticated nomination": {check(user, password, other, nominate), true, false},
		"wrong user":                 {check("ours:others", password, nominate, other), false, false},
		"wrong password":             {check(user, password+"x", nominate, other), false, false},
		"no credentials":             {stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.Fingerprint).Raw, false, false},
		"truncated":                  {check(user, password, other, other)[:30], false, false},
	} {
		response, nominated := Answer(c.request, peer(), user, password)
		if (response != nil) != c.answered || nominated != c.nominated {
			t.Errorf("%s: answered %t and nominated %t", name, response != nil, nominated)
		}
		if response == nil {
			continue
		}
		var m stun.Message
		var mapped stun.XORMappedAddress
		err := errors.Join(stun.Decode(response, &m), stun.NewShortTermIntegrity(password).Check(&m), stun.Fingerprint.Check(&m), mapped.GetFrom(&m))
		if err != nil || mapped.String() != peer().String() || string(m.TransactionID[:]) != string(c.request[8:20]) {
			t.Errorf("%s: response %v for %v: %v", name, &m, mapped, err)
		}
	}
}

func FuzzCheck(f *testing.F) {
	f.Add(check(user, password, stun.RawAttribute{Type: stun.AttrUseCandidate}, stun.NewSoftware("test")))
	f.Fuzz(func(t *testing.T, b []byte) {
		// The fuzzer cannot guess the checksum, so it is also given a datagram with a correct one.
		summed := new(stun.Message)
		if stun.Decode(b, summed) != nil || stun.Fingerprint.AddTo(summed) != nil {
			summed.Raw = b
		}
		for _, datagram := range [][]byte{b, summed.Raw} {
			if response, _ := Answer(datagram, peer(), user, password); len(response) > len(datagram) {
				t.Errorf("%d bytes are answered with %d", len(datagram), len(response))
			}
			if response, _ := Answer(datagram, peer(), user, "another password"); response != nil {
				t.Error("a check with a wrong password is answered")
			}
		}
	})
}

// exchange runs a handshake between a client and a Handshake that expects a fingerprint. The function carry returns what
// arrives of the n-th datagram, counted over both directions.
func exchange(t *testing.T, expected sdp.Fingerprint, profile dtls.SRTPProtectionProfile, carry func(n int, b []byte) []byte) (ours, theirs Keys, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	in, out, result := make(chan Datagram, 256), make(chan []byte, 256), make(chan error)
	h := Handshake{Ours: Identity{1}, Theirs: expected, Inbox: in, Send: func(b []byte, _ netip.AddrPort) { out <- b }, Done: func(k Keys) { ours = k }}
	client, err := dtls.DetachedClient(&net.UDPAddr{}, dtls.WithCertificates(Identity{2}.Certificate()), dtls.WithInsecureSkipVerify(true),
		dtls.WithSRTPProtectionProfiles(profile), dtls.WithLoggerFactory(&logging.DefaultLoggerFactory{Writer: io.Discard}))
	if err != nil || client.Start(ctx) != nil {
		t.Fatal("the client does not start", err)
	}
	defer client.Close()
	go func() { result <- h.Run(ctx) }()
	for n := 0; ; {
		for e := client.NextEvent(); e.Kind != dtls.DetachedNoEvent; e = client.NextEvent() {
			for _, b := range e.Datagrams {
				if b, n = carry(n, b), n+1; b != nil && len(in) < cap(in) {
					in <- Datagram{b, peer()}
				}
			}
			if e.Kind == dtls.DetachedHandshakeDone {
				theirs, _ = exportKeys(client)
			}
		}
		select {
		case b := <-out:
			if b, n = carry(n, b), n+1; b != nil {
				_ = client.HandleDatagram(b, nil) // the keys show a failure
			}
		case <-client.EventReady():
		case err := <-result:
			return ours, theirs, err
		}
	}
}

func TestHandshake(t *testing.T) {
	der := Identity{2}.Certificate().Certificate[0]
	for profile, suite := range map[dtls.SRTPProtectionProfile]sdp.Suite{
		dtls.SRTP_AEAD_AES_128_GCM: sdp.SuiteAEAD128, dtls.SRTP_AES128_CM_HMAC_SHA1_80: sdp.SuiteAES128SHA80,
	} {
		for lost := range 6 { // each datagram is lost once, including our last flight
			synctest.Test(t, func(t *testing.T) {
				ours, theirs, err := exchange(t, fingerprint(der, 32+lost%3*16), profile, func(n int, b []byte) []byte {
					if n == lost {
						return nil
					}
					return b
				})
				if err != nil || ours != theirs || ours.Suite != suite || ours.Client == ours.Server {
					t.Errorf("%s without datagram %d: keys %v and %v: %v", suite, lost, ours, theirs, err)
				}
			})
		}
	}
}

func TestWrongCertificateGetsNoKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs, err := exchange(t, Identity{3}.Fingerprint(), dtls.SRTP_AEAD_AES_128_GCM, func(_ int, b []byte) []byte { return b })
		if !errors.Is(err, ErrFingerprint) || ours != (Keys{}) || theirs != (Keys{}) {
			t.Errorf("keys %v and %v: %v", ours, theirs, err)
		}
	})
}

// FuzzHandshake damages one datagram of a client whose certificate is wrong.
func FuzzHandshake(f *testing.F) {
	f.Add(uint8(0), uint16(20), []byte{1})
	f.Add(uint8(2), uint16(30), []byte{0xff, 0xff})
	f.Add(uint8(3), uint16(11), []byte{0, 1})
	f.Fuzz(func(t *testing.T, damaged uint8, at uint16, noise []byte) {
		synctest.Test(t, func(t *testing.T) {
			ours, _, err := exchange(t, Identity{3}.Fingerprint(), dtls.SRTP_AEAD_AES_128_GCM, func(n int, b []byte) []byte {
				for i := range noise {
					if n == int(damaged%5) {
						b[(int(at)+i)%len(b)] ^= noise[i]
					}
				}
				return b
			})
			if err == nil || ours != (Keys{}) {
				t.Errorf("the handshake has yielded the keys %v: %v", ours, err)
			}
		})
	})
}
