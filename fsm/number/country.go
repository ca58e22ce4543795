package number

import "strings"

// International returns n without any * and #, and without the international prefix 00 or 011.
func International(n string) string {
	if rest, ok := strings.CutPrefix(Bare(n), "011"); ok {
		return rest
	}
	return strings.TrimPrefix(Bare(n), "00")
}

// Country returns the prefix that identifies the country of an international number. This is normally the E.164 country
// code. It is longer where countries with very different prices share a code, as Jamaica and the United States do.
func Country(n string) string {
	codes := [...]string{
		"1", "1242", "1246", "1264", "1268", "1284", "1345", "1441", "1473", "1649", "1658", "1664", "1721", "1758", "1767", "1784",
		"1809", "1829", "1849", "1868", "1869", "1876", "20", "27", "30", "31", "32", "33", "34", "36", "39", "40", "41", "43", "44",
		"45", "46", "47", "48", "49", "51", "52", "53", "54", "55", "56", "57", "58", "60", "61", "62", "63", "64", "65", "66", "7", "77",
		"81", "82", "84", "86", "90", "91", "92", "93", "94", "95", "98",
	}
	switch code, found := Longest(codes[:], n); {
	case !found:
		return n[:min(len(n), 3)]
	case code == "1829", code == "1849": // overlays of the Dominican Republic
		return "1809"
	case code == "1658": // overlay of Jamaica
		return "1876"
	default:
		return code
	}
}
