package usage

import (
	"encoding/binary"
	"errors"
	"math"
	"os"
	"path/filepath"
	"time"

	"tandem/node/client"
)

const (
	keptMinutes = 31 * 24 * 60
	// slotSize is the size in bytes of one minute's sample. A sample is five 32-bit numbers: the minute since 1970; the
	// CPU, memory and disk usage in hundredths of a percent; and the commit latency in microseconds.
	slotSize = 20
	// maxSteps is the maximum number of data points in a usage history. For a longer period, each point covers more
	// time.
	maxSteps = 2000
)

// history is the path of a file that works as a ring buffer. It holds one sample for each of the last keptMinutes
// minutes.
type history string

func historyIn(dir string) history { return history(filepath.Join(dir, "usage")) }

func (h history) write(u client.Usage) error {
	f, err := os.OpenFile(string(h), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	minute := max(u.From.Unix()/60, 0)
	var slot []byte
	for _, v := range []float64{float64(minute), 100 * u.CPU, 100 * u.Memory, 100 * u.Disk, float64(u.CommitLatency.Duration().Microseconds())} {
		slot = binary.BigEndian.AppendUint32(slot, uint32(min(math.Round(v), math.MaxUint32)))
	}
	_, err = f.WriteAt(slot, minute%keptMinutes*slotSize)
	return errors.Join(err, f.Close())
}

// read returns the usage history for the given number of minutes before the given time. Each data point is the average
// over one interval. The argument step is the length of an interval in minutes; it is increased if there would be more
// than maxSteps points. Each interval begins at a multiple of its length.
func (h history) read(to time.Time, minutes, step int) (out []client.Usage) {
	file, _ := os.ReadFile(string(h)) // without a file, there is no history
	length := int64(max(step, 1, (min(minutes, keptMinutes)+maxSteps-1)/maxSteps))
	last := to.Add(-1).Unix() / 60
	first := max(last+1-int64(minutes), time.Now().Unix()/60-keptMinutes, 0)
	for start := first - first%length; start <= last; start += length {
		sum := mean{from: time.Unix(60*start, 0).UTC()}
		for minute := start; minute < start+length; minute++ {
			slot := file[min(int(minute%keptMinutes*slotSize), len(file)):]
			value := func(i int) float64 { return float64(binary.BigEndian.Uint32(slot[4*i:])) }
			if len(slot) >= slotSize && value(0) == float64(minute) {
				latency := time.Duration(value(4)) * time.Microsecond
				sum.add(client.Usage{CPU: value(1) / 100, Memory: value(2) / 100, Disk: value(3) / 100, CommitLatency: client.Seconds(latency)})
			}
		}
		if sum.samples > 0 {
			out = append(out, sum.usage())
		}
	}
	return out
}

// mean averages the samples of a period. Samples without commits do not count towards the commit latency.
type mean struct {
	from               time.Time
	sum                client.Usage
	samples, latencies int
}

func (m *mean) add(u client.Usage) {
	m.sum.CPU, m.sum.Memory, m.sum.Disk = m.sum.CPU+u.CPU, m.sum.Memory+u.Memory, m.sum.Disk+u.Disk
	if m.samples++; u.CommitLatency > 0 {
		m.sum.CommitLatency, m.latencies = m.sum.CommitLatency+u.CommitLatency, m.latencies+1
	}
}

func (m *mean) usage() client.Usage {
	average := func(sum float64) float64 { return math.Round(100*sum/float64(m.samples)) / 100 }
	return client.Usage{
		From: client.Time{Time: m.from}, CPU: average(m.sum.CPU), Memory: average(m.sum.Memory), Disk: average(m.sum.Disk),
		CommitLatency: m.sum.CommitLatency / client.Seconds(max(m.latencies, 1)),
	}
}
