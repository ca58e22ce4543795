package config_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"tandem/node/host/config"
)

// TestKeys checks that every key is documented, and that its documented default is the value used when a file omits the
// key.
func TestKeys(t *testing.T) {
	c, err := config.Parse("t.toml", []byte("[cluster]\nexpect = 1\n[[address]]\nip = \"127.0.0.11\"\n"))
	if err != nil {
		t.Fatal(err)
	}
	// Defaults that depend on the host or on other keys are described in words.
	words := map[string]string{
		"node.name": "the host's name", "address.public": "ip", "address.move": "bind on loopback, else reinvite",
		"address.networks":  "behind NAT, the private range of ip",
		"address.interface": "the interface whose network contains ip", "log.format": "text on a terminal, else json",
	}
	given := map[string]bool{"cluster.expect": true, "address.ip": true}
	for _, k := range config.Keys() {
		if k.Doc == "" || strings.HasSuffix(k.Doc, ".") {
			t.Errorf("%s: %q: want an explanation without a full stop", k.Name, k.Doc)
		}
		table, name, ok := strings.Cut(k.Name, ".")
		if !ok || given[k.Name] {
			continue
		}
		want := valueOf(t, &c, table, name)
		if text, ok := words[k.Name]; ok {
			want = text
		}
		if k.Default != want {
			t.Errorf("%s: the default is %q, its tag says %q", k.Name, want, k.Default)
		}
	}
}

// valueOf formats a key's value as in the default struct tags. A zero value becomes "".
func valueOf(t *testing.T, c *config.Config, table, name string) string {
	t.Helper()
	field := func(v reflect.Value, key string) reflect.Value {
		for _, f := range reflect.VisibleFields(v.Type()) {
			if f.Tag.Get("toml") == key {
				return v.FieldByIndex(f.Index)
			}
		}
		t.Fatalf("no key %q", key)
		return v
	}
	in := field(reflect.ValueOf(c).Elem(), table)
	if in.Kind() == reflect.Slice {
		in = in.Index(0)
	}
	v := field(in, name)
	if v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	if d, ok := v.Interface().(config.Duration); ok {
		return time.Duration(d).String()
	}
	if list, ok := v.Interface().([]string); ok {
		return strings.Join(list, ", ")
	}
	if v.IsZero() {
		return ""
	}
	return fmt.Sprint(v.Interface())
}

// TestExamples checks that each example configuration is valid as it is, and that the examples together cover every
// method of node failover that has no manual page of its own.
func TestExamples(t *testing.T) {
	moves := map[string]bool{"bind": true} // this method is for loopback only and needs no example
	for _, name := range config.Examples() {
		text, err := config.Example(name)
		if err != nil {
			t.Fatal(err)
		}
		c, err := config.Parse(name, text)
		if err != nil {
			t.Error(err)
			continue
		}
		moves[c.Address[0].Move] = true
	}
	if len(moves) != 4 {
		t.Errorf("the examples show %v", moves)
	}
	if _, err := config.Example("none"); err == nil || !strings.Contains(err.Error(), "ethernet") {
		t.Errorf("an example that does not exist: %v", err)
	}
}
