package rates

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// A row omits the parts that it shares with the previous row. It must be restored whichever field differs.
func TestPackedRowsRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	rows := make([]RateRow, maxRows)
	for i := 1; i < len(rows); i++ {
		rows[i] = rows[i-1]
		row := reflect.ValueOf(&rows[i]).Elem()
		switch field, n := row.Field(random.IntN(row.NumField())), random.IntN(3); {
		case field.CanInt():
			field.SetInt(int64(n))
		case field.CanUint():
			field.SetUint(uint64(n))
		default:
			field.SetString("12"[:n])
		}
		rows[i].Origins, rows[i].Sections = "", ""
	}
	packed := PackRates(rows)
	var decoded PackedRates
	if err := core.Decode(core.Encode(nil, &packed), &decoded); err != nil || !decoded.Equal(packed) || !slices.Equal(decoded.all(), rows) {
		t.Errorf("the decoded rows differ: %v", err)
	}
}

func TestPackedRowsHaveOneEncoding(t *testing.T) {
	zeroTerms := wire.Encoder(nil)
	new(RateRow).termFields(zeroTerms)
	for changes, parts := range map[rowChanges][]byte{0: nil, changedArea: {0}, changedTerms: zeroTerms.Buffer(), changedTerms << 1: nil} {
		zeroRow := slices.Concat([]byte{1, byte(changes), 0}, make([]byte, priceSize), parts)
		if err := core.Decode(zeroRow, new(PackedRates)); errors.Is(err, wire.ErrMalformed) != (changes != 0) {
			t.Errorf("changes %b: %v", changes, err)
		}
	}
}

func TestFullChunkFitsIntoCommand(t *testing.T) {
	const otherFields = 80 << 10 // mostly origin groups
	for length := 1; length <= core.MaxName; length++ {
		var rows []RateRow
		for i, weight := 0, 0; weight < ChunkWeight; i++ {
			rows = append(rows, RateRow{
				Prefix: fmt.Sprintf("%032d", i/3), Area: fmt.Sprintf("%031d", i), Class: fmt.Sprintf("%0*d", length, i%3),
				Price: maxPrice, ConnectFee: maxConnectFee, First: 60, Next: 60, From: 1 << 31, Until: 1<<31 + 1,
			})
			weight += rows[i].Weight()
		}
		if size := len(core.Encode(nil, new(PackRates(rows)))); size+otherFields > wire.MaxCommand {
			t.Fatalf("rows with classes of %d bytes take %d bytes", length, size)
		}
	}
}

func TestInvalidRowAfterSimilarRow(t *testing.T) {
	for name, spoil := range map[string]func(*RateRow){
		"prefix":         func(r *RateRow) { r.Prefix = "4 2" },
		"area":           func(r *RateRow) { r.Area = "\n" },
		"negative price": func(r *RateRow) { r.Price = -1 },
		"high price":     func(r *RateRow) { r.Price = maxPrice + 1 },
		"connect fee":    func(r *RateRow) { r.ConnectFee = -1 },
		"dates":          func(r *RateRow) { r.From, r.Until = 2, 1 },
		"period":         func(r *RateRow) { r.Period = "never" },
		"class":          func(r *RateRow) { r.Class = "unknown" },
		"kind":           func(r *RateRow) { r.Kind = KindSurcharge },
		"sections":       func(r *RateRow) { r.Sections = "x" },
	} {
		rows := []RateRow{{Prefix: "4"}, {Prefix: "42"}}
		spoil(&rows[1])
		if emptyState().checkChunk(&RateTable{}, &ImportRates{Rows: PackRates(rows)}, new(rateVersion)) == nil {
			t.Errorf("%s: an import accepts the row", name)
		}
		if restore(rows) == nil {
			t.Errorf("%s: a snapshot with the row is accepted", name)
		}
	}
}

func TestOrderOfRestoredChunks(t *testing.T) {
	for prefix, valid := range map[string]bool{"3": false, "4": false, "42": true} {
		if err := restore([]RateRow{{Prefix: "1"}, {Prefix: "4"}}, []RateRow{{Prefix: prefix}}); (err == nil) != valid {
			t.Errorf("prefix %s in the chunk after prefix 4: %v", prefix, err)
		}
	}
}

// A damaged chunk is either rejected, or is the only encoding of its rows.
func TestDamagedChunk(t *testing.T) {
	good := core.Encode(nil, new(PackRates([]RateRow{
		{}, {Prefix: "4", Area: "a", Price: 1}, {Prefix: "4", Area: "a", Class: Interstate}, {Prefix: "49", First: 60},
	})))
	for at := range good {
		if core.Decode(good[:at], new(PackedRates)) == nil {
			t.Errorf("the first %d bytes are accepted", at)
		}
		for value := range 256 {
			damaged := slices.Clone(good)
			damaged[at] = byte(value)
			var p PackedRates
			if core.Decode(damaged, &p) == nil && (!p.Equal(PackRates(p.all())) || !slices.Equal(core.Encode(nil, &p), damaged)) {
				t.Errorf("%x is not the encoding of %+v", damaged, p.all())
			}
		}
	}
	for name, encoded := range map[string][]byte{
		"long prefix": slices.Concat([]byte{1, 0, core.MaxNumber + 1}, make([]byte, priceSize+core.MaxNumber+1)),
		"many rows":   slices.Concat(binary.AppendUvarint(nil, maxRows+1), make([]byte, (maxRows+1)*(2+priceSize))),
	} {
		if err := core.Decode(encoded, new(PackedRates)); !errors.Is(err, wire.ErrTooLong) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func emptyState() *State { return New(core.NewEnv([16]byte{}), nil) }

// restore loads the chunks of one version as from a snapshot, and checks the resulting state.
func restore(chunks ...[]RateRow) error {
	s, key := emptyState(), core.VersionKey{Table: "sell", Version: 1}
	var v rateVersion
	for _, rows := range chunks {
		record := wire.Encoder(nil)
		(&core.ChunkKey{VersionKey: key, Chunk: v.Chunks}).Fields(record)
		(&rateChunk{Rows: PackRates(rows)}).Fields(record)
		if err := s.env.Tables.Load(core.RecordRateChunk, wire.Decoder(record.Buffer()), &s.env.Hasher, nil); err != nil {
			return err
		}
		v.Chunks, v.Rows = v.Chunks+1, v.Rows+uint32(len(rows))
	}
	s.tables.Put(key.Table, RateTable{ID: key.Table})
	s.versions.Put(key, v)
	return errors.Join(s.Verify(), s.Check())
}

// BenchmarkChunk measures the steps that each import and each snapshot repeats for every 1,000 rates.
func BenchmarkChunk(b *testing.B) {
	rows := make([]RateRow, 1000)
	for i := range rows {
		rows[i] = RateRow{Prefix: fmt.Sprint(49_000_000 + i), Area: fmt.Sprint("Area ", i/200), Price: billing.Price(1e8 + i), First: 60, Next: 1}
	}
	packed := PackRates(rows)
	encoded := core.Encode(nil, &packed)
	b.Run("encode", func(b *testing.B) {
		for b.Loop() {
			encoded = core.Encode(encoded[:0], &packed)
		}
	})
	b.Run("decode", func(b *testing.B) {
		for b.Loop() {
			if err := core.Decode(encoded, &packed); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("check", func(b *testing.B) {
		for v := new(rateVersion); b.Loop(); {
			for i := range rows {
				if err := checkRow(func(string) error { return nil }, &packed, i, &rows[i], v); err != nil {
					b.Fatal(err)
				}
			}
		}
	})
}
