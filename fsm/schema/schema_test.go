package schema_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

type rule struct{ From, To string }

type trunk struct {
	Account  string
	Calls    uint32
	Ring     time.Duration
	Rules    []rule
	Password string
	Layout   string
	Mode     uint8
	Fax      bool
}

var (
	text    = schema.Text(8)
	account = schema.Ref("account")
	calls   = schema.Count("calls")
	mode    = schema.Enum[uint8]("auto", "on")
	layout  = schema.Opaque("Layout", 64)
	secret  = schema.Secret(func(c *wire.Codec, v *string) { c.String(v, 8) }, func(v *string) bool { return *v != "" })
	rules   = schema.List(schema.Object("Rule", ":", 2, func(r *rule, d *schema.Description) {
		schema.Add(d, 1, "from", &r.From, text, "").Required()
		schema.Add(d, 2, "to", &r.To, text, "")
	}), 2)
)

func (t *trunk) Describe(d *schema.Description) {
	schema.Add(d, 1, "account", &t.Account, account, "").Required()
	schema.Add(d, 2, "calls", &t.Calls, calls, "").Within(2, 9)
	schema.Add(d, 3, "ring", &t.Ring, schema.Duration, "")
	schema.Add(d, 4, "rules", &t.Rules, rules, "")
	schema.Add(d, 5, "password", &t.Password, secret, "")
	schema.Add(d, 6, "layout", &t.Layout, layout, "")
	d.Part(schema.Part{Name: "media", Base: 200})
	schema.Add(d, 1, "mode", &t.Mode, mode, "")
	schema.Add(d, 2, "fax", &t.Fax, schema.Bool, "")
}

// patches are applied to a trunk with a password, a layout and fax.
var patches = []struct{ patch, want string }{
	{`{"ring":1.5,"layout":null,"media":{"mode":"on"}}`, `{"account":"a","media":{"fax":true,"mode":"on"},"ring":1.5}`},
	{`{"media":null,"layout":{"y":{"z":2}},"password":"x"}`, `{"account":"a","layout":{"y":{"z":2}}}`},
	{`{"account":null}`, "account: is required"},
	{`{"calls":1,"ring":-1}`, "calls: 1 is out of range: use 2 to 9 calls\nring: -1s is out of range: use 0 to 3162240000 seconds"},
	{`{"calls":"3"}`, "calls: must be a number"},
	{`{"calls":4294967299}`, `calls: "4294967299" must be a whole number from 0 to 4294967295 calls`},
	{`{"fax":true,"media":{"calls":3}}`, "fax: unknown key\nmedia.calls: unknown key"},
	{`{"rules":[{"from":"0"},{"to":"1"}]}`, "rules[1].from: is required"},
	{`{"rules":[{},{},{}]}`, "rules: too many items: 3, but the limit is 2"},
	{`{"rules":[null]}`, "rules[0]: must be an object"},
	{`{"password":1}`, "password: must be a string of at most 128 bytes"},
}

func patched(patch string) (*trunk, error) {
	r := &trunk{Account: "a", Password: "sealed", Layout: `{"x":1}`, Fax: true}
	given, err := schema.Decode([]byte(patch))
	if err == nil {
		_, err = schema.Of(r).Import(given)
	}
	return r, err
}

func TestImport(t *testing.T) {
	for _, tt := range patches {
		r, err := patched(tt.patch)
		got, _ := json.Marshal(schema.Of(r).Export())
		if err != nil {
			got = []byte(err.Error())
		}
		if string(got) != tt.want || r.Password != "sealed" {
			t.Errorf("%s\ngot  %s\nwant %s", tt.patch, got, tt.want)
		}
	}
}

// A record has only one valid encoding: its settings are in ascending order, and zero values are omitted.
func TestCanonical(t *testing.T) {
	for encoded, want := range map[string]error{
		"\x01\x01a\x02\x06\xca\x01\x01\x00": nil,
		"\x02\x06\x01\x01a\x00":             wire.ErrVersion,   // out of order
		"\x02\x00\x00":                      wire.ErrMalformed, // a zero value must be omitted
		"\xc9\x01\x02\x00":                  wire.ErrMalformed, // no such mode
		"\x07\x01\x00":                      wire.ErrVersion,
	} {
		c := wire.Decoder([]byte(encoded))
		if schema.Wire(c, new(trunk)); !errors.Is(c.Finish(), want) {
			t.Errorf("%x: %v, want %v", encoded, c.Err(), want)
		}
	}
}

// Every record that passes validation must be encodable, because an encoding failure would stop every replica.
func FuzzImport(f *testing.F) {
	for _, tt := range patches {
		f.Add(tt.patch)
	}
	f.Fuzz(func(t *testing.T, patch string) {
		r, err := patched(patch)
		if err != nil {
			return
		}
		back, out := new(trunk), wire.Encoder(nil)
		schema.Wire(out, r)
		in := wire.Decoder(out.Buffer())
		if schema.Wire(in, back); out.Err() != nil || in.Finish() != nil || !reflect.DeepEqual(r, back) {
			t.Errorf("%+v became %+v: %v, %v", r, back, out.Err(), in.Err())
		}
	})
}
