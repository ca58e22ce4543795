package core

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"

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

// PhonePrefix is prepended to a phone's number to form its ID as the source or destination of a call. Such an ID cannot
// collide with a gateway ID, because a gateway ID never contains a colon.
const PhonePrefix = "phone:"

// DIDPrefix is prepended to a DID to form its ID as the source or destination of a call.
const DIDPrefix = "did:"
