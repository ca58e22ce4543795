//go:build simexact

//go:debug randseednop=0

package sim_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/cryptotest"
	"time"
	_ "unsafe" // for go:linkname
)

// traced is the smallest possible memory for SIP traces. Without garbage collection, each incarnation of a node would
// leak its trace buffer.
const traced = 1

// reseed makes all randomness in the process depend on the seed. It needs the patched runtime from chaos/sim/exact.
func reseed(t *testing.T, seed uint64) {
	// The names of temporary directories are random too. In a shared directory they would collide with those of another
	// run of the same seed, and each retry would consume a random number.
	t.Setenv("TMPDIR", t.TempDir())
	openSocket = func(int, int, int) (int, error) {
		t.Errorf("the simulation opens a real socket, whose timing cannot be repeated:\n%s", debug.Stack())
		return -1, syscall.EACCES
	}
	cryptotest.SetGlobalRandom(t, seed)
	//lint:ignore SA1019 raft and memberlist use the global generator, and only this function seeds it
	rand.Seed(int64(seed))
	runtimeReseed(seed)
}

// openSocket is the function through which package net creates sockets. It needs the linker flag -checklinkname=0.
//
//go:linkname openSocket net.socketFunc
var openSocket func(family, kind, protocol int) (int, error)

//go:linkname runtimeReseed runtime.simReseed
func runtimeReseed(seed uint64)

// TestSeedRepeats checks that a seed gives the same packets at the same times on an idle and on a busy machine. It runs
// the seed alone, and then in several processes at once. These processes are interrupted all the time, and their
// environments have different lengths, which moves their objects to other addresses.
func TestSeedRepeats(t *testing.T) {
	traces := make([]string, 4)
	traces[0] = traceOfSeed(t, 0)
	var busy sync.WaitGroup
	for i := 1; i < len(traces); i++ {
		busy.Go(func() { traces[i] = traceOfSeed(t, i) })
	}
	busy.Wait()
	want := strings.Split(traces[0], "\n")
	for _, trace := range traces[1:] {
		for i, line := range strings.Split(trace, "\n") {
			if line != want[i] {
				t.Errorf("packet %d of %d is %q on a busy machine and %q on an idle one", i+1, len(want), line, want[i])
				break
			}
		}
	}
}

// traceOfSeed runs the seed of the flag -from in a new process and returns its packet trace. The process is stopped
// again and again for the given number of milliseconds.
func traceOfSeed(t *testing.T, pause int) string {
	file := filepath.Join(t.TempDir(), strings.Repeat("x", 1+60*pause))
	cmd := exec.Command(os.Args[0], "-test.run", "^Test(Product|Node)Swarm$", "-seeds", "1", "-from", fmt.Sprint(*from), "-trace", file)
	var out bytes.Buffer
	cmd.Env, cmd.Stdout = append(os.Environ(), "GOMAXPROCS=1", "GOGC=off", "PADDING="+strings.Repeat(file, 20*pause)), &out
	if err := cmd.Start(); err != nil {
		t.Error(err)
		return ""
	}
	// This runtime runs no other goroutine during a system call, so poll instead of blocking in Wait.
	for running(cmd.Process.Pid) {
		if pause > 0 {
			cmd.Process.Signal(syscall.SIGSTOP)
			time.Sleep(time.Duration(pause) * time.Millisecond)
			cmd.Process.Signal(syscall.SIGCONT)
		}
		time.Sleep(10 * time.Millisecond)
	}
	failure := cmd.Wait()
	trace, err := os.ReadFile(file)
	if err = errors.Join(failure, err); err != nil || len(trace) == 0 {
		t.Errorf("the run wrote a trace of %d bytes: %v\n%s", len(trace), err, &out)
	}
	return string(trace)
}

// running reports whether a child process has not exited yet.
func running(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !bytes.Contains(stat, []byte(") Z "))
}
