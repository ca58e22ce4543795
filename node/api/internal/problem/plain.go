package problem

import (
	"fmt"
	"strings"
)

// Plain rewords a validation message of huma, the HTTP framework, so that it continues a sentence that begins with the name of
// the field. For example, "expected length >= 3" becomes "must have at least 3 characters". Other messages stay unchanged.
func Plain(message string) string {
	var rest string
	begins := func(prefix string) (ok bool) {
		rest, ok = strings.CutPrefix(message, prefix)
		return ok
	}
	switch {
	case message == "expected length >= 1", message == "expected array length >= 1", strings.HasSuffix(message, " parameter is missing"),
		begins("expected required property "):
		return "is required"
	case begins("expected length >= "):
		return fmt.Sprintf("must have at least %s characters", rest)
	case begins("expected length <= "):
		return fmt.Sprintf("must have at most %s characters", rest)
	case begins("expected array length >= "):
		return fmt.Sprintf("must have at least %s entries", rest)
	case begins("expected array length <= "):
		return fmt.Sprintf("must have at most %s entries", rest)
	case begins("expected number >= "):
		return fmt.Sprintf("must be at least %s", whole(rest))
	case begins("expected number <= "):
		return fmt.Sprintf("must be at most %s", whole(rest))
	case begins("expected number > "):
		return fmt.Sprintf("must be more than %s", whole(rest))
	case begins("expected value to be one of "):
		return fmt.Sprintf("must be one of %s", strings.Trim(rest, `"`))
	case message == "expected integer", message == "invalid integer":
		return "must be a whole number"
	case message == "expected number", message == "invalid float":
		return "must be a number"
	case message == "expected boolean", message == "invalid boolean":
		return "must be true or false"
	case message == "expected string to be RFC 3339 date-time", begins("invalid date/time for format "):
		return "must be a time such as 2027-01-04T06:00:00Z"
	case begins("expected string to match pattern "):
		return fmt.Sprintf("has the wrong format; it must match %s", rest)
	case begins("expected string to be "):
		return fmt.Sprintf("must be %s", rest)
	case begins("invalid value: "):
		return rest
	}
	return message
}

// whole writes a limit such as 1e+07 with all its digits.
func whole(number string) string {
	var n float64
	if _, err := fmt.Sscan(number, &n); err != nil || !strings.Contains(number, "e+") {
		return number
	}
	return fmt.Sprintf("%.0f", n)
}

// Located returns the location of the field that a validation message of huma is about. For a missing property, huma gives the
// location of the object around it.
func Located(location, message string) string {
	if name, ok := strings.CutPrefix(message, "expected required property "); ok {
		return location + "." + strings.TrimSuffix(name, " to be present")
	}
	return location
}
