package api

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/api/problem"
	"tandem/node/client"
)

// Expecting is what a client knows of an object that it replaces.
type Expecting struct {
	Match     string `header:"If-Match" maxLength:"64" doc:"ETag of what you have read: refused with 412 when somebody has changed it since; *: it has to be there"`
	NoneMatch string `header:"If-None-Match" maxLength:"8" doc:"*: refused with 412 when it is there already"`
	Replace   bool   `query:"replace" doc:"Replace all settings of what is there, whatever they are"`
}

// Seen is what a client knows of an object of which it changes some settings.
type Seen struct {
	Match string `header:"If-Match" maxLength:"64" doc:"ETag of what you have read: refused with 412 when somebody has changed it since"`
}

// replacing is a PUT.
type replacing struct {
	Named
	Keyed
	Expecting
	Body json.RawMessage
}

// changing is a PATCH.
type changing struct {
	Named
	Keyed
	Seen
	Body json.RawMessage `contentType:"application/merge-patch+json"`
}

// edit is a request to change a record, on its way to a command.
type edit struct {
	about    core.Subject
	old      core.Record // as it was read; nil if the record does not exist
	revision uint64      // of old
	next     core.Record
	named    schema.Fields // the settings of next that the request names
	change   fsm.Change
	pinned   bool // next was made of more than the request: old must not have changed
}

func (x resource[R, S, T]) put(ctx context.Context, in *replacing) (*object[T], error) {
	e := x.begin(ctx, in.ID)
	e.next = x.entity().New(in.ID)
	if err := cmp.Or(in.expect(&e.change), x.read(e, in.Body), wrongSettings(schema.Of(e.next).Check())); err != nil {
		return nil, err
	}
	if billed := schema.Of(e.next).Where(isBilling); len(billed) > 0 && !isAccountant(ctx) {
		billed = billed.Where(func(f *schema.Field) bool { return !f.Secret || f.IsSet() }) // one that is left out stays
		if billed = unlike(billed, cmp.Or(e.old, x.entity().New(in.ID))); len(billed) > 0 {
			return nil, spending(e.about, billed)
		}
		if e.pinned = true; e.old == nil && in.Match == "" {
			e.change.If = fsm.IfNew
		}
	}
	out, err := x.submit(ctx, in.Key, e, &fsm.Put{Record: e.next})
	if p, ok := errors.AsType[*problem.Error](err); ok && p.Code == client.CodeExists && in.NoneMatch == "" {
		return nil, problem.New(http.StatusPreconditionRequired, client.CodeUnconditional, "%s is there already, and a PUT would replace all its settings", e.about).
			WithHint("change single settings with PATCH; or repeat the PUT with If-Match: ETAG of what you have read, or with ?replace=true")
	}
	return out, err
}

// patch changes the settings that a request names. Apply leaves the others as they are by
// then, whatever was read here.
func (x resource[R, S, T]) patch(ctx context.Context, in *changing) (*object[T], error) {
	e := x.begin(ctx, in.ID)
	if e.old == nil {
		return nil, missing(e.about)
	}
	if err := cmp.Or(matching(cmp.Or(in.Match, "*"), &e.change), x.read(e, in.Body)); err != nil {
		return nil, err
	}
	if !isAccountant(ctx) {
		if billed := unlike(e.named.Where(isBilling), e.old); len(billed) > 0 {
			return nil, spending(e.about, billed)
		}
		e.named = slices.DeleteFunc(e.named, isBilling)
	}
	if len(e.named) == 0 {
		return x.find(in.ID, 0)
	}
	// A password is sealed for the user that was read.
	e.pinned = slices.ContainsFunc(e.named, func(f *schema.Field) bool { return f.Secret })
	return x.submit(ctx, in.Key, e, fsm.Patch(e.about, e.named))
}

func (x resource[R, S, T]) begin(ctx context.Context, id string) *edit {
	e := &edit{about: core.Subject{Kind: x.entity().Kind, ID: id}, change: fsm.Change{By: authorOf(ctx)}}
	x.server.cfg.State.View(func(st *fsm.State) {
		e.old, e.next, e.revision = st.Record(e.about), st.Record(e.about), st.Access.Revision(e.about)
	})
	return e
}

