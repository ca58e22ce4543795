// Package vos translates single values between VOS3000 and Tandem's API: names, codes, money, rewrite rules and prefix
// lists. The database import and the web interface listener both use it, so that they agree on every object.
//
// All functions are pure. They return an error for a value that they cannot translate, and never guess.
package vos

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/idna"

	"tandem/fsm/core"
)

const (
	encoded    = "vos--" // starts an ID from which the name can be decoded
	hashed     = "vos-"  // starts an ID that holds only the hash of a name
	notePrefix = "VOS3000 name: "
)

// ID returns the ID of the object that has the given name in VOS3000. The empty name and a name that is a valid ID stay
// unchanged. Other names are encoded so that [Name] can restore them, because some objects have no field for a name:
// "Gold rates" becomes vos--Gold_20rates, and Chinese becomes Punycode (RFC 3492). If the result would be too long, the
// ID is a hash, and only the object's [Note] has the name.
func ID(name string) string {
	if name == "" || core.IsName(name) && strings.Trim(name, ".") != "" {
		return name
	}
	if utf8.ValidString(name) && utf8.RuneCountInString(name) <= core.MaxName {
		text, err := idna.Punycode.ToASCII(escape(name))
		if id := encoded + text; err == nil && core.IsName(id) && decode(id) == name {
			return id
		}
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s%x", hashed, sum[:12])
}

// Note returns the text for the setting "note" that shows an object's name in VOS3000. It is empty if the name is the ID,
// or if the name contains a text such as "[VOS3000 id 17]", with which [WithRow] marks an account that has moved.
func Note(name string) string {
	if ID(name) == name || rowMark.MatchString(name) {
		return ""
	}
	return notePrefix + name
}

// Name returns the VOS3000 name of the object with the given ID and note. The note may be empty. If the name cannot be
// restored, Name returns the ID, which [ID] leaves unchanged.
func Name(id, note string) string {
	note, _ = CutRow(note)
	for _, name := range []string{decode(id), strings.TrimPrefix(note, notePrefix)} {
		if ID(name) == id {
			return name
		}
	}
	return id
}

// escape replaces ASCII punctuation with an underscore and two hexadecimal digits.
func escape(name string) string {
	var b strings.Builder
	for _, r := range name {
		if r == '.' || r == '_' || r < utf8.RuneSelf && !core.IsName(string(r)) {
			fmt.Fprintf(&b, "_%02x", r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// decode returns the name that is encoded in id, or "" if there is none.
func decode(id string) string {
	text, ok := strings.CutPrefix(id, encoded)
	text, err := idna.Punycode.ToUnicode(text)
	if !ok || err != nil {
		return ""
	}
	name, err := url.PathUnescape(strings.ReplaceAll(text, "_", "%"))
	if err != nil {
		return ""
	}
	return name
}
