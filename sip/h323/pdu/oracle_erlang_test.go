//go:build e2e

package pdu

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"tandem/sip/h323/internal/per"
)

// encoding is one PER encoding, which may have been nested in a payload.
type encoding struct {
	origin string
	kind   string // "uuie", "olc", "h245" or "ras"
	data   []byte
	ours   any // the ASN.1 value according to package per
}

// encodings returns the encodings in a payload.
func encodings(p payload) (all []encoding) {
	switch p.kind {
	case "ras":
		return []encoding{{p.origin, p.kind, p.data, must(rasCodec.Decode(p.data))}}
	case "h245":
		return []encoding{{p.origin, p.kind, p.data, must(controlCodec.Decode(p.data))}}
	}
	m, data, _ := decodeQ931(p.data)
	if data == nil {
		return nil
	}
	info := must(userInformationCodec.Decode(data))
	all = append(all, encoding{p.origin, "uuie", data, info})
	u := &info.H323UUPDU
	for _, data := range m.readBody(&u.H323MessageBody).fastStart {
		all = append(all, encoding{p.origin, "olc", data, must(channelCodec.Decode(data))})
	}
	for _, data := range slices.Concat(orZero(u.H323MessageBody.Setup).ParallelH245Control, u.H245Control) {
		all = append(all, encodings(payload{origin: p.origin, kind: "h245", data: data})...)
	}
	return all
}

// Erlang decodes each captured message and each message that we can send to the same ASN.1 value as package per. The
// flat values are then looked up in Erlang's result.
func TestErlangAgreesOnMessages(t *testing.T) {
	payloads := append(captured(t), samples(t)...)
	var all []encoding
	for _, p := range payloads {
		all = append(all, encodings(p)...)
	}
	texts := map[string]string{}
	for i, line := range compareWithErlang(t, all) {
		texts[all[i].origin] += line
	}
	for _, p := range payloads {
		for _, want := range expected(must(p.decode()), p.sent != nil) {
			if !strings.Contains(texts[p.origin], want) {
				t.Errorf("%s: Erlang does not see %s in %s", p.origin, want, texts[p.origin])
			}
		}
	}
	t.Logf("%d messages with %d encodings", len(payloads), len(all))
}

// Random values reach the declarations that no capture uses, such as the video capabilities.
func TestErlangAgreesOnDeclarations(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	compareWithErlang(t, slices.Concat(
		randomEncodings(dice, "uuie", userInformationCodec, 500),
		randomEncodings(dice, "h245", controlCodec, 4000),
		randomEncodings(dice, "ras", rasCodec, 1000)))
}

// compareWithErlang returns Erlang's value of each encoding as JSON.
func compareWithErlang(t *testing.T, all []encoding) []string {
	var input bytes.Buffer
	for _, e := range all {
		fmt.Fprintf(&input, "%s %x\n", e.kind, e.data)
	}
	file := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(file, input.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	lines := strings.Fields(run(t, erlangModules(t), "escript", must(filepath.Abs("testdata/oracle.escript")), "decode", file))
	if len(lines) != len(all) {
		t.Fatalf("Erlang printed %d values for %d encodings", len(lines), len(all))
	}
	failures := 0
	for i, e := range all {
		var theirs any
		d := json.NewDecoder(strings.NewReader(lines[i]))
		if d.UseNumber(); d.Decode(&theirs) != nil {
			t.Fatalf("Erlang printed %s", lines[i])
		}
		if why := differs(reflect.ValueOf(e.ours), theirs); why != "" {
			if t.Errorf("%s: %s %x: %.500s", e.origin, e.kind, e.data, why); failures == 10 {
				t.FailNow()
			}
			failures++
		}
	}
	return lines
}

// erlangModules returns the directory with the compiled ASN.1 modules. It creates the directory in the user's cache if
// it does not exist for this version of Erlang and of the scripts.
func erlangModules(t *testing.T) string {
	script, fetch := must(filepath.Abs("testdata/oracle.escript")), must(filepath.Abs("testdata/modules.sh"))
	version := run(t, ".", "erl", "-noshell", "-eval", "io:put_chars(erlang:system_info(version)), halt().")
	key := sha256.Sum256(slices.Concat([]byte(version), must(os.ReadFile(script)), must(os.ReadFile(fetch))))
	dir := filepath.Join(must(os.UserCacheDir()), "tandem", fmt.Sprintf("h323-%x", key[:8]))
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	work := must(os.MkdirTemp(filepath.Dir(dir), "work"))
	defer os.RemoveAll(work)
	run(t, work, "bash", fetch)
	run(t, work, "escript", script, "compile")
	if err := os.Rename(work, dir); err != nil && !os.IsExist(err) {
		t.Fatal(err)
	}
	return dir
}

// run runs a program in dir and returns its output.
func run(t *testing.T, dir, program string, args ...string) string {
	var complaints strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = dir, &complaints
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%.2000s%s", cmd, err, out, &complaints)
	}
	return string(out)
}

