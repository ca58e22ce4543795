package game

import (
	_ "embed"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"
	"time"

	"tandem/chaos"
	"tandem/cmd/tandem/lab/verdict"
)

// page is the report's template. The report is a single file without scripts or external resources.
//
//go:embed report.html
var page string

// The dimensions of the chart, in units of the SVG view box.
const (
	chartWidth  = 1000.0
	trackStep   = 27.0
	plotHeight  = 78.0
	plotStep    = plotHeight + 10
	axisHeight  = 26.0
	letterWidth = 7.0 // width of one letter in a bar's label
)

// chart holds the data that the template draws. All tracks share one time axis.
type chart struct {
	Result
	Verdict  string
	Length   time.Duration
	Ticks    []mark
	Tracks   []track
	Plots    []plot
	Shades   []bar
	Height   float64 // height of the tracks and plots
	Full     float64 // height including the time axis
	Schedule string
}

type mark struct {
	X    float64
	Text string
}

// track is one named row of bars in the report's timeline chart.
type track struct {
	Name string
	Y    float64
	Bars []bar
}

type bar struct {
	X, W               float64
	Class, Text, Label string
}

// label returns a copy of the chart bar with the given word as its label. If the word does not fit, the copy is
// unchanged.
func (b bar) label(word string) bar {
	if float64(len(word))*letterWidth+8 < b.W {
		b.Label = word
	}
	return b
}

// plot is one row of values over time.
type plot struct {
	Name       string
	Top        string // label of the highest value
	Y          float64
	Line, Area string // SVG point lists
	Dots       []dot
	Limit      float64 // y coordinate of the threshold; 0: not drawn
	Height     float64
}

type dot struct {
	X, Y        float64
	Class, Text string
}

// WriteHTML writes the report as one self-contained page.
func WriteHTML(w io.Writer, r Result) error {
	t, err := template.New("report").Parse(page)
	if err != nil {
		return fmt.Errorf("report: %w", err)
	}
	return t.Execute(w, draw(r))
}

// draw builds the chart for the HTML report from the result of a scenario.
func draw(r Result) chart {
	c := chart{Result: r, Verdict: "kept", Length: time.Duration(r.Scenario.Duration)}
	if !r.Kept() {
		c.Verdict = "broken"
	}
	c.Schedule = "none"
	if plan, err := r.Scenario.plan(); err == nil && len(plan) > 0 {
		c.Schedule = strings.TrimSpace(plan.String())
	}
	for _, call := range r.Calls {
		c.Length = max(c.Length, call.Ended, call.Began)
	}
	for at := time.Duration(0); at <= c.Length; at += tick(c.Length) {
		text := at.String()
		if c.Length < 10*time.Minute {
			text = fmt.Sprintf("%.0fs", at.Seconds())
		}
		c.Ticks = append(c.Ticks, mark{c.x(at), text})
	}
	c.nodes()
	c.leaders()
	c.calls()
	c.latency("set-up", r.Scenario.Limits.Setup, func(call chaos.Call) (time.Duration, bool) { return call.Answered - call.Began, call.Answered != 0 })
	c.latency("silence", r.Scenario.Limits.GapMax, func(call chaos.Call) (time.Duration, bool) { return r.Gaps[call.ID], r.Gaps[call.ID] > 0 })
	c.Full = c.Height + axisHeight
	return c
}

// tick returns a round interval that divides the time axis into about ten parts.
func tick(length time.Duration) time.Duration {
	for _, t := range []time.Duration{time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour} {
		if length/t <= 12 {
			return t
		}
	}
	return 3 * time.Hour
}

func (c *chart) x(at time.Duration) float64 {
	return chartWidth * at.Seconds() / max(c.Length.Seconds(), 1)
}

// nodes draws a track for each node, with its faults and the periods in which it did not respond.
func (c *chart) nodes() {
	for i, name := range c.Result.Nodes {
		l := track{Name: name, Y: c.Height}
		silent := func(k int) bool { return i < len(c.Samples[k].Up) && !c.Samples[k].Up[i] }
		for k := 0; k < len(c.Samples); k++ {
			from := k
			for k < len(c.Samples)-1 && silent(k) {
				k++
			}
			if k > from {
				l.Bars = append(l.Bars, bar{X: c.x(c.Samples[from].At), W: c.x(c.Samples[k].At - c.Samples[from].At), Class: "silent", Text: "does not answer"})
			}
		}
		for _, s := range c.Struck {
			if slices.ContainsFunc(s.Groups, func(g []string) bool { return slices.Contains(g, name) }) {
				b := bar{X: c.x(s.From), W: max(4, c.x(s.To-s.From)), Class: "fault"}
				b.Text = fmt.Sprintf("%s at %.1fs for %.1fs", s.Kind, s.From.Seconds(), (s.To - s.From).Seconds())
				l.Bars = append(l.Bars, b.label(string(s.Kind)))
			}
		}
		c.Tracks = append(c.Tracks, l)
		c.Height += trackStep
	}
	for _, s := range c.Struck {
		c.Shades = append(c.Shades, bar{X: c.x(s.From), W: max(4, c.x(s.To-s.From))})
	}
}

