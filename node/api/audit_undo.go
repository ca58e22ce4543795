package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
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
	"tandem/node/monitor/readiness"
)

// editor gives access to an entity's API operations without knowing the entity's Go type. Undo uses these operations,
// so it needs the same permissions and passes the same checks as a normal edit.
type editor struct {
	read, write *huma.Operation // if read is nil, all staff may read
	put         func(context.Context, *replacing) error
	patch       func(context.Context, *changing) error
	settings    schema.Index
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
	isLatest bool // of a creation: the object has had no other change since
}

// reversal undoes a change. It is zero if the change has already been undone.
type reversal struct {
	command core.Body // has the same effect as run
	run     func(context.Context) error
}

// undoOf returns a function that finds the reversal of a change, or the reason why the present state forbids it. It returns
// nil if the change can never be undone, because it moved money or because the audit trail does not hold all of the old data.
func (s *server) undoOf(a *access.Audited) func(*undoing) (reversal, error) {
	isMerged := func(f *schema.Field) bool { return f.Kind == schema.KindObject && f.Items == 0 } // a patch merges into such a field
	before, after := fsm.AuditedRecords(a)
	switch _, known := s.editors[a.About.Kind]; {
	case !known || before == nil || after == nil:
	case isCreation(a):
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

func isCreation(a *access.Audited) bool { return a.Action == core.KindPut && len(a.Before) == 0 }

// undoingsOf adds the present state of their objects to changes. To find the later changes of a created object, it reads
// the newest entries of the audit trail, up to the given number or to a gap.
func (s *server) undoingsOf(ctx context.Context, changes []access.Audited, depth uint64) ([]undoing, error) {
	all, created := make([]undoing, len(changes)), map[core.Subject]*undoing{}
	s.cfg.State.View(func(st *fsm.State) {
		for i, a := range changes {
			all[i] = undoing{Audited: a, current: st.Record(a.About), revision: st.Access.Revision(a.About)}
			if isCreation(&a) && all[i].revision == a.Seq {
				created[a.About] = &all[i]
			}
		}
	})
	if len(created) == 0 {
		return all, nil
	}
	var previous uint64
	return all, s.eachChange(ctx, 0, func(a *access.Audited) bool {
		if previous != 0 && a.Seq != previous-1 {
			return false
		}
		if u := created[a.About]; u != nil {
			u.isLatest = a.Seq == u.Seq
			delete(created, a.About)
		}
		previous, depth = a.Seq, depth-1
		return len(created) > 0 && depth > 0
	})
}

// undoOfferDepth is how many entries of the audit trail a list reads to check that created objects are unchanged. It does
// not offer to undo older creations.
const undoOfferDepth = 10_000

// offersUndo reports whether the sender of a request can undo a change now. If not, it gives the reason, unless the change is
// not about settings or the sender may not change the object at all.
func (s *server) offersUndo(ctx context.Context, u *undoing) (offers bool, whyNot string) {
	undo, who, editor := s.undoOf(&u.Audited), requesterFrom(ctx), s.editors[u.About.Kind]
	switch {
	case !u.Action.ChangesSettings() || who.token.HideNumbers || editor.write != nil && who.authorize(editor.write) != nil:
		return false, ""
	case undo == nil:
		return false, whyNoUndo(&u.Audited)
	}
	r, err := undo(u)
	if err != nil {
		return false, err.Error()
	}
	if r.command == nil {
		return false, "already undone"
	}
	var users readiness.Users
	if _, deletes := r.command.(*fsm.Delete); deletes {
		users = readiness.New(s.cfg.State.View, s.cfg.Repair).UsersOf(u.About)
	}
	s.cfg.State.View(func(st *fsm.State) {
		whyNot = st.Permits(authorOf(ctx), r.command).Detail
		switch c := r.command.(type) {
		case *fsm.Delete:
			if len(st.Referrers(u.About)) > 0 || st.CheckIndirectUse(u.About, users.FirstIndirect).Code != core.OK {
				whyNot = cmp.Or(whyNot, fmt.Sprintf("%s is in use", u.About))
			}
		case *fsm.Put:
			schema.Refs(c.Record, func(entity, id string) {
				if other := (core.Subject{Kind: core.SubjectKindNamed(entity), ID: id}); st.Record(other) == nil {
					whyNot = cmp.Or(whyNot, fmt.Sprintf("%s no longer exists", other))
				}
			})
		}
	})
	return whyNot == "", whyNot
}

// whyNoUndo explains a change for which [server.undoOf] returns nil.
func whyNoUndo(a *access.Audited) string {
	switch {
	case !a.Action.ChangesSettings():
		return "only changes of settings can be undone"
	case a.IsErased():
		return "the personal data in this entry has been erased"
	case a.About.Kind == core.SubjectToken || a.About.Kind == core.SubjectSound || a.About.Kind == core.SubjectFont:
		return "the audit trail does not store tokens and uploaded files"
	case len(a.Withheld) > 0:
		return "the change includes a password or a long value, which the audit trail does not store"
	case a.Action == core.KindDelete:
		return "the audit trail stores only the settings of the deleted object, and not its contents"
	}
	return "this setting must be restored by hand"
}

type undoChange struct {
	Keyed
	Seq uint64 `path:"seq" minimum:"1"`
}

func (s *server) undo(ctx context.Context, in *undoChange) (*object[client.Done], error) {
	var change access.Audited
	// The change may be only on the disk, because other changes can push it out of the replicated state.
	if err := s.eachChange(ctx, in.Seq+1, func(a *access.Audited) bool {
		if a.Seq == in.Seq {
			change = *a
		}
		return false
	}); err != nil {
		return nil, err
	}
	undo, who := s.undoOf(&change), requesterFrom(ctx)
	if undo == nil {
		return nil, problem.New(http.StatusConflict, client.CodeConflict, "change %d cannot be undone: %s", in.Seq, whyNoUndo(&change)).
			WithHint("restore passwords, prices and long lists by hand, because the audit trail does not store them; to " +
				"correct a balance, book an adjustment: tandem user audit search")
	}
	if p := who.authorize(s.editors[change.About.Kind].write); p != nil {
		return nil, p
	}
	u, err := s.undoingsOf(ctx, []access.Audited{change}, math.MaxUint64)
	if err != nil {
		return nil, err
	}
	u[0].Keyed, who.reason = in.Keyed, fmt.Sprintf("undo of change %d", in.Seq)
	r, err := undo(&u[0])
	if r.run != nil {
		err = r.run(context.WithValue(ctx, requesterKey{}, who))
	}
	if err != nil {
		return nil, err
	}
	if r.run == nil && !s.knowsKey(ctx, in.Key) { // after a retry, the first attempt has undone the change
		s.noteUnchanged(ctx)
	}
	out := &object[client.Done]{}
	s.cfg.State.View(func(st *fsm.State) {
		out.Index, out.Body = st.Index(), client.Done{Index: st.Index(), At: view.Time(st.At())}
	})
	return out, nil
}

// knowsKey reports whether an earlier request of the same sender has used an idempotency key.
func (s *server) knowsKey(ctx context.Context, key string) (knows bool) {
	s.cfg.State.View(func(st *fsm.State) { knows = st.KnowsKey(scopedKey(ctx, key)) })
	return knows
}

func changedAgain(what any) error {
	return problem.New(http.StatusPreconditionFailed, client.CodeOutdated, "%s was changed again after the change that you want to undo", what).
		WithHint("undo the later change first, or edit the setting by hand")
}

// byCommand returns the reversal that commits a command, provided that the object has not changed meanwhile.
func (s *server) byCommand(u *undoing, command core.Body) reversal {
	return reversal{command, func(ctx context.Context) error {
		_, err := s.commitAt(ctx, u.Key, authorOf(ctx), u.revision, command)
		return err
	}}
}

func (s *server) undoSettings(u *undoing) (none reversal, _ error) {
	if u.current == nil {
		return none, changedAgain(u.About)
	}
	before, after := fsm.AuditedRecords(&u.Audited)
	old := schema.Of(before).Unlike(schema.Of(after)).Unlike(schema.Of(u.current))
	for _, f := range schema.Of(u.current).Unlike(schema.Of(after)) {
		if old.Numbered(f.Number) != nil {
			return none, changedAgain(fmt.Sprintf("%s of %s", f.Path(), u.About))
		}
	}
	body, err := json.Marshal(old.Patch())
	if err != nil || len(old) == 0 {
		return none, err
	}
	return reversal{fsm.Patch(u.About, old), func(ctx context.Context) error {
		return s.editors[u.About.Kind].patch(ctx, &changing{Named: Named{ID: u.About.ID}, Keyed: u.Keyed, Seen: Seen{etag(u.revision)}, Body: body})
	}}, nil
}

// undoCreation undoes the creation of an object by deleting it. It fails if the object has changed since, so that later
// changes, such as imported rates, are not lost.
func (s *server) undoCreation(u *undoing) (none reversal, _ error) {
	switch {
	case u.current == nil:
		return none, nil
	case !u.isLatest:
		return none, changedAgain(u.About)
	}
	return s.byCommand(u, &fsm.Delete{Entity: u.About.Kind, ID: u.About.ID}), nil
}

func (s *server) undoRemoval(u *undoing) (none reversal, _ error) {
	before, _ := fsm.AuditedRecords(&u.Audited)
	if u.current != nil {
		if len(schema.Of(before).Unlike(schema.Of(u.current))) > 0 {
			return none, changedAgain(u.About)
		}
		return none, nil
	}
	body, err := json.Marshal(schema.Of(before).Export())
	if err != nil {
		return none, err
	}
	return reversal{&fsm.Put{Record: before}, func(ctx context.Context) error {
		return s.editors[u.About.Kind].put(ctx, &replacing{Named: Named{ID: u.About.ID}, Keyed: u.Keyed, Expecting: Expecting{NoneMatch: "*"}, Body: body})
	}}, nil
}

func (s *server) undoParameter(u *undoing) (none reversal, _ error) {
	p, err := core.LookupParameter(u.About.ID)
	if err != nil {
		return none, err
	}
	valueOf := func(r core.Record) string { return r.(*core.SetParameter).Value }
	before, after := fsm.AuditedRecords(&u.Audited)
	old, provisional := valueOf(before), false
	if len(u.Before) == 0 {
		s.cfg.State.View(func(st *fsm.State) { old, provisional = st.ParameterDefault(&p), st.DefaultIsProvisional(&p) })
	}
	switch {
	case provisional:
		return none, problem.New(http.StatusConflict, client.CodeConflict, "change %d cannot be undone, because %s was unset, which is not the same as %s",
			u.Seq, p.Name, old).WithHint("set the value that you want: tandem param get %s", p.Name)
	case u.current == nil:
	case valueOf(u.current) == old:
		return none, nil
	case valueOf(u.current) == valueOf(after):
		if err := s.checkRetention(p.Name, old); err != nil {
			return none, err
		}
		return s.byCommand(u, &core.SetParameter{Name: p.Name, Value: old}), nil
	}
	return none, changedAgain(u.About)
}
