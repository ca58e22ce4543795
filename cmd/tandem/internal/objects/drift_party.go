package objects

import (
	"errors"
	"fmt"
	"slices"

	"tandem/cmd/tandem/internal/cli"
	"tandem/fsm/core"
	"tandem/node/client"
)

// fewExtras is the number of objects up to which a search for each costs less than reading all changes of their kind.
const fewExtras = 8

// findParties reads from the audit trail who has made the extras of one entity. They stay unknown if the trail lacks their
// changes, or if the user may not read it.
func (a applier) findParties(e *core.Entity, extras []extra) error {
	if len(extras) > fewExtras {
		return a.readParties(client.AuditQuery{Kind: e.Name()}, extras)
	}
	for i := range extras {
		if err := a.readParties(client.AuditQuery{Kind: e.Name(), ID: extras[i].id}, extras[i:i+1]); err != nil {
			return err
		}
	}
	return nil
}

func (a applier) readParties(q client.AuditQuery, extras []extra) error {
	open := map[string]*extra{}
	for i := range extras {
		open[extras[i].id] = &extras[i]
	}
	for q.Page = cli.Page(0); ; {
		page, err := a.c.Audit(a.ctx, q)
		if p, ok := errors.AsType[*client.Problem](err); ok && p.Code == client.CodeForbidden {
			return nil
		} else if err != nil {
			return fmt.Errorf("read the audit trail: %w", err)
		}
		for _, change := range page.Items {
			if x := open[change.ID]; x != nil && x.learn(change) {
				delete(open, change.ID)
			}
		}
		if q.Cursor = page.Next; q.Cursor == "" || len(open) == 0 || page.Partial { // beyond a gap, a name may mean an earlier object
			return nil
		}
	}
}

// learn notes the author of a change, and reports whether older changes cannot tell more. Changes must come newest first.
func (x *extra) learn(c client.AuditedChange) (done bool) {
	ordered := x.entity.Kind == core.SubjectDID && c.Party == client.PartyTenant // an order does not list the settings that it sets
	for i := range x.settings {
		s := &x.settings[i]
		sets := (c.Action == "create" || c.Action == "change") && slices.ContainsFunc(c.Changes, func(f client.FieldChange) bool { return f.Field == s.path })
		if s.party == "" && (sets || ordered) {
			s.party = c.Party
		}
	}
	if c.Action == "create" {
		x.party = c.Party
	}
	return c.Action == "create" || c.Action == "remove" ||
		x.settings != nil && !slices.ContainsFunc(x.settings, func(s extraSetting) bool { return s.party == "" })
}
