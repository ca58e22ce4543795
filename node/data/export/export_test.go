package export

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/table"
	"tandem/node/data/cdr"
	"tandem/node/data/secrets"
	"tandem/node/host/vault"
)

var (
	update = flag.Bool("update", false, "rewrite the manual's list of files, and add new fields to the record of the format")
	record = flag.String("record", "", "record an export as testdata/`RELEASE`.zip")
	seeds  = flag.Uint64("seeds", 2, "the number of random states")
)

const passphrase = "seven lazy herons fish"

// site is a state with its history.
type site struct {
	t     *testing.T
	state *fsm.State
	store *cdr.Store
	vault *vault.Vault
	at    core.Time
}

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func newSite(t *testing.T, key string) *site {
	s := &site{t: t, store: must(cdr.Open(t.TempDir(), nil))(t), vault: must(secrets.NewVault([][]byte{[]byte(key)}))(t)}
	ctx, stop := context.WithCancel(context.Background())
	stopped := make(chan error)
	go func() { stopped <- s.store.Run(ctx) }()
	t.Cleanup(func() {
		if stop(); <-stopped != nil {
			t.Error("the store has failed")
		}
	})
	return s
}

func (s *site) apply(body core.Body) fsm.Result {
	s.at = s.at.Add(100 * time.Millisecond)
	done := s.state.Apply(s.state.Index()+1, fsm.Entry{At: s.at, Commands: []core.Command{{Body: body}}})
	s.store.Follow(s.state.History.Catalogue(), s.state.History.Newest())
	if err := s.store.Append(&done); err != nil {
		s.t.Fatal(err)
	}
	return done.Results[0]
}

func (s *site) must(body core.Body) fsm.Result {
	s.t.Helper()
	r := s.apply(body)
	if r.Code != core.OK {
		s.t.Fatalf("%s: %s: %s", body.Kind(), r.Code, r.Detail)
	}
	return r
}

// canaries are the secrets of [randomSite], which no file may show.
var canaries = []string{"canary-digest-of-a-phone", "canary-carrier-password", "canary-argon-hash", "canary-in-a-url"}

// Workload generates random operations. Only an external test package may import the generator.
type Workload interface {
	Setup() []core.Body
	Next(*fsm.State) []core.Body
}

