package fsm

import (
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/rating"
)

// records holds one empty record of each type that has its own encoding.
func records() []core.Encodable {
	all := []core.Encodable{
		new(rates.RateRow), new(fraud.BlacklistEntry),
		new(members.Member), new(ledger.Transfer), new(calls.Call), new(calls.CDR), new(calls.Attempt), new(calls.Owner),
		new(calls.MediaStats), new(Result), new(calls.Plan), new(calls.Grant), &calls.Candidate{Egress: new(directory.Egress)}, new(calls.Skip), new(core.Addr), new(core.Prefix),
		new(core.Origin), new(members.ServiceAddress), new(members.Address), new(members.FencingVote), orphan(new(calls.Call), calls.Orphan{}), new(ledger.Day), new(directory.Profile), new(directory.Identity), new(directory.Secret), new(directory.Binding), new(directory.Contact), new(directory.Flow),
		new(ledger.Usage), stored("external"), new(ledger.Purchase), new(ledger.Prepaid), new(rates.PendingRates), stored("rateVersion"), new(access.Audited),
		new(core.Zone), new(core.Removal), new(core.Branch), stored("generation"), stored("parameter"), stored("revision"), new(adminResult), stored("tombstone"), stored("rateChunk"), stored("rateChange"),
		new(invoices.Document), new(invoices.Customer), new(invoices.Mail), new(rating.Run), stored("accrual"), stored("series"),
	}
	for _, e := range entities {
		all = append(all, e.New("").(core.Encodable))
	}
	return all
}

// stored returns an empty record of a type that a domain keeps in a table but does not export.
func stored(name string) core.Encodable {
	var find func(t reflect.Type, depth int) reflect.Type
	find = func(t reflect.Type, depth int) reflect.Type {
		switch kind := t.Kind(); {
		case t.Name() == name:
			return t
		case depth == 0:
		case kind == reflect.Pointer || kind == reflect.Slice:
			return find(t.Elem(), depth-1)
		case kind == reflect.Interface:
			if get, ok := t.MethodByName("Get"); ok {
				return find(get.Type.Out(0), depth-1)
			}
		case kind == reflect.Struct:
			for f := range t.Fields() {
				if found := find(f.Type, depth-1); found != nil {
					return found
				}
			}
		}
		return nil
	}
	return reflect.New(find(reflect.TypeFor[State](), 5)).Interface().(core.Encodable)
}

// orphan returns o with the given call. Only a decoder can set the call from outside its package.
func orphan(c *calls.Call, o calls.Orphan) *calls.Orphan {
	const noCall = 4 // an Orphan without a call begins with the lengths of its empty INVITE, offer and dialogs
	if err := core.Decode(append(core.Encode(nil, c), core.Encode(nil, &o)[noCall:]...), &o); err != nil {
		panic(err)
	}
	return &o
}

// fill sets every exported field in v, recursively, to a different non-zero value. The values are small enough for
// every limit and enumeration.
func fill(t testing.TB, v reflect.Value, n *int) {
	t.Helper()
	fillAll := func(pointers ...any) {
		for _, p := range pointers {
			fill(t, reflect.ValueOf(p).Elem(), n)
		}
	}
	if unpack, packed := v.Type().MethodByName("Unpack"); packed && strings.HasPrefix(v.Type().Name(), "Packed[") {
		r := reflect.New(unpack.Type.Out(0))
		fillAll(r.Interface())
		v.SetBytes(core.Encode(nil, r.Elem().Interface().(core.Encodable)))
		return
	}
	switch p := v.Addr().Interface().(type) {
	case *rates.PackedRates:
		var rows []rates.RateRow
		fillAll(&rows)
		*p = rates.PackRates(rows)
		return
	case *calls.Orphan:
		var c *calls.Call
		*n++
		fillAll(&c, &p.Ended, &p.By, &p.Reason, &p.Status, &p.Q850, &p.Notified)
		*p = *orphan(c, calls.Orphan{Ended: p.Ended, By: p.By, Reason: p.Reason, Status: p.Status, Q850: p.Q850, Notified: p.Notified})
		return
	}
	*n++
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(int64(*n%100 + 1))
	case reflect.Uint8:
		v.SetUint(1) // the only non-zero value that is valid in every enumeration
	case reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(*n%100 + 1))
	case reflect.String:
		v.SetString(fmt.Sprint(1000 + *n))
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(t, v.Index(0), n)
		fill(t, v.Index(1), n)
	case reflect.Array:
		for i := range v.Len() {
			fill(t, v.Index(i), n)
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(t, v.Elem(), n)
	case reflect.Interface: // the record in a Put, of which only the settings are encoded
		v.Set(reflect.ValueOf(filled(t, new(rates.Calendar))))
	case reflect.Struct:
		for _, field := range v.Fields() {
			fill(t, field, n)
		}
	default:
		t.Fatalf("a field of type %v: teach fill what that is", v.Type())
	}
}

