package export

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"reflect"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/numtable"
	"tandem/fsm/rates"
)

// The state stores rates and the rows of number tables in packed chunks. An export has one line for each row instead.

// rateLine is a line of rates.jsonl.
type rateLine struct {
	core.VersionKey
	rates.RateRow
}

// numberLine is a line of numbers.jsonl.
type numberLine struct {
	core.VersionKey
	First, Last string
	Prefix      bool
	Network     *core.Prefix
	Value       string
	// Packed is a whole chunk, of a version that has only the hashes of its IPv6 networks.
	Packed []byte
}

// packedForm returns the form of the rates of one prefix.
func packedForm() *form {
	list := formOf(reflect.TypeFor[[]rates.RateRow]())
	f := *list
	f.put = func(e *encoder, v reflect.Value) {
		packed := pointerTo[rates.PackedRates](v)
		rows := make([]rates.RateRow, packed.Len())
		for i := range rows {
			rows[i] = packed.Row(i)
		}
		list.put(e, reflect.ValueOf(&rows).Elem())
	}
	f.get = func(d *decoder, v reflect.Value) error {
		var rows []rates.RateRow
		err := list.get(d, reflect.ValueOf(&rows).Elem())
		for i := range rows {
			err = cmp.Or(err, checkRate(wire.Encoder(nil), &rows[i]))
		}
		if err == nil && len(rows) > rates.MaxPrefixRows {
			err = fmt.Errorf("can have at most %d items", rates.MaxPrefixRows)
		}
		if err == nil && len(rows) > 0 {
			*pointerTo[rates.PackedRates](v) = rates.PackRates(rows)
		}
		return err
	}
	return &f
}

// checkRate returns an error if a row cannot be packed.
func checkRate(scratch *wire.Codec, r *rates.RateRow) error {
	scratch.Reset(scratch.Buffer()[:0])
	r.Fields(scratch)
	return scratch.Err()
}

// packedRates returns the rows of the current record of the rates' kind.
func (k *kind) packedRates() *rates.PackedRates {
	return pointerTo[rates.PackedRates](k.record().FieldByName("Rows"))
}

// row writes a struct as a line.
func (w *writer) row(members []member, v reflect.Value) {
	w.line = append(w.line[:0], '{')
	w.members(members, v)
	w.line = append(w.line, '}')
	w.endLine()
}

// rates writes the rows of the current chunk.
func (w *writer) rates(k *kind) {
	line, packed := rateLine{VersionKey: k.key.(*core.ChunkKey).VersionKey}, k.packedRates()
	v := reflect.ValueOf(&line).Elem()
	for i := range packed.Len() {
		line.RateRow = packed.Row(i)
		w.row(k.fields, v)
	}
}

// numberChunk collects the chunks of one version of a number table.
func (w *writer) numberChunk(k *kind) {
	if key := k.key.(*core.ChunkKey).VersionKey; key != w.numbersOf {
		w.endNumbers(k)
		w.numbersOf = key
	}
	w.numbers = append(w.numbers, bytes.Clone(*k.value.(*numtable.Chunk)))
}

// endNumbers writes the collected version.
func (w *writer) endNumbers(k *kind) {
	var line numberLine
	v, run := reflect.ValueOf(&line).Elem(), w.numbers
	if w.numbers = nil; !run.Listable() {
		for _, chunk := range run {
			line = numberLine{VersionKey: w.numbersOf, Packed: chunk}
			w.row(k.fields, v)
		}
		return
	}
	for r := range run.Rows() {
		line = numberLine{VersionKey: w.numbersOf, First: r.First, Last: r.Last, Prefix: r.Prefix, Network: (*core.Prefix)(r.Network), Value: r.Value}
		w.row(k.fields, v)
	}
}

// rows calls visit for each line of a file, after reading the line into the struct v.
func (r *reader) rows(file string, members []member, v reflect.Value, visit func() error) error {
	read := func(name []byte) error { return r.member(members, name, v) }
	return r.lines(file, func(line []byte) error {
		v.SetZero()
		r.begin(line)
		if err := cmp.Or(r.object(read), r.end()); err != nil {
			return err
		}
		return visit()
	})
}

// storedRates describes the rows that were read for one version of a rate table.
type storedRates struct {
	chunks, rows               uint32
	last                       string
	classes, surcharges, locks bool
}

