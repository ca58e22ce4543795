package api

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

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

// readNumberID puts the number in a path such as /phones/{id} into normal form. If the ID is not a number, no such object
// can be created or found, and the problem says why.
func (s *server) readNumberID(op *huma.Operation, r *http.Request) *problem.Error {
	if collection, _, named := strings.Cut(op.Path, "/{id}"); !named || !slices.Contains(s.numberIDs, collection) {
		return nil
	}
	n, err := number.ParseKeys(r.PathValue("id"))
	switch {
	case err == nil:
		r.SetPathValue("id", n)
		return nil
	case op.Method == http.MethodPut:
		return problem.BadField("path.id", "", "%v", err)
	}
	return problem.NotFound("%s", r.URL.Path).WithHint("%v", err)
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
	return cmp.Or(readDialled(path+".caller", caller), readDialled(path+".callee", callee))
}

// readDialled reads one number of a call.
func readDialled(location string, text *string) error {
	return readNumber(location, text, func(text string) (string, error) {
		n, err := number.ParseDialled(text)
		if _, invalid := number.Normalise(text); err != nil && invalid != nil {
			return text, nil // as in an INVITE, such a caller is anonymous, and such a callee is rejected
		}
		return n, err
	})
}
