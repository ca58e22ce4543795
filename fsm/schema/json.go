package schema

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Export returns the settings that are set or required, ready to be marshalled as JSON. It omits secrets.
func (fs Fields) Export() map[string]any {
	used := make(Fields, 0, fewSettings)
	for _, f := range fs {
		if f.Required || f.IsSet() {
			used = append(used, f)
		}
	}
	return used.Patch()
}

// Patch returns a JSON merge patch (RFC 7396) that sets these settings to their current values. Secrets are left out.
func (fs Fields) Patch() map[string]any {
	out := map[string]any{}
	for _, f := range fs {
		if f.Secret {
			continue
		}
		into := out
		if f.Part.Name != "" {
			into = below(out, f.Part.Name)
		}
		into[f.Name] = nil
		if f.IsSet() || f.Required {
			into[f.Name] = f.export()
		}
	}
	return out
}

// below returns the nested object under key, and creates it if necessary.
func below(object map[string]any, key string) map[string]any {
	inner, ok := object[key].(map[string]any)
	if !ok {
		inner = map[string]any{}
		object[key] = inner
	}
	return inner
}

// Import applies a merge patch (RFC 7396) that comes from [Decode] or a TOML parser. It validates and returns the
// settings that appear in the patch. Valid keys are applied even if others are invalid. The returned error contains one
// [*Error] for each invalid key. A setting that is an object or a list is replaced as a whole.
func (fs Fields) Import(patch map[string]any) (named Fields, _ error) {
	var errs []error
	given := fs.flatten(patch)
	for _, f := range fs {
		v, ok := given[f.Path()]
		if !ok {
			continue
		}
		delete(given, f.Path())
		named = append(named, f)
		if v == nil {
			f.Reset()
		} else if err := f.load(v); err != nil {
			errs = append(errs, at(f.Path(), err))
			continue
		}
		errs = append(errs, f.Check())
	}
	for _, key := range slices.Sorted(maps.Keys(given)) {
		errs = append(errs, at(key, ErrUnknown))
	}
	return named, errors.Join(errs...)
}

// flatten converts a JSON patch with nested objects into a flat map of settings, keyed by [Field.Path].
func (fs Fields) flatten(patch map[string]any) map[string]any {
	flat := maps.Clone(patch)
	for _, f := range fs {
		part, given := patch[f.Part.Name]
		members, isObject := part.(map[string]any)
		if f.Part.Name == "" || !given || part != nil && !isObject {
			continue
		}
		if part == nil {
			flat[f.Path()] = nil
		}
		if _, first := flat[f.Part.Name]; first {
			delete(flat, f.Part.Name)
			for name, v := range members {
				flat[f.Part.Name+"."+name] = v
			}
		}
	}
	return flat
}

// Load reads settings from an object that the API returned. It ignores unknown keys, such as counters, or settings that
// were added in a newer version.
func (fs Fields) Load(object map[string]any) error {
	given := fs.flatten(object)
	for _, f := range fs {
		if v := given[f.Path()]; v != nil {
			if err := f.load(v); err != nil {
				return at(f.Path(), err)
			}
		}
	}
	return nil
}

var errObject = errors.New("must be an object")

// Decode reads a JSON object and keeps its numbers exact.
func Decode(text []byte) (object map[string]any, _ error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&object); err != nil || object == nil {
		return nil, errObject
	}
	return object, nil
}

// fromText converts the text form of a value to its JSON value.
func (k Kind) fromText(text string) any {
	switch k {
	case KindBoolean:
		return text == "true"
	case KindInteger:
		return json.Number(text)
	}
	return text
}

// exactDigits is the number of decimal digits that a float64 always preserves.
const exactDigits = 15

// toText converts a JSON or TOML value to its text form. In JSON, money must be a string, because most clients would
// round a number. In TOML, a number is accepted if it is exact.
func (k Kind) toText(given any) (string, error) {
	numeric := k == KindInteger || k == KindDuration
	text, ok := "", false
	switch v := given.(type) {
	case string:
		text, ok = v, k != KindBoolean && k != KindInteger
	case bool:
		text, ok = strconv.FormatBool(v), k == KindBoolean
	case json.Number:
		text, ok = v.String(), numeric
	case int64:
		text, ok = strconv.FormatInt(v, 10), numeric || k == KindAmount
	case float64:
		text = strconv.FormatFloat(v, 'f', -1, 64)
		ok = numeric || k == KindAmount && len(strings.TrimLeft(text, "-0.")) <= exactDigits
	case interface{ MarshalText() ([]byte, error) }: // a TOML date or time value
		b, err := v.MarshalText()
		text, ok = string(b), err == nil
	}
	switch {
	case ok:
		return text, nil
	case numeric:
		return "", errors.New("must be a number")
	case k == KindBoolean:
		return "", errors.New("must be true or false")
	}
	return "", errors.New("must be a string in quotes")
}

// Opaque returns the type of a JSON object of at most limit bytes, which a record stores without interpreting it.
func Opaque(title string, limit int) *Type[string] {
	t := Text(limit)
	t.Shape = Shape{Kind: KindObject, Title: title}
	t.export = func(text string) any { return json.RawMessage(text) }
	t.load = func(v *string, given any) error {
		object, ok := given.(map[string]any)
		if !ok {
			return errObject
		}
		text, err := json.Marshal(object)
		*v = string(text)
		return err
	}
	t.parse = func(text string) (v string, _ error) {
		object, err := Decode([]byte(text))
		err = cmp.Or(err, t.load(&v, object))
		return v, err
	}
	return t
}