// read applies the body of a request to e.next.
func (x resource[R, S, T]) read(e *edit, body []byte) error {
	given, err := schema.Decode(body)
	if err != nil {
		return problem.BadField("body", "", "%v", err)
	}
	if e.named, err = schema.Of(e.next).Import(given); err != nil {
		return wrongSettings(err)
	}
	if x.prepare != nil {
		if err := x.prepare(e.next.(R), given); err != nil {
			return err
		}
	}
	for _, f := range e.named {
		if f.Secret {
			given[f.Name] = true // passwords could be guessed from a digest in the log
		}
	}
	request, err := json.Marshal([]any{e.about, given})
	sum := sha256.Sum256(request)
	e.change.Request = core.Hash(sum[:])
	return err
}

// wrongSettings turns the errors of package schema into a problem, and nil into nil.
func wrongSettings(err error) error {
	errs := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		errs = joined.Unwrap()
	}
	var f problem.Fields
	for _, err := range errs[:min(len(errs), maxWrongSettings)] {
		if e, ok := errors.AsType[*schema.Error](err); ok {
			f.Add("body."+shown(e.Path), "", "%s", shown(e.Err))
		}
	}
	return cmp.Or(f.Err(), err)
}

// maxWrongSettings bounds the errors of one answer.
const maxWrongSettings = 32

// submit commits the command of an edit and answers with the object.
func (x resource[R, S, T]) submit(ctx context.Context, key string, e *edit, do *fsm.Put) (*object[T], error) {
	if e.pinned && e.change.If != fsm.IfNew {
		if e.change.If == fsm.IfCurrent && e.change.Revision != e.revision {
			e.revision = 0 // no record has both revisions, and none has this one
		}
		e.change.If, e.change.Revision = fsm.IfCurrent, e.revision
	}
	r, err := x.server.change(ctx, key, e.change, do)
	if err != nil {
		return nil, err
	}
	return x.find(e.about.ID, r.Index)
}

// expect reads the preconditions of a PUT (RFC 9110 section 13.1). Without any the
// object must be new.
func (x *Expecting) expect(c *fsm.Change) error {
	switch {
	case x.NoneMatch == "*":
		c.If = fsm.IfNew
	case x.NoneMatch != "":
		return problem.BadField("header.If-None-Match", x.NoneMatch, "only * is possible")
	case x.Match != "":
		return matching(x.Match, c)
	case !x.Replace:
		c.If = fsm.IfNew
	}
	return nil
}

// matching reads If-Match.
func matching(tag string, c *fsm.Change) error {
	if tag == "*" {
		c.If = fsm.IfThere
		return nil
	}
	revision, err := strconv.ParseUint(strings.Trim(tag, `"`), 10, 64)
	if err != nil {
		return problem.BadField("header.If-Match", tag, "is no ETag of this API")
	}
	c.If, c.Revision = fsm.IfCurrent, revision
	return nil
}

// etag is how a revision travels.
func etag(revision uint64) string { return `"` + strconv.FormatUint(revision, 10) + `"` }

// isAccountant says whether the asker may decide who pays.
func isAccountant(ctx context.Context) bool {
	role := asking(ctx).token.Role
	return role == client.RoleAdmin || role == client.RoleBilling || role == access.RoleAgent
}

func isBilling(f *schema.Field) bool { return f.Billing }

// unlike returns the settings that would change a record. A secret counts in any case, or
// the answer would tell whether it was guessed.
func unlike(settings schema.Fields, old core.Record) schema.Fields {
	return slices.Concat(settings.Unlike(schema.Of(old)), settings.Where(func(f *schema.Field) bool { return f.Secret }))
}

// spending refuses a change of who pays.
func spending(about core.Subject, billed schema.Fields) error {
	return problem.New(http.StatusForbidden, client.CodeForbidden, "%s: who may call at whose expense, and at which prices, is for billing to decide", about).
		WithHint("leave %s as it is, or ask somebody with the role billing or admin", billed[0].Name)
}

// passwordOf returns the password that a request gives, or "".
func passwordOf(given map[string]any) string {
	password, _ := given["password"].(string)
	return password
}
