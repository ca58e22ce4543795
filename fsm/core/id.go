package core

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"strings"

	"tandem/cluster/wire"
)

// NodeID is the name of a cluster member, as given in the "node" section of its configuration file.
type NodeID string

// CallID identifies a call in the cluster. It is a keyed hash of the call's source and of the Call-ID, From tag, CSeq
// and top Via branch of the caller's INVITE. A retransmission that reaches another node therefore gets the same ID.
type CallID [16]byte

// Compare orders call IDs by their bytes.
func (id CallID) Compare(o CallID) int {
	if a, b := binary.BigEndian.Uint64(id[:]), binary.BigEndian.Uint64(o[:]); a != b {
		return cmp.Compare(a, b)
	}
	return cmp.Compare(binary.BigEndian.Uint64(id[8:]), binary.BigEndian.Uint64(o[8:]))
}

// Subject returns a [Subject] that identifies the call. Its ID is the call ID in hexadecimal.
func (id CallID) Subject() Subject { return Subject{SubjectCall, hex.EncodeToString(id[:])} }

// Fields implements [Encodable].
func (id *CallID) Fields(c *wire.Codec) { c.Fixed(id[:]) }

// Hash is a 128-bit hash, such as the hash of all records in the state.
type Hash [16]byte

// Epoch counts the nodes that have owned a call. The node that starts the call has epoch 1, and each takeover adds one.
// A decision that carries an older epoch is rejected.
type Epoch uint64

const phonePrefix = "phone:"

// MaxSide is the length in bytes of the longest ID that [PhoneID] or [DIDLabel] returns.
const MaxSide = len(phonePrefix) + MaxNumber

// PhoneID returns the ID of a phone as the source or destination of a call. No gateway can have such an ID.
func PhoneID(number string) string { return phonePrefix + number }

// PhoneOf is the inverse of [PhoneID]. It returns "" for any other ID.
func PhoneOf(id string) string {
	if number, ok := strings.CutPrefix(id, phonePrefix); ok {
		return number
	}
	return ""
}

// DIDLabel returns the name under which CDRs show a DID as the source or destination of a call.
func DIDLabel(number string) string { return "did:" + number }
