package client

import "testing"

func TestWeakPassword(t *testing.T) {
	for _, weak := range []string{
		"1", "short-7", "wonder", "11111111", "abababab", "12345678", "87654321", "abcdefgh", "Password1", "password", "changeme!", "1001-1001a", "x1001yzab",
		"Bob-at-home", "qwertyui", "",
	} {
		if WeakPassword(weak, "1001", "bob") == "" {
			t.Errorf("%q is taken", weak)
		}
	}
	for _, good := range []string{"long-enough-1", "a-long-password-3", "korrekt horse", "T7#kp2!x", "пароль-для-1"} {
		if why := WeakPassword(good, "1001", "bob"); why != "" {
			t.Errorf("%q %s", good, why)
		}
	}
	seen := map[string]bool{}
	for range 100 {
		p := NewPassword()
		if why := WeakPassword(p, "1001"); why != "" || seen[p] || len(p) != 19 {
			t.Errorf("made %q, which %s", p, why)
		}
		seen[p] = true
	}
}

func TestUnresolvedSecret(t *testing.T) {
	for _, text := range []string{"${SIP_SECRET}", "${?X}", "${file:a b}", "${X", " ${x} ", "pre-${X:-y}-post", "$SIP_SECRET", "$(cat key)", "{{ key }}", "${{ secrets.X }}"} {
		if UnresolvedSecret(text) == "" || WeakPassword(text) != UnresolvedSecret(text) {
			t.Errorf("%q is accepted", text)
		}
	}
	for _, text := range []string{"", "$ECRET123", "$uperman", "pa$${7", "a{b}$c", "$2y$10$abc"} {
		if UnresolvedSecret(text) != "" {
			t.Errorf("%q is rejected", text)
		}
	}
}