// randomSite returns a site after random operations. It has sealed and unsealed history, secrets, and a call in progress.
func randomSite(t *testing.T, g Workload, start time.Time) *site {
	s := newSite(t, "old key")
	s.state, s.at = fsm.New(fsm.Config{HashKey: [16]byte{1}}), core.Time(start.UnixMicro())
	s.must(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	s.must(&members.NodeUp{Node: "n2", Incarnation: 1, Level: fsm.Level, Addresses: []members.ServiceAddress{{IP: "10.0.1.2"}}})
	for _, body := range g.Setup() {
		s.must(body)
	}
	for i := range 800 {
		for _, body := range g.Next(s.state) {
			s.apply(body)
		}
		for stream := history.CDRs; i == 500 && stream < history.Streams; stream++ {
			if err := s.store.SyncAll(t.Context()); err != nil {
				t.Fatal(err)
			}
			if s.state.History.Newest()[stream] > s.store.Catalogue().Sealed(stream) {
				s.must(&history.PutSegment{Segment: *must(s.store.Draft(t.Context(), stream, s.state.History.Newest()[stream]))(t)})
			}
		}
	}
	digest := directory.Secret{Algorithm: "MD5", Realm: "tandem", HA1: []byte(s.vault.Seal("phone 4499001", canaries[0]))}
	carrier := &directory.RoutingGateway{ID: "secret", Account: "secret-carrier", Addrs: []core.Addr{core.AddrFrom4([4]byte{192, 0, 2, 77}, 5060)}, Prefixes: []string{"999"}}
	carrier.Login.User, carrier.Login.Password = "us", s.vault.Seal("secret", canaries[1])
	for _, r := range []core.Record{
		&ledger.Account{ID: "secret", Type: ledger.Customer, Currency: "USD", Name: `Müller & "Söhne" <=1+1>`},
		&ledger.Account{ID: "secret-carrier", Type: ledger.Carrier, Currency: "USD"},
		&directory.Phone{Number: "4499001", Account: "secret", Secrets: []directory.Secret{digest}}, carrier,
		&ledger.Account{ID: "abroad", Type: ledger.Customer, Currency: "USD", TimeZone: "Europe/Berlin +01:00 1774746000=+02:00"},
		&access.User{ID: "secret", Role: "viewer", Password: canaries[2]},
		&alarms.Channel{ID: "secret", URL: "https://hooks.example.com/" + canaries[3]},
	} {
		s.must(&fsm.Change{Do: must(fsm.AppendBody(nil, "", &fsm.Put{Record: r}))(t)})
	}
	return s
}

func (s *site) export() (name string, m Manifest) {
	s.t.Helper()
	var file bytes.Buffer
	m = must(Write(s.t.Context(), &file, Source{
		Moment: Freeze(s.state), Vault: s.vault, Passphrase: passphrase, CDRs: s.store,
		ReadSegment: func(ctx context.Context, g *history.Segment) ([]byte, error) {
			f := must(s.store.OpenSegment(ctx, g))(s.t)
			defer f.Close()
			return io.ReadAll(f)
		},
	}))(s.t)
	name = filepath.Join(s.t.TempDir(), "export.zip")
	return name, must(m, os.WriteFile(name, file.Bytes(), 0o600))(s.t)
}

var today = time.Date(2027, 2, 1, 12, 0, 0, 0, time.UTC)

// imported returns a site with another key that has imported the files.
func imported(t *testing.T, name, passphrase string) (*site, error) {
	files, err := Open(name)
	if err != nil {
		return nil, err
	}
	defer files.Close()
	s := newSite(t, "new key")
	in, err := Read(t.Context(), files, Target{
		Passphrase: passphrase, Vault: s.vault, Now: today, HashKey: [16]byte{9},
		Zone: func(name string, _ time.Time) (core.Zone, error) { return core.ParseZone(name + " +01:00") },
	})
	if err != nil {
		return nil, err
	}
	s.state, s.at = must(fsm.Restore(&in.Snapshot))(t), in.At
	err = errors.Join(in.StoreHistory(t.Context(), s.store), s.store.SyncAll(t.Context()))
	s.store.Follow(s.state.History.Catalogue(), s.state.History.Newest())
	return s, err
}

// records returns the exported records of a site as text, with their secrets decrypted and without the omitted fields.
// It does not use the forms under test.
func (s *site) records() map[string]string {
	var image Image
	view, kinds, all := s.state.Snapshot(), newKinds(), map[string]string{}
	defer view.Release()
	must(view.WriteTo(&image))(s.t)
	for frames := wire.NewReader(&image, table.FrameVersion); ; {
		f := must(frames.Next())(s.t)
		k := kinds[table.Kind(f.Kind)]
		if table.Kind(f.Kind) == core.RecordEnd {
			return all
		} else if k == nil {
			continue
		}
		must(0, k.load(f.Payload))(s.t)
		if k.Kind == core.RecordRateChunk { // the import packs other chunks
			for i := range k.packedRates().Len() {
				all[fmt.Sprint("rates ", k.key.(*core.ChunkKey).VersionKey)] += fmt.Sprintln(k.packedRates().Row(i))
			}
			continue
		}
		secrets.Convert(k.value, func(owner, sealed string) string {
			secret, _ := s.vault.Open(owner, sealed)
			return "opened " + secret
		})
		if k.Kind != core.RecordNumberTable {
			clearOmitted(k.record())
		}
		all[fmt.Sprint(k.name, " ", reflect.ValueOf(k.key).Elem())] = fmt.Sprintf("%q", must(k.payload())(s.t))
	}
}

func clearOmitted(v reflect.Value) {
	for i := 0; v.Kind() == reflect.Struct && i < v.NumField(); i++ {
		if f := v.Type().Field(i); omitted[fieldName(v.Type(), f)] != "" || omitted[f.Name] != "" {
			v.Field(i).SetZero()
		} else if f.IsExported() {
			clearOmitted(v.Field(i))
		}
	}
}

// rows returns the whole history of a site.
func (s *site) rows() (all []string) {
	ctx, newest := s.t.Context(), s.state.History.Newest()
	add := func(row core.Encodable) error {
		all = append(all, fmt.Sprintf("%q", core.Encode(nil, row)))
		return nil
	}
	must(0, errors.Join(
		s.store.EachCDR(ctx, cdr.Span{First: s.store.Horizon().CDR, Last: newest[history.CDRs]}, cdr.Party{}, func(r *cdrs.CDR) error { return add(r) }),
		s.store.EachTransfer(ctx, cdr.Span{First: s.store.Horizon().Transfer, Last: newest[history.Transfers]}, "", func(r *ledger.Transfer) error { return add(r) }),
		s.store.Changes(ctx, newest[history.Audit], func(r *access.Audited) bool { return add(r) == nil }),
	))(s.t)
	return all
}

func unzipped(t *testing.T, name string) string {
	z, dir := must(zip.OpenReader(name))(t), t.TempDir()
	defer z.Close()
	return must(dir, os.CopyFS(dir, z))(t)
}

// CheckRandomStates exports and imports random states, and compares their records and their history.
func CheckRandomStates(t *testing.T, start time.Time, generate func(seed uint64) Workload) {
	live := 0
	for seed := range *seeds {
		source := randomSite(t, generate(seed), start)
		name, m := source.export()
		got := must(imported(t, name, passphrase))(t)
		if diff := cmp.Diff(source.records(), got.records()); diff != "" {
			t.Errorf("seed %d (-source +imported):\n%s", seed, diff)
		}
		if want := source.rows(); !cmp.Equal(want, got.rows()) || got.store.MissingRows() > 0 {
			t.Errorf("seed %d: the history of %d rows differs", seed, len(want))
		}
		if live += m.Calls; m.Calls != source.state.Counts().Calls {
			t.Errorf("seed %d: the manifest counts %d calls in progress", seed, m.Calls)
		}
		got.state.Ledger.EachAccount(func(a *ledger.Account) {
			if was := source.state.Ledger.FindAccount(a.ID).Balance; a.Balance.Reserved != 0 || a.Balance.Funds != was.Funds {
				t.Errorf("seed %d: account %s had %+v, and has %+v", seed, a.ID, was, a.Balance)
			}
		})
		if got.state.Cards.HashPIN("123456") != source.state.Cards.HashPIN("123456") {
			t.Error("the PINs have other hashes")
		}
		checkHidden(t, name, m, append(canaries, exactMember)...)
		if seed == 0 && *record != "" {
			must(0, os.WriteFile("testdata/"+*record+".zip", must(os.ReadFile(name))(t), 0o644))(t)
		}
	}
	if live == 0 {
		t.Error("no seed had a call in progress")
	}
}

// The exports of all releases can be imported. Never change their files.
func TestExportsOfReleases(t *testing.T) {
	names := must(filepath.Glob("testdata/*.zip"))(t)
	if len(names) == 0 {
		t.Fatal("no export is recorded")
	}
	for _, name := range names {
		s := must(imported(t, name, passphrase))(t)
		phone := s.state.Record(core.Subject{Kind: core.SubjectPhone, ID: "4499001"}).(*directory.Phone)
		if digest, err := s.vault.Open("phone 4499001", string(phone.Secrets[0].HA1)); digest != canaries[0] || len(s.rows()) < 100 {
			t.Errorf("%s: the phone's digest is %q (%v), and the history has %d rows", name, digest, err, len(s.rows()))
		}
	}
}

func TestDamagedExportsAreRejected(t *testing.T) {
	const usual = `"iterations": 600000`
	original := unzipped(t, must(filepath.Glob("testdata/*.zip"))(t)[0])
	if _, err := imported(t, original, "another passphrase"); !errors.Is(err, ErrPassphrase) {
		t.Errorf("with a wrong passphrase: %v", err)
	}
	for _, c := range []struct {
		file, old, new string
		resummed       bool // the manifest gets the new checksum
		want           string
	}{
		{"accounts.jsonl", `"funds":"`, `"funds":"1`, false, "accounts.jsonl: the export is damaged"},
		{"house_accounts.jsonl", `"funds":"-`, `"funds":"-1`, true, "broken invariant"},
		{"phones.jsonl", `"account":"secret"`, `"account":"nobody"`, true, `account: account "nobody" not found`},
		{"rates.jsonl", "", "", false, "rates.jsonl: the export is damaged"},
		{"history/transfers/unsealed.parquet", "", "", false, "unsealed.parquet: the export is damaged"},
		{"manifest.json", `"format": 1`, `"format": 2`, false, "need a newer release"},
		{"manifest.json", `"files"`, `"lines"`, false, "files: the list is missing"},
		{"manifest.json", usual, usual + "000", false, "at most 20000000 iterations"},
	} {
		dir := t.TempDir()
		must(0, os.CopyFS(dir, os.DirFS(original)))(t)
		path := filepath.Join(dir, c.file)
		before := must(os.ReadFile(path))(t)
		after := bytes.Replace(before, []byte(c.old), []byte(c.new), 1)
		if must(0, os.WriteFile(path, after, 0o600))(t); c.old == "" {
			must(0, os.Remove(path))(t)
		}
		if manifest := filepath.Join(dir, manifestFile); c.resummed {
			must(0, os.WriteFile(manifest, bytes.Replace(must(os.ReadFile(manifest))(t), checksum(before), checksum(after), 1), 0o600))(t)
		}
		if _, err := imported(t, dir, passphrase); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %s: got %v, want %s", c.file, c.new, err, c.want)
		}
	}
}

func checksum(content []byte) []byte { return fmt.Appendf(nil, "%x", sha256.Sum256(content)) }
