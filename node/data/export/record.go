package export

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// kind converts between the records of one table and lines. It holds one record at a time, in key and value.
type kind struct {
	table.Layout
	listed
	key, value any // pointers
	keyForm    *form
	fields     []member // the members of a line; for an entity, the members of its "state"

	entity   *core.Entity // nil if the records have no settings
	settings schema.Fields
	id       *string
	secrets  []secretSetting
}

// secretSetting is a setting that the API never shows.
type secretSetting struct {
	name  string
	value reflect.Value
	form  *form
}

// The members of an entity's line that are not settings.
const (
	stateMember = "state"
	// hiddenMember holds the encrypted JSON object of those settings whose URLs can contain a secret.
	hiddenMember = "encrypted_settings"
	// exactMember holds the binary encoding of those settings that their JSON would not reproduce exactly.
	exactMember = "exact_settings"
)

// newKinds returns the exported kinds. It panics if a kind is neither exported nor left out.
func newKinds() map[table.Kind]*kind {
	all := map[table.Kind]*kind{}
	for _, l := range fsm.Layouts() {
		if _, out := leftOut[l.Kind]; out {
			continue
		}
		k := &kind{Layout: l, listed: files[l.Kind]}
		k.key, k.value = l.New()
		r, isEntity := k.value.(core.Record)
		switch {
		case isEntity:
			k.describeEntity(r)
		case k.name == "":
			panic(fmt.Sprintf("export: the records of kind %d (%T) are neither exported nor left out", l.Kind, k.value))
		case l.Kind == core.RecordRateChunk:
			k.fields = formOf(reflect.TypeFor[rateLine]()).members
		case l.Kind == core.RecordNumberChunk:
			k.fields = formOf(reflect.TypeFor[numberLine]()).members
		case l.Kind != core.RecordFontPart:
			if k.fields = membersOf(k.record(), nil, nil); k.listed.key == "" {
				k.keyForm = formOf(reflect.TypeOf(k.key).Elem())
			}
		}
		all[l.Kind] = k
	}
	return all
}

func (k *kind) file() string { return k.name + ".jsonl" }

func (k *kind) record() reflect.Value { return reflect.ValueOf(k.value).Elem() }

func (k *kind) describeEntity(r core.Record) {
	k.entity, k.settings = fsm.EntityOf(r.Subject().Kind), schema.Of(r)
	k.name, k.doc = strings.ToLower(strings.ReplaceAll(core.Plural(k.entity.Name()), " ", "_")), k.entity.Help
	named := reflect.ValueOf(k.entity.New("id")).Elem()
	for i := range named.NumField() {
		if named.Field(i).Equal(reflect.ValueOf("id")) {
			k.id = pointerTo[string](k.record().Field(i))
			break
		}
	}
	described := []reflect.Value{reflect.ValueOf(k.id).Elem()}
	for _, f := range k.settings {
		v := reflect.ValueOf(f.Pointer()).Elem()
		if described = append(described, v); !f.Secret {
			continue
		}
		// Sounds and fonts are declared as secrets only because they have no text form.
		if single := v.Kind() == reflect.String || isBytes(v.Type()); single && k.Kind != core.RecordSound && k.Kind != core.RecordFont {
			k.secrets = append(k.secrets, secretSetting{f.Path(), v, secretForm(v.Type())})
		} else {
			k.secrets = append(k.secrets, secretSetting{f.Path(), v, formOf(v.Type())})
		}
	}
	k.settings = k.settings.Where(func(f *schema.Field) bool { return !f.Secret })
	k.fields = membersOf(k.record(), nil, func(field reflect.Value) bool { return filledBy(field, described) })
}

// filledBy reports whether the memory of a field consists of some of the given variables.
func filledBy(field reflect.Value, variables []reflect.Value) bool {
	start, size, filled := field.Addr().Pointer(), field.Type().Size(), uintptr(0)
	for _, v := range variables {
		if at := v.Addr().Pointer(); at >= start && at+v.Type().Size() <= start+size {
			filled += v.Type().Size()
		}
	}
	return filled >= size
}

func (k *kind) reset() {
	reflect.ValueOf(k.key).Elem().SetZero()
	k.record().SetZero()
}

