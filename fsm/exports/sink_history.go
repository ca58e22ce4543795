package exports

import "tandem/fsm/core"

// History is what the sinks need to know about the sealed history.
type History interface {
	// UsesBucket reports whether the history sink may hold the only copy of a file.
	UsesBucket() bool
}

// Connect completes the state with the history, which is a higher domain.
func (s *State) Connect(h History) { s.history = h }

// HistorySink returns the sink whose bucket holds the history. There is at most one.
func (s *State) HistorySink() (sink Sink, found bool) {
	s.sinks.Each(func(_ string, k *Sink) {
		if k.Type == SinkHistory {
			sink, found = *k, true
		}
	})
	return sink, found
}

func (s *State) admitHistorySink(tx *core.Tx, k, old *Sink) core.Outcome {
	if other, found := s.HistorySink(); k.Type == SinkHistory && found && other.ID != k.ID {
		return core.Invalidf("type", "the history can have only one bucket, and sink %q already names one", other.ID)
	}
	if old != nil && old.URL != k.URL && !old.Paused { // a paused sink may follow its files to a new address
		return s.releaseSink(tx, old)
	}
	return core.Outcome{}
}

func (s *State) releaseSink(_ *core.Tx, k *Sink) core.Outcome {
	if k.Type == SinkHistory && s.history.UsesBucket() {
		return core.Reject(core.Conflict, "the bucket may hold the only copy of some CDRs: pause the sink, and wait until the nodes have copied all files back")
	}
	return core.Outcome{}
}
