package ras

import (
	"bytes"
	"crypto/hmac"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha1"
	"encoding/binary"
	"slices"
	"time"

	"tandem/sip/h323/pdu"
)

// Window is the largest difference between the time in a token and our clock.
const Window = 5 * time.Minute

// hmacSize is the size of an HMAC-SHA1-96 in bytes.
const hmacSize = 12

// Signer adds password tokens to messages. The zero value adds none.
type Signer struct {
	Methods          []pdu.Method
	Sender, Receiver string
	Password         string
}

// Encode encodes a message with one token for each method. It returns the errors of [pdu.RAS.Encode] and
// [pdu.HashedPassword].
func (s Signer) Encode(r pdu.RAS, now time.Time) ([]byte, error) {
	// The HMAC covers the encoded message. The token is therefore first encoded with random placeholder bytes, which
	// show where to write the HMAC (H.235.1 section 7.3).
	mark := make([]byte, hmacSize)
	rand.Read(mark)
	r.Tokens = nil
	for _, method := range s.Methods {
		t := pdu.Token{Method: method, Sender: s.Sender, Receiver: s.Receiver, Time: uint32(now.Unix()), Hash: mark}
		switch t.Random = int64(binary.BigEndian.Uint32(mark) >> 1); method {
		case pdu.CAT:
			t.Random = int64(r.Sequence%127) + 1 // the hash takes one byte, which some gatekeepers read as signed
			t.Hash = catHash(t, s.Password)
		case pdu.SimpleMD5:
			var err error
			if t.Hash, err = simpleHash(t, s.Password, "\x00"); err != nil {
				return nil, err
			}
		}
		r.Tokens = append(r.Tokens, t)
	}
	datagram, err := r.Encode()
	if at := bytes.Index(datagram, mark); at >= 0 {
		copy(datagram[at:], messageHash(datagram, at, s.Password))
	}
	return datagram, err
}

// Token returns the first token of the strongest method in the message, and reports whether there is a token. Only
// this token is ever verified, so that one message cannot test several passwords.
func (m Message) Token() (pdu.Token, bool) {
	if len(m.Tokens) == 0 {
		return pdu.Token{}, false
	}
	return slices.MinFunc(m.Tokens, func(a, b pdu.Token) int { return int(a.Method) - int(b.Method) }), true
}

// Verify reports whether the token of the message was made with the password. It checks neither the time of the token
// nor whether the token has been used before.
func (m Message) Verify(password string) bool {
	t, ok := m.Token()
	if !ok || password == "" {
		return false
	}
	switch t.Method {
	case pdu.HMAC:
		at := bytes.Index(m.Raw, t.Hash)
		return len(t.Hash) == hmacSize && at >= 0 && hmac.Equal(t.Hash, messageHash(m.Raw, at, password))
	case pdu.CAT:
		return hmac.Equal(t.Hash, catHash(t, password))
	}
	// Most endpoints hash the alias and the password with a terminating zero, but not all.
	return slices.ContainsFunc([]string{"\x00", ""}, func(end string) bool {
		hash, err := simpleHash(t, password, end)
		return err == nil && hmac.Equal(t.Hash, hash)
	})
}

// Fresh reports whether the time of a token is within the [Window] around now.
func Fresh(t pdu.Token, now time.Time) bool {
	return now.Sub(time.Unix(int64(t.Time), 0)).Abs() <= Window
}

// messageHash returns the HMAC of a message in which the bytes of the HMAC, at the given offset, count as zero. The key
// is the SHA-1 hash of the password (H.235.0 section 8.2.4).
func messageHash(datagram []byte, at int, password string) []byte {
	key := sha1.Sum([]byte(password))
	h := hmac.New(sha1.New, key[:])
	h.Write(slices.Concat(datagram[:at], make([]byte, hmacSize), datagram[at+hmacSize:]))
	return h.Sum(nil)[:hmacSize]
}

func catHash(t pdu.Token, password string) []byte {
	hash := md5.Sum(binary.BigEndian.AppendUint32(append([]byte{byte(t.Random)}, password...), t.Time))
	return hash[:]
}

func simpleHash(t pdu.Token, password, end string) ([]byte, error) {
	data, err := pdu.HashedPassword(t.Sender+end, password+end, t.Time)
	hash := md5.Sum(data)
	return hash[:], err
}
