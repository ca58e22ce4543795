package fsm

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/schema"
)

// growing returns a filled-in value of every type of record and command that may gain fields.
func growing(t *testing.T) map[string]core.Encodable {
	all := map[string]core.Encodable{}
	for _, r := range records() {
		switch r.(type) {
		case *core.Addr, *core.Prefix, *core.Origin: // these types will never gain fields
		default:
			all[reflect.TypeOf(r).Elem().Name()] = filled(t, r)
		}
	}
	for k := core.Kind(1); k <= core.LastKind; k++ {
		all["command "+k.String()] = filled(t, newBody(k))
	}
	return all
}

func blankLike(r core.Encodable) core.Encodable {
	return reflect.New(reflect.TypeOf(r).Elem()).Interface().(core.Encodable)
}

// Every record's encoding must end with its list of numbered fields. Adding a field then leaves the stored bytes
// unchanged, and a program that does not know the field stops with an error that names it.
func TestEveryRecordCanGrow(t *testing.T) {
	for name, r := range growing(t) {
		old := core.Encode(nil, r)
		grow := func(value bool) []byte {
			c := wire.Encoder(slices.Clone(old[:len(old)-1]))
			x := c.Extra()
			wire.Add(&x, 999, &value, (*wire.Codec).Bool)
			x.End()
			return c.Buffer()
		}
		if !bytes.Equal(grow(false), old) {
			t.Errorf("%s: a new field that is zero changes the bytes", name)
		}
		if err := core.Decode(grow(true), blankLike(r)); !errors.Is(err, wire.ErrVersion) || !strings.Contains(err.Error(), "field 999") {
			t.Errorf("%s with a field of a later version: %v", name, err)
		}
	}
}

// grown is a record as a later version of the program might define it, with two more settings.
type grown struct {
	core.Record
	first, second bool
}

func (g *grown) Describe(d *schema.Description) {
	g.Record.Describe(d)
	schema.Add(d, 998, "first", &g.first, schema.Bool, "")
	schema.Add(d, 999, "second", &g.second, schema.Bool, "")
}

// A later version with two new settings must be able to read today's records, and also its own records in which only
// the second new setting is set.
func TestEveryEntityCanGrow(t *testing.T) {
	for _, e := range entities {
		today := filled(t, e.New("").(core.Encodable)).(core.Record)
		for _, written := range []core.Record{today, &grown{Record: today, second: true}} {
			back := &grown{Record: e.New("")}
			if err := core.Decode(core.Encode(nil, core.SettingsOf{Record: written}), core.SettingsOf{Record: back}); err != nil {
				t.Fatalf("%s: %v", e.Name(), err)
			}
			if lost := schema.Of(written).Unlike(schema.Of(back)); len(lost) > 0 || back.first {
				t.Errorf("%s: %d settings are lost", e.Name(), len(lost))
			}
		}
	}
}

// The descriptions of all settings must follow the rules that the code which uses them relies on.
func TestDescriptions(t *testing.T) {
	for _, e := range entities {
		fields := e.Fields()
		for _, f := range fields {
			if fields.Named(f.Name) != f || f.Name == e.Key || f.Help == "" || f.Ref != "" && EntityNamed(f.Ref) == nil {
				t.Errorf("%s, %s: want a name of its own, help, and a reference that exists", e.Name(), f.Name)
			}
		}
		// Encoding must be cheap, because each call causes its account and gateways to be hashed again.
		r, c := e.New("x").(core.Encodable), wire.Encoder(make([]byte, 0, 256))
		if n := testing.AllocsPerRun(10, func() { c.Reset(c.Buffer()[:0]); r.Fields(c) }); n > 1 {
			t.Errorf("%s: %v allocations to encode it: make types once, at package level", e.Name(), n)
		}
	}
}

// The records and commands of every earlier version must still decode, and must encode to the same bytes again. See
// freeze_test.go for how to add a version.
func TestEarlierRecords(t *testing.T) {
	all := growing(t)
	if dir := flag.Lookup("freeze").Value.String(); dir != "" {
		samples := map[string][]byte{}
		for name, r := range all {
			samples[name] = core.Encode(nil, r)
		}
		text, err := json.MarshalIndent(samples, "", " ")
		if err = errors.Join(err, os.WriteFile(dir+"/records.json", text, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	files, _ := filepath.Glob("testdata/versions/*/records.json")
	if len(files) == 0 {
		t.Fatal("no earlier version")
	}
	for _, file := range files {
		var samples map[string][]byte
		text, err := os.ReadFile(file)
		if err = errors.Join(err, json.Unmarshal(text, &samples)); err != nil {
			t.Fatal(err)
		}
		for name, old := range samples {
			if all[name] == nil {
				t.Fatalf("%s: %s is gone", file, name)
			}
			r := blankLike(all[name])
			if err := core.Decode(old, r); err != nil || !bytes.Equal(core.Encode(nil, r), old) {
				t.Errorf("%s: %s is not read as it was written: %v", file, name, err)
			}
		}
	}
}

func BenchmarkEncodeGateway(b *testing.B) {
	g, c := &directory.RoutingGateway{ID: "out", Account: "telco", Prefixes: []string{"44", "86"}, MaxCalls: 300}, wire.Encoder(nil)
	b.ReportAllocs()
	for b.Loop() {
		c.Reset(c.Buffer()[:0])
		g.Fields(c)
	}
}
