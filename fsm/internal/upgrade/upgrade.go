// Package upgrade converts the records of earlier releases, so that their snapshots and backups open in every later
// release. A converter changes only the shape of a record. It contains no billing rule, and is never deleted.
//
// A record that changes its shape gets a new kind. The old kind keeps its table for as long as a state of a supported
// feature level can hold such records, because replicas of two releases must hash the same records. When that table is
// deleted, add a converter to [Converters].
package upgrade

import (
	"fmt"

	"tandem/cluster/wire"
	"tandem/fsm/table"
)

// Converter turns a record of a retired kind into a record of a later kind, which may have been retired as well.
type Converter struct {
	From, To table.Kind
	// Convert decodes the key and the value of an old record from in, and encodes the new key and value to out.
	Convert func(in, out *wire.Codec)
}

// Converters returns the converters of all retired kinds, oldest first. No kind has been retired since level 1.
func Converters() []Converter { return nil }

// Record is the encoded key and value of a record.
type Record struct {
	Kind table.Kind
	Data []byte
}

// Convert passes a record through all converters that apply to it, in their order. If the record's kind is not retired,
// it returns the record itself. Otherwise the result shares no memory with r.
func Convert(converters []Converter, r Record) (Record, error) {
	for _, c := range converters {
		if c.From != r.Kind {
			continue
		}
		in, out := wire.Decoder(r.Data), wire.Encoder(nil)
		c.Convert(in, out)
		for _, err := range []error{in.Finish(), out.Err()} {
			if err != nil {
				return r, fmt.Errorf("convert to kind %d: %w", c.To, err)
			}
		}
		r = Record{c.To, out.Buffer()}
	}
	return r, nil
}
