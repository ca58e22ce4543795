package objects

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
	"tandem/node/host/charset"
)

// reference stands for a secret that is kept in an environment variable or in a file.
type reference struct {
	variable, file string
	optional       bool // without a value, the stored secret stays
}

var referenceSyntax = regexp.MustCompile(`^\$\{(\??)(?:([A-Za-z_]\w*)|file:([^}]+))\}$`)

// maxSecretFile is far more than the longest secret, a private key.
const maxSecretFile = 64 << 10

func referenceIn(text string) (_ reference, ok bool) {
	parts := referenceSyntax.FindStringSubmatch(text)
	if parts == nil {
		return reference{}, false
	}
	return reference{variable: parts[2], file: parts[3], optional: parts[1] != ""}, true
}

func (r reference) errMissing() error {
	if r.file != "" {
		return fmt.Errorf("the file %s is missing or empty", r.file)
	}
	return fmt.Errorf("the environment variable %s is not set or empty", r.variable)
}

// read returns the secret without line breaks at its end, or "" if an optional reference has none.
func (r reference) read(d *Document, env func(string) string) (secret string, err error) {
	if r.file == "" {
		secret = env(r.variable)
	} else {
		content, err := cli.ReadFile(d.path(r.file), strings.NewReader(""), maxSecretFile)
		if err == nil {
			content, err = charset.Text(content)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("read %s: %w", r.file, err)
		}
		secret = string(content)
	}
	if secret = strings.TrimRight(secret, "\r\n"); secret == "" && !r.optional {
		return "", r.errMissing()
	}
	if why := client.UnresolvedSecret(secret); why != "" {
		return "", fmt.Errorf("the content of %s %s", cmp.Or(r.variable, r.file), why)
	}
	return secret, nil
}

// Secret returns the secret to which the value of a flag refers, or the value itself if it is not a reference.
func Secret(text string, env func(string) string) (string, error) {
	r, ok := referenceIn(text)
	if !ok {
		return text, nil
	}
	r.optional = false // an empty value would remove the stored secret
	return r.read(&Document{}, env)
}

// place is a part of an object that can hold a secret.
type place struct {
	setting string
	step    string // the name of a menu's step
	url     bool   // it holds a URL, which an administrator can read back
}

// replaceSecrets calls replace for each text in an object's settings that can hold a secret. It returns the settings with the
// results, and does not change its argument. If a result for a password is empty, the setting is left out.
func replaceSecrets(e *core.Entity, values map[string]any, replace func(at place, text string) string) map[string]any {
	out := maps.Clone(values)
	for _, at := range outlineOf(e).secrets {
		switch v := values[at.setting].(type) {
		case string:
			if out[at.setting] = replace(at, v); out[at.setting] == "" && v != "" {
				delete(out, at.setting)
			}
		case []any:
			steps := slices.Clone(v)
			for i := range steps {
				step, _ := steps[i].(map[string]any)
				if text, has := step["value"].(string); has {
					at.step, step = fmt.Sprint(step["name"]), maps.Clone(step)
					step["value"], steps[i] = replace(at, text), step
				}
			}
			out[at.setting] = steps
		}
	}
	return out
}

// withoutReferences returns the settings that can be checked before their references are resolved.
func withoutReferences(e *core.Entity, values map[string]any) (_ map[string]any, err error) {
	var referring []string
	out := replaceSecrets(e, values, func(at place, text string) string {
		if _, ok := referenceIn(text); ok {
			referring = append(referring, at.setting)
		} else if !at.url && client.UnresolvedSecret(text) != "" {
			err = &schema.Error{Path: at.setting, Err: errors.New("looks like a reference, which must be the whole value: ${VARIABLE} or ${file:PATH}")}
		}
		return text
	})
	maps.DeleteFunc(out, func(name string, _ any) bool { return slices.Contains(referring, name) })
	return out, err
}

// Resolve replaces the document's references with their secrets. The function env returns the value of an environment variable.
// An optional reference without a value stays in place.
func (d *Document) Resolve(env func(string) string) (failed error) {
	for i := range d.Objects {
		o := &d.Objects[i]
		o.Settings = replaceSecrets(o.Entity, o.Settings, func(at place, text string) string {
			r, ok := referenceIn(text)
			if !ok {
				return text
			}
			secret, err := r.read(d, env)
			if err == nil && secret != "" && at.step == "" {
				given := map[string]any{at.setting: secret}
				if _, invalid := namedIn(o.Entity, given).Import(given); invalid != nil { // that error may quote the secret
					err = fmt.Errorf("the content of %s is too long or invalid", cmp.Or(r.variable, r.file))
				}
			}
			if err == nil && secret == "" {
				if r.file != "" {
					r.file = d.path(r.file)
				}
				d.unset = append(d.unset, r.errMissing())
			}
			if o.referring = append(o.referring, at.setting); err != nil {
				failed = cmp.Or(failed, o.failed(fmt.Errorf("%s: %w", at.setting, err)))
			}
			return cmp.Or(secret, text)
		})
	}
	return failed
}

// Unset says for each optional reference without a value where [Document.Resolve] has looked for it.
func Unset(docs []Document) (all []error) {
	for _, d := range docs {
		all = append(all, d.unset...)
	}
	return all
}

// withStoredSecrets makes the optional references without a value keep what is stored in an object, which may not exist yet.
// It returns a note if the object will lack a password.
func (o Object) withStoredSecrets(old settings.Object) (_ Object, note string, err error) {
	if outlineOf(o.Entity).secrets == nil {
		return o, "", nil
	}
	urls := map[place]string{}
	if o.referring != nil && old.JSON != nil {
		replaceSecrets(o.Entity, old.Settings.Export(), func(at place, text string) string {
			urls[at] = text
			return text
		})
	}
	o.Settings = replaceSecrets(o.Entity, o.Settings, func(at place, text string) string {
		r, ok := referenceIn(text)
		switch {
		case !ok:
			return text
		case !r.optional || at.url && urls[at] == "":
			err = fmt.Errorf("%s: %w", at.setting, r.errMissing())
		case old.JSON == nil, at.setting == "password" && old.Members["has_password"] != true:
			note = joined(note, fmt.Sprintf("without its %s, because %v", at.setting, r.errMissing()))
		}
		return urls[at]
	})
	return o, note, err
}

// joined joins two notes, each of which may be empty.
func joined(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}
