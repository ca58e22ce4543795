package pace

import (
	"runtime"
	"syscall"
)

// yieldCore runs the goroutines and then the threads that wait for this core. Unlike a thread with a low priority, a
// thread in sched_yield(2) cannot hold up the garbage collector.
func yieldCore() {
	runtime.Gosched()
	_, _, _ = syscall.Syscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) // cannot fail on Linux
}
