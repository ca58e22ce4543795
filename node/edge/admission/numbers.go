package admission

import (
	"bytes"
	"strings"

	"tandem/fsm/core"
)

// numbersIn finds the caller and the callee of an INVITE that was dropped without being parsed. It returns the user
// parts of the From header and of the Request-URI, or "" for a part that it cannot find.
func numbersIn(packet []byte) (caller, callee string) {
	const searched = 2048 // bytes; the From header is normally among the first lines
	start, headers, _ := bytes.Cut(packet[:min(len(packet), searched)], []byte{'\n'})
	for line := range bytes.Lines(headers) {
		name, value, _ := bytes.Cut(line, []byte{':'})
		if name = bytes.TrimRight(name, " \t"); bytes.EqualFold(name, []byte("From")) || bytes.EqualFold(name, []byte("f")) {
			caller = UserOf(string(value))
			break
		}
	}
	return caller, UserOf(string(start))
}

// UserOf returns the user part of the first SIP or tel URI in a text, such as "100" for "<sip:100@example.com>;tag=1".
// It returns "" if there is no user part, or if the user part is too long for a CDR or is not printable ASCII.
func UserOf(text string) string {
	if _, inside, ok := strings.Cut(text, "<"); ok {
		text = inside
	}
	scheme, rest, _ := strings.Cut(text, ":")
	if end := strings.IndexAny(rest, "> \r\n"); end >= 0 {
		rest = rest[:end]
	}
	user, _, hasHost := strings.Cut(rest, "@")
	if end := strings.IndexAny(user, ";:"); end >= 0 { // parameters or a password
		user = user[:end]
	}
	unprintable := func(r rune) bool { return r < ' ' || r > '~' }
	if !hasHost && !strings.HasSuffix(scheme, "tel") || len(user) > core.MaxRaw || strings.ContainsFunc(user, unprintable) {
		return ""
	}
	return strings.Clone(user)
}
