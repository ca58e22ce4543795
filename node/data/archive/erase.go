package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/chaos/contain"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/members"
	"tandem/node/data/cdr"
	"tandem/node/data/recording"
	"tandem/node/data/trace"
)

const (
	rpcErased = "history.erased"
	// erasedFile lists the steps of erasures that this node has completed. If the file is lost, they are repeated.
	erasedFile = "erased"
	// eraseBatch limits the calls that an erasure holds in memory.
	eraseBatch = 200_000
	// here stands for a node's own disk in the name of a step.
	here = "node"
	// late stands for the SIP messages that follow an erasure, such as retransmissions of a BYE. If calls have ended
	// within recentCalls before the erasure, their traces are erased again after lateMessages.
	late                      = "late"
	recentCalls, lateMessages = 5 * time.Minute, time.Minute
)

// step names the work of one erasure in one place, which is here, late or the ID of a [recording.Archive].
func step(e *history.Erasure, place string) string { return fmt.Sprint(int64(e.At), "/", place) }

func (k *Maintainer) erasures() (all []history.Erasure) {
	k.State.View(func(s *fsm.State) { all = s.History.Erasures() })
	return all
}

func (k *Maintainer) loadSteps() {
	text, _ := os.ReadFile(filepath.Join(k.CDRs.Dir(), erasedFile))
	for name := range strings.FieldsSeq(string(text)) {
		k.steps[name] = true
	}
}

func (k *Maintainer) isDone(step string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.steps[step]
}

