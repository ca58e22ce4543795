package api

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/redact"
	"tandem/node/client"
)

// Expecting holds the precondition headers of a PUT request, which replaces an object.
type Expecting struct {
	Match     string `header:"If-Match" maxLength:"64" doc:"ETag of the object as you read it. The request fails with 412 if the object has changed since. * requires only that the object exists"`
	NoneMatch string `header:"If-None-Match" maxLength:"8" doc:"With *, the request fails with 412 if the object already exists"`
	Replace   bool   `query:"replace" doc:"Replace all settings of an existing object without checking its ETag"`
}

// Seen holds the If-Match header of a PATCH request. With this header, the request fails if the object has changed
// since the client read it.
type Seen struct {
	Match string `header:"If-Match" maxLength:"64" doc:"ETag of the object as you read it. The request fails with 412 if the object has changed since"`
}

// replacing holds the input of a PUT request, which replaces all settings of an object.
type replacing struct {
	Named
	Keyed
	Expecting
	Body json.RawMessage
}

// changing is a PATCH request, which changes some settings of an object.
type changing struct {
	Named
	Keyed
	Seen
	Body json.RawMessage `contentType:"application/merge-patch+json"`
}

// edit holds a request to change an object while the request is being converted to a command.
type edit struct {
	about    core.Subject
	old      core.Record // the object before the change; nil if it does not exist
	revision uint64      // revision of the old object
	next     core.Record
	named    schema.Fields // the settings of the new object that the request specifies
	change   fsm.Change
	whole    bool // the request is a PUT
	pinned   bool // the new object depends on the old object, which must therefore not have changed
}

func (x resource[R, S, T]) put(ctx context.Context, in *replacing) (*object[T], error) {
	e := x.begin(ctx, in.ID)
	e.next, e.whole = x.entity().New(in.ID), true
	if err := cmp.Or(in.expect(&e.change), x.read(ctx, e, in.Body), problem.WrongSettings(x.settings().InUse(e.next, nil).Check())); err != nil {
		return nil, err
	}
	out, err := x.submit(ctx, in.Key, e, e.replacement())
	if p, ok := errors.AsType[*problem.Error](err); ok && p.Code == client.CodeExists && in.NoneMatch == "" {
		return nil, problem.New(http.StatusPreconditionRequired, client.CodeUnconditional, "%s already exists, and a PUT would replace all its settings", e.about).
			WithHint("use PATCH to change single settings, or repeat the PUT with an If-Match header or with ?replace=true")
	}
	return out, err
}

// replacement returns the command of a PUT. A reseller's command leaves out the settings that the reseller cannot see and has not named.
func (e *edit) replacement() *fsm.Put {
	put := &fsm.Put{Record: e.next}
	if e.change.By.Reseller == "" || e.old == nil || e.change.If == fsm.IfNew {
		return put
	}
	all := schema.Of(e.next).Where((&core.Update{Record: e.next}).Changes)
	seen := all.Where(func(f *schema.Field) bool {
		return !redact.HiddenFromResellers(e.about.Kind, f.Name) || e.named.Numbered(f.Number) != nil
	})
	if len(seen) < len(all) {
		for _, f := range seen {
			put.Only = append(put.Only, f.Number)
		}
	}
	return put
}

// patch changes only the settings that a request names. The state machine keeps the current values of all other
// settings, even if they have changed since this function read them.
func (x resource[R, S, T]) patch(ctx context.Context, in *changing) (*object[T], error) {
	e := x.begin(ctx, in.ID)
	if e.old == nil {
		return nil, problem.Missing(e.about)
	}
	if err := cmp.Or(matching(cmp.Or(in.Match, "*"), &e.change), x.read(ctx, e, in.Body)); err != nil {
		return nil, err
	}
	if len(e.named) == 0 || x.skipsPassword(ctx, in.Key, e) {
		x.server.noteUnchanged(ctx)
		return x.find(ctx, in.ID, 0)
	}
	// A password's hash includes the user name, which was read earlier in this request. An edit that sets a password
	// must therefore fail if someone else has changed the object since that read.
	e.pinned = e.pinned || slices.ContainsFunc(e.named, func(f *schema.Field) bool { return f.Secret })
	return x.submit(ctx, in.Key, e, fsm.Patch(e.about, e.named))
}

