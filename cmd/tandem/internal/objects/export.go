package objects

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
)

const parameterTable = "parameter"

// Tables returns the names of the TOML tables that [Export] can write, in the order in which they are applied.
func Tables() []string {
	names := []string{parameterTable}
	for _, e := range fsm.Entities() {
		names = append(names, tableOf(&e))
	}
	return names
}

func tableOf(e *core.Entity) string { return strings.ReplaceAll(e.Name(), " ", "_") }

// ExportOptions controls an [Export].
type ExportOptions struct {
	Tables     []string              // some of [Tables]
	SecretsDir string                // the directory to which references point; empty: they name environment variables
	Progress   func(done, total int) // called before each table
}

const exportHeader = `# The configuration of a Tandem cluster, for "tandem apply". It has no rates, money or secrets.
# A value such as ${?NAME} refers to a secret. While the reference has no value, the stored secret stays.

`

// Export returns a document with the settings of the cluster's objects. Equal clusters give equal documents.
func Export(ctx context.Context, c *client.Client, o ExportOptions) ([]byte, error) {
	out, all := bytes.NewBufferString(exportHeader), fsm.Entities()
	if slices.Contains(o.Tables, parameterTable) {
		if err := exportParameters(ctx, c, out); err != nil {
			return nil, fmt.Errorf("parameters: %w", err)
		}
	}
	for i, e := range all {
		if !slices.Contains(o.Tables, tableOf(&e)) {
			continue
		}
		o.Progress(i, len(all))
		bulky := slices.ContainsFunc(e.Fields(), func(f *schema.Field) bool { return f.Bulky })
		initial := builtIn(&e)
		write := func(stored settings.Object) error { return o.write(out, &e, stored, initial[stored.ID]) }
		if err := eachObject(ctx, c, &e, bulky, write); err != nil {
			return nil, fmt.Errorf("%s: %w", core.Plural(e.Name()), err)
		}
	}
	return out.Bytes(), nil
}

func exportParameters(ctx context.Context, c *client.Client, out *bytes.Buffer) error {
	list, err := c.Parameters(ctx)
	oldest := fsm.New(fsm.Config{Level: fsm.MinLevel})
	for _, p := range list.Items {
		known, unknown := core.LookupParameter(p.Name)
		pinned := unknown == nil && oldest.DefaultIsProvisional(&known) && !p.Provisional // even its default must be set
		if err != nil || !p.Changed && !pinned {
			continue
		}
		if p.Kind == "zone" {
			p.Value = zoneName(p.Value)
		}
		fmt.Fprintf(out, "[[%s]]\nname = '%s'\n", parameterTable, p.Name)
		err = WriteSetting(out, "value", p.Value)
		out.WriteByte('\n')
	}
	return err
}

// zoneName removes the UTC offsets that the cluster has added to the name of a time zone.
func zoneName(stored string) string {
	name, _, _ := strings.Cut(stored, " ")
	if _, err := time.LoadLocation(name); err != nil && !strings.ContainsAny(name[:1], "+-") {
		return stored // the operator has given the offsets
	}
	return name
}

// eachObject calls visit for the objects of an entity in the order of their IDs. It leaves out what belongs to calling cards,
// which is not configuration. Unless whole is set, the objects are as in a list: without ETags, bulky settings and secrets in URLs.
func eachObject(ctx context.Context, c *client.Client, e *core.Entity, whole bool, visit func(settings.Object) error) error {
	objects := settings.Of(c, e)
	for q := (client.ObjectQuery{Page: cli.Page(0)}); ; {
		page, err := objects.List(ctx, q)
		if err != nil {
			return err
		}
		for part := range slices.Chunk(slices.DeleteFunc(page.Items, belongsToCard), client.MaxBatch) {
			if whole {
				ids := make([]string, len(part))
				for i := range part {
					ids[i] = part[i].ID
				}
				if part, err = objects.GetEach(ctx, ids); err != nil {
					return err
				}
			}
			for _, o := range part {
				if o.JSON == nil { // it has just been deleted
					continue
				}
				if err := visit(o); err != nil {
					return fmt.Errorf("%q: %w", o.ID, err)
				}
			}
		}
		if q.Cursor = page.Next; q.Cursor == "" {
			return nil
		}
	}
}

