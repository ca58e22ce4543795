package browsers

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/pion/dtls/v4"
	"github.com/pion/dtls/v4/pkg/crypto/selfsign"
	"github.com/pion/logging"
	"github.com/pion/srtp/v3"
	"github.com/pion/stun/v4"

	"tandem/cmd/tandem/lab/dialler"
)

// Suite is an SRTP protection profile.
type Suite srtp.ProtectionProfile

// The suites that browsers have in common with Tandem.
const (
	GCM  = Suite(srtp.ProtectionProfileAeadAes128Gcm)
	SHA1 = Suite(srtp.ProtectionProfileAes128CmHmacSha1_80)
)

const (
	connectTime = 10 * time.Second       // for the checks and the handshake of one browser
	checkAgain  = 100 * time.Millisecond // until the first check is answered
	pollEvery   = 500 * time.Microsecond
)

// call is one browser with the carrier's end of its call.
type call struct {
	number             int
	relay              [2]netip.AddrPort // where each side sends
	username, password string            // of the browser's checks
	conn               *dtls.DetachedConn
	out, in            *srtp.Context // nil until the handshake has ended
}

// connect negotiates a call, and returns when its browser has keys.
func (c *Calls) connect(ctx context.Context, k *call, exchange Exchange) error {
	certificate, err := selfsign.GenerateSelfSigned()
	if err != nil {
		return err
	}
	ufrag := fmt.Sprintf("web%d", k.number)
	toCarrier, answer, err := exchange(k.number, offer(c.addrs[browserSide], ufrag, certificate), dialler.SDP(c.addrs[carrierSide]))
	if err != nil {
		return err
	}
	k.relay = [2]netip.AddrPort{dialler.MediaAddr(answer), dialler.MediaAddr(toCarrier)}
	if !k.relay[browserSide].IsValid() || !k.relay[carrierSide].IsValid() || !bytes.Contains(toCarrier, []byte(" RTP/AVP ")) {
		return fmt.Errorf("the relay does not connect WebRTC with plain RTP: %q, %q", answer, toCarrier)
	}
	k.username, k.password = attribute(answer, "ice-ufrag")+":"+ufrag, attribute(answer, "ice-pwd")
	c.byRelay[k.relay[browserSide]], c.byRelay[k.relay[carrierSide]] = k, k
	k.conn, err = dtls.DetachedClient(net.UDPAddrFromAddrPort(k.relay[browserSide]),
		dtls.WithCertificates(certificate), dtls.WithSRTPProtectionProfiles(dtls.SRTPProtectionProfile(c.suite)),
		dtls.WithLoggerFactory(&logging.DefaultLoggerFactory{Writer: io.Discard}), dtls.WithInsecureSkipVerify(true),
		dtls.WithVerifyPeerCertificate(func(chain [][]byte, _ [][]*x509.Certificate) error {
			if !strings.EqualFold(fingerprint(chain[0]), attribute(answer, "fingerprint")) {
				return errors.New("the relay's certificate does not match its SDP")
			}
			return nil
		}))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	if err := c.nominate(ctx, k); err != nil {
		return fmt.Errorf("ICE check: %w", err)
	}
	if err := c.shakeHands(ctx, k); err != nil {
		return fmt.Errorf("DTLS handshake: %w", err)
	}
	return nil
}

// offer returns a browser's SDP with one G.711 stream.
func offer(ip netip.Addr, ufrag string, certificate tls.Certificate) []byte {
	plain := dialler.SDP(ip)
	return fmt.Appendf(bytes.Replace(plain, []byte("RTP/AVP"), []byte("UDP/TLS/RTP/SAVPF"), 1),
		"a=mid:0\r\na=rtcp-mux\r\na=setup:actpass\r\na=fingerprint:%s\r\na=ice-ufrag:%s\r\na=ice-pwd:%024d\r\n"+
			"a=candidate:1 1 udp 2130706431 %s %d typ host\r\n",
		fingerprint(certificate.Certificate[0]), ufrag, 0, ip, dialler.MediaAddr(plain).Port())
}

func fingerprint(der []byte) string {
	return "sha-256 " + strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(der)), " ", ":")
}

// attribute returns the first value of an SDP attribute, or "".
func attribute(sdp []byte, name string) string {
	_, rest, _ := strings.Cut(string(sdp), "\na="+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// check returns a binding request of a controlling agent (RFC 8445 section 7.2.2).
func (k *call) check() []byte {
	return stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.NewUsername(k.username),
		stun.RawAttribute{Type: stun.AttrICEControlling, Value: []byte("tiebreak")},
		stun.RawAttribute{Type: stun.AttrPriority, Value: []byte{0x6e, 0xff, 0xff, 0xff}},
		stun.RawAttribute{Type: stun.AttrUseCandidate}, stun.NewShortTermIntegrity(k.password), stun.Fingerprint).Raw
}

// consents reports whether a datagram is an authentic response to a check.
func (k *call) consents(b []byte) bool {
	m := new(stun.Message)
	return stun.Decode(b, m) == nil && m.Type == stun.BindingSuccess && stun.NewShortTermIntegrity(k.password).Check(m) == nil
}

// nominate sends checks until one is answered.
func (c *Calls) nominate(ctx context.Context, k *call) error {
	var sent time.Time
	for s := &c.sockets[browserSide]; ctx.Err() == nil; time.Sleep(pollEvery) {
		if time.Since(sent) >= checkAgain {
			sent = time.Now()
			s.send(k.check(), k.relay[browserSide])
		}
		for b, from := range s.waiting {
			if from == k.relay[browserSide] && k.consents(b) {
				return nil
			}
		}
	}
	return ctx.Err()
}

// shakeHands performs the client's side of the DTLS handshake.
func (c *Calls) shakeHands(ctx context.Context, k *call) error {
	s, to := &c.sockets[browserSide], k.relay[browserSide]
	err := k.conn.Start(ctx)
	for ; err == nil && ctx.Err() == nil; time.Sleep(pollEvery) {
		for b, from := range s.waiting {
			if from == to && b[0] >= 20 && b[0] < 64 { // RFC 7983 section 7
				err = errors.Join(err, k.conn.HandleDatagram(bytes.Clone(b), nil))
			}
		}
		for e := k.conn.NextEvent(); e.Kind != dtls.DetachedNoEvent; e = k.conn.NextEvent() {
			for _, b := range e.Datagrams {
				s.send(b, to)
			}
			if err = errors.Join(err, e.Err); e.Kind == dtls.DetachedHandshakeDone {
				return k.takeKeys(c.suite)
			}
		}
	}
	return errors.Join(err, ctx.Err())
}

// takeKeys derives the SRTP keys from the finished handshake (RFC 5764 section 4.2).
func (k *call) takeKeys(suite Suite) (err error) {
	if chosen, _ := k.conn.SelectedSRTPProtectionProfile(); Suite(chosen) != suite {
		return fmt.Errorf("the relay has chosen the SRTP profile %d", chosen)
	}
	state, _ := k.conn.ConnectionState() // the export fails without a state
	cfg := srtp.Config{Profile: srtp.ProtectionProfile(suite)}
	if err = cfg.ExtractSessionKeysFromDTLS(&state, true); err != nil {
		return err
	}
	if k.out, err = srtp.CreateContext(cfg.Keys.LocalMasterKey, cfg.Keys.LocalMasterSalt, cfg.Profile); err != nil {
		return err
	}
	k.in, err = srtp.CreateContext(cfg.Keys.RemoteMasterKey, cfg.Keys.RemoteMasterSalt, cfg.Profile, srtp.SRTPReplayProtection(64))
	return err
}
