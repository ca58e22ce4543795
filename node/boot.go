package node

import (
	"os"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// bootID returns the identifier of the machine's current boot, or "" if it is not available. Without the identifier,
// time intervals that span a restart are measured by the wall clock.
func bootID() string {
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}

// sinceBoot returns the time since the machine started. Unlike Go's monotonic clock, it includes time spent suspended.
func sinceBoot() time.Duration {
	var ts unix.Timespec
	// This code runs for every SIP message, to check the node's lease. It uses a raw system call because
	// unix.ClockGettime can wake another thread of the Go runtime.
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); errno != 0 {
		return 0
	}
	return time.Duration(ts.Nano())
}
