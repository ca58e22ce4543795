package panel

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"tandem/node/client"
	"tandem/node/client/vos"
)

// versionField holds a hash of the settings that a panel has read. A panel that sends a whole object back also returns
// this field. Without it, an outdated copy would look like a request to undo the changes that were made since.
const versionField = "tandemVersion"

// maxEdits is how often a change is attempted while other requests change the same object. It is enough for all
// requests in progress to take their turn.
const maxEdits = maxRunning

// entity describes a type of object that panels read and change.
type entity[T any] struct {
	key   string // the parameter that names an object
	get   func(context.Context, string) (T, client.Receipt, error)
	list  func(context.Context, client.ObjectQuery) (client.List[T], error)
	patch func(context.Context, string, client.Patch, ...client.Condition) (T, client.Receipt, error)
	show  func(context.Context, T) (object, error)
	// translate converts the fields that differ from the given object into settings.
	translate func(edit, T)
	// permit can reject the changed fields before they are translated. It may be nil.
	permit func(ctx context.Context, old T, changed object) error
}

// edit converts the changed fields of an object into a patch.
type edit struct {
	*params // only the changed fields

	sent  object // all fields of the request
	patch client.Patch
}

// set translates a field to a setting, if the field has changed.
func set[T any](e edit, field, setting string, parse func(string) (T, error)) {
	if e.has(field) {
		e.patch[setting] = read(e.params, field, parse)
	}
}

// forbid rejects a change of a field.
func (e edit) forbid(field, why string) {
	if e.has(field) {
		e.check(field, errors.New(why))
	}
}

// send adds the named objects to the response, and leaves out names that do not exist.
func (n entity[T]) send(ctx context.Context, out *response, names []string) error {
	for _, name := range names {
		item, _, err := n.get(ctx, vos.ID(name))
		if err == nil {
			err = n.sendOne(ctx, out, item)
		}
		if err != nil && resultOf(err) != notFound {
			return err
		}
	}
	return nil
}

func (n entity[T]) sendOne(ctx context.Context, out *response, item T) error {
	shown, err := n.show(ctx, item)
	if err != nil {
		return err
	}
	return out.add(shown)
}

// query answers a request for the objects in the parameter "names", or for all objects if it is empty.
func (n entity[T]) query(ctx context.Context, x *exchange, member string) error {
	names := x.in.names("names")
	if err := x.in.done(); err != nil {
		return err
	}
	x.out.list(member)
	if len(names) > 0 {
		return n.send(ctx, x.out, names)
	}
	return each(ctx, client.ObjectQuery{Page: firstPage()}, n.list, func(item T) error { return n.sendOne(ctx, x.out, item) })
}

// modify applies all fields of a request that differ from the object, or none of them.
func (n entity[T]) modify(ctx context.Context, in *params) (err error) {
	in.require(n.key)
	id, version := read(in, n.key, parseName), in.text(versionField)
	delete(in.given, "hash") // not a field of VOS3000: one panel adds its own checksum to each object that it has read
	if in.err != nil {
		return in.err
	}
	for range maxEdits {
		err = n.tryModify(ctx, id, version, in.given)
		if p, ok := errors.AsType[*client.Problem](err); !ok || p.Code != client.CodeOutdated {
			break
		}
	}
	return err
}

// tryModify reads an object, and patches it on the condition that it is still the same.
func (n entity[T]) tryModify(ctx context.Context, id, version string, sent object) error {
	old, receipt, err := n.get(ctx, id)
	if err != nil {
		return err
	}
	shown, err := n.show(ctx, old)
	if err != nil {
		return err
	}
	if err := checkReleased(fmt.Sprint(shown["memo"])); err != nil {
		return err
	}
	e := newEdit(shown, sent)
	switch {
	case len(e.given) == 0:
		return nil
	case version != "" && version != shown[versionField]:
		return conflict.errorf("%q has changed since the panel read it: reload it and repeat your change", shown[n.key])
	}
	if n.permit != nil {
		if err := n.permit(ctx, old, e.given); err != nil {
			return err
		}
	}
	n.translate(e, old)
	if err := e.rejectRest("the field %.64q cannot be changed here: leave it out, or use Tandem's console"); err != nil {
		return err
	}
	_, _, err = n.patch(ctx, id, e.patch, client.IfMatch(receipt.ETag))
	return err
}

// newEdit returns an edit with the sent fields that differ from the shown fields.
func newEdit(shown, sent object) edit {
	changed := maps.Clone(sent)
	maps.DeleteFunc(changed, func(field string, value any) bool { return same(shown[field], value) })
	return edit{params: &params{given: changed}, sent: sent, patch: client.Patch{}}
}

// same reports whether a panel has sent a value back unchanged. An amount may have passed through a double.
func same(shown, sent any) bool {
	text, err := scalar(sent)
	if amount, ok := shown.(json.Number); ok {
		want, _ := amount.Float64()
		got, err := strconv.ParseFloat(text, 64)
		return err == nil && got == want
	}
	return err == nil && shown != nil && text == fmt.Sprint(shown)
}

// versioned adds [versionField] to an object's settings, and then adds the fields that are not settings.
func versioned(settings, others object) object {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", settings)) // fmt sorts the keys
	settings[versionField] = fmt.Sprintf("v%x", sum[:8])
	maps.Copy(settings, others)
	return settings
}

// memo translates the field "memo" of the object with the given ID and note.
func (e edit) memo(id, note string) {
	if vos.Name(id, note) != vos.Name(id, "") {
		e.forbid("memo", "cannot be changed, because it stores the object's long name")
	}
	set(e, "memo", "note", func(text string) (string, error) {
		// With a wrong or missing mark of the import, the account's balance could be transferred again.
		if _, row := vos.CutRow(text); row != "" || vos.Held(strings.TrimSpace(text)) {
			return "", errors.New("this text is reserved for the import: choose another text")
		}
		_, row := vos.CutRow(note)
		return vos.WithRow(text, row), nil
	})
}

// checkReleased rejects changes to an object whose note says that the import holds it back. Otherwise, a panel could
// make a balance spendable on both switches, or enable a gateway that lacks some of its restrictions.
func checkReleased(note string) error {
	if vos.Held(note) {
		return conflict.errorf("the object is marked %q: ask the operator to finish its migration", note)
	}
	return nil
}
