package number

import "strings"

// Possible reports whether n can be a caller's international number, written without a plus (ITU-T E.164). It checks
// that the country code is assigned and that the length is possible. It does not know which numbers are in use.
func Possible(n string) bool {
	if len(n) < 7 || len(n) > 15 || strings.Trim(n, "0123456789") != "" || Bare(n) != n || unassigned(n) {
		return false
	}
	p, rest := planOf(n)
	if n[0] == '1' { // NXX-NXX-XXXX, where N is 2 to 9, and the area code is not a service code such as 911
		return len(rest) == 10 && rest[0] >= '2' && rest[3] >= '2' && rest[1:3] != "11"
	}
	if strings.HasPrefix(n, "521") && len(rest) == 11 { // Mexican mobile numbers are still often sent with their former 1
		rest = rest[1:]
	}
	// In a country with a trunk prefix, only service numbers begin with 0, and they begin with 00.
	return p.lengths.Allow(rest) && (rest[0] != '0' || p.zero && (p.trunk == "" || rest[1] == '0'))
}

// Origin returns the international number by which a carrier decides where a call comes from. It removes the
// international prefix 00 or 011. It returns "" unless 5 to 15 digits remain that start with an assigned country code.
func Origin(caller string) string {
	if strings.HasPrefix(caller, "0") {
		caller = International(caller)
	}
	for i := range len(caller) {
		if caller[i]-'0' > 9 {
			return ""
		}
	}
	if len(caller) < 5 || len(caller) > 15 || unassigned(caller) {
		return ""
	}
	return caller
}

// unassigned reports whether an international number of at least three digits begins with a spare or reserved country
// code.
func unassigned(n string) bool {
	p, _ := planOf(n)
	return p.lengths == 0
}

// Spells reports whether n is a way of writing the number e164: the same digits, with or without a plus or an
// international prefix, or the national form of that number.
func Spells(n, e164 string) bool {
	n = strings.TrimPrefix(n, "+")
	return e164 != "" && (n == e164 || International(n) == e164 || national(n, e164))
}

// Presented returns the caller's number in E.164 digits as a carrier will understand it. The arguments are the number
// before and after the routing gateway's dial plan, which may reformat the number or replace it with another. The
// result is "" if the number is not a possible international number.
func Presented(before, sent string) string {
	for _, n := range [...]string{International(before), International(strings.TrimPrefix(sent, "+"))} {
		if Possible(n) && (Spells(sent, n) || strings.HasSuffix(sent, n)) {
			return n
		}
	}
	return ""
}
