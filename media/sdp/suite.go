package sdp

import "github.com/pion/srtp/v3"

// Suite is an SRTP crypto suite of SDES (RFC 4568 section 6.2, RFC 6188, RFC 7714).
type Suite uint8

// The suites that the relay can terminate. SuiteNone means plain RTP.
const (
	SuiteNone Suite = iota
	SuiteAES128SHA80
	SuiteAES128SHA32
	SuiteAES256SHA80
	SuiteAEAD128
	SuiteAEAD256
	SuiteAES256SHA32
	SuiteDraft256SHA80 // SuiteAES256SHA80 under the name that it had before RFC 6188
	suites             // number of suites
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
	case SuiteAES256SHA32:
		return suiteShape{"AES_256_CM_HMAC_SHA1_32", 32, 14, srtp.ProtectionProfileAes256CmHmacSha1_32}
	case SuiteDraft256SHA80:
		return suiteShape{"AES_CM_256_HMAC_SHA1_80", 32, 14, srtp.ProtectionProfileAes256CmHmacSha1_80}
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
	copy(k[:suite.Length()], secret[:])
	return k
}

// Length returns the combined length in bytes of the suite's master key and salt.
func (s Suite) Length() int {
	shape := s.shape()
	return shape.key + shape.salt
}

// Valid reports whether s is SuiteNone or a known suite.
func (s Suite) Valid() bool { return s < suites }

// Profile returns the cipher and packet format of the suite.
func (s Suite) Profile() srtp.ProtectionProfile { return s.shape().profile }

// Split returns the master key and the master salt that the suite takes from k.
func (s Suite) Split(k Keying) (key, salt []byte) {
	return k[:s.shape().key], k[s.shape().key:s.Length()]
}