// readRates packs the lines of rates.jsonl into chunks.
func (r *reader) readRates(k *kind) error {
	var line rateLine
	var version core.VersionKey
	var rows []rates.RateRow
	var stored *storedRates
	weight, scratch := 0, wire.Encoder(nil)
	flush := func() error {
		if len(rows) == 0 {
			return nil
		}
		*k.key.(*core.ChunkKey), *k.packedRates() = core.ChunkKey{VersionKey: version, Chunk: stored.chunks}, rates.PackRates(rows)
		stored.chunks, rows, weight = stored.chunks+1, rows[:0], 0
		return r.keep(k)
	}
	err := r.rows(k.file(), k.fields, reflect.ValueOf(&line).Elem(), func() (err error) {
		switch {
		case stored == nil || line.VersionKey != version:
			if r.rates[line.VersionKey] != nil {
				return errors.New("the rates of one version must be on consecutive lines")
			}
			err = flush()
			version, stored = line.VersionKey, new(storedRates)
			r.rates[version] = stored
		case line.Prefix < stored.last:
			return at("prefix", fmt.Errorf("the lines must be sorted, but %q comes after %q", line.Prefix, stored.last))
		case line.Prefix != stored.last && weight >= rates.ChunkWeight:
			err = flush()
		}
		rows, weight = append(rows, line.RateRow), weight+line.Weight()
		stored.rows, stored.last, stored.classes = stored.rows+1, line.Prefix, stored.classes || line.Class != ""
		stored.surcharges, stored.locks = stored.surcharges || line.Kind == rates.KindSurcharge, stored.locks || line.Kind == rates.KindLocked
		if len(rows) > rates.ChunkWeight+rates.MaxPrefixRows {
			return at("prefix", fmt.Errorf("%q has more than %d rates", line.Prefix, rates.MaxPrefixRows))
		}
		return cmp.Or(err, checkRate(scratch, &line.RateRow))
	})
	if err != nil {
		return err
	}
	return flush()
}

// completeRateVersion sets the fields of the current version that follow from its rows.
func (r *reader) completeRateVersion(k *kind) error {
	key, v := *k.key.(*core.VersionKey), k.record()
	stored := cmp.Or(r.rates[key], new(storedRates))
	delete(r.rates, key)
	if rows := v.FieldByName("Rows").Uint(); rows != uint64(stored.rows) {
		return at("rows", fmt.Errorf("is %d, but rates.jsonl has %d rates of this version", rows, stored.rows))
	}
	v.FieldByName("Chunks").SetUint(uint64(stored.chunks))
	v.FieldByName("Last").SetString(stored.last)
	for name, used := range map[string]bool{"Classes": stored.classes, "Surcharges": stored.surcharges, "Locks": stored.locks} {
		v.FieldByName(name).SetBool(used || v.FieldByName(name).Bool())
	}
	return nil
}

// readNumbers packs the lines of numbers.jsonl into chunks.
func (r *reader) readNumbers(k *kind) error {
	var line numberLine
	var version core.VersionKey
	sorter := numtable.Sorter{ListIPv6: true}
	add := func(chunk numtable.Chunk) (err error) {
		*k.key.(*core.ChunkKey), *k.value.(*numtable.Chunk) = core.ChunkKey{VersionKey: version, Chunk: r.numbers[version].Chunks}, chunk
		if r.numbers[version], err = r.numbers[version].Add(chunk); err != nil {
			return fmt.Errorf("number table %s, version %d: %w", version.Table, version.Version, err)
		}
		return r.keep(k)
	}
	flush := func() error {
		runs := sorter.Runs()
		sorter = numtable.Sorter{ListIPv6: true}
		for chunk := range numtable.Merge(runs) {
			if err := add(chunk); err != nil {
				return err
			}
		}
		return nil
	}
	err := r.rows(k.file(), k.fields, reflect.ValueOf(&line).Elem(), func() error {
		if line.VersionKey != version {
			if _, seen := r.numbers[line.VersionKey]; seen {
				return errors.New("the rows of one version must be on consecutive lines")
			}
			if err := flush(); err != nil {
				return err
			}
			version = line.VersionKey
		}
		if line.Packed != nil {
			return add(line.Packed)
		}
		return sorter.Add(numtable.Row{First: line.First, Last: line.Last, Prefix: line.Prefix, Network: (*numtable.Network)(line.Network), Value: line.Value})
	})
	if err != nil {
		return err
	}
	return flush()
}

// completeNumberTable sets the summaries of a table's versions.
func (r *reader) completeNumberTable(t *lists.NumberTable) {
	for _, v := range []*lists.NumberVersion{&t.Active, &t.Previous, &t.Staged} {
		key := core.VersionKey{Table: t.ID, Version: v.Version}
		v.Summary = r.numbers[key]
		delete(r.numbers, key)
	}
}
