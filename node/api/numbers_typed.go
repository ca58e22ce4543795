package api

import (
	"cmp"
	"tandem/fsm/number"
	"tandem/node/api/internal/problem"
)

// readNumber replaces a typed number in a request by what parse makes of it. It leaves an empty text alone. The error names
// the field.
func readNumber(field string, text *string, parse func(string) (string, error)) error {
	if *text == "" {
		return nil
	}
	n, err := parse(*text)
	if err != nil {
		return problem.BadField(field, "", "%v", err)
	}
	*text = n
	return nil
}

// readPrefix reads the prefix of a rate from a request's path. A prefix in normal form stays as it is, even with a *.
func readPrefix(text *string) error {
	if number.Valid(*text) == nil {
		return nil
	}
	return readNumber("path.number", text, number.ParsePrefix)
}

// readParties reads the numbers of a call that is placed, simulated or charged. The names of the fields begin with path.
func readParties(path string, caller, callee *string) error {
	parse := func(text string) (string, error) {
		n, err := number.ParseDialled(text)
		if _, invalid := number.Normalise(text); err != nil && invalid != nil {
			return text, nil // as in an INVITE, such a caller is anonymous, and such a callee is rejected
		}
		return n, err
	}
	return cmp.Or(readNumber(path+".caller", caller, parse), readNumber(path+".callee", callee, parse))
}
