package store_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"tandem/cluster"
	"tandem/cluster/store"
	"tandem/node/host/hosttest"
)

// Without file descriptors, the stores keep their data, and each failed operation can be repeated.
func TestNoDescriptors(t *testing.T) {
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	log, snapshots, err := store.Open(dir)
	must(err)
	queue, err := store.OpenQueue(dir + "/outbox.db")
	must(err)
	snapshot := func() (raft.SnapshotSink, error) {
		last, _ := log.LastIndex()
		return snapshots.Create(raft.SnapshotVersionMax, last, 1, raft.Configuration{}, 0, nil)
	}
	first, err := snapshot()
	must(err, first.Close(), log.StoreLog(&raft.Log{Index: 1}))
	unfinished, err := snapshot()
	must(err)

	release := hosttest.NoDescriptors(t)
	_, err = queue.Append([]byte("a settlement"))
	must(err, log.StoreLog(&raft.Log{Index: 2}))
	large := &raft.Log{Index: 3, Data: bytes.Repeat([]byte("x"), 8<<20)} // needs a new segment
	_, errCreate := snapshot()
	_, _, errOpen := snapshots.Open(first.ID())
	for i, err := range []error{log.StoreLog(large), log.StoreLog(large), log.SetUint64([]byte("term"), 2), unfinished.Close(), errCreate, errOpen} {
		if cluster.ShortageOf(err) != cluster.NoDescriptors || cluster.Damaged(err) {
			t.Errorf("operation %d: %v", i, err)
		}
	}
	release()

	must(log.StoreLog(large), log.Close(), queue.Close())
	log, snapshots, err = store.Open(dir)
	must(err)
	list, err := snapshots.List()
	if last, _ := log.LastIndex(); last != 3 || len(list) != 1 || list[0].ID != first.ID() {
		t.Errorf("last index %d, snapshots %v", last, list)
	}
	must(err, log.Close())
}