func (k *Maintainer) markDone(step string) error {
	f, err := os.OpenFile(filepath.Join(k.CDRs.Dir(), erasedFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
	if err != nil {
		return err
	}
	_, err = f.WriteString("\n" + step)
	k.mu.Lock()
	k.steps[step] = true
	k.mu.Unlock()
	return cmp.Or(err, f.Close())
}

// Erased returns when the newest erasure was ordered, or 0. It fails until this node has deleted the recordings of all
// erased customers, because the node must not hand any recording on before that.
func (k *Maintainer) Erased() (newest core.Time, _ error) {
	for _, e := range k.erasures() {
		if newest = e.At; !k.isDone(step(&e, here)) {
			return 0, fmt.Errorf("node %s has not finished the erasure of account %q", k.Node, e.Account)
		}
	}
	return newest, nil
}

// eraseHere deletes the recordings and SIP traces of erased customers from this node.
func (k *Maintainer) eraseHere(ctx context.Context) (failed error) {
	for _, e := range k.erasures() {
		p := k.params()
		from := k.Now().Add(-time.Duration(max(p.RecordingDays, p.TraceDays)+2) * day) // older files have expired
		failed = cmp.Or(failed, k.takeStep(ctx, &e, here, from, func(recordings recording.Calls, traces *trace.Calls) error {
			return cmp.Or(k.EraseRecordings(ctx, recordings), k.Traces.Erase(ctx, traces))
		}))
		err := k.takeStep(ctx, &e, late, e.At.Add(-recentCalls), func(_ recording.Calls, traces *trace.Calls) error {
			if k.Now().Sub(e.At) < lateMessages {
				return errTooEarly
			}
			return k.Traces.Erase(ctx, traces)
		})
		if !errors.Is(err, errTooEarly) {
			failed = cmp.Or(failed, err)
		}
	}
	return failed
}

var errTooEarly = errors.New("messages may still follow")

// takeStep carries out a step of an erasure for the calls that ended at or after a time, unless it is done.
func (k *Maintainer) takeStep(ctx context.Context, e *history.Erasure, place string, from core.Time, erase func(recording.Calls, *trace.Calls) error) error {
	if k.isDone(step(e, place)) {
		return nil
	}
	if !k.Witness {
		if err := k.eachBatch(ctx, e, max(from, 0), erase); err != nil {
			return err
		}
	}
	return k.markDone(step(e, place))
}

// eachBatch visits the calls of an erased customer that ended at or after a time. It also works after their CDRs have
// been rewritten.
func (k *Maintainer) eachBatch(ctx context.Context, e *history.Erasure, from core.Time, visit func(recording.Calls, *trace.Calls) error) error {
	if max(k.CDRs.Newest(history.CDRs), k.CDRs.Catalogue().Sealed(history.CDRs)) < e.LastCDR {
		return cdr.ErrMissing
	}
	recordings, traces, size := recording.Calls{}, new(trace.Calls), 0
	err := k.CDRs.Scan(ctx, cdr.Query{Account: e.Account, From: from, Before: e.LastCDR + 1}, func(r *calls.CDR) (err error) {
		if r.Account != e.Account {
			return nil
		}
		if traces.Add(r.InboundCallKey(), k.LegPrefix(r.Call)); r.Answered != 0 {
			recordings.Add(r.Call, r.Answered)
		}
		if size++; size == eraseBatch {
			err = visit(recordings, traces)
			recordings, traces, size = recording.Calls{}, new(trace.Calls), 0
		}
		return err
	})
	if errors.Is(err, cdr.ErrLost) {
		err = nil
	}
	if size > 0 {
		err = cmp.Or(visit(recordings, traces), err)
	}
	return err
}

// eraseSinks deletes the recordings of erased customers from the sinks that this node maintains. It first waits for the
// nodes that are up, because they may still be uploading.
func (k *Maintainer) eraseSinks(ctx context.Context) (failed error) {
	erasures := k.erasures()
	if len(erasures) == 0 || k.Witness {
		return nil
	}
	var nodes progress
	for _, a := range k.Archives() {
		for _, e := range erasures {
			if a.Frozen || !a.IsKeptBy(k.Node, k.inCharge()) || k.isDone(step(&e, a.ID)) {
				continue
			}
			if nodes == nil {
				nodes = k.progress(ctx)
			}
			var err error
			if nodes.has(step(&e, a.ID)) {
				err = k.markDone(step(&e, a.ID))
			} else if nodes.awaited(&e) == "" {
				err = k.takeStep(ctx, &e, a.ID, 0, func(recordings recording.Calls, _ *trace.Calls) error { return a.Erase(ctx, recordings) })
			}
			if err != nil {
				failed = fmt.Errorf("sink %s: %w", a.Sink, err)
				break
			}
		}
	}
	return failed
}

// awaitCopies returns nil if the nodes that are up and the sinks that can be changed have completed an erasure.
func (k *Maintainer) awaitCopies(ctx context.Context, o *history.Order) error {
	e, nodes := &history.Erasure{At: o.At}, k.progress(ctx)
	if node := nodes.awaited(e); node != "" {
		return fmt.Errorf("node %s has not finished the erasure of account %q", node, o.Erase.Account)
	}
	for _, a := range k.Archives() {
		away := slices.ContainsFunc(nodes, func(n nodeProgress) bool { return n.member.Node == a.Node && !n.member.Up })
		if !a.Frozen && !away && !nodes.has(step(e, a.ID)) {
			return fmt.Errorf("the recordings of account %q have not been deleted from sink %s yet", o.Erase.Account, a.Sink)
		}
	}
	return nil
}

// nodeProgress is what a node has done for the erasures. It is empty if the node does not answer.
type nodeProgress struct {
	member members.Member
	Steps  []string
	Stale  core.Time // when the oldest rewritten segment was booked of which the node still has unedited rows, or 0
	// Salvaged is true if the node has set files aside. They may be damaged or the last copies, so no erasure edits them.
	Salvaged bool
}

// progress has an element for each node.
type progress []nodeProgress

func (k *Maintainer) progress(ctx context.Context) progress {
	var nodes progress
	k.State.View(func(s *fsm.State) {
		for _, m := range s.Members.List() {
			nodes = append(nodes, nodeProgress{member: m})
		}
	})
	ctx, cancel := context.WithTimeout(ctx, retainWait)
	defer cancel()
	var asking contain.Group
	for i, n := range nodes {
		asking.Go(func() {
			var answer []byte
			if n.member.Node == k.Node {
				answer, _ = k.serveErased(ctx, "", nil)
			} else if n.member.Up {
				answer, _ = k.Cluster.Call(ctx, string(n.member.Node), rpcErased, nil)
			}
			_ = json.Unmarshal(answer, &nodes[i]) // a node that does not answer has confirmed nothing
		})
	}
	asking.Wait()
	return nodes
}

func (k *Maintainer) serveErased(context.Context, string, []byte) ([]byte, error) {
	own := nodeProgress{Salvaged: k.CDRs.HasSalvaged()}
	for _, g := range k.CDRs.Catalogue().All() {
		if g.Revision > 0 && !g.Lost && !k.CDRs.Has(g) && k.hasEarlier(g) {
			own.Stale = min(cmp.Or(own.Stale, g.Booked), g.Booked)
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for name := range k.steps {
		own.Steps = append(own.Steps, name)
	}
	return json.Marshal(own)
}

// has reports whether any node has completed a step.
func (p progress) has(step string) bool {
	return slices.ContainsFunc(p, func(n nodeProgress) bool { return slices.Contains(n.Steps, step) })
}

// awaited returns a node that is up and has not completed an erasure, or "".
func (p progress) awaited(e *history.Erasure) core.NodeID {
	for _, n := range p {
		if n.member.Up && !slices.Contains(n.Steps, step(e, here)) {
			return n.member.Node
		}
	}
	return ""
}
