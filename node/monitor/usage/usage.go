// Package usage measures the CPU, memory, disk and commit latency of a node's host, and keeps one average per minute
// for 31 days in the data directory.
//
// It never raises alarms, and nothing depends on its file, which can be deleted. A node runs [Meter.Run], and the API
// calls [Meter.Hosts] to collect the usage of all nodes.
package usage

import (
	"context"
	"encoding/json"
	"io/fs"
	"log/slog"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/node/client"
)

const (
	rpcUsage    = "node.usage"
	sampleEvery = 10 * time.Second
	peerWait    = 2 * time.Second
)

// Config holds the dependencies of a [Meter].
type Config struct {
	Cluster   *cluster.Cluster
	Proc      string                                 // mount point of procfs; if empty, nothing is measured
	Dir       string                                 // data directory; if empty, no history is kept
	DiskSpace func() (free, total uint64, err error) // space on the data directory's disk; may be nil
	Relay     client.Relay                           // reported together with the measurements
	Logger    *slog.Logger
}

// Meter measures one node's host and asks the other nodes for their measurements.
type Meter struct {
	cfg    Config
	latest atomic.Pointer[client.Host]

	// Counter values of the previous sample. Only Run uses them.
	busy, idle float64 // CPU seconds
	delay      time.Duration
	commits    uint64
}

// New returns a Meter and registers its handler for requests from other nodes.
func New(cfg Config) *Meter {
	m := &Meter{cfg: cfg}
	m.latest.Store(&client.Host{})
	cfg.Cluster.HandleAll(rpcUsage, func(_ context.Context, _ string, request []byte) ([]byte, error) {
		var q client.HostQuery
		if err := json.Unmarshal(request, &q); err != nil {
			return nil, err
		}
		return json.Marshal(m.own(q))
	})
	return m
}

// Run measures the host until ctx ends.
func (m *Meter) Run(ctx context.Context) error {
	if m.cfg.Proc == "" {
		<-ctx.Done()
		return nil
	}
	var minute mean
	for tick := time.Tick(sampleEvery); ; {
		h := m.sample()
		m.latest.Store(&h)
		if start := h.Now.From.Truncate(time.Minute); !start.Equal(minute.from) {
			minute = mean{from: start}
		}
		if minute.add(h.Now); m.cfg.Dir != "" {
			if err := historyIn(m.cfg.Dir).write(minute.usage()); err != nil {
				m.cfg.Logger.Debug("saving the resource usage failed", "err", err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
	}
}

// sample measures the host. Values that cannot be read stay zero.
func (m *Meter) sample() client.Host {
	h := client.Host{Cores: runtime.NumCPU(), Now: client.Usage{From: client.Time{Time: time.Now().UTC()}}}
	used := func(free, total float64) float64 { return max(100*(total-free)/max(total, 1), 0) }
	if proc, err := procfs.NewFS(m.cfg.Proc); err == nil {
		if stat, err := proc.Stat(); err == nil {
			c := stat.CPUTotal
			busy, idle := c.User+c.Nice+c.System+c.IRQ+c.SoftIRQ+c.Steal, c.Idle+c.Iowait
			h.Now.CPU = min(used(idle-m.idle, busy-m.busy+idle-m.idle), 100)
			m.busy, m.idle = busy, idle
		}
		if info, err := proc.Meminfo(); err == nil && info.MemTotalBytes != nil && info.MemAvailableBytes != nil {
			h.Memory, h.Now.Memory = *info.MemTotalBytes, used(float64(*info.MemAvailableBytes), float64(*info.MemTotalBytes))
		}
		if self, err := proc.Self(); err == nil {
			stat, _ := self.Stat()
			h.ProcessMemory = uint64(stat.ResidentMemory())
		}
	}
	if m.cfg.DiskSpace != nil {
		h.DiskFree, h.Disk, _ = m.cfg.DiskSpace()
		h.Now.Disk = used(float64(h.DiskFree), float64(h.Disk))
	}
	delay, commits := m.cfg.Cluster.CommitTotals()
	h.Now.CommitLatency = client.Seconds((delay - m.delay) / time.Duration(max(commits-m.commits, 1)))
	m.delay, m.commits = delay, commits
	return h
}

// Hosts returns the usage of all members, ordered by name. A member that does not answer is listed with an error.
func (m *Meter) Hosts(ctx context.Context, q client.HostQuery) []client.Host {
	ctx, cancel := context.WithTimeout(ctx, peerWait)
	defer cancel()
	request, _ := json.Marshal(q) // marshalling numbers and a string cannot fail
	st := m.cfg.Cluster.Status()
	hosts := make([]client.Host, len(st.Peers))
	var calls contain.Group
	for i, peer := range st.Peers {
		calls.Go(func() {
			if peer.ID == st.ID {
				hosts[i] = m.own(q)
			} else if answer, err := m.cfg.Cluster.Call(ctx, peer.ID, rpcUsage, request); err != nil {
				hosts[i].Error = err.Error()
			} else if err := json.Unmarshal(answer, &hosts[i]); err != nil {
				hosts[i] = client.Host{Error: err.Error()}
			}
			hosts[i].Node = peer.ID
		})
	}
	calls.Wait()
	slices.SortFunc(hosts, func(a, b client.Host) int { return strings.Compare(a.Node, b.Node) })
	return hosts
}

// own returns the latest usage sample of this host. It adds the sizes of the stored data and, if the query asks for it,
// the usage history.
func (m *Meter) own(q client.HostQuery) client.Host {
	h := *m.latest.Load()
	h.Relay = m.cfg.Relay
	if m.cfg.Dir == "" {
		return h
	}
	h.Stored = storedIn(m.cfg.Dir)
	if q.Minutes > 0 {
		to, err := time.Parse(time.RFC3339, q.To)
		if err != nil || to.After(time.Now()) {
			to = time.Now()
		}
		h.History = historyIn(m.cfg.Dir).read(to, q.Minutes, q.Step)
	}
	return h
}

// storedIn totals the sizes of the files in a data directory. It skips files that cannot be read or have just been
// deleted.
func storedIn(dir string) (s client.StoredBytes) {
	_ = filepath.WalkDir(dir+"/", func(path string, entry fs.DirEntry, err error) error { // the trailing slash makes WalkDir follow a symbolic link
		if err != nil || entry.IsDir() {
			return nil
		}
		part := &s.Other
		switch name, _ := filepath.Rel(dir, path); {
		case strings.HasPrefix(name, "raft/"):
			part = &s.State
		case strings.HasSuffix(name, ".stats"):
			part = &s.Statistics
		case strings.HasPrefix(name, "cdr/audit/"), strings.HasPrefix(name, "cdr/tail/audit"):
			part = &s.Audit
		case strings.HasPrefix(name, "cdr/"):
			part = &s.CDRs
		}
		if info, err := entry.Info(); err == nil {
			*part += uint64(info.Size())
		}
		return nil
	})
	return s
}