func filled[T core.Encodable](t testing.TB, r T) T {
	t.Helper()
	n := 0
	fill(t, reflect.ValueOf(r).Elem(), &n)
	return r
}

// TestEveryFieldIsEncoded fails when a field is added to a type and not to its
// description.
func TestEveryFieldIsEncoded(t *testing.T) {
	for _, r := range records() {
		t.Run(reflect.TypeOf(r).Elem().Name(), func(t *testing.T) {
			filled(t, r)
			switch r := r.(type) { // only the profiles in calls have pinned rules
			case *directory.MappingGateway:
				r.Profile.Carry.Pinned = ""
			case *directory.RoutingGateway:
				r.Profile.Carry.Pinned = ""
			case *directory.Phone:
				r.Profile.Carry.Pinned = ""
			}
			back := reflect.New(reflect.TypeOf(r).Elem()).Interface().(core.Encodable)
			if err := core.Decode(core.Encode(nil, r), back); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(r, back, cmp.Exporter(func(reflect.Type) bool { return true })); diff != "" {
				t.Errorf("lost or changed (-was +is):\n%s", diff)
			}
		})
	}
	for k := core.Kind(1); k <= core.LastKind; k++ {
		t.Run(k.String(), func(t *testing.T) {
			cmd := sample(t, k)
			back, err := DecodeCommand(mustAppend(t, cmd))
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(*cmd, back); diff != "" {
				t.Errorf("lost or changed (-was +is):\n%s", diff)
			}
		})
	}
}

// TestLastValues fails if an enumeration gains a value after the one that its encoding treats as the last. Such a value
// could not be encoded.
func TestLastValues(t *testing.T) {
	for _, next := range []fmt.Stringer{
		core.LastKind + 1, core.LastCode + 1, core.SubjectKinds, core.LastEndReason + 1, core.ByServer + 1, calls.CallAnswered + 1, ledger.House + 1, ledger.LastTransferKind + 1,
	} {
		if next.String() != "unknown" {
			t.Errorf("%T has %s behind what was the last value", next, next)
		}
	}
}

// sample returns a command of a kind with all fields set.
func sample(t testing.TB, k core.Kind) *core.Command {
	t.Helper()
	body := newBody(k)
	if body == nil || body.Kind() != k {
		t.Fatalf("kind %d is not known: %T", k, body)
	}
	return &core.Command{
		Origin: *filled(t, new(core.Origin)), Age: 1500 * time.Millisecond, Deadline: 77, Key: "token/key",
		Body: filled(t, body),
	}
}

