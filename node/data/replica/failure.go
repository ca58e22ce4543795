package replica

import (
	"fmt"
	"io"
	"iter"
	"slices"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/cluster/memory"
	"tandem/fsm"
	"tandem/fsm/core"
)

// undo describes a state that holds the partial effects of a failed entry, until [Replica.Rebuild] has replaced it.
type undo struct {
	done    chan struct{}
	members bool // the entry may have changed the members or voters
}

// apply applies an entry and encodes its results. A panic, or a difference from the stored rows, makes readers wait
// for [Replica.Rebuild]. The next entry overwrites the lists in applied.
func (r *Replica) apply(index uint64, entry fsm.Entry) (applied fsm.Applied, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	encoding := false
	p := contain.Catch(func() {
		applied = r.state.ApplyOver(r.reused.applied, index, entry)
		r.reused.applied, encoding = applied, true
		r.reused.encode()
	})
	var failure *cluster.Failure
	if p != nil {
		failure = r.panicked(p, entry, encoding)
	} else if r.originals != nil {
		failure = r.compare(&applied)
	}
	if failure == nil {
		r.journal.Add(&applied)
		r.dropStaleBlocks(entry.Commands, applied.Events)
		if r.Feed != nil {
			_ = contain.Do(r.log, "event feed", func() { r.Feed.Publish(index, applied.At, r.state.Notices()) })
		}
		return applied, nil
	}
	r.undo = &undo{done: make(chan struct{}), members: slices.ContainsFunc(entry.Commands, changesMembers)}
	return applied, failure
}

// encode encodes the results of an entry. Followers do it too, so that a result that cannot be encoded fails on all
// replicas, and its command can be skipped (RULES.md, rule 25).
func (m *reused) encode() {
	m.results, m.ends = m.results[:0], m.ends[:0]
	for i := range m.applied.Results {
		m.results = m.coder.AppendResult(m.results, &m.applied.Results[i])
		m.ends = append(m.ends, len(m.results))
	}
}

// copyResults returns the encoded results in new memory.
func (m *reused) copyResults() [][]byte {
	block, results, start := slices.Clone(m.results), make([][]byte, len(m.ends)), 0
	for i, end := range m.ends {
		results[i], start = block[start:end:end], end
	}
	return results
}

// panicked reports a panic in an entry, and returns the failure. The last argument says that Apply had returned.
func (r *Replica) panicked(p *contain.Panic, entry fsm.Entry, encoding bool) *cluster.Failure {
	step := r.state.Step()
	if encoding {
		step = core.Step{Command: len(r.reused.ends) + 1}
	}
	work := "scheduled job " + step.Job
	if n := max(step.Command, -step.Command); n > 0 {
		work = "command " + entry.Commands[n-1].Body.Kind().String()
	}
	p.Report(r.log, work)
	return &cluster.Failure{Step: step.String(), Text: p.Error()}
}

// unwrap returns the command inside a [fsm.Change], or nil if it is invalid. It returns any other command as it is.
func unwrap(body core.Body) core.Body {
	if c, ok := body.(*fsm.Change); ok {
		_, body, _ = fsm.DecodeBody(c.Do)
	}
	return body
}

func changesMembers(cmd core.Command) bool {
	body := unwrap(cmd.Body)
	return body != nil && slices.Contains([]core.Kind{
		core.KindNodeUp, core.KindNodeDown, core.KindChangeVoters, core.KindRemoveMember, core.KindAdmitMember,
	}, body.Kind())
}

// Rebuild implements cluster.Machine. It needs as much memory as a second copy of the state.
func (r *Replica) Rebuild(snapshot io.Reader, entries iter.Seq2[cluster.Entry, error]) error {
	memory.Lift()
	state := fsm.New(r.cfg)
	err := contain.Try(r.log, "rollback", func() (err error) {
		if snapshot != nil {
			if state, err = r.cfg.Features.Restore(snapshot); err != nil {
				return err
			}
		}
		for e, err := range entries {
			if err != nil {
				return err
			}
			entry, err := Decode(e)
			if err != nil {
				return err
			}
			state.Apply(e.Index, entry)
		}
		return nil
	})
	r.mu.Lock()
	if err == nil {
		r.state = state
	}
	close(r.undo.done) // also after an error, because the node's goroutines must be able to stop
	r.undo = nil
	r.mu.Unlock()
	if err != nil {
		return fmt.Errorf("undo the entry: %w", err)
	}
	r.WantActiveRates()
	return nil
}

// ViewMembers is like [Replica.View], but fn may read only the members, the voters and the parameters. It does not
// wait while an entry about something else is undone, so the node keeps its lease and its vote meanwhile.
func (r *Replica) ViewMembers(fn func(*fsm.State)) { r.view(true, fn) }

// Freeze returns an immutable view of the state, which the caller must release. It waits while an entry is undone.
func (r *Replica) Freeze() *fsm.View {
	r.mu.Lock()
	defer r.mu.Unlock()
	for u := r.undo; u != nil; u = r.undo {
		r.mu.Unlock()
		<-u.done
		r.mu.Lock()
	}
	return r.state.Snapshot()
}

func (r *Replica) view(onlyMembers bool, fn func(*fsm.State)) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for u := r.undo; u != nil && (u.members || !onlyMembers); u = r.undo {
		r.mu.RUnlock()
		<-u.done
		r.mu.RLock()
	}
	fn(r.state)
}
