package sink

import (
	"context"
	"errors"
	"fmt"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/history"
	"tandem/node/data/archive"
)

// HistoryBucket returns the bucket of the history sink, or nil. Package archive uploads to it and reads from it.
func (s *Service) HistoryBucket() *archive.Bucket {
	var k exports.Sink
	var found, frozen bool
	s.cfg.Node.View(func(st *fsm.State) {
		k, found = st.Exports.HistorySink()
		frozen = !onDuty(st, &k)
	})
	if !found {
		return nil
	}
	t, _ := s.cfg.targetOf(&k) // if the password cannot be decrypted, the storage rejects the signature
	b := &archive.Bucket{Sink: k.ID, Paused: k.Paused, Frozen: frozen, Folder: k.Progress.Epoch, Bucket: s.bucketOf(&k, t)}
	b.Check = func(ctx context.Context) error { return s.checkFolder(ctx, b) }
	return b
}

// checkFolder begins a new branch if the cluster's folder in the history bucket has a file that the cluster has not written.
// A rollback restarts every node, so one check in each process is enough.
func (s *Service) checkFolder(ctx context.Context, b *archive.Bucket) error {
	if core.Time(s.checkedFolder.Load()) == b.Folder {
		return nil
	}
	var generation uint32
	var outdated bool
	s.cfg.Node.View(func(st *fsm.State) {
		k, _ := st.Exports.HistorySink()
		generation, outdated = st.Generation(), st.Exports.NeedsTimeline(&k) || k.Progress.Epoch != b.Folder
	})
	if outdated {
		return errors.New("the history sink has changed in the meantime")
	}
	found, after, err := b.HasUnknown(ctx, func() (c *history.Catalogue, _ error) {
		err := s.cfg.UpToDate(ctx)
		s.cfg.Node.View(func(st *fsm.State) { c = st.History.Catalogue() })
		return c, err
	})
	switch {
	case err != nil:
		return fmt.Errorf("sink %s: %w", b.Sink, err)
	case found:
		return s.rolledBack(ctx, generation, generation, fsm.Rollback{Sink: b.Sink, After: after, Most: core.MaxSequence})
	}
	s.checkedFolder.Store(int64(b.Folder))
	return nil
}

// countUploads returns the number of segments that are in the history bucket, and the number of the others.
func countUploads(st *fsm.State, k *exports.Sink) (uploaded, waiting uint64) {
	for _, g := range st.History.Catalogue().All() {
		if g.Folder == k.Progress.Epoch {
			uploaded++
		} else if !g.Lost {
			waiting++
		}
	}
	return uploaded, waiting
}
