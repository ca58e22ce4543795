package siptest

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pion/dtls/v4"
	"github.com/pion/logging"
	"github.com/pion/stun/v4"
)

const (
	webProtocol = "UDP/TLS/RTP/SAVPF"
	checkEvery  = 100 * time.Millisecond
	// consentFor is how long a browser sends after its last check was answered. It is much shorter than the 30 s of RFC 7675,
	// so that a test notices a node that does not answer.
	consentFor = 3 * checkEvery
)

// End describes one end of a WebRTC connection, as its SDP does.
type End struct{ Ufrag, Password, Fingerprint string }

// Connection describes the WebRTC connection of a [Stream].
type Connection struct {
	Local, Remote End
	Certificate   *tls.Certificate // nil if the stream does not use WebRTC
}

// Fingerprint returns the value of the a=fingerprint line for a certificate.
func Fingerprint(der []byte) string {
	return "sha-256 " + strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(der)), " ", ":")
}

// webAttributes returns the lines that a browser adds to an active section.
func (s section) webAttributes() string {
	return fmt.Sprintf("a=rtcp-mux\r\na=mid:%s\r\na=setup:%s\r\na=ice-ufrag:%s\r\na=ice-pwd:%s\r\na=fingerprint:%s\r\n",
		s.mid, s.setup, s.end.Ufrag, s.end.Password, s.end.Fingerprint)
}

// ownEnd returns our attributes. They get new ICE credentials whenever the peer's offer has new ones (RFC 8839 section 4.4.2.1).
func (s *session) ownEnd(offered End) End {
	if known := s.stream.WebRTC.Remote; offered != (End{}) && known != (End{}) && offered.Ufrag != known.Ufrag {
		s.restarts++
	}
	return End{fmt.Sprintf("user%d", s.restarts), fmt.Sprintf("password%016d", s.restarts), Fingerprint(s.certificate.Certificate[0])}
}

// browser is the ICE agent and DTLS client of a [Media]. The mutex of the Media guards it.
type browser struct {
	of         Connection
	to         netip.AddrPort
	checked    time.Time // when the last check was sent
	consented  time.Time // when the last check was answered
	conn       *dtls.DetachedConn
	keys       [2]string // ours and the peer's, as in Stream
	handshakes int
}

// Handshakes returns the number of DTLS handshakes that have succeeded.
func (m *Media) Handshakes() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.browser.handshakes
}

// connect sends the checks that are due. It sets the keys of the handshake in the stream, and reports whether media
// may be sent.
func (m *Media) connect(s *Stream) bool {
	b := &m.browser
	if s.WebRTC.Certificate == nil {
		return true
	}
	if s.WebRTC.Remote.Fingerprint != b.of.Remote.Fingerprint {
		b.close()
	}
	if s.Remote != b.to && s.WebRTC.Remote == b.of.Remote {
		m.t.Errorf("the peer has moved from %s to %s without an ICE restart", b.to, s.Remote)
	}
	if s.WebRTC != b.of || s.Remote != b.to {
		b.of, b.to, b.consented = s.WebRTC, s.Remote, time.Time{}
	}
	if since := time.Since(b.checked); since >= checkEvery || since >= packetTime && time.Since(b.consented) > checkEvery {
		b.checked = time.Now()
		m.write(Check(b.of.Remote.Ufrag+":"+b.of.Local.Ufrag, b.of.Remote.Password), b.to)
	}
	m.drive()
	s.LocalKey, s.RemoteKey = b.keys[0], b.keys[1]
	return s.LocalKey != "" && time.Since(b.consented) <= consentFor
}

// Check returns a binding request that nominates its path.
func Check(username, password string) []byte {
	return stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.NewUsername(username),
		stun.RawAttribute{Type: stun.AttrUseCandidate}, stun.NewShortTermIntegrity(password), stun.Fingerprint).Raw
}

// negotiate handles a STUN or DTLS datagram.
func (m *Media) negotiate(raw []byte) {
	b, response := &m.browser, new(stun.Message)
	var err error
	switch {
	case raw[0] >= 20 && b.conn != nil:
		err = b.conn.HandleDatagram(raw, nil)
	case stun.Decode(raw, response) != nil || response.Type != stun.BindingSuccess:
	case stun.NewShortTermIntegrity(b.of.Remote.Password).Check(response) == nil:
		if b.consented = time.Now(); b.conn == nil {
			err = b.start()
		}
	}
	if err != nil {
		m.t.Errorf("DTLS of %s: %v", m.conn.LocalAddr(), err)
	}
	m.drive()
}

func (b *browser) start() (err error) {
	want := b.of.Remote.Fingerprint
	b.conn, err = dtls.DetachedClient(net.UDPAddrFromAddrPort(b.to),
		dtls.WithCertificates(*b.of.Certificate), dtls.WithSRTPProtectionProfiles(dtls.SRTP_AES128_CM_HMAC_SHA1_80),
		dtls.WithLoggerFactory(&logging.DefaultLoggerFactory{Writer: io.Discard}), dtls.WithInsecureSkipVerify(true),
		dtls.WithVerifyPeerCertificate(func(chain [][]byte, _ [][]*x509.Certificate) error {
			if Fingerprint(chain[0]) != want {
				return errors.New("the peer's certificate does not match its SDP")
			}
			return nil
		}))
	if err != nil {
		return err
	}
	return b.conn.Start(context.Background())
}

// drive sends the datagrams of the handshake, and takes its keys (RFC 5764 section 4.2).
func (m *Media) drive() {
	b := &m.browser
	if b.conn == nil {
		return
	}
	for e := b.conn.NextEvent(); e.Kind != dtls.DetachedNoEvent; e = b.conn.NextEvent() {
		for _, datagram := range e.Datagrams {
			m.write(datagram, b.to)
		}
		if e.Kind != dtls.DetachedHandshakeDone {
			continue
		}
		state, _ := b.conn.ConnectionState()
		raw, err := state.ExportKeyingMaterial("EXTRACTOR-dtls_srtp", nil, 2*(keyLength+saltLength))
		if err != nil {
			m.t.Error(err)
			return
		}
		for i := range b.keys {
			b.keys[i] = base64.StdEncoding.EncodeToString(slices.Concat(raw[i*keyLength:][:keyLength], raw[2*keyLength+i*saltLength:][:saltLength]))
		}
		b.handshakes++
	}
}

// close ends the association without telling the peer.
func (b *browser) close() {
	if b.conn != nil {
		b.conn.Close()
	}
	b.conn, b.keys = nil, [2]string{}
}
