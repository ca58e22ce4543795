// Package signing validates the STIR/SHAKEN keys and certificates that operators enter, and describes them for the API.
// The state machine cannot do this, because it has no cryptography. No function returns or quotes a private key.
package signing

import (
	"cmp"

	"tandem/fsm"
	"tandem/fsm/stir"
	"tandem/node/api/problem"
	"tandem/node/call/passport"
	"tandem/node/call/shaken"
	"tandem/node/client"
	"tandem/node/host/vault"
)

// PrepareKey encrypts the private key that a request gives, and checks that the key belongs to the certificate. The
// argument stored is the encrypted key that stays in place if the request gives none.
func PrepareKey(secrets *vault.Vault, k *stir.SigningKey, stored string, given map[string]any) error {
	if text, _ := given["private_key"].(string); text != "" {
		if err := shaken.Seal(secrets, k, text); err != nil {
			return problem.BadField("body.private_key", "", "%v", err)
		}
	}
	complete := *k
	if complete.Key = cmp.Or(k.Key, stored); complete.Key == "" {
		return problem.BadField("body.private_key", "", "enter the private key that belongs to the certificate")
	}
	if _, _, err := shaken.Open(secrets, &complete); err != nil {
		return problem.BadField("body.certificate", "", "%v", err)
	}
	return nil
}

// KeyStatus fills in the status fields of a signing key from the key's certificate.
func KeyStatus(_ *fsm.State, k *stir.SigningKey, out *client.SigningKey) {
	if chain, err := passport.Certificates(k.Certificate); err == nil {
		_, out.Signer, _ = passport.Signer(chain[0])
		out.Expires = client.Time{Time: chain[0].NotAfter.UTC()}
	}
}

// CheckList returns an error unless all certificates of a trust list can be parsed.
func CheckList(l *stir.TrustList, _ map[string]any) error {
	if _, err := passport.Certificates(l.Certificates); err != nil {
		return problem.BadField("body.certificates", "", "%v", err)
	}
	return nil
}

// ListStatus fills in the number of certificates in a trust list.
func ListStatus(_ *fsm.State, l *stir.TrustList, out *client.TrustList) {
	out.Roots = len(passport.Blocks(l.Certificates, "CERTIFICATE"))
}
