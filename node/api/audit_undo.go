package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

// editor gives access to an entity's API operations without knowing the entity's Go type. Undo uses these operations,
// so it needs the same permissions and passes the same checks as a normal edit.
type editor struct {
	read, write *huma.Operation // if read is nil, all staff may read
	put         func(context.Context, *replacing) error
	patch       func(context.Context, *changing) error
}

func withoutAnswer[I, O any](handle func(context.Context, I) (O, error)) func(context.Context, I) error {
	return func(ctx context.Context, in I) error {
		_, err := handle(ctx, in)
		return err
	}
}

// undoing holds a change that is to be undone and the current state of the changed object.
type undoing struct {
	access.Audited
	Keyed
	current  core.Record // nil if the record does not exist
	revision uint64
}

// undoOf returns an idempotent function that undoes a change. It returns nil if the change cannot be undone, because it
// moved money or because the audit trail does not hold all of the old data.
func (s *server) undoOf(a *access.Audited) func(context.Context, *undoing) error {
	isMerged := func(f *schema.Field) bool { return f.Kind == schema.KindObject && f.Items == 0 } // a patch merges into such a field
	before, after := fsm.AuditedRecords(a)
	switch _, known := s.editors[a.About.Kind]; {
	case !known || before == nil || after == nil:
	case a.Action == core.KindPut && len(a.Before) == 0:
		return s.undoCreation
	case len(a.Withheld) > 0:
	case a.Action == core.KindSetParameter:
		return s.undoParameter
	case a.Action == core.KindDelete && !a.About.Kind.HasContents():
		return s.undoRemoval
	case a.Action == core.KindPut && !slices.ContainsFunc(schema.Of(before).Unlike(schema.Of(after)), isMerged):
		return s.undoSettings
	}
	return nil
}

type undoChange struct {
	Keyed
	Seq uint64 `path:"seq" minimum:"1"`
}

func (s *server) undo(ctx context.Context, in *undoChange) (*object[client.Done], error) {
	u := &undoing{Keyed: in.Keyed}
	// The change may be only on the disk, because other changes can push it out of the replicated state.
	if err := s.eachChange(ctx, in.Seq+1, func(a *access.Audited) bool {
		if a.Seq == in.Seq {
			u.Audited = *a
			s.cfg.State.View(func(st *fsm.State) { u.current, u.revision = st.Record(u.About), st.Access.Revision(u.About) })
		}
		return false
	}); err != nil {
		return nil, err
	}
	undo, who := s.undoOf(&u.Audited), requesterFrom(ctx)
	if undo == nil {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "change %d cannot be undone", in.Seq).
			WithHint("restore passwords, prices and long lists by hand, because the audit trail does not store them; to " +
				"correct a balance, book an adjustment: tandem user audit search")
	}
	if p := who.authorize(s.editors[u.About.Kind].write); p != nil {
		return nil, p
	}
	who.reason = fmt.Sprintf("undo of change %d", in.Seq)
	if err := undo(context.WithValue(ctx, requesterKey{}, who), u); err != nil {
		return nil, err
	}
	out := &object[client.Done]{}
	s.cfg.State.View(func(st *fsm.State) {
		out.Index, out.Body = st.Index(), client.Done{Index: st.Index(), At: view.Time(st.At())}
	})
	return out, nil
}

func changedAgain(what any) error {
	return problem.New(http.StatusPreconditionFailed, client.CodeOutdated, "%s was changed again after the change that you want to undo", what).
		WithHint("undo the later change first, or edit the setting by hand")
}

func (s *server) undoSettings(ctx context.Context, u *undoing) error {
	if u.current == nil {
		return changedAgain(u.About)
	}
	before, after := fsm.AuditedRecords(&u.Audited)
	old := schema.Of(before).Unlike(schema.Of(after)).Unlike(schema.Of(u.current))
	for _, f := range schema.Of(u.current).Unlike(schema.Of(after)) {
		if old.Numbered(f.Number) != nil {
			return changedAgain(fmt.Sprintf("%s of %s", f.Path(), u.About))
		}
	}
	body, err := json.Marshal(old.Patch())
	if err != nil {
		return err
	}
	return s.editors[u.About.Kind].patch(ctx, &changing{Named: Named{ID: u.About.ID}, Keyed: u.Keyed, Seen: Seen{etag(u.revision)}, Body: body})
}

// undoCreation undoes the creation of an object by deleting it. It fails if the object has changed since, so that later
// changes, such as imported rates, are not lost.
func (s *server) undoCreation(ctx context.Context, u *undoing) error {
	if u.current == nil {
		return nil
	}
	var latest uint64 // the object's latest change of any kind, or the first change after a gap in the audit trail
	if err := s.eachChange(ctx, 0, func(a *access.Audited) bool {
		if latest != 0 && a.Seq != latest-1 {
			return false
		}
		latest = a.Seq
		return a.About != u.About
	}); err != nil {
		return err
	}
	if latest != u.Seq {
		return changedAgain(u.About)
	}
	_, err := s.commitAt(ctx, u.Key, authorOf(ctx), u.revision, &fsm.Delete{Entity: u.About.Kind, ID: u.About.ID})
	return err
}

func (s *server) undoRemoval(ctx context.Context, u *undoing) error {
	before, _ := fsm.AuditedRecords(&u.Audited)
	if u.current != nil {
		if len(schema.Of(before).Unlike(schema.Of(u.current))) > 0 {
			return changedAgain(u.About)
		}
		return nil
	}
	body, err := json.Marshal(schema.Of(before).Export())
	if err != nil {
		return err
	}
	return s.editors[u.About.Kind].put(ctx, &replacing{Named: Named{ID: u.About.ID}, Keyed: u.Keyed, Expecting: Expecting{NoneMatch: "*"}, Body: body})
}

func (s *server) undoParameter(ctx context.Context, u *undoing) error {
	p, err := core.LookupParameter(u.About.ID)
	if err != nil {
		return err
	}
	valueOf := func(r core.Record) string { return r.(*core.SetParameter).Value }
	before, after := fsm.AuditedRecords(&u.Audited)
	old, provisional := valueOf(before), false
	if len(u.Before) == 0 {
		s.cfg.State.View(func(st *fsm.State) { old, provisional = st.ParameterDefault(&p), st.DefaultIsProvisional(&p) })
	}
	if provisional {
		return problem.New(http.StatusConflict, client.CodeConflict, "change %d cannot be undone, because %s was unset, which is not the same as %s",
			u.Seq, p.Name, old).WithHint("set the value that you want: tandem param get %s", p.Name)
	}
	switch valueOf(u.current) { // once set, a parameter is never deleted, only set back
	case old:
		return nil
	case valueOf(after):
		if err := s.checkRetention(p.Name, old); err != nil {
			return err
		}
		_, err := s.commitAt(ctx, u.Key, authorOf(ctx), u.revision, &core.SetParameter{Name: p.Name, Value: old})
		return err
	}
	return changedAgain(u.About)
}
