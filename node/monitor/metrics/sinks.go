package metrics

import (
	"time"

	"tandem/node/client"
)

func (s *scrape) sinks() {
	if s.from.Sinks == nil {
		return
	}
	for id, k := range s.from.Sinks() {
		failing := 0.0
		if k.State == client.SinkFailing {
			failing = 1
		}
		if !k.Restorable.IsZero() {
			s.add(BackupAge, max(time.Since(k.Restorable.Time), 0).Seconds(), id)
		}
		if !k.Restorable.IsZero() || k.Defects > 0 {
			s.add(BackupDefectsTotal, float64(k.Defects), id)
		}
		s.add(SinkFailing, failing, id)
		s.add(SinkBacklog, float64(k.Backlog), id)
		s.add(SinkDeliveredTotal, float64(k.Delivered), id)
		s.add(SinkLostTotal, float64(k.Lost), id)
	}
}

func (s *scrape) recordings() {
	if s.from.Recordings == nil {
		return
	}
	r := s.from.Recordings()
	s.add(RecordingCalls, float64(r.Calls))
	s.add(RecordingBytes, float64(r.Bytes))
	s.add(RecordingCopyBytes, float64(r.Copies))
	s.add(RecordingSingleFiles, float64(r.Single))
	s.add(RecordingUnsavedFiles, float64(r.Unsaved))
	s.add(RecordingLostSecondsTotal, r.Lost.Seconds())
	s.add(RecordingListeners, float64(r.Playing))
	s.add(RecordingRejectedTotal, float64(r.Rejected))
}
