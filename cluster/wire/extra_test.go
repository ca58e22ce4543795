package wire_test

import (
	"encoding/hex"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tandem/cluster/wire"
)

// grown is a record that has gained fields over three versions of a program.
type grown struct {
	Name  string
	Flag  bool     // added in version 2
	Hosts []string // added in version 3
	Count uint64   // added in version 3
}

func (g *grown) fields(c *wire.Codec, version int) {
	c.String(&g.Name, 10)
	x := c.Extra()
	if version >= 2 {
		wire.Add(&x, 1, &g.Flag, (*wire.Codec).Bool)
	}
	if version >= 3 {
		wire.AddSlice(&x, 2, &g.Hosts, 4, func(c *wire.Codec, s *string) { c.String(s, 10) })
		wire.Add(&x, 4, &g.Count, (*wire.Codec).Uint)
	}
	x.End()
}

func TestExtraGrows(t *testing.T) {
	tests := []struct {
		name   string
		record grown
		bytes  string
		needs  int // the first version that can read the record
	}{
		{"nothing new", grown{Name: "a"}, "016100", 1},
		{"the first", grown{Name: "a", Flag: true}, "0161010100", 2},
		{"only the last", grown{Name: "a", Count: 300}, "016104ac0200", 3},
		{"all", grown{Name: "a", Flag: true, Hosts: []string{"b"}, Count: 7}, "01610101020101620407" + "00", 3},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := wire.Encoder(nil)
			tt.record.fields(c, 3)
			if got := hex.EncodeToString(c.Buffer()); got != tt.bytes {
				t.Errorf("encoded as %s, want %s", got, tt.bytes)
			}
			for version := 1; version <= 3; version++ {
				var back grown
				d := wire.Decoder(c.Buffer())
				back.fields(d, version)
				err := d.Finish()
				if version < tt.needs {
					if !errors.Is(err, wire.ErrVersion) {
						t.Errorf("version %d: %v, want ErrVersion", version, err)
					}
					continue
				}
				if diff := cmp.Diff(tt.record, back); err != nil || diff != "" {
					t.Errorf("version %d: %v\n%s", version, err, diff)
				}
			}
		})
	}
}

func TestExtraRefuses(t *testing.T) {
	for name, b := range map[string]string{
		"there and zero":  "0161010000",
		"an empty list":   "0161020000",
		"not ascending":   "016104070101" + "00",
		"twice":           "016101010101" + "00",
		"without its end": "01610101",
		"never given":     "0161030100",
	} {
		raw, err := hex.DecodeString(b)
		if err != nil {
			t.Fatal(err)
		}
		c := wire.Decoder(raw)
		new(grown).fields(c, 3)
		if c.Finish() == nil {
			t.Errorf("%s: %s was read", name, b)
		}
	}
}
