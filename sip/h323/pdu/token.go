package pdu

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"tandem/sip/h323/internal/per"
)

// Method is a password authentication method for RAS messages.
type Method uint8

// The methods, from the strongest to the weakest. Only HMAC protects the content of the message.
const (
	HMAC      Method = iota // HMAC-SHA1-96 of the whole message (H.235.1 procedure I)
	CAT                     // the Cisco access token, which is a CHAP response (RFC 1994)
	SimpleMD5               // the MD5 hash of the alias, the password and the time (H.235.0 section 8.2.3)
)

// Object identifiers of H.235.1 section 15, and of the two other methods.
const (
	oidWholeMessage per.OID = "0.0.8.235.0.2.1"
	oidHashedValues per.OID = "0.0.8.235.0.2.5"
	oidHMAC         per.OID = "0.0.8.235.0.2.6"
	oidHMACVersion1 per.OID = "0.0.8.235.0.1.6"
	oidCAT          per.OID = "1.2.840.113548.10.1.2.1"
	oidMD5          per.OID = "1.2.840.113549.2.5"
)

var methodOIDs = []per.OID{HMAC: oidHMAC, CAT: oidCAT, SimpleMD5: oidMD5}

// Token is an H.235 token, which proves that the sender knows a password.
type Token struct {
	Method   Method
	Sender   string // the sender's alias or identifier
	Receiver string // the receiver's identifier; only for HMAC
	Time     uint32 // the sender's clock, in seconds since 1970
	Random   int64  // distinguishes tokens with the same Time; unused in SimpleMD5
	Hash     []byte
}

// HashedPassword returns the bytes whose MD5 hash is the Hash of a SimpleMD5 token. It returns an error if the time is
// zero, or if the alias or the password is empty or longer than 128 characters.
func HashedPassword(alias, password string, time uint32) ([]byte, error) {
	data, err := tokenCodec.Encode(&clearToken{
		TokenOID: "0.0", TimeStamp: &time, Password: new(per.BMP(password)), GeneralID: new(per.BMP(alias)),
	})
	if err != nil {
		return nil, fmt.Errorf("encode the password token: %w", err)
	}
	return data, nil
}

// methodsOf returns the methods that the identifiers name, the strongest first.
func methodsOf(oids ...per.OID) (methods []Method) {
	for m, oid := range methodOIDs {
		if slices.Contains(oids, oid) || oid == oidHMAC && slices.Contains(oids, oidHMACVersion1) {
			methods = append(methods, Method(m))
		}
	}
	return methods
}

// readTokens stores the value of the field tokens or cryptoTokens.
func (r *RAS) readTokens(field any) {
	add := func(m Method, t clearToken, sender, receiver *per.BMP, hash []byte) {
		text := func(s *per.BMP) string { return strings.TrimRight(string(orZero(s)), "\x00") }
		if t.TimeStamp != nil && len(r.Tokens) < MaxRASItems {
			r.Tokens = append(r.Tokens, Token{m, text(sender), text(receiver), *t.TimeStamp, orZero(t.Random), hash})
		}
	}
	switch tokens := field.(type) {
	case per.Raw:
		r.Access = tokens
	case []clearToken:
		for _, t := range tokens {
			if t.TokenOID == oidCAT {
				add(CAT, t, t.GeneralID, nil, t.Challenge)
			}
		}
	case []cryptoToken:
		for _, t := range tokens {
			if h := t.CryptoEPPwdHash; h != nil && h.Token.AlgorithmOID == oidMD5 {
				add(SimpleMD5, clearToken{TimeStamp: &h.TimeStamp}, new(per.BMP(h.Alias.text())), nil, h.Token.Hash.Bytes)
			}
			h := orZero(t.NestedCryptoToken).CryptoHashedToken
			if h != nil && slices.Contains(methodsOf(h.Token.AlgorithmOID), HMAC) {
				add(HMAC, h.HashedVals, h.HashedVals.SendersID, h.HashedVals.GeneralID, h.Token.Hash.Bytes)
			}
		}
	}
}

// securityValue returns the value for a field of a message that carries methods or tokens, or nil for any other field.
func (r *RAS) securityValue(name string, t reflect.Type) any {
	var oids []per.OID
	var mechanisms []mechanism
	for m, oid := range methodOIDs {
		if slices.Contains(r.Methods, Method(m)) {
			oids, mechanisms = append(oids, oid), append(mechanisms, Method(m).mechanism())
		}
	}
	switch {
	case name == "AlgorithmOIDs":
		return oids
	case name == "AuthenticationCapability":
		return mechanisms
	case name == "AlgorithmOID" && oids != nil:
		return oids[0]
	case name == "AuthenticationMode" && oids != nil:
		return mechanisms[0]
	case name == "Tokens" && t == reflect.TypeFor[per.Raw]():
		return r.Access
	case name == "Tokens":
		tokens, _ := newTokens(r.Tokens)
		return tokens
	case name == "CryptoTokens":
		_, tokens := newTokens(r.Tokens)
		return tokens
	}
	return nil
}

func (m Method) mechanism() mechanism {
	if m == CAT {
		return mechanism{AuthenticationBES: &oneOf2{Choice: backEndRadius}}
	}
	return mechanism{PwdHash: &per.Null{}}
}

func newTokens(tokens []Token) (plain []clearToken, crypto []cryptoToken) {
	for _, t := range tokens {
		sender, hash := orNil(per.BMP(t.Sender)), per.Bits{Bytes: t.Hash, Length: 8 * len(t.Hash)}
		switch t.Method {
		case CAT:
			plain = append(plain, clearToken{TokenOID: oidCAT, TimeStamp: &t.Time, Challenge: t.Hash, Random: &t.Random, GeneralID: sender})
		case SimpleMD5:
			crypto = append(crypto, cryptoToken{CryptoEPPwdHash: &passwordHash{
				Alias: newAlias(t.Sender), TimeStamp: t.Time, Token: hashed{AlgorithmOID: oidMD5, Hash: hash},
			}})
		case HMAC:
			values := clearToken{
				TokenOID: oidHashedValues, TimeStamp: &t.Time, Random: &t.Random, GeneralID: orNil(per.BMP(t.Receiver)), SendersID: sender,
			}
			crypto = append(crypto, cryptoToken{NestedCryptoToken: &nestedToken{CryptoHashedToken: &hashedToken{
				TokenOID: oidWholeMessage, HashedVals: values, Token: hashed{AlgorithmOID: oidHMAC, Hash: hash},
			}}})
		}
	}
	return plain, crypto
}
