// Package verdict judges a run of calls through real nodes. The demo, the load generator, the benchmarks, the chaos
// command and the end-to-end tests all use it. It applies the checkers of package chaos, which also judge the simulator,
// and reads CDRs, the ledger and the state hashes through the API. It never places a call or injects a fault.
//
// A check that had nothing to examine says "not checked". Each check has a planted bug that it is shown to find; see
// chaos/plant/seeds.txt.
//
//	var v verdict.Verdict
//	v.Calls(verdict.Count(history), verdict.Allowed{})
//	v.Cluster(ctx, cluster, history.Calls, verdict.Scope{})
//	fmt.Print(v.Text(printer, true))
package verdict

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cmd/tandem/internal/render"
)

// Verdict holds the results of the checks at the end of a run.
type Verdict struct {
	Checks []Check `json:"checks"`
}

// Check is the result of one check. It is printed as one line.
type Check struct {
	Name   string `json:"name"`
	Result Result `json:"result"`
	Text   string `json:"text"`
}

// Result says whether a check has passed.
type Result string

// The results of a check.
const (
	OK         Result = "ok"
	Failed     Result = "failed"
	NotChecked Result = "not checked" // the run had nothing that the check could examine
	Measured   Result = "measured"    // a value without a limit
)

// Has reports whether any check has the given result.
func (v Verdict) Has(r Result) bool {
	return slices.ContainsFunc(v.Checks, func(c Check) bool { return c.Result == r })
}

// Kept reports whether at least one check has passed and none has failed.
func (v Verdict) Kept() bool { return v.Has(OK) && !v.Has(Failed) }

// Add appends the result of a check that has examined the given number of calls or other things.
func (v *Verdict) Add(name string, examined int, ok bool, format string, args ...any) {
	c := Check{name, OK, fmt.Sprintf(format, args...)}
	if !ok {
		c.Result = Failed
	} else if examined == 0 {
		c.Result, c.Text = NotChecked, "not checked: the run had no calls that this check applies to"
	}
	v.Checks = append(v.Checks, c)
}

// Fact appends a check that has passed if err is nil. The text describes the success.
func (v *Verdict) Fact(name string, err error, text string) {
	if err != nil {
		text, _, _ = strings.Cut(err.Error(), "\n")
	}
	v.Add(name, 1, err == nil, "%s", text)
}

// Note appends a line that is for information only.
func (v *Verdict) Note(name, format string, args ...any) {
	v.Checks = append(v.Checks, Check{name, Measured, fmt.Sprintf(format, args...)})
}

// AtMost compares a time that was computed from the given number of samples with a limit, to the millisecond. If the
// limit is nil, the time is only shown.
func (v *Verdict) AtMost(name string, samples int, value time.Duration, limit *time.Duration) {
	switch value = value.Round(time.Millisecond); {
	case limit != nil:
		v.Add(name, samples, value <= *limit, "%v (at most %v)", value, *limit)
	case samples > 0:
		v.Note(name, "%v", value)
	}
}

// Text formats the verdict for a terminal.
func (v Verdict) Text(p render.Printer, unicode bool) string {
	marks := map[Result]string{OK: p.Good("ok    "), Failed: p.Bad("FAILED"), NotChecked: "?     ", Measured: "-     "}
	if unicode {
		marks = map[Result]string{OK: p.Good("✓"), Failed: p.Bad("✗"), NotChecked: "?", Measured: "-"}
	}
	width := 0
	for _, c := range v.Checks {
		width = max(width, len(c.Name))
	}
	var b strings.Builder
	fmt.Fprintln(&b, p.Bold("VERDICT"))
	for _, c := range v.Checks {
		fmt.Fprintf(&b, " %s %-*s  %s\n", marks[c.Result], width, c.Name, c.Text)
	}
	return b.String()
}

// String formats the verdict without colours.
func (v Verdict) String() string { return v.Text(render.Printer{}, false) }

// Percentile returns the pth percentile of values, or 0 if there are none. It sorts values.
func Percentile(values []time.Duration, p int) time.Duration {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[min(len(values)-1, len(values)*p/100)]
}
