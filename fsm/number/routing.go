package number

import (
	"errors"
	"strings"
)

// ErrAbroad means that the routing number of a ported callee lies in another country.
var ErrAbroad = errors.New("the routing number is in another country than the callee")

// Routing converts a routing number (RFC 4694) from a lookup or from a customer to the format of the callee. Both must be
// in normal form. The country code may be missing from ten North American digits and from a number with a trunk prefix.
// The result is "" if the routing number repeats the callee, which is then not ported.
// If the callee is no international number, the routing number stays as it is. The error is ErrAbroad.
func Routing(given, callee string) (string, error) {
	own := International(callee)
	code := countryCode(own)
	exit, intact := strings.CutSuffix(callee, own)
	n, _ := DropTrunk(International(given))
	national, trunked := strings.CutPrefix(given, trunkPrefix(code))
	switch {
	case given == "" || given == callee:
		return "", nil
	case !intact || code == "" || !Possible(own) || exit == "" && len(own) == 10 && len(given) == 10 && Possible("1"+own) && Possible("1"+given):
		return given, nil
	case code == "1" && Possible(code+given), code+given == own:
		n = code + given
	case Country(n) == Country(own):
	case trunked && national != given && given == n && rangeOf(code+national).complete():
		n = code + national
	}
	switch {
	case n == own:
		return "", nil
	case Country(n) != Country(own) || len(exit+n) > MaxDigits:
		return "", ErrAbroad
	}
	return exit + n, nil
}
