package media

import (
	"fmt"
	"math/rand/v2"

	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"
)

// Suite is an SRTP crypto suite of SDES (RFC 4568 section 6.2, RFC 6188, RFC 7714).
type Suite uint8

// The suites that the relay can terminate. SuiteNone means plain RTP, or SRTP whose keys are passed end to end.
const (
	SuiteNone Suite = iota
	SuiteAES128SHA80
	SuiteAES128SHA32
	SuiteAES256SHA80
	SuiteAEAD128
	SuiteAEAD256
	suites // number of suites
)

// maxKeying is the longest master key with its salt, in bytes.
const maxKeying = 46

// suiteShape holds the name, key sizes and packet format of an SRTP crypto suite.
type suiteShape struct {
	name      string
	key, salt int // lengths in bytes
	profile   srtp.ProtectionProfile
}

// shape returns the SDP name and the cipher parameters of an SRTP crypto suite, or the zero value for SuiteNone.
func (s Suite) shape() suiteShape {
	switch s {
	case SuiteAES128SHA80:
		return suiteShape{"AES_CM_128_HMAC_SHA1_80", 16, 14, srtp.ProtectionProfileAes128CmHmacSha1_80}
	case SuiteAES128SHA32:
		return suiteShape{"AES_CM_128_HMAC_SHA1_32", 16, 14, srtp.ProtectionProfileAes128CmHmacSha1_32}
	case SuiteAES256SHA80:
		return suiteShape{"AES_256_CM_HMAC_SHA1_80", 32, 14, srtp.ProtectionProfileAes256CmHmacSha1_80}
	case SuiteAEAD128:
		return suiteShape{"AEAD_AES_128_GCM", 16, 12, srtp.ProtectionProfileAeadAes128Gcm}
	case SuiteAEAD256:
		return suiteShape{"AEAD_AES_256_GCM", 32, 12, srtp.ProtectionProfileAeadAes256Gcm}
	}
	return suiteShape{}
}

// String returns the suite's name in SDP, or "" for SuiteNone.
func (s Suite) String() string { return s.shape().name }

// Keying is a master key followed by its salt. Only as many leading bytes as the suite needs are used.
type Keying [maxKeying]byte

// NewKeying takes the master key and salt for a suite from the first bytes of secret. The secret may be random. It may
// also be computed from shared data, so that a node that takes over the call gets the same key.
func NewKeying(suite Suite, secret [64]byte) Keying {
	var k Keying
	copy(k[:suite.length()], secret[:])
	return k
}

// length returns the combined length in bytes of the suite's master key and salt.
func (s Suite) length() int {
	shape := s.shape()
	return shape.key + shape.salt
}

// Crypto holds the SDES keys of one side, with one key for each direction.
type Crypto struct {
	Suite  Suite
	Theirs Keying // key for the packets from the side
	Ours   Keying // key for the packets to the side
}

// Limits of SRTP.
const (
	// srtpOverhead is the maximum number of bytes that encryption adds to a packet: a 16-byte tag and the SRTCP index.
	srtpOverhead = 20
	// replayWindow is how far out of order, in packets, an SRTP packet may arrive and still be accepted. RFC 3711
	// section 3.3.2 requires at least 64.
	replayWindow = 128
	// maxStrange is the number of undecryptable packets with an unknown SSRC after which the SRTP context is recreated.
	// This frees memory, because the context remembers every SSRC that it has seen.
	maxStrange = 256
	// indexJump is added to the SRTCP index after a node failover, to skip all indexes that the former node may have
	// used since the state was stored. Using an index twice with the same key reveals the XOR of the two packets.
	indexJump = 1 << 16
)

// secure is the SRTP state for one party of a media session. It decrypts the packets from that party and encrypts the
// packets to it. The session's lock must be held.
type secure struct {
	crypto  Crypto
	in, out *srtp.Context
	heard   counters // SRTP counters of the streams from the side
	said    counters // SRTP counters of the streams to the side
	strange int      // failed packets with an unknown SSRC; see maxStrange
	jump    bool     // a former owner may have used these keys, with unknown counters
	own     position // the newest packet of the relay's own stream; not valid once a packet has been relayed
	source  uint32   // the SSRC that own.ssrc replaces
}

// newSecure creates the SRTP contexts of a side. It returns nil for plain RTP.
func newSecure(c Crypto) (*secure, error) {
	if c.Suite == SuiteNone {
		return nil, nil
	}
	if c.Suite >= suites {
		return nil, fmt.Errorf("srtp suite %d: %w", c.Suite, ErrState)
	}
	s := &secure{crypto: c}
	var err error
	if s.in, err = c.Suite.context(c.Theirs); err != nil {
		return nil, err
	}
	s.out, err = c.Suite.context(c.Ours)
	return s, err
}

// context derives the session keys of one direction.
func (s Suite) context(k Keying) (*srtp.Context, error) {
	shape := s.shape()
	ctx, err := srtp.CreateContext(k[:shape.key], k[shape.key:shape.key+shape.salt], shape.profile,
		srtp.SRTPReplayProtection(replayWindow), srtp.SRTCPReplayProtection(replayWindow))
	if err != nil {
		return nil, fmt.Errorf("srtp keys of %s: %w", s, err)
	}
	return ctx, nil
}

