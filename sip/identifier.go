package sip

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"strings"
)

// magicCookie begins the branch of every RFC 3261 transaction (section 8.1.1.7).
const magicCookie = "z9hG4bK"

// identifierBytes is the number of random bytes in a tag, branch or Call-ID. These 96 bits are well above the 32 that
// RFC 3261 section 19.3 requires.
const identifierBytes = 12

// NewIdentifier returns a random text for use as a tag or as a Call-ID.
func (e *Endpoint) NewIdentifier() string {
	var b [identifierBytes]byte
	e.random(b[:])
	return hex.EncodeToString(b[:])
}

// Branch turns an identifier into a Via branch. If the identifier is derived from the call and attempt, any node can
// compute the branch of the transaction.
func Branch(identifier string) string { return magicCookie + identifier }

// own replaces the given strings with copies that share one new allocation. A string parsed from a received message
// points into the message's buffer. Without the copy, a dialog or transaction that stores the string would keep the
// whole buffer in memory.
func own(texts ...*string) {
	n := 0
	for _, s := range texts {
		n += len(*s)
	}
	var b strings.Builder
	b.Grow(n)
	for _, s := range texts {
		b.WriteString(*s)
	}
	all := b.String()
	for _, s := range texts {
		*s, all = all[:len(*s)], all[len(*s):]
	}
}

// newConn returns a random connection ID; see Conn.
func (e *Endpoint) newConn() Conn {
	var b [8]byte
	for {
		e.random(b[:])
		if id := Conn(binary.LittleEndian.Uint64(b[:])); id != 0 {
			return id
		}
	}
}

// random fills b from the source of randomness.
func (e *Endpoint) random(b []byte) {
	e.randMu.Lock()
	_, err := io.ReadFull(e.cfg.Rand, b)
	e.randMu.Unlock()
	if err != nil {
		panic(fmt.Sprintf("sip: the random source must not fail: %v", err))
	}
}
