// Package legid derives the ID of a call and the SIP identifiers of its legs from the key of the cluster. It keeps no
// state about calls, so every node derives the same values. Create one [Names] with [New] and share it.
package legid

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"hash"
	"strings"
	"sync"

	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// Names generates the identifiers of calls and legs. They are keyed hashes, so only nodes with the cluster's key can
// compute them. They deliberately do not depend on the node that starts a call, because a new owner must be able to
// derive them from the call ID alone (RULES.md, rule 5).
type Names struct {
	macs     *sync.Pool // of *mac; setting the key costs more than hashing
	Encoding *base32.Encoding
}

// Turns is the maximum number of INVITEs in one attempt: the first INVITE and its retries with credentials. Each has
// its own Via branch.
const Turns = 4

// MinKey is the shortest key that is accepted, in bytes.
const MinKey = 16

// New returns a generator for a key, which must be the same on all nodes and at least 16 bytes long.
func New(key []byte) (Names, error) {
	if len(key) < MinKey {
		return Names{}, fmt.Errorf("call: Key has %d bytes, needs at least %d", len(key), MinKey)
	}
	key = append([]byte(nil), key...)
	return Names{
		macs:     &sync.Pool{New: func() any { return &mac{Hash: hmac.New(sha256.New, key)} }},
		Encoding: base32.NewEncoding(alphabet).WithPadding(base32.NoPadding),
	}, nil
}

// label is a letter inside each SIP identifier that we generate. It gives the identifier's kind, such as Call-ID or
// From-tag.
type label byte

const (
	LabelCallID label = 'i' // Call-ID of leg B
	labelFrom   label = 'f' // our From-tag on leg B
	labelBranch label = 'b' // branch of leg B's INVITE
	labelTo     label = 't' // our To-tag on leg A
	labelCaller label = 'a' // user part of our Contact on leg A
	labelCallee label = 'c' // user part of our Contact on leg B
	labelProven label = 'p' // branch of leg B's INVITE with our credentials
	labelFresh  label = 'q' // branch after a stale nonce; also a new owner's first branch
	labelLast   label = 'r' // branch of the last authenticated retry (see Turns)
)

// Each SIP identifier that we generate ends in a message authentication code of MacBytes bytes, which proves that it is
// ours. 48 bits are enough, because an attacker would have to guess them over the network during one call. The whole
// identifier has 25 bytes, or exactly 40 base32 letters.
const (
	MacBytes  = 6
	NameBytes = 16 + 3
)

// Name holds the fields that are encoded in a SIP identifier that we generated.
type Name struct {
	Label     label
	Call      core.CallID
	Candidate uint8
	Attempt   uint8
}

// Leg returns the leg that an identifier belongs to.
func (n Name) Leg() media.Side {
	if n.Label == labelTo || n.Label == labelCaller {
		return media.A
	}
	return media.B
}

// alphabet is all lower case, because some peers change the case of the values that they echo.
const alphabet = "abcdefghijklmnopqrstuvwxyz234567"

// mac is a keyed hash with a buffer. Bytes that are passed to a hash.Hash directly would escape to the heap.
type mac struct {
	hash.Hash
	buf []byte
}

func (n Names) sum(parts ...[]byte) [sha256.Size]byte {
	m := n.macs.Get().(*mac)
	defer n.macs.Put(m)
	m.buf = m.buf[:0]
	for _, p := range parts {
		m.buf = append(binary.BigEndian.AppendUint32(m.buf, uint32(len(p))), p...)
	}
	m.Reset()
	m.Write(m.buf)
	m.buf = m.Sum(m.buf[:0])
	return [sha256.Size]byte(m.buf)
}

// Call returns the ID of the call that an INVITE starts. A retransmission yields the same ID on every node, and any
// other INVITE yields a different ID (RULES.md, rule 4).
func (n Names) Call(req *sip.Request) core.CallID {
	var seq [4]byte
	binary.BigEndian.PutUint32(seq[:], req.CSeq)
	sum := n.sum([]byte("call"), req.Source.Addr.Addr().Unmap().AsSlice(),
		[]byte(req.CallID), []byte(req.FromTag), seq[:], []byte(req.Branch))
	return core.CallID(sum[:16])
}

