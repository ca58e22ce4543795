package main

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
)

// markdown builds Markdown tables.
type markdown struct{ strings.Builder }

func (m *markdown) row(cells ...string) { fmt.Fprintf(m, "| %s |\n", strings.Join(cells, " | ")) }

func (m *markdown) head(cells ...string) {
	m.WriteString("\n")
	m.row(cells...)
	m.row(slices.Repeat([]string{"---"}, len(cells))...)
}

// table returns the results as Markdown tables. It leaves out the measurements that were skipped.
func (c *comparison) table() string {
	var m markdown
	fmt.Fprintf(&m, "Each figure is the median of %d rounds, followed by the lowest and the highest value.\n", c.rounds)
	if len(c.whole[0].peers) > 0 {
		c.wholeTable(&m)
	}
	if len(c.turns) > 0 {
		c.callTable(&m)
	}
	if len(c.work) > 0 {
		c.workTable(&m)
	}
	if len(c.rtpengine.micros) > 0 {
		m.head("Relay", "CPU per packet, µs", "Ratio to rtpengine", "Loss-free packets per second, thousands")
		m.row("Tandem in the kernel, eBPF program only", c.kernel.micros.format(2), "", c.kernel.lossFree.format(0))
		m.row("Tandem in user space", c.user.micros.format(1), ratio(c.user.micros, c.rtpengine.micros), c.user.lossFree.format(0))
		m.row("rtpengine in user space", c.rtpengine.micros.format(1), "", c.rtpengine.lossFree.format(0))
	}
	if len(c.browser[0].ours) > 0 {
		c.browserTable(&m)
	}
	if c.memory != 0 {
		fmt.Fprintf(&m, "\nA held call needs %.1f kB of memory on the three nodes together (one measurement).\n", c.memory/1000)
	}
	return m.String()
}

func (c *comparison) wholeTable(m *markdown) {
	m.head(fmt.Sprintf("CPU per whole call of %.0f s, ms", c.talk.Seconds()), switchNames[tandem], switchNames[pair], "Ratio to the pair",
		"Subtracted for the parties")
	for i, w := range c.whole {
		m.row(wholeKinds[i].label, w.ours.format(1), w.peers.format(1), ratio(w.ours, w.peers), w.direct.format(1))
	}
	m.WriteString("\nrtpengine ran without its kernel module, so it relayed all packets in user space.\n")
}

func (c *comparison) browserTable(m *markdown) {
	perCore := func(micros sample) string {
		var calls sample
		for _, each := range micros {
			calls.add(1e6 / (each * packetsPerCall))
		}
		return calls.format(0)
	}
	m.head(fmt.Sprintf("%d browser calls", c.browsers), "Tandem, µs per packet", "rtpengine, µs per packet", "Ratio to rtpengine",
		"Tandem, calls per core", "rtpengine, calls per core")
	for i, b := range c.browser {
		m.row(browserSuites[i].label, b.ours.format(1), b.theirs.format(1), ratio(b.ours, b.theirs), perCore(b.ours), perCore(b.theirs))
	}
}

func (c *comparison) callTable(m *markdown) {
	m.head("Measurement", switchNames[tandem], switchNames[pair], switchNames[kamailio], "Ratio to the pair", "Ratio to Kamailio")
	for i, t := range c.turns {
		m.row(fmt.Sprintf("CPU per call at %d/s, ms", c.rates[i]), t[tandem].cpu.format(2), t[pair].cpu.format(2), t[kamailio].cpu.format(2),
			ratio(t[tandem].cpu, t[pair].cpu), ratio(t[tandem].cpu, t[kamailio].cpu))
	}
	row := func(label string, i, decimals int, of func(turn) sample) {
		t := c.turns[i]
		m.row(fmt.Sprintf(label, c.rates[i]), of(t[tandem]).format(decimals), of(t[pair]).format(decimals), of(t[kamailio]).format(decimals), "", "")
	}
	for i := range c.turns {
		row("Failed calls at %d/s, %%", i, 1, func(t turn) sample { return t.failed })
	}
	row("Added set-up time at %d/s, median, ms", 0, 0, func(t turn) sample { return t.median })
	row("Added set-up time at %d/s, p99, ms", 0, 0, func(t turn) sample { return t.p99 })
	m.row("Cores while idle", c.idle.format(3), "", "", "", "")
}

func (c *comparison) workTable(m *markdown) {
	cells := func(label string, of func(work) string) []string {
		row := []string{label}
		for _, w := range c.work {
			row = append(row, of(w))
		}
		return row
	}
	m.head(cells("Per call, on all nodes together", func(w work) string { return w.label })...)
	for _, k := range counters {
		m.row(cells(k.label, func(w work) string { return w.counts[k.name].format(k.decimals) })...)
	}
	m.row(cells("Total memory of each node, MB", func(w work) string { return w.memory.format(0) })...)
}

// curve is one line of the chart, with a value for each rate.
type curve struct {
	label, colour string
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
	for i, name := range switchNames {
		line := func(of func(turn) sample) curve {
			k := curve{label: name, colour: [switches]string{"#1f6feb", "#c2570c", "#57606a"}[i]}
			for _, t := range c.turns {
				k.values = append(k.values, of(t[i]).median())
			}
			return k
		}
		cpu = append(cpu, line(func(t turn) sample { return t.cpu }))
		latency = append(latency, line(func(t turn) sample { return t.median }))
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="12">`+"\n",
		2*(panelWidth+2*margin), panelHeight+3*margin)
	b.WriteString(`<rect width="100%" height="100%" fill="white"/>` + "\n")
	c.panel(&b, margin, "CPU time per call (ms)", cpu)
	c.panel(&b, panelWidth+3*margin, "Added set-up time, median (ms)", latency)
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
