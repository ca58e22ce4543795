package core

import (
	"strconv"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/unicode15"
)

// ClipDetail prepares a message for a result or a record. It truncates the message to [MaxDetail] bytes, and makes its quoted
// texts independent of the version of Go.
func ClipDetail(s string) string { return wire.Clip(escapeNewer(s), MaxDetail) }

// escapeNewer escapes the characters inside quotes that the verb %q of Go 1.26 has escaped. Messages are part of the state's hash,
// so a newer Go must write them as the program of feature level 1 did.
func escapeNewer(s string) string {
	if !strings.ContainsFunc(s, unicode15.Lacks) {
		return s
	}
	var b strings.Builder
	quoted, escaped, copied := false, false, 0
	for i, r := range s {
		switch {
		case escaped:
			escaped = false
		case r == '"':
			quoted = !quoted
		case quoted && r == '\\':
			escaped = true
		case quoted && unicode15.Lacks(r):
			b.WriteString(s[copied:i] + strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
			copied = i + len(string(r))
		}
	}
	return b.String() + s[copied:]
}
