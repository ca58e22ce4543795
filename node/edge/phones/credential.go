package phones

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
)

// CredentialPassword returns the password of a short-lived credential, given its user name and [Config.CredentialKey].
func CredentialPassword(key []byte, user string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(user))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil)[:24])
}