// differs returns the first difference between a value of package per and a JSON value of Erlang, or "".
func differs(ours reflect.Value, theirs any) string {
	var want any
	switch v := reflect.Indirect(ours).Interface().(type) {
	case per.Rest, per.Raw:
		return ""
	case per.Null:
		want = "NULL"
	case per.OID, bool, uint8, uint16, uint32, int64:
		want = v
	case per.Bits:
		want = v.Bytes
	case per.BMP:
		want = utf16.Encode([]rune(v))
	case per.Digits, string:
		want = fmt.Append(nil, v)
	default:
		if ours = reflect.Indirect(ours); ours.Kind() == reflect.Struct {
			return structDiffers(ours, theirs)
		}
		list, ok := theirs.([]any)
		if !ok || len(list) != ours.Len() {
			return fmt.Sprintf(": %d elements, but Erlang has %v", ours.Len(), theirs)
		}
		for i := range list {
			if why := differs(ours.Index(i), list[i]); why != "" {
				return fmt.Sprintf("[%d]%s", i, why)
			}
		}
		return ""
	}
	if fmt.Sprint(want) != fmt.Sprint(theirs) {
		return fmt.Sprintf(": %v, but Erlang has %v", want, theirs)
	}
	return ""
}

func structDiffers(ours reflect.Value, theirs any) string {
	object, ok := theirs.(map[string]any)
	if !ok {
		return fmt.Sprintf(": a %v, but Erlang has %v", ours.Type(), theirs)
	}
	members := map[string]any{}
	for name, v := range object {
		members[strings.ToLower(strings.ReplaceAll(name, "-", ""))] = v
	}
	for field, v := range ours.Fields() {
		member, present := members[strings.ToLower(field.Name)]
		switch nilable := v.Kind() == reflect.Pointer || v.Kind() == reflect.Slice; {
		case !field.IsExported(), field.Name == "Choice", field.Name == "Unread", field.Name == "ToBeSigned":
		case !present && !v.IsZero():
			return fmt.Sprintf(".%s is missing in Erlang's %v", field.Name, theirs)
		case present && nilable && v.IsNil() && fmt.Sprint(member) != "[]":
			return fmt.Sprintf(".%s is missing, but Erlang has %v", field.Name, member)
		case present && !(nilable && v.IsNil()):
			if why := differs(v, member); why != "" {
				return "." + field.Name + why
			}
		}
	}
	return ""
}

// randomEncodings encodes random values. It checks that package per decodes them to the same encoding.
func randomEncodings[T any](dice *rand.Rand, kind string, codec per.Codec[T], count int) (all []encoding) {
	for len(all) < count {
		v := new(T)
		fill(dice, reflect.ValueOf(v).Elem(), nil)
		data, err := codec.Encode(v)
		if err != nil {
			continue // the value has an undeclared alternative
		}
		decoded := must(codec.Decode(data))
		if !bytes.Equal(must(codec.Encode(decoded)), data) {
			panic(fmt.Sprintf("%s %x changes when it is decoded", kind, data))
		}
		all = append(all, encoding{"a random value", kind, data, decoded})
	}
	return all
}

// fill sets v to a random value within the ranges from its tag.
func fill(dice *rand.Rand, v reflect.Value, ranges []string) {
	var low, high uint64
	if len(ranges) > 0 {
		_, _ = fmt.Sscanf(ranges[0], "%d..%d", &low, &high) // the word "optional" gives no range
		ranges = ranges[1:]
	}
	size := int(low) + dice.IntN(3)
	if high != 0 {
		size = min(size, int(high))
	}
	switch {
	case v.Type() == reflect.TypeFor[per.Raw]():
	case v.Type() == reflect.TypeFor[per.OID]():
		v.SetString(fmt.Sprint("1.2.", dice.Uint32()))
	case v.Type() == reflect.TypeFor[per.Bits]():
		v.Set(reflect.ValueOf(per.Bits{Bytes: []byte{0x5a}, Length: 8}))
	case v.Type() == reflect.TypeFor[[]byte]():
		v.SetBytes(bytes.Repeat([]byte("7"), max(size, 1)))
	case v.Kind() == reflect.String:
		v.SetString(strings.Repeat("7", size))
	case v.Kind() == reflect.Bool:
		v.SetBool(dice.IntN(2) == 0)
	case v.Kind() == reflect.Int64:
		v.SetInt(int64(int32(dice.Uint32())) >> dice.IntN(32))
	case v.CanUint():
		if high == 0 {
			high = 1<<v.Type().Bits() - 1
		}
		v.SetUint(low + dice.Uint64N(high-low+1)>>(dice.IntN(3)*8))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), size, size))
		for i := range size {
			fill(dice, v.Index(i), ranges)
		}
	case v.Kind() == reflect.Struct:
		fillStruct(dice, v)
	default:
		for i := range v.Len() {
			fill(dice, v.Index(i), []string{fmt.Sprintf("%d..%d", low, high)})
		}
	}
}

func fillStruct(dice *rand.Rand, v reflect.Value) {
	choice := v.NumField() > 0 && v.Type().Field(0).Name == "Choice"
	picked := dice.IntN(max(v.NumField(), 1))
	for i := range v.NumField() {
		field, target := v.Type().Field(i), v.Field(i)
		tag := field.Tag.Get("per")
		optional := target.Kind() == reflect.Pointer || strings.Contains(tag, "optional")
		switch {
		case choice && i == 0:
			if nulls := v.Type().Field(1).Type; nulls.Kind() == reflect.Array {
				target.SetInt(int64(dice.IntN(nulls.Len())))
			}
		case !field.IsExported(), choice && i != picked, !choice && optional && dice.IntN(3) == 0:
		case field.Name == "ToBeSigned": // Erlang decodes the token inside
			target.SetBytes(must(tokenCodec.Encode(&clearToken{TokenOID: "1.2"})))
		case target.Kind() == reflect.Pointer:
			target.Set(reflect.New(field.Type.Elem()))
			fill(dice, target.Elem(), strings.Split(tag, ","))
		default:
			fill(dice, target, strings.Split(tag, ","))
		}
	}
}
