package sink

import (
	"tandem/fsm"
	"tandem/fsm/exports"
	"tandem/node/data/archive"
)

// HistoryBucket returns the bucket of the history sink, or nil. Package archive uploads to it and reads from it.
func (s *Service) HistoryBucket() *archive.Bucket {
	var k exports.Sink
	var found bool
	if s.cfg.Node.View(func(st *fsm.State) { k, found = st.Exports.HistorySink() }); !found {
		return nil
	}
	t, _ := s.cfg.targetOf(&k) // if the password cannot be decrypted, the storage rejects the signature
	return &archive.Bucket{Sink: k.ID, Paused: k.Paused, Folder: k.Progress.Epoch, Bucket: s.bucketOf(&k, t)}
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
