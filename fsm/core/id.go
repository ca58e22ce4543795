package core

import (
	"bytes"
	"encoding/hex"

	"tandem/cluster/wire"
)

// NodeID is the name of a cluster member, as given in the "node" section of its configuration file.
type NodeID string

// CallID identifies a call in the cluster. It is a keyed hash of the ingress and the Call-ID, From tag, CSeq and top
// Via branch of the caller's INVITE, so a retransmission that reaches another node gets the same ID.
type CallID [16]byte

// Compare orders call IDs by their bytes.
func (id CallID) Compare(o CallID) int { return bytes.Compare(id[:], o[:]) }

// Subject returns the call as the subject of a change, with its ID in hexadecimal.
func (id CallID) Subject() Subject { return Subject{SubjectCall, hex.EncodeToString(id[:])} }

// Fields implements [Encodable].
func (id *CallID) Fields(c *wire.Codec) { c.Fixed(id[:]) }

// Hash is a 128-bit hash, such as the sum over the canonical encodings of all records.
type Hash [16]byte

// Epoch counts the owners of a call. The node that starts the call has epoch 1, and each takeover adds one. A decision
// made under an older epoch is rejected.
type Epoch uint64

// PhonePrefix is prepended to a phone's number to form its ID as the ingress or egress of a call. The IDs cannot
// collide, because a gateway ID never contains a colon.
const PhonePrefix = "phone:"
