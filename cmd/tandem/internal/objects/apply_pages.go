package objects

import (
	"fmt"
	"slices"

	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/core"
	"tandem/node/client"
)

// write is what must be done to make one object match the document.
type write struct {
	Object
	request *client.ObjectRequest // nil if the settings already match
	etag    string                // of the object before the request
	secret  bool                  // the request has a password
	step    Step
	first   bool // it belongs to the first pass. The second pass lists an object in the output only if it changes it.
}

// inPages applies objects of one entity in order. It reads a page of them at once, and writes the changes of the page in
// batches. The function choose returns the part of an object to apply, and whether this is the first pass.
func (a applier) inPages(all []Object, choose func(o Object, old settings.Object) (Object, bool)) error {
	for len(all) > 0 {
		ids := pageOf(all)
		olds, err := settings.Of(a.c, all[0].Entity).GetEach(a.ctx, ids)
		moved := a.movedOnce()
		var writes []write
		for i, old := range olds {
			o, first := choose(all[i], old)
			w, planErr := a.plan(o, old, moved)
			if planErr != nil {
				err = planErr
				break
			}
			w.first = first
			writes = append(writes, w)
		}
		if err := a.commit(writes); err != nil {
			return err
		}
		if err != nil {
			return all[len(writes)].failed(err)
		}
		all = all[len(ids):]
	}
	return nil
}

// pageOf returns the IDs of the first objects that can be read and planned before any of them is written.
func pageOf(all []Object) (ids []string) {
	for _, o := range all[:min(len(all), client.MaxBatch)] {
		if slices.Contains(ids, o.ID) || o.Entity.Kind == core.SubjectAccount && slices.Contains(ids, o.UntilMoved) {
			break
		}
		if ids = append(ids, o.ID); o.Rates != nil { // the next object must wait for the import
			break
		}
	}
	return ids
}

// movedOnce returns a function like [applier.moved] that reads each account only once.
func (a applier) movedOnce() func(string) (bool, error) {
	known := map[string]bool{}
	return func(id string) (moved bool, err error) {
		moved, seen := known[id]
		if !seen {
			moved, err = a.moved(id)
			known[id] = moved
		}
		return moved, err
	}
}

// commit sends the requests of a page, imports its rates, and reports its steps. It stops at the first error.
func (a applier) commit(writes []write) (stopped error) {
	var requests []client.ObjectRequest
	for _, w := range writes {
		if w.request != nil {
			requests = append(requests, *w.request)
		}
	}
	var results []client.Object
	var failed, sent int
	var err error
	if requests != nil {
		results, failed, err = a.c.EachObject(a.ctx, writes[0].Entity.Path, requests)
	}
	for _, w := range writes {
		if w.request != nil {
			if err != nil && sent == failed {
				stopped = w.failed(err)
			}
			w.note(results[sent], a.o.unwritten != nil)
			sent++
		}
		if stopped == nil && w.Rates != nil {
			if err := a.importRates(&w); err != nil {
				return w.failed(err)
			}
		}
		// A change can succeed after a failed one if the outcome of that one is unknown, or if someone else has interfered.
		if (stopped == nil || w.step.Index != 0) && (w.first || w.step.Action == Changed) {
			a.report(w.step)
		}
	}
	return stopped
}

// note adds the result of the request to the step. Nodes do not write the password of a phone or gateway that already has it.
func (w *write) note(made client.Object, dryRun bool) {
	if made.ETag == w.etag && w.step.Action == Unchanged {
		if dryRun && w.secret {
			w.step.Note = joined(w.step.Note, PasswordNotCompared)
		}
		return
	}
	if w.step.Index = made.Index; !w.secret {
		return
	}
	w.step.Note = joined(w.step.Note, "with its password")
	if k := w.Entity.Kind; w.step.Action == Unchanged && (k == core.SubjectPhone || k == core.SubjectMapping || k == core.SubjectRouting) {
		w.step.Action = Changed
	}
}

func (a applier) importRates(w *write) error {
	saved, created := w.step.Index != 0, w.step.Action == Created
	err := a.rates(w.Object, &w.step)
	if err != nil && saved {
		return a.withoutRates(w.Object, created, err)
	}
	return err
}

// failed names the object in an error.
func (o Object) failed(err error) error { return fmt.Errorf("%s %q: %w", o.Entity.Name(), o.ID, err) }