// restore sets the SRTP counters to the values stored by the node that handled the call before.
func (s *secure) restore(heard, said Sources) {
	for i := range said {
		if r := &said[i]; *r != (Rollover{}) {
			r.Index += indexJump
			s.out.SetIndex(r.SSRC, r.Index)
		}
	}
	s.heard.Sources, s.said.Sources = heard, said
	s.heard.resume()
	s.said.resume()
}

// open decrypts, in place, a packet that the side has sent, and overwrites h. It returns nil if the packet is
// malformed, fails authentication or is a replay. The second result is true if the SRTP counters have changed so much
// that they must be replicated again.
func (s *secure) open(b []byte, h *rtp.Header) (plain []byte, wrapped bool) {
	if len(b) < rtcpHeader {
		return nil, false
	}
	if isRTCP(b) {
		plain, err := s.in.DecryptRTCP(b, b, nil)
		s.mind(rtcpSender(b), err)
		return plainOf(plain, err), false
	}
	if _, err := h.Unmarshal(b); err != nil { // SRTP leaves the header in the clear
		return nil, false
	}
	if roc, ok := s.heard.storedROC(h.SSRC, h.SequenceNumber); ok {
		s.in.SetROC(h.SSRC, roc)
	}
	plain, err := s.in.DecryptRTP(b, b, h)
	s.mind(h.SSRC, err)
	if err != nil {
		return nil, false
	}
	roc, _ := s.in.ROC(h.SSRC)
	return plain, s.heard.note(h.SSRC, roc, h.SequenceNumber)
}

func plainOf(b []byte, err error) []byte {
	if err != nil {
		return nil
	}
	return b
}

// mind counts packets that have an unknown SSRC and fail to decrypt. When the count reaches maxStrange, it recreates
// the SRTP context. This stops an attacker from filling the context with forged SSRCs.
func (s *secure) mind(ssrc uint32, err error) {
	if err == nil || s.heard.find(ssrc) >= 0 {
		return
	}
	if s.strange++; s.strange < maxStrange {
		return
	}
	fresh, err := s.crypto.Suite.context(s.crypto.Theirs)
	if err != nil {
		return // cannot happen: the same keys worked before
	}
	s.in, s.strange = fresh, 0
	s.heard.resume()
}

// seal encrypts the outgoing packet b in place. The slice b needs srtpOverhead bytes of spare capacity. For an RTP
// packet, h must hold the parsed header. The first result is nil if the packet cannot be encrypted. The second result
// is true if the SRTP counters have changed so much that they must be replicated again.
func (s *secure) seal(b []byte, h *rtp.Header) (sealed []byte, wrapped bool) {
	if isRTCP(b) {
		ssrc := rtcpSender(b)
		if _, used := s.out.Index(ssrc); s.jump && !used {
			s.out.SetIndex(ssrc, indexJump)
		}
		sealed, err := s.out.EncryptRTCP(b, b, nil)
		if err != nil {
			return nil, false
		}
		r, added := s.said.use(ssrc)
		r.Index, _ = s.out.Index(ssrc)
		return sealed, added
	}
	if roc, ok := s.said.storedROC(h.SSRC, h.SequenceNumber); ok {
		s.out.SetROC(h.SSRC, roc)
	}
	sealed, err := s.out.EncryptRTP(b, b, h)
	if err != nil {
		return nil, false
	}
	roc, _ := s.out.ROC(h.SSRC)
	return sealed, s.said.note(h.SSRC, roc, h.SequenceNumber)
}

// sealOwn encrypts an RTP packet that the relay has encoded itself, such as a prompt or transcoded speech. Such a
// stream gets a random SSRC, so its SRTP counters need not survive a failover. A new SSRC is chosen whenever the source
// changes or the sequence numbers jump.
func (s *secure) sealOwn(b []byte, h *rtp.Header) []byte {
	if step := h.SequenceNumber - s.own.last; !s.own.valid || h.SSRC != s.source || step == 0 || step > maxStep {
		s.own, s.source = position{ssrc: rand.Uint32(), valid: true}, h.SSRC
	}
	s.own.last, h.SSRC = h.SequenceNumber, s.own.ssrc
	rewriteRTP(b, h)
	return plainOf(s.out.EncryptRTP(b, b, h))
}

// rejoin adjusts the RTP sequence numbers when relayed audio resumes after the relay has played its own audio, such as
// a prompt. SRTP treats a jump of half the sequence number range or more as a step back, and would then reuse old
// packet indexes (RFC 3711 section 3.3.1). To avoid such a jump after a long prompt, numbering resumes just above the
// number of the last relayed packet.
func (s *secure) rejoin(p *splice, ssrc uint32) {
	if !s.own.valid {
		return
	}
	s.own.valid = false
	if i := s.said.find(ssrc); i >= 0 && p.last-s.said.Sources[i].Sequence >= 1<<15-2*maxStep {
		p.last = s.said.Sources[i].Sequence + maxStep // the stored number may belong to a reordered packet
	}
	p.mapped = false
}
