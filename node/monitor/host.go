package monitor

import (
	"sync"
	"time"

	"github.com/prometheus/procfs"
)

// Gauges holds the metrics that a node measures about itself, by name.
type Gauges map[string]float64

// Host measures the resource usage of a node and its machine. Values that cannot be read are omitted.
type Host struct {
	Proc           string                                 // mount point of procfs; empty if unavailable
	DiskSpace      func() (free, total uint64, err error) // disk space of the data directory; may be nil
	Unsettled      func() int                             // number of ended calls that wait in the outbox; may be nil
	RefusedSignIns func() uint64

	mu   sync.Mutex // guards last
	last counters
}

// counters holds monotonic counters. Rates are computed from two readings.
type counters struct {
	at         time.Time
	busy, idle float64 // CPU seconds
	signIns    uint64
	links      procfs.NetDev
}

// Gauges returns the current values. Rates are averaged over the time since the previous call.
func (h *Host) Gauges() Gauges {
	g, now := Gauges{}, counters{at: time.Now(), signIns: h.RefusedSignIns()}
	if proc, err := procfs.NewFS(h.Proc); err == nil {
		if stat, err := proc.Stat(); err == nil {
			c := stat.CPUTotal
			now.busy, now.idle = c.User+c.Nice+c.System+c.IRQ+c.SoftIRQ+c.Steal, c.Idle+c.Iowait
		}
		if m, err := proc.Meminfo(); err == nil && m.MemTotal != nil && m.MemAvailable != nil {
			g["memory"] = used(*m.MemAvailable, *m.MemTotal)
		}
		now.links, _ = proc.NetDev() // on error, no interfaces are reported
	}
	if h.DiskSpace != nil {
		if free, total, err := h.DiskSpace(); err == nil {
			g["disk-usage"] = used(free, total)
		}
	}
	if h.Unsettled != nil {
		g["pending-cdrs"] = float64(h.Unsettled())
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.last.at.IsZero() && now.at.After(h.last.at) {
		g.addRates(&h.last, &now)
	}
	h.last = now
	return g
}

func (g Gauges) addRates(before, now *counters) {
	perSecond := func(before, after uint64, seconds float64) float64 {
		return float64(after-min(before, after)) / seconds
	}
	seconds := now.at.Sub(before.at).Seconds()
	g["sign-ins"] = 60 * perSecond(before.signIns, now.signIns, seconds)
	if busy, idle := now.busy-before.busy, now.idle-before.idle; busy+idle > 0 {
		g["cpu"] = 100 * busy / (busy + idle)
	}
	// Report the busiest interface, because a sum would count the packets of bonds and VLANs twice.
	const megabit = 1e6 / 8
	for name, is := range now.links {
		if was, ok := before.links[name]; ok && name != "lo" {
			g["rx-packets"] = max(g["rx-packets"], perSecond(was.RxPackets, is.RxPackets, seconds))
			g["tx-packets"] = max(g["tx-packets"], perSecond(was.TxPackets, is.TxPackets, seconds))
			g["rx-bandwidth"] = max(g["rx-bandwidth"], perSecond(was.RxBytes, is.RxBytes, seconds)/megabit)
			g["tx-bandwidth"] = max(g["tx-bandwidth"], perSecond(was.TxBytes, is.TxBytes, seconds)/megabit)
		}
	}
}

// used returns the percentage of total that is not free.
func used(free, total uint64) float64 {
	return 100 * float64(total-min(free, total)) / float64(max(total, 1))
}
