package client

import (
	"crypto/rand"
	"math/big"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

const (
	// minPassword is the minimum length in characters of a phone's or customer's password (NIST SP 800-63B section
	// 5.1.1.2). Attackers try to guess these passwords constantly.
	minPassword = 8
	// minDifferent is the minimum number of distinct characters in a password.
	minDifferent = 5
)

// WeakPassword returns the reason why password is easy to guess, or "" if it is acceptable. The names are the user
// names or numbers that the password is for; it must not contain them.
func WeakPassword(password string, names ...string) string {
	lower := strings.ToLower(password)
	different := map[rune]bool{}
	for _, r := range lower {
		different[r] = true
	}
	bare := strings.TrimRight(lower, "0123456789!.?-_")
	switch {
	case UnresolvedSecret(password) != "":
		return UnresolvedSecret(password)
	case len([]rune(password)) < minPassword:
		return "must have at least 8 characters"
	case len(different) < minDifferent:
		return "must have at least 5 different characters"
	case slices.ContainsFunc(names, func(n string) bool { return len(n) > 2 && strings.Contains(lower, strings.ToLower(n)) }):
		return "must not contain the user name or phone number"
	case isRow(lower):
		return "must not be a simple sequence such as 12345678"
	case slices.Contains(commonPasswords(), bare):
		return "is too common"
	}
	return ""
}

// placeholder matches the references of "tandem apply", and what a shell or a template engine has failed to replace.
var placeholder = regexp.MustCompile(`^\s*\$\{|\$\{[?A-Za-z_][^}]*\}|^\s*(\$[A-Z]+(_[A-Z0-9]+)*|\$\(.*\)|\$?\{\{.*\}\})\s*$`)

// UnresolvedSecret returns a reason if a password or another secret looks like a reference to a variable or a file, and ""
// otherwise. Such a text is never stored, because everyone who can read the file that it came from would know the secret.
func UnresolvedSecret(secret string) string {
	if placeholder.MatchString(secret) {
		return "looks like a reference to a variable or a file: enter the secret itself"
	}
	return ""
}

// AcceptWeakPassword is a key in the body of a PUT or PATCH of a phone. If its value is true, the password may be easy to
// guess, provided that the phone's account accepts only networks for which [FixedSource] holds.
const AcceptWeakPassword = "accept_weak_password"

// FixedSource reports whether a network is small enough to count as one site: at most a /24, or a /48 in IPv6.
func FixedSource(network netip.Prefix) bool {
	return network.Bits() >= 48 || network.Addr().Is4() && network.Bits() >= 24
}

// isRow reports whether s is a run of consecutive digits, letters or keyboard keys, forwards or backwards.
func isRow(s string) bool {
	for _, row := range []string{"01234567890123456789", "abcdefghijklmnopqrstuvwxyz", "qwertyuiopasdfghjklzxcvbnm", "qwertzuiopasdfghjklyxcvbnm"} {
		back := []byte(row)
		slices.Reverse(back)
		if strings.Contains(row, s) || strings.Contains(string(back), s) {
			return true
		}
	}
	return false
}

// commonPasswords returns the passwords that attack tools try first, without trailing digits and punctuation. It covers
// only passwords that would pass the length check.
func commonPasswords() []string {
	return []string{
		"password", "passwort", "passw0rd", "p@ssword", "p@ssw0rd", "changeme", "change-me", "letmein", "welcome", "administrator", "admin",
		"asterisk", "default", "telephone", "telefon", "qwerty", "qwertz", "iloveyou", "sunshine", "princess", "football", "baseball", "superman",
		"trustno", "secret", "testtest", "voip", "sip", "phone", "tandem", "unknown", "master", "monkey", "dragon", "freepbx", "cisco", "grandstream",
		"yealink", "polycom", "snom", "fritzbox", "1q2w3e4r", "1qaz2wsx", "q1w2e3r4", "abc", "abcd",
	}
}

// NewPassword generates a random password of 16 characters, in hyphenated groups of four that are easy to read aloud.
func NewPassword() string {
	const letters = "abcdefghjkmnpqrstuvwxyz23456789" // omits characters that look alike
	b := make([]byte, 0, 19)
	for i := range 16 {
		if i > 0 && i%4 == 0 {
			b = append(b, '-')
		}
		n, err := rand.Int(rand.Reader, big.NewInt(int64(len(letters))))
		if err != nil {
			panic("client: the system has no random numbers: " + err.Error())
		}
		b = append(b, letters[n.Int64()])
	}
	return string(b)
}