// skipsPassword reports whether a request in a series of changes only repeats a password, and needs no commit. The sender
// cannot know that, because it cannot read a password.
//
// The answer confirms a guess. A password is therefore skipped only where a wrong one would have been stored and audited. A dry
// run stores nothing, so it takes every password for the stored one.
func (x resource[R, S, T]) skipsPassword(ctx context.Context, key string, e *edit) bool {
	switch {
	case x.samePassword == nil, len(e.named) != 1 || !e.named[0].Secret || e.change.If == fsm.IfCurrent && e.change.Revision != e.revision:
		return false
	case x.server.within != nil:
		who := requesterFrom(ctx)
		return who.batch != "" && who.tenant() == "" && e.named[0].IsSet() && schema.Of(e.old).Numbered(e.named[0].Number).IsSet()
	}
	b := batchOf(ctx)
	return b != nil && x.samePassword(e.old.(R), e.next.(R)) && b.wouldCommit(ctx, x.server, key)
}

func (x resource[R, S, T]) begin(ctx context.Context, id string) *edit {
	e := &edit{about: core.Subject{Kind: x.entity().Kind, ID: id}, change: fsm.Change{By: authorOf(ctx)}}
	x.server.cfg.State.View(func(st *fsm.State) {
		e.old, e.next, e.revision = st.Record(e.about), st.Record(e.about), st.Access.Revision(e.about)
	})
	return e
}

// checkLevel keeps settings out of the log that the nodes of an earlier feature level could not read.
func (s *server) checkLevel(r core.Record) (err error) {
	if levelled, ok := r.(core.Levelled); ok {
		s.cfg.State.View(func(st *fsm.State) {
			if o := core.CheckLevel(levelled, st.Level()); o.Code != core.OK {
				err = problem.New(http.StatusConflict, client.CodeConflict, "%s", o.Detail).WithHint("tandem help upgrading")
			}
		})
	}
	return err
}

// since reports whether the cluster has reached the feature level of a gate.
func (s *server) since(g core.Gate) (open bool) {
	s.cfg.State.View(func(st *fsm.State) { open = st.Since(g) })
	return open
}

// read decodes the JSON body of a request and copies its settings into the record that is being edited (e.next).
func (x resource[R, S, T]) read(ctx context.Context, e *edit, body []byte) error {
	given, err := schema.Decode(body)
	if err != nil {
		return problem.BadField("body", "", "%v", err)
	}
	if e.whole {
		if err := x.dropReadOnly(given, e.about.ID); err != nil {
			return err
		}
	}
	settings := given
	if _, has := given[x.option]; has && x.option != "" && requesterFrom(ctx).tenant() == "" {
		settings = maps.Clone(given)
		delete(settings, x.option)
	}
	if e.named, err = x.settings().InUse(e.next, settings).Import(settings); err != nil {
		return problem.WrongSettings(err)
	}
	if err := cmp.Or(confineEdit(ctx, e), e.checkWholeURLs(), e.checkSecrets(given), x.server.checkLevel(e.next), x.server.checkSendsCDRs(ctx, e.next)); err != nil {
		return err
	}
	if x.prepare != nil {
		// Check the rights first, because prepare can be expensive, and its error could reveal another tenant's objects.
		put := &fsm.Put{Record: e.next}
		for _, f := range e.named {
			put.Only = append(put.Only, f.Number)
		}
		if err := x.server.checkRights(e.change.By, put); err != nil {
			return err
		}
		if err := x.prepare(e.next.(R), given); err != nil {
			return err
		}
	}
	for _, f := range e.named {
		if f.Secret {
			given[f.Name] = true // hash a placeholder, or the password could be guessed from the hash in the Raft log
		}
	}
	request, err := json.Marshal([]any{e.about, given})
	sum := sha256.Sum256(request)
	e.change.Request = core.Hash(sum[:])
	return err
}

