package fonts

import _ "embed" // embeds the character set of the built-in fonts

// Charset is a set of characters. Bit r%8 of byte r/8 stands for the character r.
type Charset string

// charsetBytes is the largest size of a [Charset]. It covers the first four planes of Unicode, which hold all scripts.
const charsetBytes = 0x40000 / 8

// builtIn holds the characters of the fonts in package node/office/report/export, whose tests keep it up to date.
// It decides which invoices are issued, so a change needs a new feature level.
//
//go:embed built_in.bin
var builtIn Charset

// CharsetOf returns the set of the characters for which has returns true.
func CharsetOf(has func(rune) bool) Charset {
	bits, size := make([]byte, charsetBytes), rune(0)
	for r := range rune(8 * charsetBytes) {
		if has(r) {
			bits[r/8] |= 1 << (r % 8)
			size = r/8 + 1
		}
	}
	return Charset(bits[:size])
}

// Has reports whether the set contains a character.
func (c Charset) Has(r rune) bool { return int(r/8) < len(c) && c[r/8]&(1<<(r%8)) != 0 }
