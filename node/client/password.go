package client

import (
	"crypto/rand"
	"math/big"
	"slices"
	"strings"
)

const (
	// minPassword is the shortest password of a phone or customer, in characters (NIST SP
	// 800-63B section 5.1.1.2): they are tried from everywhere, all day.
	minPassword = 8
	// minDifferent is how many different characters it needs.
	minDifferent = 5
)

// WeakPassword says what is wrong with a password that others could guess who know the
// names; empty: nothing.
func WeakPassword(password string, names ...string) string {
	lower := strings.ToLower(password)
	different := map[rune]bool{}
	for _, r := range lower {
		different[r] = true
	}
	bare := strings.TrimRight(lower, "0123456789!.?-_")
	switch {
	case len([]rune(password)) < minPassword:
		return "is too short: at least 8 characters"
	case len(different) < minDifferent:
		return "repeats itself: at least 5 different characters"
	case slices.ContainsFunc(names, func(n string) bool { return len(n) > 2 && strings.Contains(lower, strings.ToLower(n)) }):
		return "contains the name or number that it is for"
	case isRow(lower):
		return "is a row of neighbours"
	case slices.Contains(commonPasswords(), bare):
		return "is among the first that are tried"
	}
	return ""
}

// isRow reports characters that follow each other in the alphabet or on the keyboard.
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

// commonPasswords are the stems of those that tools try first and that are long enough.
func commonPasswords() []string {
	return []string{
		"password", "passwort", "passw0rd", "p@ssword", "p@ssw0rd", "changeme", "change-me", "letmein", "welcome", "administrator", "admin",
		"asterisk", "default", "telephone", "telefon", "qwerty", "qwertz", "iloveyou", "sunshine", "princess", "football", "baseball", "superman",
		"trustno", "secret", "testtest", "voip", "sip", "phone", "tandem", "unknown", "master", "monkey", "dragon", "freepbx", "cisco", "grandstream",
		"yealink", "polycom", "snom", "fritzbox", "1q2w3e4r", "1qaz2wsx", "q1w2e3r4", "abc", "abcd",
	}
}

// NewPassword makes a password of 16 characters that people can read out.
func NewPassword() string {
	const letters = "abcdefghjkmnpqrstuvwxyz23456789" // without those that look alike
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