// load makes the payload of a snapshot's frame the current record.
func (k *kind) load(payload []byte) error {
	k.reset()
	c := wire.Decoder(payload)
	k.Code(c, k.key, k.value)
	return c.Finish()
}

// payload returns the current record as it is stored in a snapshot.
func (k *kind) payload() ([]byte, error) {
	c := wire.Encoder(nil)
	k.Code(c, k.key, k.value)
	return c.Buffer(), c.Err()
}

// put sets e.line to the current record. The settings in exact are written in their binary encoding.
func (k *kind) put(e *encoder, exact schema.Fields) error {
	e.line = append(e.line[:0], '{')
	if k.keyForm != nil {
		e.name("key")
		k.keyForm.put(e, reflect.ValueOf(k.key).Elem())
	}
	if k.entity == nil {
		e.members(k.fields, k.record())
	} else if err := k.putEntity(e, exact); err != nil {
		return err
	}
	e.line = append(e.line, '}')
	return nil
}

func (k *kind) putEntity(e *encoder, exact schema.Fields) error {
	e.name(k.entity.Key)
	e.text(*k.id)
	hidden := k.secretURLs()
	shown, err := json.Marshal(k.settings.Where(func(f *schema.Field) bool {
		return f.IsSet() && !slices.Contains(hidden, f) && !slices.Contains(exact, f)
	}).Patch())
	if len(shown) > len("{}") {
		e.line = append(append(e.line, ','), shown[1:len(shown)-1]...)
	}
	if len(hidden) > 0 && err == nil {
		shown, err = json.Marshal(hidden.Patch())
		e.name(hiddenMember)
		e.text(e.lock.encrypt(shown))
	}
	if len(exact) > 0 {
		settings := core.Encode(nil, core.SettingsOf{Record: fsm.Patch(k.value.(core.Record).Subject(), exact).Record})
		e.name(exactMember)
		if len(hidden) > 0 {
			e.text(e.lock.encrypt(settings))
		} else {
			e.text(base64.StdEncoding.EncodeToString(settings))
		}
	}
	for _, s := range k.secrets {
		if !s.value.IsZero() {
			e.member(s.name, s.form, s.value)
		}
	}
	e.member(stateMember, &form{put: func(e *encoder, v reflect.Value) {
		e.line = append(e.line, '{')
		e.members(k.fields, v)
		e.line = append(e.line, '}')
	}}, k.record())
	return err
}

// secretURLs returns the settings of the current record that hold a URL with a path or a query.
func (k *kind) secretURLs() schema.Fields {
	if _, has := k.value.(core.URLRecord); !has {
		return nil
	}
	public := k.entity.New("")
	core.Overwrite(public, k.value.(core.Record))
	core.HideURLs(public)
	return k.settings.Where((*schema.Field).IsSet).Unlike(schema.Of(public))
}

// get makes a line the current record.
func (k *kind) get(d *decoder, line []byte) error {
	k.reset()
	d.begin(line)
	if k.entity != nil {
		return k.getEntity(d)
	}
	err := d.object(func(name []byte) error {
		switch {
		case string(name) != "key" || slices.ContainsFunc(k.fields, func(m member) bool { return m.name == "key" }):
			return d.member(k.fields, name, k.record())
		case k.keyForm == nil:
			return d.skip()
		}
		return k.keyForm.get(d, reflect.ValueOf(k.key).Elem())
	})
	k.deriveKey()
	return cmp.Or(err, d.end())
}

// deriveKey sets the key of a record that repeats it.
func (k *kind) deriveKey() {
	key := reflect.ValueOf(k.key).Elem()
	switch card, isCard := k.value.(*cards.Card); {
	case isCard:
		key.SetString(card.ID())
	case k.listed.key == byName:
		for f, v := range key.Fields() {
			v.Set(k.record().FieldByName(f.Name).Convert(f.Type))
		}
	case k.listed.key != "":
		key.Set(k.record().FieldByName(k.listed.key))
	}
}

