package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestShortageOf(t *testing.T) {
	failed := func(op string, cause syscall.Errno) error {
		return fmt.Errorf("log: %w", &fs.PathError{Op: op, Err: cause})
	}
	for _, c := range []struct {
		err  error
		want Shortage
	}{
		{nil, ""},
		{failed("write", syscall.ENOSPC), NoSpace},
		{failed("write", syscall.EDQUOT), NoSpace},
		{failed("open", syscall.EMFILE), NoDescriptors},
		{failed("open", syscall.ENFILE), NoDescriptors},
		{failed("write", syscall.EIO), ""},
		{failed("sync", syscall.ENOSPC), ""},
		{errors.Join(failed("open", syscall.EMFILE), failed("sync", syscall.EIO)), ""},
	} {
		if got := ShortageOf(c.err); got != c.want {
			t.Errorf("%v: got %q, want %q", c.err, got, c.want)
		}
	}
}

func TestLogWaitsForDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, free := raft.NewInmemStore(), time.Now().Add(2*exitAfter)
		fatal := func(err error) { t.Errorf("the process ends: %v", err) }
		g := newDiskMonitor(store, func(_ bool, write func() error) error {
			if time.Now().Before(free) {
				return &fs.PathError{Op: "open", Err: syscall.EMFILE}
			}
			return write()
		}, fatal)
		done := make(chan error, 2)
		go func() { done <- g.StoreLog(&raft.Log{Index: 1}) }()
		go func() { done <- stableMonitor{store, g, fatal}.SetUint64([]byte("term"), 2) }()
		if time.Sleep(exitAfter); g.shortage() != NoDescriptors || len(done) > 0 {
			t.Errorf("%d writes have returned, and the log lacks %q", len(done), g.shortage())
		}
		err := errors.Join(<-done, <-done)
		if last, _ := store.LastIndex(); err != nil || last != 1 || g.shortage() != "" {
			t.Errorf("last index %d, lacking %q: %v", last, g.shortage(), err)
		}
	})
}
