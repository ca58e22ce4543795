package callsearch

import (
	"context"
	"slices"
	"sort"
	"strings"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/number"
	"tandem/node/api/internal/problem"
	"tandem/node/data/cdr"
)

const (
	// maxTraced limits the calls that one traceback returns.
	maxTraced = 100
	// tracedDigits is how many of a number's last digits a traceback compares. The digits before them differ between
	// networks, because of national formats and tech prefixes.
	tracedDigits = 9
)

// Traceback holds the query parameters of a traceback, which asks who sent us a certain call.
type Traceback struct {
	Callee string    `query:"callee" required:"true" maxLength:"64" doc:"Called number, as we received it or as we sent it"`
	Caller string    `query:"caller" maxLength:"64" doc:"Caller number, as we received it or as we sent it; by default any caller"`
	At     time.Time `query:"at" required:"true" doc:"When the call started"`
	Within int       `query:"within" minimum:"1" maximum:"86400" default:"300" doc:"How many seconds the call may have started before or after that time"`
}

// Validate reads the numbers. It returns an error that names an invalid parameter.
func (t *Traceback) Validate() error {
	var err error
	if t.Callee, err = number.ParseDialled(t.Callee); err != nil {
		return problem.BadField("query.callee", "", "%v", err)
	}
	if t.Caller, err = number.ParseDialled(t.Caller); err != nil {
		return problem.BadField("query.caller", "", "%v", err)
	}
	const advice = "is not a telephone number with at least 3 digits"
	if len(lastDigits(t.Callee)) < 3 {
		return problem.BadField("query.callee", t.Callee, advice)
	}
	if t.Caller != "" && len(lastDigits(t.Caller)) < 3 {
		return problem.BadField("query.caller", t.Caller, advice)
	}
	return nil
}

// Find returns the CDRs of the matching calls, nearest in time first. CDRs are stored by the end of their calls, so
// Find needs the longest possible duration of a call. The result is partial if CDRs are missing or lost,
// or if more than 100 calls match.
func (t *Traceback) Find(ctx context.Context, store *cdr.Store, longest time.Duration) (found cdr.Page, _ error) {
	at, within := logTime(t.At), time.Duration(t.Within)*time.Second
	distance := func(r *calls.CDR) time.Duration { return r.Started.Sub(at).Abs() }
	q := cdr.Query{Part: lastDigits(t.Callee), From: at.Add(-within), To: at.Add(within + longest + time.Hour), Progress: cdr.Progress(ctx)}
	err := store.Scan(ctx, q, func(r *calls.CDR) error {
		if r.Amends != 0 || distance(r) > within || !among(t.Callee, r.RawCallee, r.Callee, r.SentCallee) ||
			t.Caller != "" && !among(t.Caller, r.RawCaller, r.Caller, r.SentCaller, r.Identity.Value().Orig) {
			return nil
		}
		place := sort.Search(len(found.CDRs), func(i int) bool { return distance(&found.CDRs[i]) > distance(r) })
		if found.CDRs = slices.Insert(found.CDRs, place, *r); len(found.CDRs) > maxTraced {
			found.CDRs, found.Partial = found.CDRs[:maxTraced], true
		}
		return nil
	})
	if cdr.Incomplete(err) {
		found.Partial, err = true, nil
	}
	return found, err
}

// among reports whether one of the forms of a number ends with the last digits of the wanted number.
func among(wanted string, forms ...string) bool {
	return slices.ContainsFunc(forms, func(form string) bool { return strings.HasSuffix(lastDigits(form), lastDigits(wanted)) })
}

// lastDigits returns the last digits of a number without leading zeros, or "" if the text is not a number.
func lastDigits(text string) string {
	n, _ := number.Normalise(text)
	digits := number.Bare(n.Digits)
	return strings.TrimLeft(digits[max(len(digits)-tracedDigits, 0):], "0")
}