func mustAppend(t *testing.T, cmd *core.Command) []byte {
	t.Helper()
	b, err := AppendCommand(nil, cmd)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestGolden compares the encoding of every record with stored bytes, because existing logs and snapshots must stay
// readable.
func TestGolden(t *testing.T) {
	compared := 0
	golden := func(t *testing.T, name string, got []byte) {
		compared++
		golden(t, name, got)
	}
	for k := core.Kind(1); k <= core.LastKind; k++ {
		golden(t, fmt.Sprintf("command-%02d-%s", k, k), mustAppend(t, sample(t, k)))
	}
	commands := [][]byte{mustAppend(t, sample(t, core.KindTick)), mustAppend(t, sample(t, core.KindBeat))}
	golden(t, "entry", wire.AppendEntry(nil, 1_700_000_000_000_000, commands))
	golden(t, "result", AppendResult(nil, filled(t, new(Result))))
	golden(t, "cdr", AppendCDR(nil, filled(t, new(calls.CDR))))
	golden(t, "transfer", AppendTransfer(nil, filled(t, new(ledger.Transfer))))
	for _, r := range records() {
		golden(t, "record-"+reflect.TypeOf(r).Elem().Name(), core.Encode(nil, filled(t, r)))
	}
	files, err := os.ReadDir(filepath.Join("testdata", "encoding"))
	if err != nil || len(files) != compared {
		t.Errorf("%d files, %d are compared (%v): those of what is gone have to go, too", len(files), compared, err)
	}
}

func golden(t *testing.T, name string, got []byte) {
	t.Helper()
	path := filepath.Join("testdata", "encoding", name+".hex")
	if f := flag.Lookup("update"); f != nil && f.Value.String() == "true" { // the same -update flag as for TestStories
		var b strings.Builder
		for line := got; len(line) > 0; line = line[min(32, len(line)):] {
			fmt.Fprintln(&b, hex.EncodeToString(line[:min(32, len(line))]))
		}
		if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Errorf("%v (go test ./fsm -run Golden -update writes it)", err)
		return
	}
	want, err := hex.DecodeString(strings.ReplaceAll(string(text), "\n", ""))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s: the layout changed, which takes a new version (-was +is):\n%s", name, diff)
	}
}

func TestEntry(t *testing.T) {
	first, second := sample(t, core.KindTopUp), sample(t, core.KindStartCall)
	commands := [][]byte{mustAppend(t, first), mustAppend(t, second)}
	SetAge(commands[0], 3*time.Second)
	first.Age = 3 * time.Second

	b := wire.AppendEntry([]byte("before"), 42, commands)[len("before"):]
	entry, err := DecodeEntry(b)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(Entry{At: 42, Commands: []core.Command{*first, *second}}, entry); diff != "" {
		t.Error(diff)
	}
	at, raw, err := wire.SplitEntry(b)
	if diff := cmp.Diff(commands, raw); at != 42 || err != nil || diff != "" {
		t.Errorf("at %d, %v, %s", at, err, diff)
	}
	empty, err := DecodeEntry(wire.AppendEntry(nil, 43, nil))
	if err != nil || empty.At != 43 || len(empty.Commands) != 0 {
		t.Errorf("empty entry: %+v, %v", empty, err)
	}
}

// TestDamage checks the errors that a replica gets for bytes that it cannot decode.
func TestDamage(t *testing.T) {
	good := mustAppend(t, &core.Command{Origin: core.Origin{Node: "a1", Seq: 7}, Body: &ledger.TopUp{Account: "alice", Amount: 5}})
	head := len(good) - len(mustAppendBody(t, &ledger.TopUp{Account: "alice", Amount: 5}))
	change := func(at int, to byte) []byte {
		b := append([]byte(nil), good...)
		b[at] = to
		return b
	}
	entry := wire.AppendEntry(nil, 1, [][]byte{good})
	flipped := append([]byte(nil), entry...)
	flipped[len(flipped)/2] ^= 1

	tests := []struct {
		name string
		b    []byte
		err  error
		text string
	}{
		{"empty", wire.AppendEntry(nil, 1, [][]byte{nil}), wire.ErrTruncated, "command 1 of 1: decode command: 0 bytes: truncated"},
		{"kind", wire.AppendEntry(nil, 1, [][]byte{good, change(head+1, 199)}), ErrKind,
			fmt.Sprintf("command 2 of 2: decode command: unknown kind 199, expected 1 to %d: unknown kind of command", core.LastKind)},
		{"version", wire.AppendEntry(nil, 1, [][]byte{change(head, 9)}), wire.ErrVersion,
			"command 1 of 1: decode command: unknown version 9, expected 1 to 1: unknown version"},
		{"short", wire.AppendEntry(nil, 1, [][]byte{good[:len(good)-3]}), wire.ErrTruncated, "command 1 of 1: decode TopUp: byte "},
		{"long", wire.AppendEntry(nil, 1, [][]byte{append(good[:len(good):len(good)], 0)}), wire.ErrMalformed, "1 bytes left over"},
		{"flipped", flipped, wire.ErrChecksum, "decode entry: frame of"},
		{"cut", entry[:len(entry)-1], wire.ErrTruncated, "decode entry: frame of"},
		{"not an entry", AppendTransfer(nil, new(ledger.Transfer)), wire.ErrMalformed, "frame of kind 4, not 1"},
		{"two", append(entry[:len(entry):len(entry)], entry...), wire.ErrMalformed, "bytes behind the frame"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, err := DecodeEntry(tt.b)
			if !errors.Is(err, tt.err) || !strings.Contains(err.Error(), tt.text) {
				t.Errorf("error %v, want %q of %v", err, tt.text, tt.err)
			}
		})
	}
}