// leaders draws a track that shows which node was the leader.
func (c *chart) leaders() {
	l := track{Name: "leader", Y: c.Height}
	for k := 0; k < len(c.Samples); {
		end := k
		for end < len(c.Samples) && c.Samples[end].Leader == c.Samples[k].Leader {
			end++
		}
		from, to := c.Samples[k].At, c.Length
		if end < len(c.Samples) {
			to = min(to, c.Samples[end].At)
		}
		b := bar{X: c.x(from), W: c.x(to - from), Class: "nobody", Text: "nobody"}
		if name := c.Samples[k].Leader; name != "" {
			b.Class, b.Text = fmt.Sprintf("c%d", slices.Index(c.Result.Nodes, name)%maxNodes+1), name
			b = b.label(name)
		}
		if from < to {
			l.Bars = append(l.Bars, b)
		}
		k = end
	}
	c.Tracks = append(c.Tracks, l)
	c.Height += trackStep + 6
}

// calls plots the number of live calls, and marks the calls that failed.
func (c *chart) calls() {
	most := 1
	for _, s := range c.Samples {
		most = max(most, s.Calls)
	}
	p := plot{Name: "calls", Top: fmt.Sprint(most), Y: c.Height, Height: plotHeight}
	var line strings.Builder
	first, last := 0.0, 0.0
	for _, s := range c.Samples {
		if s.At <= c.Length && s.Leader != "" {
			last = c.x(s.At)
			if line.Len() == 0 {
				first = last
			}
			fmt.Fprintf(&line, "%.1f,%.1f ", last, p.Y+plotHeight-(plotHeight-8)*float64(s.Calls)/float64(most))
		}
	}
	p.Line = line.String()
	p.Area = fmt.Sprintf("%.1f,%.1f %s%.1f,%.1f", first, p.Y+plotHeight, p.Line, last, p.Y+plotHeight)
	for _, call := range c.Result.Calls {
		switch {
		case call.Answered == 0:
			p.Dots = append(p.Dots, dot{c.x(call.Began), p.Y + plotHeight - 7, "failed", fmt.Sprintf("failed with %d at %.1fs", call.Status, call.Began.Seconds())})
		case call.Cut || call.ByeLost:
			p.Dots = append(p.Dots, dot{c.x(call.Heard), p.Y + 7, "failed", "an answered call was lost"})
		}
	}
	c.Plots = append(c.Plots, p)
	c.Height += plotStep
}

// latency plots a duration that was measured for each call, such as the setup time, against the call's start time.
func (c *chart) latency(name string, limit *Duration, value func(chaos.Call) (time.Duration, bool)) {
	most := 100 * time.Millisecond
	for _, call := range c.Result.Calls {
		if v, ok := value(call); ok {
			most = max(most, v)
		}
	}
	p := plot{Name: name, Top: most.Round(time.Millisecond).String(), Y: c.Height, Height: plotHeight}
	at := func(v time.Duration) float64 { return p.Y + plotHeight - 4 - (plotHeight-8)*v.Seconds()/most.Seconds() }
	if limit != nil && time.Duration(*limit) <= most {
		p.Limit = at(time.Duration(*limit))
	}
	for _, call := range c.Result.Calls {
		if v, ok := value(call); ok {
			class := "value"
			if limit != nil && v > time.Duration(*limit) {
				class = "over"
			}
			p.Dots = append(p.Dots, dot{c.x(call.Began), at(v), class, v.Round(time.Millisecond).String()})
		}
	}
	c.Plots = append(c.Plots, p)
	c.Height += plotStep
}

// WriteJSON writes the result as JSON, which ReadJSON can read.
func WriteJSON(w io.Writer, r Result) error {
	e := json.NewEncoder(w)
	e.SetIndent("", " ")
	return e.Encode(r)
}

// ReadJSON parses the output of WriteJSON.
func ReadJSON(from io.Reader) (r Result, err error) {
	if err := json.NewDecoder(from).Decode(&r); err != nil {
		return r, fmt.Errorf("result: %w", err)
	}
	return r, nil
}

// suite and test define the JUnit XML format, which CI servers read.
type suite struct {
	XMLName  xml.Name `xml:"testsuite"`
	Name     string   `xml:"name,attr"`
	Tests    int      `xml:"tests,attr"`
	Failures int      `xml:"failures,attr"`
	Time     float64  `xml:"time,attr"`
	Cases    []test   `xml:"testcase"`
}

type test struct {
	Name    string   `xml:"name,attr"`
	Class   string   `xml:"classname,attr"`
	Failure *failure `xml:"failure,omitempty"`
	Skipped *failure `xml:"skipped,omitempty"`
}

type failure struct {
	Message string `xml:"message,attr"`
}

// WriteJUnit writes the result as JUnit XML, with one test case for each check.
func WriteJUnit(w io.Writer, r Result) error {
	s := suite{Name: "tandem lab chaos " + r.Scenario.Name, Time: time.Duration(r.Scenario.Duration).Seconds()}
	for _, t := range r.Checks {
		c := test{Name: t.Name, Class: r.Scenario.Name}
		switch t.Result {
		case verdict.NotChecked:
			c.Skipped = &failure{t.Text}
		case verdict.Failed:
			c.Failure = &failure{t.Text}
			s.Failures++
		}
		s.Cases = append(s.Cases, c)
	}
	s.Tests = len(s.Cases)
	if _, err := io.WriteString(w, xml.Header); err != nil {
		return err
	}
	e := xml.NewEncoder(w)
	e.Indent("", " ")
	return e.Encode(s)
}