// dropReadOnly removes the fields that a GET returns besides the settings, so that its response can be the body of a PUT.
func (x resource[R, S, T]) dropReadOnly(given map[string]any, id string) error {
	key := x.entity().Key
	if other, has := given[key]; has && other != id {
		return problem.BadField("body."+key, problem.Shown(other), "names another object than the path: to copy an object, leave this key out")
	}
	dropFields(given, reflect.TypeFor[T](), reflect.TypeFor[S]())
	return nil
}

// dropFields removes the keys of a struct's JSON from an object, except for the keys of its embedded settings.
func dropFields(given map[string]any, of, settings reflect.Type) {
	for f := range of.Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); !f.Anonymous {
			delete(given, name)
		} else if f.Type != settings {
			dropFields(given, f.Type, settings)
		}
	}
}

// checkSecrets rejects a secret that looks like an unresolved reference.
func (e *edit) checkSecrets(given map[string]any) error {
	for _, f := range e.named {
		if text, _ := given[f.Name].(string); f.Secret && client.UnresolvedSecret(text) != "" {
			return problem.BadField("body."+f.Path(), "", "%s", client.UnresolvedSecret(text))
		}
	}
	return nil
}

// checkWholeURLs rejects a URL that was copied from a list or from the audit trail, where its path is hidden.
func (e *edit) checkWholeURLs() error {
	if _, has := e.next.(core.URLRecord); !has {
		return nil
	}
	for _, f := range e.named {
		if !f.Secret && strings.Contains(f.String(), core.HiddenPath) {
			return problem.BadField("body."+f.Path(), "", "contains %s in place of a hidden path: enter the whole URL", core.HiddenPath)
		}
	}
	return nil
}

// submit commits the command of an edit and returns the resulting object.
func (x resource[R, S, T]) submit(ctx context.Context, key string, e *edit, do *fsm.Put) (*object[T], error) {
	revision := e.revision
	if e.pinned && e.change.If != fsm.IfNew {
		if e.change.If == fsm.IfCurrent && e.change.Revision != e.revision {
			e.revision = 0 // the two required revisions conflict, so require a revision that no object has
		}
		e.change.If, e.change.Revision = fsm.IfCurrent, e.revision
	}
	if b := batchOf(ctx); b != nil {
		b.add(ctx, x.server, key, e.change, do, revision)
		return new(object[T]), nil // the batch writes the response
	}
	r, err := x.server.change(ctx, key, e.change, do)
	if err != nil {
		return nil, err
	}
	return x.find(ctx, e.about.ID, r.Index)
}

// expect reads the preconditions of a PUT (RFC 9110 section 13.1). If the request has no precondition, the object must
// not exist yet.
func (x *Expecting) expect(c *fsm.Change) error {
	switch {
	case x.NoneMatch == "*":
		c.If = fsm.IfNew
	case x.NoneMatch != "":
		return problem.BadField("header.If-None-Match", x.NoneMatch, "must be *")
	case x.Match != "":
		return matching(x.Match, c)
	case !x.Replace:
		c.If = fsm.IfNew
	}
	return nil
}

// matching parses an If-Match header and stores the precondition in c.
func matching(tag string, c *fsm.Change) error {
	if tag == "*" {
		c.If = fsm.IfThere
		return nil
	}
	revision, err := strconv.ParseUint(strings.Trim(tag, `"`), 10, 64)
	if err != nil {
		return problem.BadField("header.If-Match", tag, "is not an ETag from this API")
	}
	c.If, c.Revision = fsm.IfCurrent, revision
	return nil
}

// etag formats an object's revision as an HTTP ETag.
func etag(revision uint64) string { return `"` + strconv.FormatUint(revision, 10) + `"` }

// isAccountant reports whether the API user may change settings that can cause a charge. Resellers, portal users and
// custom roles are limited by their own rules instead.
func isAccountant(ctx context.Context) bool {
	return slices.Contains([]string{client.RoleAdmin, client.RoleBilling, access.RoleReseller, access.RolePortal, access.RoleCustom}, requesterFrom(ctx).token.Role)
}

// passwordOf returns the password that a request gives, or "".
func passwordOf(given map[string]any) string {
	password, _ := given["password"].(string)
	return password
}