func (k *kind) getEntity(d *decoder) error {
	settings := []byte{'{'}
	var hidden, exact []byte
	err := d.object(func(name []byte) (err error) {
		switch secret := slices.IndexFunc(k.secrets, func(s secretSetting) bool { return s.name == string(name) }); {
		case string(name) == k.entity.Key:
			*k.id, err = d.text()
		case string(name) == stateMember && k.settings.Named(stateMember) == nil: // an area has such a setting, and nothing else
			err = d.object(func(name []byte) error { return d.member(k.fields, name, k.record()) })
		case string(name) == hiddenMember:
			hidden, err = d.binary()
		case string(name) == exactMember:
			exact, err = d.binary()
		case secret >= 0:
			err = k.secrets[secret].form.get(d, k.secrets[secret].value)
		default:
			value, err := d.ReadValue()
			if err != nil {
				return syntaxError(err)
			}
			settings = fmt.Appendf(settings, `"%s":%s,`, name, []byte(value))
		}
		return err
	})
	*k.key.(*string) = *k.id
	if err = cmp.Or(err, d.end()); err == nil && *k.id == "" {
		err = at(k.entity.Key, schema.ErrMissing)
	}
	if err != nil {
		return err
	}
	return cmp.Or(k.loadSettings(append(bytes.TrimSuffix(settings, []byte{','}), '}')), k.loadSettings(hidden), k.loadExact(exact))
}

// binary reads bytes that are encrypted or in base64.
func (d *decoder) binary() ([]byte, error) {
	text, err := d.text()
	switch {
	case err != nil:
		return nil, err
	case strings.HasPrefix(text, encrypted):
		return d.lock.decrypt(text)
	}
	return base64.StdEncoding.DecodeString(text)
}

// loadSettings sets the settings in a JSON object. It does not validate them, because a later release may have stricter
// rules for new values than the release that has stored them.
func (k *kind) loadSettings(text []byte) error {
	if len(text) <= len("{}") {
		return nil
	}
	object, err := schema.Decode(text)
	if err != nil {
		return err
	}
	var given schema.Fields
	find := func(part, name string) error {
		i := slices.IndexFunc(k.settings, func(f *schema.Field) bool { return f.Part.Name == part && f.Name == name })
		if i < 0 {
			return at(strings.TrimPrefix(part+"."+name, "."), errUnknown)
		}
		given = append(given, k.settings[i])
		return nil
	}
	for name, value := range object {
		members, isObject := value.(map[string]any)
		if !isObject || !slices.ContainsFunc(k.settings, func(f *schema.Field) bool { return f.Part.Name == name }) {
			err = errors.Join(err, find("", name))
			continue
		}
		for member := range members {
			err = errors.Join(err, find(name, member))
		}
	}
	return cmp.Or(err, given.Load(object))
}

func (k *kind) loadExact(encoded []byte) error {
	if encoded == nil {
		return nil
	}
	r := k.entity.New("")
	if err := core.Decode(encoded, core.SettingsOf{Record: r}); err != nil {
		return at(exactMember, err)
	}
	for _, f := range schema.Of(r).Where((*schema.Field).IsSet) {
		if to := k.settings.Numbered(f.Number); to != nil {
			to.Take(f)
		}
	}
	return nil
}

// putVerified is like put, but reads the line back into the twin, which is another instance of the same kind. It fails
// unless the import will get the same record.
func (k *kind) putVerified(e *encoder, d *decoder, twin *kind) error {
	check := func(exact schema.Fields) error {
		if err := k.put(e, exact); err != nil {
			return err
		}
		if err := twin.get(d, e.line); err != nil {
			return err
		}
		want, err := k.payload()
		if got, _ := twin.payload(); err == nil && !bytes.Equal(got, want) {
			err = errors.New("its line does not reproduce it")
		}
		return err
	}
	err := check(nil)
	if err != nil && k.entity != nil {
		err = check(k.settings.Where(func(f *schema.Field) bool {
			text, err := json.Marshal(schema.Fields{f}.Patch())
			twin.reset()
			return f.IsSet() && (err != nil || twin.loadSettings(text) != nil || !bytes.Equal(f.Bytes(), twin.settings.Numbered(f.Number).Bytes()))
		}))
	}
	if err != nil {
		return fmt.Errorf("%s: record %v: %w", k.file(), reflect.ValueOf(k.key).Elem(), err)
	}
	return nil
}