func mustAppendBody(t *testing.T, body core.Body) []byte {
	t.Helper()
	b, err := AppendBody(nil, "", body)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestBounds checks that oversized values from outside never enter the log.
func TestBounds(t *testing.T) {
	long := strings.Repeat("9", 100_000)
	for _, tt := range []struct {
		body core.Body
		text string
	}{
		{&calls.StartCall{Caller: long}, "encode StartCall: byte"},
		{&calls.StartCall{Offer: []byte(long)}, "length 100000 above 16384: too long"},
		{&ledger.TopUp{Memo: long}, "encode TopUp"},
		{&calls.Beat{Silent: make([]core.CallID, 16<<10+1)}, "encode Beat"},
		{&calls.EndCall{Reason: core.LastEndReason + 1}, "encode EndCall"},
		{nil, "cannot encode a command that has no body"},
	} {
		out, err := AppendCommand([]byte("kept"), &core.Command{Body: tt.body})
		if err == nil || !strings.Contains(err.Error(), tt.text) || string(out) != "kept" {
			t.Errorf("%T: error %v, want %q; %d bytes", tt.body, err, tt.text, len(out))
		}
	}
	rows := make([]rates.RateRow, 4096)
	for i := range rows {
		rows[i].Area, rows[i].Prefix = strings.Repeat("ab"[i%2:][:1], core.MaxName), strings.Repeat("4", core.MaxNumber)
	}
	if _, err := AppendCommand(nil, &core.Command{Body: &rates.ImportRates{Rows: rates.PackRates(rows)}}); !errors.Is(err, wire.ErrTooLong) {
		t.Errorf("a chunk of %d long rows: %v", len(rows), err)
	}
}

func BenchmarkAppendStartCall(b *testing.B) {
	cmd := startCall()
	var buf []byte
	b.ReportAllocs()
	for b.Loop() {
		buf, _ = AppendCommand(buf[:0], cmd)
	}
	b.ReportMetric(float64(len(buf)), "bytes")
}

func BenchmarkDecodeStartCall(b *testing.B) {
	buf, err := AppendCommand(nil, startCall())
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := DecodeCommand(buf); err != nil {
			b.Fatal(err)
		}
	}
}

func startCall() *core.Command {
	return &core.Command{
		Origin: core.Origin{Node: "node-1", Incarnation: 3, Seq: 123_456, Low: 123_400}, Age: time.Millisecond,
		Body: &calls.StartCall{
			Call: core.CallID{1, 2, 3}, Source: core.AddrFrom4([4]byte{192, 0, 2, 1}, 5060), SourceVia: "udp",
			Caller: "4930123456", Callee: "442079460000", SIPCallID: "3c26700a1a4e-8f1d@192.0.2.1",
			Invite: make([]byte, 600), Offer: make([]byte, 300),
		},
	}
}
