package local

import (
	"errors"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// SplitCores confines the nodes to one half of the cores and this process to the other half, so that generating more
// load takes no CPU time from the nodes.
func (c *Cluster) SplitCores() error {
	var own, nodes unix.CPUSet
	if err := unix.SchedGetaffinity(0, &own); err != nil {
		return fmt.Errorf("read the cores of this process: %w", err)
	}
	if own.Count() < 2 {
		return errors.New("--split-cores needs at least two cores")
	}
	for core := 0; nodes.Count() < own.Count(); core++ {
		if own.IsSet(core) {
			own.Clear(core)
			nodes.Set(core)
		}
	}
	c.mu.Lock()
	c.cores = &nodes
	c.mu.Unlock()
	err := confine(os.Getpid(), &own)
	for _, pid := range c.pids() {
		err = errors.Join(err, confine(pid, &nodes))
	}
	return err
}

// pids returns the process IDs of the running nodes.
func (c *Cluster) pids() (pids []int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.procs {
		if p != nil {
			pids = append(pids, p.cmd.Process.Pid)
		}
	}
	return pids
}

// confine sets the CPU affinity of all threads of a process. New threads inherit it.
func confine(pid int, cores *unix.CPUSet) error {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name()) // all names in this directory are numbers
		if failed := unix.SchedSetaffinity(id, cores); !errors.Is(failed, unix.ESRCH) {
			err = errors.Join(err, failed)
		}
	}
	return err
}