// make encodes a SIP identifier and signs it with a MAC. The call ID stays readable, so any node can find the call.
func (n Names) make(nm Name) string {
	b := append(make([]byte, 0, NameBytes+MacBytes), nm.Call[:]...)
	b = append(b, byte(nm.Label), nm.Candidate, nm.Attempt)
	sum := n.sum([]byte("name"), b)
	var text [2 * (NameBytes + MacBytes)]byte
	return string(n.Encoding.AppendEncode(text[:0], append(b, sum[:MacBytes]...)))
}

// Parse decodes an identifier that any node of the cluster has generated.
func (n Names) Parse(s string) (Name, bool) {
	if len(s) != n.Encoding.EncodedLen(NameBytes+MacBytes) {
		return Name{}, false
	}
	b, err := n.Encoding.DecodeString(strings.ToLower(s))
	if err != nil || len(b) != NameBytes+MacBytes {
		return Name{}, false
	}
	body, mac := b[:NameBytes], b[NameBytes:]
	sum := n.sum([]byte("name"), body)
	if !hmac.Equal(sum[:MacBytes], mac) {
		return Name{}, false
	}
	return Name{Label: label(body[16]), Call: core.CallID(body[:16]), Candidate: body[17], Attempt: body[18]}, true
}

// LegB holds the SIP identifiers of one attempt to reach a candidate.
type LegB struct{ CallID, FromTag, Contact string }

// LegB returns the identifiers of one attempt to reach a candidate.
func (n Names) LegB(call core.CallID, candidate, attempt uint8) LegB {
	nm := Name{Call: call, Candidate: candidate, Attempt: attempt}
	of := func(l label) string { nm.Label = l; return n.make(nm) }
	return LegB{CallID: of(LabelCallID), FromTag: of(labelFrom), Contact: of(labelCallee)}
}

// Branch returns the Via branch for an outbound INVITE. The turn argument is 0 for the first INVITE of an attempt, and
// counts up for each retry with credentials. It must be less than [Turns].
func (n Names) Branch(call core.CallID, candidate, attempt, turn uint8) string {
	labels := [Turns]label{labelBranch, labelProven, labelFresh, labelLast}
	return sip.Branch(n.make(Name{Label: labels[turn], Call: call, Candidate: candidate, Attempt: attempt}))
}

// ToTag is our tag on leg A.
func (n Names) ToTag(call core.CallID) string { return n.make(Name{Label: labelTo, Call: call}) }

// ContactA is the user part of our Contact on leg A.
func (n Names) ContactA(call core.CallID) string { return n.make(Name{Label: labelCaller, Call: call}) }

// Session returns the numeric o= session ID for the SDP that we send on a leg (RFC 8866 section 5.2). It has 53 bits,
// because some peers parse it as a double.
func (n Names) Session(call core.CallID, leg media.Side) uint64 {
	sum := n.sum([]byte("sdp"), call[:], []byte{byte(leg)})
	return binary.BigEndian.Uint64(sum[:8]) >> 11
}

// Secret returns the key material for the SRTP keys that we give to a leg. It depends on the call's random salt,
// because the cluster's key is never rotated and the call ID is public.
func (n Names) Secret(salt [16]byte, leg media.Side, use []byte) (s [64]byte) {
	for half := range byte(2) {
		sum := n.sum([]byte("srtp"), salt[:], []byte{byte(leg), half}, use)
		copy(s[int(half)*sha256.Size:], sum[:])
	}
	return s
}

// legPrefix is the number of call ID bytes that begin each outbound Call-ID. 15 bytes are exactly 24 base32 letters.
const legPrefix = 15

// LegPrefix returns the common prefix of the SIP Call-IDs of all outbound legs of a call.
func LegPrefix(id core.CallID) string {
	return base32.NewEncoding(alphabet).WithPadding(base32.NoPadding).EncodeToString(id[:legPrefix])
}
