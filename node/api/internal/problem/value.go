package problem

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"tandem/fsm/schema"
)

// WrongSettings converts validation errors from package schema to a problem. It returns nil if err is nil.
func WrongSettings(err error) error {
	errs := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		errs = joined.Unwrap()
	}
	var f Fields
	for _, err := range errs[:min(len(errs), maxWrongSettings)] {
		if e, ok := errors.AsType[*schema.Error](err); ok {
			f.Add("body."+Shown(e.Path), "", "%s", Shown(e.Err))
		}
	}
	return cmp.Or(f.Err(), err)
}

// maxWrongSettings is the maximum number of invalid settings that one response lists.
const maxWrongSettings = 32

// maxShown is the maximum length of an invalid value that an error response quotes.
const maxShown = 200

// Shown formats an invalid value for an error response. Whole objects are not shown.
func Shown(v any) string {
	switch v.(type) {
	case nil, map[string]any, []any:
		return ""
	}
	text := fmt.Sprint(v)
	return text[:min(len(text), maxShown)]
}

// LocalLayouts returns the accepted formats of a time without a time zone.
func LocalLayouts() []string {
	return []string{time.DateOnly, "2006-01-02 15:04", "2006-01-02T15:04", time.DateTime}
}

// ErrLocalTime is the error for a time that cannot be parsed. Its message lists the accepted formats.
var ErrLocalTime = errors.New("must be a date such as 2027-01-04, a date and time such as 2027-01-04 06:00, or an RFC 3339 time")

// ParsedQuery parses a query parameter. If the value is invalid, it adds an error to f.
func ParsedQuery[T any](f *Fields, name, text string, parse func(string) (T, error)) T {
	v, err := parse(text)
	if err != nil {
		f.Add("query."+name, text, "%v", err)
	}
	return v
}
