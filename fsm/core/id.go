package core

import (
	"bytes"
	"encoding/hex"

	"tandem/cluster/wire"
)

func (id CallID) Subject() Subject { return Subject{SubjectCall, hex.EncodeToString(id[:])} }

// NodeID is the name of a cluster member, as configured by [node] name.
type NodeID string

// CallID identifies a call in the cluster. It is a keyed hash of the ingress and the Call-ID, From tag, CSeq and top
// Via branch of the caller's INVITE, so a retransmission that reaches another node gets the same ID.
type CallID [16]byte

func (id CallID) Compare(o CallID) int { return bytes.Compare(id[:], o[:]) }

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
