package webrtc

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"

	"tandem/media/sdp"

	"github.com/pion/dtls/v4"
	"github.com/pion/dtls/v4/pkg/protocol"
	"github.com/pion/logging"
)

// ErrFingerprint means that the party's certificate is not the one that its SDP names.
var ErrFingerprint = errors.New("the certificate does not match the fingerprint in the SDP")

// Keys are the SRTP master keys that a handshake has yielded.
type Keys struct {
	Suite          sdp.Suite
	Client, Server sdp.Keying // for the packets from the party, and from us
}

// Datagram is a DTLS datagram with its source.
type Datagram struct {
	Data []byte
	From netip.AddrPort
}

// Handshake is the server's side of one DTLS handshake.
type Handshake struct {
	Ours   Identity
	Theirs sdp.Fingerprint
	Inbox  <-chan Datagram // only from addresses that have passed an ICE check
	Send   func(b []byte, to netip.AddrPort)
	Done   func(Keys) // called once, before our last flight is sent
}

// Run performs the handshake. It then continues until ctx ends, because the party repeats its last flight if ours is lost.
// It returns nil if Done was called. It never closes the association, since that would end the party's audio.
func (h *Handshake) Run(ctx context.Context) error {
	conn, err := h.server()
	if err != nil {
		return err
	}
	defer conn.Close() // the alert that this produces is not sent
	var peer netip.AddrPort
	done := false
	for err = conn.Start(ctx); err == nil; {
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case d := <-h.Inbox:
			peer, err = d.From, conn.HandleDatagram(d.Data, nil)
		case <-conn.EventReady():
		}
		var flight [][]byte
		for e := conn.NextEvent(); e.Kind != dtls.DetachedNoEvent; e = conn.NextEvent() {
			switch e.Kind {
			case dtls.DetachedWriteDatagrams:
				flight = append(flight, e.Datagrams...)
			case dtls.DetachedClosed:
				err = e.Err
			case dtls.DetachedHandshakeDone:
				keys, err := exportKeys(conn)
				if err != nil {
					return err
				}
				done = true
				h.Done(keys)
			}
		}
		for _, b := range flight {
			if ctx.Err() == nil && (err == nil || !done) { // only a failed handshake sends an alert
				h.Send(b, peer)
			}
		}
	}
	if done {
		return nil
	}
	return fmt.Errorf("dtls handshake: %w", err)
}

// server configures DTLS 1.2, which every browser supports (RFC 8827 section 6.5).
func (h *Handshake) server() (*dtls.DetachedConn, error) {
	return dtls.DetachedServer(&net.UDPAddr{},
		dtls.WithCertificates(h.Ours.Certificate()),
		dtls.WithMaxVersion(protocol.Version1_2),
		dtls.WithSRTPProtectionProfiles(dtls.SRTP_AEAD_AES_128_GCM, dtls.SRTP_AES128_CM_HMAC_SHA1_80),
		dtls.WithClientAuth(dtls.RequireAnyClientCert),
		dtls.WithVerifyPeerCertificate(func(chain [][]byte, _ [][]*x509.Certificate) error {
			if len(chain) == 0 || fingerprint(chain[0], len(h.Theirs)) != h.Theirs {
				return ErrFingerprint
			}
			return nil
		}),
		dtls.WithInsecureSkipVerifyHello(true), // ICE has verified the address, so no cookie is needed
		dtls.WithLoggerFactory(&logging.DefaultLoggerFactory{Writer: io.Discard}),
	)
}

// exportKeys derives the SRTP keys from a finished handshake (RFC 5764 section 4.2).
func exportKeys(conn *dtls.DetachedConn) (k Keys, err error) {
	switch profile, _ := conn.SelectedSRTPProtectionProfile(); profile {
	case dtls.SRTP_AEAD_AES_128_GCM:
		k.Suite = sdp.SuiteAEAD128
	case dtls.SRTP_AES128_CM_HMAC_SHA1_80:
		k.Suite = sdp.SuiteAES128SHA80
	default:
		return k, errors.New("dtls handshake: no common SRTP profile")
	}
	state, _ := conn.ConnectionState() // the export fails without a state
	material, err := state.ExportKeyingMaterial("EXTRACTOR-dtls_srtp", nil, 2*k.Suite.Length())
	if err != nil {
		return k, fmt.Errorf("export SRTP keys: %w", err)
	}
	key, salt := k.Suite.Split(sdp.Keying{})
	keys, salts := material[:2*len(key)], material[2*len(key):]
	for i, to := range []*sdp.Keying{&k.Client, &k.Server} {
		copy(to[:len(key)], keys[i*len(key):])
		copy(to[len(key):k.Suite.Length()], salts[i*len(salt):])
	}
	return k, nil
}

// StartsHandshake reports whether a DTLS datagram begins with a ClientHello (RFC 6347 sections 4.1 and 4.2.2).
func StartsHandshake(b []byte) bool {
	const handshake, recordHeader, clientHello = 22, 13, 1
	return len(b) > recordHeader && b[0] == handshake && b[3] == 0 && b[4] == 0 && b[recordHeader] == clientHello
}
