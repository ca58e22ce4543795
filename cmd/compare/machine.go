package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"
)

// samplePeriod is how often each core is sampled. It is no divisor of the periods of the programs' timers.
const samplePeriod = 997 * time.Microsecond

// machineTime returns the CPU time that the whole machine uses during the given work. It counts the samples in which perf finds a core
// busy. The times in /proc/stat are no substitute: on a virtual machine, they can be wrong severalfold for short, periodic work.
func (c *comparison) machineTime(ctx context.Context, work func() error) (time.Duration, error) {
	file := filepath.Join(c.dir, "machine.data")
	perf, err := c.serve(ctx, "perf", "record", "--quiet", "--all-cpus", "--event=cpu-clock:I", fmt.Sprint("--count=", samplePeriod.Nanoseconds()),
		"--no-buildid", "--synth=no", "--output="+file)
	if err != nil {
		return 0, err
	}
	defer perf.stop()
	began := time.Now()
	if err := errors.Join(work(), perf.cmd.Process.Signal(os.Interrupt)); err != nil {
		return 0, err
	}
	all := time.Since(began) * time.Duration(runtime.NumCPU())
	<-perf.done
	samples, err := exec.CommandContext(ctx, "perf", "script", "--fields=tid", "--input="+file).Output()
	busy := time.Duration(bytes.Count(samples, []byte("\n"))) * samplePeriod
	switch {
	case err != nil || busy == 0:
		return 0, errors.Join(fmt.Errorf("perf has recorded no samples: %s", perf.errors.Bytes()), err)
	case busy > all*9/10:
		return 0, errors.New("the cores were busy for more than 90 % of the time, which hides differences: use an idle machine or fewer -voices")
	}
	return busy, nil
}