func belongsToCard(o settings.Object) bool {
	return o.Members["is_card"] == true || o.Members["card"] != nil
}

// write writes the table of one object, with its settings in the order in which forms show them. If a new cluster has the
// object too, initial holds its settings there.
func (o ExportOptions) write(out *bytes.Buffer, e *core.Entity, stored settings.Object, initial schema.Fields) error {
	fmt.Fprintf(out, "[[%s]]\n", tableOf(e))
	if err := WriteSetting(out, e.Key, stored.ID); err != nil {
		return err
	}
	values := replaceSecrets(e, stored.Settings.Export(), func(at place, text string) string {
		if !strings.HasSuffix(text, core.HiddenPath) {
			return text
		}
		return o.referenceTo(e, stored.ID, at)
	})
	for _, f := range stored.Settings {
		value := valueOf(values, f)
		switch {
		case f.Secret && (f.Name != "password" || stored.Members["has_password"] == true):
			value = o.referenceTo(e, stored.ID, place{setting: f.Name})
		case value == nil && initial != nil && initial.Numbered(f.Number).IsSet():
			value = zeroOf(f)
		case value == nil:
			continue
		case f.Format == "time-zone" && f.IsSet():
			value = zoneName(f.String())
		}
		if err := WriteSetting(out, f.Path(), value); err != nil {
			return err
		}
	}
	return out.WriteByte('\n')
}

// zeroOf returns the value that clears a setting, because TOML has no null.
func zeroOf(f *schema.Field) any {
	switch {
	case f.Items > 0:
		return []any{}
	case f.Kind == schema.KindBoolean:
		return false
	case f.Kind == schema.KindInteger:
		return 0
	}
	return ""
}

// referenceTo returns an optional reference with a name such as PHONE_1001_PASSWORD, which no other secret has.
func (o ExportOptions) referenceTo(e *core.Entity, id string, at place) string {
	const plain = "abcdefghijklmnopqrstuvwxyz0123456789-"
	parts := []string{e.Name(), id, at.setting}
	if at.step != "" {
		parts[2] = at.step
	}
	name := strings.Map(func(c rune) rune {
		if c == '-' || !strings.ContainsRune(plain, c) {
			return '_'
		}
		return c
	}, strings.ToLower(strings.Join(parts, "_")))
	if strings.Trim(id, plain) != "" || at.step != "" { // otherwise "a.b", "a-b" and "A_b" would share a secret
		name += fmt.Sprintf("_%08x", crc32.ChecksumIEEE([]byte(id+"/"+at.step)))
	}
	if name = strings.ToUpper(name); o.SecretsDir != "" {
		name = "file:" + path.Join(o.SecretsDir, name)
	}
	return "${?" + name + "}"
}

// longList is the number of items from which a list gets a line for each, so that a diff shows the changed item.
const longList = 8

// WriteSetting writes the key and the value of a setting. The key is a path such as "rules.deny_callee".
func WriteSetting(out io.Writer, key string, value any) error {
	dot := strings.IndexByte(key, '.') + 1
	if _, err := io.WriteString(out, key[:dot]); err != nil {
		return err
	}
	items, _ := value.([]any)
	encoder := toml.NewEncoder(out).SetTablesInline(true).SetArraysMultiline(len(items) >= longList)
	return encoder.Encode(map[string]any{key[dot:]: tomlValue(value)})
}

// tomlValue converts the numbers and the raw JSON in an exported setting.
func tomlValue(value any) any {
	switch v := value.(type) {
	case json.RawMessage:
		object, _ := schema.Decode(v) // the setting was loaded from an object
		return tomlValue(object)
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return n
		}
		f, _ := v.Float64() // it is valid JSON
		return f
	case float64:
		if v == math.Trunc(v) {
			return int64(v)
		}
	case []any:
		items := make([]any, len(v))
		for i := range v {
			items[i] = tomlValue(v[i])
		}
		return items
	case map[string]any:
		members := map[string]any{}
		for name, member := range v {
			members[name] = tomlValue(member)
		}
		return members
	}
	return value
}
