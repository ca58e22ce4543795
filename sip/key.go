package sip

import (
	"hash/maphash"
	"net/netip"
)

// txKey identifies a transaction, or a set of related messages. It is a hash with a secret seed, so peers cannot construct
// collisions, and no table needs to keep the strings of a message.
type txKey uint64

// keySeed keeps senders from predicting the keys of their messages.
var keySeed = maphash.MakeSeed()

// keyFields holds the inputs of a key. The field kind separates the keys of the functions in this file.
type keyFields struct {
	a, b, callID string
	method       Method
	cseq         uint32
	kind         byte
}

func (f keyFields) key() txKey { return txKey(maphash.Comparable(keySeed, f)) }

// serverKey returns the key of a request's server transaction (RFC 3261 section 17.2.3). A branch without the magic cookie
// is not unique, so further fields are added to it. The RFC does not include the Call-ID in the key. We add it so that
// poorly generated branches collide less often, and so that collisions do not depend on the number of shards.
func serverKey(req *Request, method Method) txKey {
	f := keyFields{kind: 's', a: req.Branch, b: req.sentBy, callID: req.CallID, method: method}
	if len(f.a) <= len(magicCookie) || f.a[:len(magicCookie)] != magicCookie {
		f.a, f.cseq = req.FromTag+" "+f.a, req.CSeq
	}
	return f.key()
}

// callerKey is the same for an INVITE and for a CANCEL that has its source IP address, From tag and CSeq too.
func callerKey(req *Request, from Peer) txKey {
	return serverKey(req, INVITE) ^ ackKey(originKey(req, INVITE), from.Addr.Addr().Unmap().WithZone(""))
}

// clientKey returns the key of a client transaction (RFC 3261 section 17.1.3).
func clientKey(branch, callID string, method Method) txKey {
	return keyFields{kind: 'c', a: branch, callID: callID, method: method}.key()
}

// originKey is the same for all copies of a request, even if a proxy forked it over different paths. With the method
// INVITE, it is also the same for an INVITE, its CANCEL and its ACK.
func originKey(req *Request, method Method) txKey {
	return keyFields{kind: 'o', a: req.FromTag, callID: req.CallID, cseq: req.CSeq, method: method}.key()
}

// dialogKey identifies a dialog by its Call-ID and our tag.
func dialogKey(callID, tag string) txKey { return keyFields{kind: 'd', a: tag, callID: callID}.key() }

// ackKey identifies the ACKs that one address sends in a dialog.
func ackKey(dialog txKey, from netip.Addr) txKey {
	return dialog ^ txKey(maphash.Comparable(keySeed, from))
}
