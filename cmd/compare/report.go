package main

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
)

// table returns the results as a Markdown table. It leaves out the measurements that were skipped.
func (c *comparison) table() string {
	var b strings.Builder
	row := func(format string, args ...any) { fmt.Fprintf(&b, "| "+format+" |\n", args...) }
	row("Measurement | Tandem, three nodes | Peer | Ratio | Target")
	row("--- | --- | --- | --- | ---")
	for i := range c.tandem {
		ours, theirs := c.tandem[i].millisPerCall(), c.kamailio[i].millisPerCall()
		row("CPU per call at %d/s | %.2f ms | Kamailio %.2f ms | %.1f | at most 3", c.rates[i], ours, theirs, ours/theirs)
	}
	for i := range c.tandem {
		row("Failed calls at %d/s | %.2f %% | Kamailio %.2f %% | | 0", c.rates[i], c.tandem[i].failedPercent(), c.kamailio[i].failedPercent())
	}
	if len(c.tandem) > 0 {
		ours, theirs := &c.tandem[0], &c.kamailio[0]
		row("Added set-up time at %d/s, median and p99 | %.0f and %.0f ms | Kamailio %.0f and %.0f ms | | 10 and 30 ms",
			c.rates[0], c.added(ours, 50), c.added(ours, 99), c.added(theirs, 50), c.added(theirs, 99))
		row("Idle cluster | %.3f cores | | | 0.03 cores", c.idle)
	}
	relay := func(where string, turns []relayed, target string) {
		if len(turns) > 0 && len(c.rtpengine) > 0 {
			ours, theirs := medianMicros(turns), medianMicros(c.rtpengine)
			row("CPU per RTP packet, %s | %.1f µs | rtpengine in user space %.1f µs | %.2f | at most %s", where, ours, theirs, ours/theirs, target)
		}
	}
	relay("in the kernel", c.kernel, "0.1")
	relay("in user space", c.user, "0.7")
	if c.memory != 0 {
		row("Memory per held call | %.1f kB | | | 12 kB", c.memory/1000)
	}
	return b.String()
}

// added returns the call set-up delay that a switch adds, in milliseconds. It is the pth percentile of the set-up times
// through the switch, minus the median set-up time of direct calls.
func (c *comparison) added(t *turn, p int) float64 {
	return max(percentile(t.setups, p)-percentile(c.direct.setups, 50), 0)
}

func medianMicros(turns []relayed) float64 {
	var values []float64
	for _, t := range turns {
		values = append(values, t.micros)
	}
	return percentile(values, 50)
}

// curve is one line of the chart, with a value for each rate.
type curve struct {
	label, colour string
	dashed        bool
	values        []float64
}

// The size of a panel's plotting area, and the space around it, in pixels.
const (
	panelWidth, panelHeight = 360, 240
	margin                  = 55
	gridLines               = 4
)

// chart returns an SVG image of the CPU time and the latency against the load.
func (c *comparison) chart() []byte {
	var cpu, latency []curve
	for i, turns := range [][]turn{c.tandem, c.kamailio} {
		name, colour := []string{"Tandem, three nodes", "Kamailio"}[i], []string{"#1f6feb", "#c2570c"}[i]
		line := func(label string, dashed bool, value func(*turn) float64) curve {
			k := curve{label: label, colour: colour, dashed: dashed}
			for j := range turns {
				k.values = append(k.values, value(&turns[j]))
			}
			return k
		}
		cpu = append(cpu, line(name, false, (*turn).millisPerCall))
		latency = append(latency,
			line(name+", median", false, func(t *turn) float64 { return c.added(t, 50) }),
			line(name+", p99", true, func(t *turn) float64 { return c.added(t, 99) }))
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="12">`+"\n",
		2*(panelWidth+2*margin), panelHeight+3*margin)
	b.WriteString(`<rect width="100%" height="100%" fill="white"/>` + "\n")
	c.panel(&b, margin, "CPU time per call (ms)", cpu)
	c.panel(&b, panelWidth+3*margin, "Added set-up time (ms)", latency)
	b.WriteString("</svg>\n")
	return b.Bytes()
}

// panel draws curves with their axes and their legend. The plotting area begins at the given x coordinate.
func (c *comparison) panel(b *bytes.Buffer, left int, title string, curves []curve) {
	draw := func(format string, args ...any) { fmt.Fprintf(b, format+"\n", args...) }
	highest := 0.1
	for _, k := range curves {
		highest = max(highest, slices.Max(k.values))
	}
	unit := math.Pow(10, math.Floor(math.Log10(highest/gridLines)))
	step := math.Ceil(highest/gridLines/unit) * unit
	x := func(i int) int { return panelWidth * c.rates[i] / slices.Max(c.rates) }
	y := func(value float64) float64 { return panelHeight * (1 - value/(step*gridLines)) }
	draw(`<g transform="translate(%d 40)"><text y="-16" font-weight="bold">%s</text>`, left, title)
	for i := range gridLines + 1 {
		value := float64(i) * step
		draw(`<path d="M0 %.1fh%d" stroke="#ddd"/><text x="-6" y="%.1f" text-anchor="end">%.4g</text>`, y(value), panelWidth, y(value)+4, value)
	}
	for i, rate := range c.rates {
		draw(`<text x="%d" y="%d" text-anchor="middle">%d</text>`, x(i), panelHeight+16, rate)
	}
	draw(`<text x="%d" y="%d" text-anchor="middle">calls per second</text>`, panelWidth/2, panelHeight+34)
	for n, k := range curves {
		style := fmt.Sprintf(`fill="none" stroke="%s" stroke-width="2"`, k.colour)
		if k.dashed {
			style += ` stroke-dasharray="5 4"`
		}
		var points []string
		for i, value := range k.values {
			points = append(points, fmt.Sprintf("%d,%.1f", x(i), y(value)))
			draw(`<circle cx="%d" cy="%.1f" r="3" fill="%s"/>`, x(i), y(value), k.colour)
		}
		legend := panelHeight + 54 + 16*n
		draw(`<polyline points="%s" %s/>`, strings.Join(points, " "), style)
		draw(`<path d="M0 %dh24" %s/><text x="30" y="%d">%s</text>`, legend, style, legend+4, k.label)
	}
	draw(`</g>`)
}
