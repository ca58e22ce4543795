package pdu

import "tandem/sip/h323/internal/per"

// This file holds the security tokens of H.235.0 Annex A, and CryptoH323Token of H.225.0 Annex H.

type clearToken struct {
	TokenOID  per.OID
	TimeStamp *uint32  `per:"1..4294967295"`
	Password  *per.BMP `per:"1..128"`
	DHKey     *struct {
		Halfkey, ModSize, Generator per.Bits `per:"0..2048"`
		_                           per.Ellipsis
	}
	Challenge   []byte `per:"8..128,optional"`
	Random      *int64
	Certificate *struct {
		Type        per.OID
		Certificate []byte
		_           per.Ellipsis
	}
	GeneralID   *per.BMP `per:"1..128"`
	NonStandard *tokenNonStandard
	_           per.Ellipsis
	_           per.Skipped
	SendersID   *per.BMP `per:"1..128"`
}

type tokenNonStandard struct {
	NonStandardIdentifier per.OID
	Data                  []byte
}

type cryptoToken struct {
	per.Choice
	CryptoEPPwdHash *passwordHash
	CryptoGKPwdHash *struct {
		GatekeeperID per.BMP `per:"1..128"`
		TimeStamp    uint32  `per:"1..4294967295"`
		Token        hashed
	}
	CryptoEPPwdEncr, CryptoGKPwdEncr            *encrypted
	CryptoEPCert, CryptoGKCert, CryptoFastStart *signed
	NestedCryptoToken                           *nestedToken
	_                                           per.Ellipsis
}

type passwordHash struct {
	Alias     alias
	TimeStamp uint32 `per:"1..4294967295"`
	Token     hashed
}

type nestedToken struct {
	per.Choice
	CryptoEncryptedToken *struct {
		TokenOID per.OID
		Token    encrypted
	}
	CryptoSignedToken *struct {
		TokenOID per.OID
		Token    signed
	}
	CryptoHashedToken *hashedToken
	CryptoPwdEncr     *encrypted
	_                 per.Ellipsis
}

type hashedToken struct {
	TokenOID   per.OID
	HashedVals clearToken
	Token      hashed
}

type hashed struct {
	AlgorithmOID per.OID
	ParamS       tokenParameters
	Hash         per.Bits
}

type encrypted struct {
	AlgorithmOID  per.OID
	ParamS        tokenParameters
	EncryptedData []byte
}

type signed struct {
	ToBeSigned   []byte
	AlgorithmOID per.OID
	ParamS       tokenParameters
	Signature    per.Bits
}

type tokenParameters struct {
	RanInt *int64
	IV8    *[8]byte
	_      per.Ellipsis
}
