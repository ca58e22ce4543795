package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/fonts"
	"tandem/fsm/history"
	"tandem/fsm/lists"
	"tandem/fsm/numtable"
	"tandem/fsm/schema"
	"tandem/fsm/sounds"
	"tandem/fsm/table"
	"tandem/media"
	"tandem/node/data/cdr"
	"tandem/node/data/secrets"
	"tandem/node/host/vault"
)

// Target describes the cluster that imports an export.
type Target struct {
	Passphrase string       // not needed for files that were written by hand
	Vault      *vault.Vault // encrypts the secrets for the new cluster
	// The remaining fields are used only for files that were written by hand.
	HashKey [16]byte
	Now     time.Time
	Zone    func(name string, at time.Time) (core.Zone, error) // returns the UTC offsets of a time zone
}

// Imported is the checked content of an export.
type Imported struct {
	Snapshot Image
	Index    uint64
	At       core.Time
	Counts   Counts

	reader *reader
}

// Counts says how much was imported.
type Counts struct {
	Accounts int `json:"accounts"`
	Rates    int `json:"rates"`
}

// reader converts the files of an export to the records of a snapshot.
type reader struct {
	decoder
	Target
	files *Files
	// lines and whole read the files, until the context of the current pass ends.
	lines func(file string, visit func(line []byte) error) error
	whole func(file string) ([]byte, error)
	line  int // the number of the current line

	kinds   map[table.Kind]*kind
	index   uint64
	head    core.Header
	records map[table.Kind][]storedRecord
	booked  []fsm.Applied // what the import itself has booked

	rates   map[core.VersionKey]*storedRates
	numbers map[core.VersionKey]numtable.Summary
	objects map[core.Subject]bool
	refs    map[core.Subject]error // what to report if an object does not exist

	firstDay  int32 // of a history in JSON Lines
	catalogue *history.Catalogue
	newest    history.Positions // the last rows in the files
}

type storedRecord struct {
	key     any
	payload []byte
	line    int
}

// Read reads and checks a whole export: its checksums, all its lines, the references between objects, the history, and
// the invariants of [fsm.State.Check], which include that each currency sums to zero. It writes nothing.
func Read(ctx context.Context, f *Files, to Target) (in *Imported, err error) {
	r := &reader{
		Target: to, files: f, kinds: newKinds(), records: map[table.Kind][]storedRecord{}, rates: map[core.VersionKey]*storedRates{},
		numbers: map[core.VersionKey]numtable.Summary{}, objects: map[core.Subject]bool{}, refs: map[core.Subject]error{},
	}
	r.beginPass(ctx)
	var state *fsm.State
	if p := contain.Catch(func() { state, err = r.state() }); p != nil { // the state machine trusts its records
		err = fmt.Errorf("the records contradict each other: %w", p)
	}
	if err != nil {
		return nil, err
	}
	in = &Imported{Index: state.Index(), At: state.At(), Counts: Counts{state.Counts().Accounts, state.Counts().RateRows}, reader: r}
	r.objects, r.refs = nil, nil
	view := state.Snapshot()
	defer view.Release()
	_, err = view.WriteTo(&in.Snapshot)
	return in, err
}

