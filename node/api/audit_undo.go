package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/schema"
	"tandem/node/api/client"
)

// patcher is the PATCH of an entity, for those who do not know its type. An undo goes
// through it, and so takes the same rights and passes the same checks.
type patcher struct {
	operation *huma.Operation
	patch     func(context.Context, *changing) error
}

// undoable returns the old values of a change, or nothing if it cannot be undone: it has
// created or removed a record, moved money, or has a value that the trail does not keep.
func (s *server) undoable(a *fsm.Audited) schema.Fields {
	if _, ok := s.patchers[a.About.Kind]; !ok || a.Action != fsm.KindPut || len(a.Before) == 0 || len(a.Withheld) > 0 {
		return nil
	}
	before, after := a.Records()
	old := schema.Of(before).Unlike(schema.Of(after))
	if slices.ContainsFunc(old, func(f *schema.Field) bool { return f.Kind == schema.KindObject && f.Items == 0 }) {
		return nil // a patch would merge the old object into the new one
	}
	return old
}

type undoChange struct {
	Keyed
	Seq uint64 `path:"seq" minimum:"1"`
}

func (s *server) undo(ctx context.Context, in *undoChange) (*object[client.Done], error) {
	var change fsm.Audited
	var current fsm.Record
	var revision uint64
	s.cfg.State.View(func(st *fsm.State) {
		if found := st.Trail(in.Seq+1, 1, nil); len(found) == 1 && found[0].Seq == in.Seq {
			change = found[0]
			current, revision = st.Record(change.About), st.Revision(change.About)
		}
	})
	old, by := s.undoable(&change), s.patchers[change.About.Kind]
	if len(old) == 0 || current == nil {
		return nil, problem(http.StatusConflict, client.CodeConflict, "change %d cannot be undone", in.Seq).
			hint("that is possible for changed settings, other than passwords, of objects that are still there: tandem audit search")
	}
	if p := authorize(asking(ctx).token, by.operation); p != nil {
		return nil, p
	}
	old = old.Unlike(schema.Of(current)) // a repeated undo finds nothing left to do
	_, after := change.Records()
	for _, f := range schema.Of(current).Unlike(schema.Of(after)) {
		if old.Numbered(f.Number) != nil {
			return nil, problem(http.StatusPreconditionFailed, client.CodeOutdated, "%s of %s was changed again since", f.Path(), change.About).
				hint("undo the later change first")
		}
	}
	body, err := json.Marshal(old.Patch())
	if err != nil {
		return nil, err
	}
	who := asking(ctx)
	who.reason = fmt.Sprintf("undo of change %d", in.Seq)
	request := &changing{Named: Named{change.About.ID}, Keyed: in.Keyed, Seen: Seen{etag(revision)}, Body: body}
	if err := by.patch(context.WithValue(ctx, askerKey{}, who), request); err != nil {
		return nil, err
	}
	out := &object[client.Done]{}
	s.cfg.State.View(func(st *fsm.State) {
		out.Index, out.Body = st.Index(), client.Done{Index: st.Index(), At: timeOf(st.At())}
	})
	return out, nil
}
