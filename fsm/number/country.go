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
	case code == "1829", code == "1849": // additional area codes of the Dominican Republic
		return "1809"
	case code == "1658": // additional area code of Jamaica
		return "1876"
	default:
		return code
	}
}

// countryCode returns the E.164 country code of an international number. It returns "" if the number begins with a code
// that no country has, such as a satellite network's code or an unassigned code.
func countryCode(n string) string {
	code := Country(n)
	_, global := Longest([]string{"0", "80", "87", "881", "882", "883", "888", "89", "979", "990", "991", "997", "999"}, code)
	switch {
	case global || code == "" || Bare(code) != code:
		return ""
	case code[0] == '1', code[0] == '7':
		return code[:1]
	}
	return code
}

//go:generate go run ../../cmd/numberplans

// numberingPlan describes the numbers behind one country code. The zero value means that the code is not assigned.
type numberingPlan struct {
	lengths Lengths // of the digits after the country code
	zero    bool    // some numbers begin with 0
	trunk   string  // dialled before a national number
	exits   string  // the international prefixes, separated by spaces; x stands for any digit
	ranges  uint16  // the plan's first node in rangeNodes
}

// planOf returns the numbering plan of an international number or country code, and the digits after the country code.
func planOf(n string) (_ numberingPlan, rest string) {
	for i, code := 0, 0; i < min(len(n), 3) && n[0] != '0' && n[i]-'0' <= 9; i++ {
		if code = 10*code + int(n[i]-'0'); numberingPlans[code].lengths != 0 {
			return numberingPlans[code], n[i+1:]
		}
	}
	return numberingPlans[0], n
}

// trunkPrefix returns the digits that a caller in a country dials before a national number. In a country without such
// a prefix, equipment often accepts 0, unless a leading 0 is part of the number.
func trunkPrefix(country string) string {
	if p, _ := planOf(country); p.trunk != "" || p.zero {
		return p.trunk
	}
	return "0"
}

// leaves reports whether digits that are dialled in a country begin with one of its international prefixes.
func leaves(country, dialled string) bool {
	p, _ := planOf(country)
	for exit := range strings.FieldsSeq(p.exits) {
		i := 0
		for i < min(len(exit), len(dialled)) && (exit[i] == dialled[i] || exit[i] == 'x') {
			i++
		}
		if i == len(exit) {
			return true
		}
	}
	return strings.HasPrefix(dialled, "00")
}

// national reports whether n is the given international number in national format. Two formats are accepted. In the
// first, the trunk prefix replaces the country code. In the second, the country code is simply omitted, and 8 to 10
// digits remain (up to 11 in China).
func national(n, international string) bool {
	code := countryCode(international)
	if code == "" || n == international || strings.HasPrefix(n, "00") {
		return false
	}
	rest := international[len(code):]
	prefix, found := strings.CutSuffix(n, rest)
	trunk := trunkPrefix(code)
	usual := len(rest) >= 8 && (len(rest) <= 10 || len(rest) == 11 && code == "86")
	return found && (prefix == "0" || usual && (prefix == "" || prefix == trunk) || n == rest && trunk == "" && strings.HasPrefix(n, "0"))
}

// subscriber reports whether n is the subscriber part of the given international number, that is, the 7 or 8 digits
// after the area code.
func subscriber(n, international string) bool {
	code := countryCode(international)
	return len(n) > LongestExtension && len(n) <= 8 && n[0] != '0' && len(international) >= 11 &&
		strings.HasSuffix(international, n) && code != "" && !escapes(code, "", international[len(code):])
}

// techBeforeNational returns the tech prefix of n, if n consists of a tech prefix followed by the national format of
// the given international number. Otherwise it returns "". For example, if n is 777 030123456 and the international
// number is 4930123456, the result is 777. A country code does not count as a tech prefix.
func techBeforeNational(n, international string) string {
	code := countryCode(international)
	trunk := trunkPrefix(code)
	tech, found := strings.CutSuffix(n, trunk+international[len(code):])
	if !found || code == "" || code == "1" || trunk == "" || len(international)-len(code) <= LongestExtension ||
		strings.HasSuffix(tech, "0") || tech+trunk == countryCode(n) || tech == countryCode(n) {
		return ""
	}
	return tech
}

// escapes reports whether the digits after a country code would reach the wrong destination if dialled in national
// format. This happens if they begin with a trunk prefix (such as 0) or an international prefix (such as 00). It also
// happens if adding the trunk prefix produces an international prefix. The argument before holds the digits that are
// sent in front. They matter because Finland's 990 and Israel's 018 also begin valid numbers in the other format.
func escapes(country, before, digits string) bool {
	trunk := trunkPrefix(country)
	digits = Bare(digits)
	if trunk != "" && strings.HasPrefix(digits, "0") {
		return true
	}
	bare, prefixed := leaves(country, digits), leaves(country, trunk+digits)
	if trunk == "0" && Possible(country+digits) {
		return bare && before != trunk || prefixed && before != ""
	}
	return bare || prefixed
}