// StoreHistory reads the history again, and writes it to the empty store of the new cluster.
func (in *Imported) StoreHistory(ctx context.Context, to *cdr.Store) error {
	r := in.reader
	r.beginPass(ctx)
	if err := r.readHistory(to); err != nil {
		return err
	}
	for i := range r.booked {
		if err := to.Append(&r.booked[i]); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) beginPass(ctx context.Context) {
	r.whole = func(file string) ([]byte, error) { return r.files.whole(ctx, file) }
	r.lines = func(file string, visit func([]byte) error) error {
		return r.files.lines(ctx, file, func(number int, line []byte) error {
			r.line = number
			return visit(line)
		})
	}
}

func (r *reader) state() (*fsm.State, error) {
	if err := cmp.Or(r.checkNames(), r.readHeader()); err != nil {
		return nil, err
	}
	r.hashPIN = fsm.New(fsm.Config{HashKey: r.head.HashKey}).Cards.HashPIN
	read := r.readRecords
	if r.files.ByHand() {
		read = r.addDefaults
	}
	if err := read(); err != nil {
		return nil, err
	}
	if err := r.deriveFromHistory(); err != nil {
		return nil, err
	}
	state, err := r.restore()
	if err != nil {
		return nil, err
	}
	r.catalogue, r.newest = state.History.Catalogue(), state.History.Newest()
	if r.files.ByHand() {
		err = r.applyByHand(state)
	} else if !r.historyInLines() {
		err = r.readHistory(nil)
	}
	if err != nil {
		return nil, err
	}
	return state, state.Check()
}

// checkNames rejects the files that the import would not read.
func (r *reader) checkNames() error {
	known := map[string]bool{linesFile(history.CDRs): true}
	for _, k := range r.kinds {
		known[k.file()] = !r.files.ByHand() || slices.Contains(byHand, k.Kind)
	}
	for _, name := range slices.Sorted(maps.Keys(r.files.listed)) {
		switch allowed, exists := known[name]; {
		case allowed:
		case exists:
			return fmt.Errorf("%s cannot be written by hand: create these objects after the import, for example with tandem apply", name)
		case r.files.ByHand() || !strings.Contains(name, "/"):
			return fmt.Errorf("%s is not a file of an export: see tandem help export-files", name)
		}
	}
	return nil
}

func (r *reader) readHeader() (err error) {
	m := &r.files.Manifest
	if r.files.ByHand() {
		r.index, r.head = 1, core.Header{HashKey: r.HashKey, At: core.Time(r.Now.UnixMicro()), Level: fsm.Level}
		return nil
	}
	if r.lock, err = m.Secrets.lock(r.Passphrase); err != nil {
		return fmt.Errorf("%s: %w", manifestFile, err)
	}
	key, err := r.lock.decrypt(m.HashKey)
	if errors.Is(err, ErrPassphrase) {
		return err
	}
	if err != nil || len(key) != len(r.head.HashKey) {
		return fmt.Errorf("%s: hash_key: %w", manifestFile, ErrDamaged)
	}
	if m.Cluster != nil {
		r.begin(m.Cluster)
		if err := formOf(reflect.TypeOf(r.head)).get(&r.decoder, reflect.ValueOf(&r.head).Elem()); err != nil {
			return fmt.Errorf("%s: %w", manifestFile, at("cluster", err))
		}
	}
	r.index, r.head.HashKey, r.head.At, r.head.Level = max(m.Index, 1), [16]byte(key), core.Time(m.At.UnixMicro()), m.Level
	return nil
}

func (r *reader) readRecords() error {
	if err := r.readRates(r.kinds[core.RecordRateChunk]); err != nil {
		return err
	}
	if err := r.readNumbers(r.kinds[core.RecordNumberChunk]); err != nil {
		return err
	}
	for _, number := range slices.Sorted(maps.Keys(r.kinds)) {
		if k := r.kinds[number]; number != core.RecordRateChunk && number != core.RecordNumberChunk && number != core.RecordFontPart {
			if err := r.lines(k.file(), func(line []byte) error { return r.record(k, line) }); err != nil {
				return err
			}
		}
	}
	for version := range r.rates {
		return fmt.Errorf("rates.jsonl has version %d of rate table %q, but rate_versions.jsonl does not", version.Version, version.Table)
	}
	for version := range r.numbers {
		return fmt.Errorf("numbers.jsonl has version %d of number table %q, but number_tables.jsonl does not", version.Version, version.Table)
	}
	for _, to := range slices.SortedFunc(maps.Keys(r.refs), core.Subject.Compare) {
		if !r.objects[to] {
			return r.refs[to]
		}
	}
	return nil
}

// record reads and keeps one line.
func (r *reader) record(k *kind, line []byte) (err error) {
	if err = k.get(&r.decoder, line); err != nil {
		return err
	}
	switch v := k.value.(type) {
	case *sounds.Sound:
		err = r.completeSound(v)
	case *fonts.Font:
		err = r.addFontParts(v)
	case *lists.NumberTable:
		r.completeNumberTable(v)
	}
	if k.Kind == core.RecordRateVersion {
		err = r.completeRateVersion(k)
	}
	secrets.Convert(k.value, func(owner, secret string) string {
		if secret == unreadable {
			return secret
		}
		return r.Vault.Seal(owner, secret)
	})
	if k.entity != nil {
		r.noteReferences(k)
	}
	return cmp.Or(err, r.keep(k))
}

func (r *reader) noteReferences(k *kind) {
	r.objects[k.value.(core.Record).Subject()] = true
	var setting *schema.Field
	note := func(entity, id string) {
		if to := (core.Subject{Kind: core.SubjectKindNamed(entity), ID: id}); !r.objects[to] && r.refs[to] == nil {
			r.refs[to] = lineError(k.file(), r.line, at(setting.Path(), fmt.Errorf("%s not found", to)))
		}
	}
	for _, setting = range k.settings {
		setting.Refs(note)
	}
}

func (r *reader) completeSound(s *sounds.Sound) error {
	if s.Audio != soundFile(s.ID) {
		return nil // the line has the samples themselves
	}
	file, err := r.whole(s.Audio)
	if err != nil {
		return err
	}
	audio, err := media.ReadWAV(file)
	s.Audio = string(audio)
	return err
}

func (r *reader) addFontParts(f *fonts.Font) error {
	file, err := r.whole(fontFile(f.ID))
	if err == nil && len(file) != int(f.Received) {
		err = fmt.Errorf("%s has %d bytes instead of %d", fontFile(f.ID), len(file), f.Received)
	}
	k := r.kinds[core.RecordFontPart]
	for _, p := range fonts.Parts(f.ID, file, "") {
		*k.key.(*string), *k.value.(*string) = fmt.Sprintf("%s/%d", f.ID, p.Offset), p.Part
		err = cmp.Or(err, r.keep(k))
	}
	return err
}

// keep adds the current record of a kind to the state.
func (r *reader) keep(k *kind) error {
	payload, err := k.payload()
	if err != nil {
		return fmt.Errorf("a value is too long or out of range: %w", err)
	}
	key, _ := k.New()
	reflect.ValueOf(key).Elem().Set(reflect.ValueOf(k.key).Elem())
	r.records[k.Kind] = append(r.records[k.Kind], storedRecord{key, slices.Clone(payload), r.line})
	return nil
}

// restore returns the state that consists of the records.
func (r *reader) restore() (*fsm.State, error) {
	var image Image
	frames, c := wire.NewWriter(&image), wire.Encoder(nil)
	c.Uint(&r.index)
	if r.head.Fields(c); c.Err() != nil {
		return nil, fmt.Errorf("%s: cluster: %w", manifestFile, c.Err())
	}
	err := frames.WriteFrame(table.FrameVersion, uint8(core.RecordHeader), c.Buffer())
	for _, number := range slices.Sorted(maps.Keys(r.records)) {
		k, records := r.kinds[number], r.records[number]
		slices.SortFunc(records, func(a, b storedRecord) int { return cmp.Or(k.Order(a.key, b.key), cmp.Compare(a.line, b.line)) })
		for i := range records {
			if i > 0 && k.Order(records[i-1].key, records[i].key) == 0 {
				return nil, lineError(k.file(), records[i].line, fmt.Errorf("line %d has the same record", records[i-1].line))
			}
			err = cmp.Or(err, frames.WriteFrame(table.FrameVersion, uint8(number), records[i].payload))
			records[i].payload = nil
		}
	}
	r.records = nil
	if err = cmp.Or(err, frames.WriteFrame(table.FrameVersion, uint8(core.RecordEnd), nil), frames.Flush()); err != nil {
		return nil, err
	}
	state, err := fsm.Restore(&image)
	if err != nil {
		why := strings.TrimSuffix(strings.TrimPrefix(err.Error(), "restore: "), ": "+table.ErrSnapshot.Error())
		return nil, errors.New("the records are invalid: " + why)
	}
	return state, nil
}
