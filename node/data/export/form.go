package export

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"tandem/billing"
	"tandem/billing/talk"
	"tandem/chaos/contain"
	"tandem/fsm/core"
	"tandem/fsm/menu"
	"tandem/fsm/rates"
)

// form converts between the values of one Go type and JSON. The values must be addressable.
type form struct {
	name    string // what the manual calls the form
	put     func(*encoder, reflect.Value)
	get     func(*decoder, reflect.Value) error
	members []member // of an object
	item    *form    // of a list
	values  []string // of an enumeration
}

// encoder collects one line.
type encoder struct {
	line []byte
	lock lock
}

func (e *encoder) text(s string) { e.line, _ = jsontext.AppendQuote(e.line, s) } // s is valid UTF-8

// decoder reads one line.
type decoder struct {
	jsontext.Decoder
	input   bytes.Buffer
	lock    lock
	hashPIN func(string) core.Hash
}

func (d *decoder) begin(line []byte) {
	d.input = *bytes.NewBuffer(line)
	d.Reset(&d.input)
}

// token reads a token that must be of one kind, and returns its text.
func (d *decoder) token(kind jsontext.Kind, what string) (string, error) {
	t, err := d.ReadToken()
	if err != nil {
		return "", syntaxError(err)
	}
	if t.Kind() != kind {
		return "", errors.New("must be " + what)
	}
	return t.String(), nil
}

func (d *decoder) text() (string, error) { return d.token('"', "a string in quotes") }

func syntaxError(err error) error {
	if bad, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return fmt.Errorf("invalid JSON at character %d: %w", bad.ByteOffset+1, bad.Err)
	}
	return fmt.Errorf("invalid JSON: %w", err)
}

func pointerTo[T any](v reflect.Value) *T { return v.Addr().Interface().(*T) }

// formOf returns the form of a type. It panics if the type has none, which the tests rule out for all records.
func formOf(t reflect.Type) *form {
	if f := namedForm(t); f != nil {
		return f
	}
	switch kind := t.Kind(); {
	case kind == reflect.Struct:
		return objectForm(membersOf(reflect.New(t).Elem(), nil, nil))
	case kind == reflect.String:
		return stringForm("text", func(s string) string { return s }, func(s string) (string, error) { return s, nil })
	case kind == reflect.Bool:
		return boolForm()
	case kind == reflect.Pointer:
		return pointerForm(formOf(t.Elem()))
	case isBytes(t) && kind == reflect.Array:
		return bytesForm("hex", hex.EncodeToString, hex.DecodeString)
	case isBytes(t):
		return bytesForm("base64", base64.StdEncoding.EncodeToString, base64.StdEncoding.DecodeString)
	case kind == reflect.Slice, kind == reflect.Array:
		return listForm(formOf(t.Elem()))
	case kind >= reflect.Int && kind <= reflect.Uint64 && t.Size() == 1 && t.Implements(reflect.TypeFor[fmt.Stringer]()):
		return enumForm(t)
	case kind >= reflect.Int && kind <= reflect.Uint64:
		return integerForm()
	}
	panic("export: no form for " + t.String())
}

func isBytes(t reflect.Type) bool {
	return (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && t.Elem() == reflect.TypeFor[byte]()
}

// namedForm returns the form of a type that has its own notation, or nil.
func namedForm(t reflect.Type) *form {
	switch reflect.Zero(t).Interface().(type) {
	case billing.Amount:
		return textForm("decimal", billing.Amount.String, billing.ParseAmount)
	case billing.Price:
		return textForm("decimal", billing.Price.String, billing.ParsePrice)
	case billing.Percent:
		return textForm("decimal", billing.Percent.String, billing.ParsePercent)
	case billing.Sections:
		return stringForm("sections", billing.Sections.String, billing.ParseSections)
	case core.Time:
		return textForm("time", formatTime[core.Time], parseTime[core.Time])
	case talk.Time:
		return textForm("time", formatTime[talk.Time], parseTime[talk.Time])
	case core.Instant:
		return textForm("time", func(i core.Instant) string { return formatTime(i.Time()) }, parseInstant)
	case time.Duration:
		return durationForm()
	case core.Addr:
		return textForm("address", core.Addr.String, func(s string) (a core.Addr, err error) {
			err = a.UnmarshalText([]byte(s))
			return a, err
		})
	case core.Prefix:
		return textForm("network", core.Prefix.String, core.ParsePrefix)
	case core.BranchID:
		return textForm("hex", core.BranchID.String, func(s string) (core.BranchID, error) {
			id, err := strconv.ParseUint(s, 16, 64)
			return core.BranchID(id), err
		})
	case rates.PackedRates:
		return packedForm()
	}
	return nil
}

// textForm returns the form of a type whose values are strings in JSON.
func textForm[T any](name string, format func(T) string, parse func(string) (T, error)) *form {
	return &form{
		name: name,
		put:  func(e *encoder, v reflect.Value) { e.text(format(*pointerTo[T](v))) },
		get: func(d *decoder, v reflect.Value) error {
			text, err := d.text()
			if err == nil {
				*pointerTo[T](v), err = parse(text)
			}
			return err
		},
	}
}

// stringForm returns the form of a string type. A value that its text would not reproduce becomes {"base64": ...}.
func stringForm[T ~string](name string, format func(T) string, parse func(string) (T, error)) *form {
	type binary struct{ Base64 []byte }
	exact := formOf(reflect.TypeFor[binary]())
	return &form{
		name: name,
		put: func(e *encoder, v reflect.Value) {
			text := format(T(v.String()))
			if again, _ := parse(text); string(again) == v.String() && utf8.ValidString(text) {
				e.text(text)
			} else {
				exact.put(e, reflect.ValueOf(&binary{[]byte(v.String())}).Elem())
			}
		},
		get: func(d *decoder, v reflect.Value) error {
			if d.PeekKind() == '{' {
				var b binary
				err := exact.get(d, reflect.ValueOf(&b).Elem())
				v.SetString(string(b.Base64))
				return err
			}
			text, err := d.text()
			if err != nil {
				return err
			}
			value, err := parse(text)
			v.SetString(string(value))
			return err
		},
	}
}

// formatTime writes a time that RFC 3339 cannot express as @ and its microseconds.
func formatTime[T ~int64](t T) string {
	if t < 0 || core.Time(t) > core.LatestTime {
		return "@" + strconv.FormatInt(int64(t), 10)
	}
	return core.Time(t).Std().Format(time.RFC3339Nano)
}

func parseTime[T ~int64](text string) (T, error) {
	if digits, raw := strings.CutPrefix(text, "@"); raw {
		n, err := strconv.ParseInt(digits, 10, 64)
		return T(n), err
	}
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return 0, fmt.Errorf("%.64q is not a time such as 2027-01-15T09:30:00Z", text)
	}
	return T(t.UnixMicro()), nil
}

func parseInstant(text string) (core.Instant, error) {
	t, err := parseTime[core.Time](text)
	if err == nil && core.InstantOf(t).Time() != t {
		err = fmt.Errorf("%s must be in whole seconds, between 1970 and 2106", text)
	}
	return core.InstantOf(t), err
}

// dateForm returns the form of a number of days since 1970.
func dateForm() *form {
	date, number := textForm("date", core.FormatDate, core.ParseDate), integerForm()
	return &form{
		name: date.name,
		put: func(e *encoder, v reflect.Value) {
			if v.Int() > 0 && v.Int() <= int64(core.DayOf(core.LatestTime)) {
				date.put(e, v)
			} else {
				number.put(e, v)
			}
		},
		get: func(d *decoder, v reflect.Value) error {
			if d.PeekKind() != '0' {
				return date.get(d, v)
			}
			err := number.get(d, v)
			if day := v.Int(); err == nil && day > 19_000_000 && day < 30_000_000 {
				err = errors.New(`must be a date such as "2027-01-15"`)
			}
			return err
		},
	}
}

func durationForm() *form {
	return &form{
		name: "seconds",
		put: func(e *encoder, v reflect.Value) {
			n := uint64(v.Int())
			if v.Int() < 0 {
				e.line, n = append(e.line, '-'), -n
			}
			e.line = append(e.line, strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%09d", n/1e9, n%1e9), "0"), ".")...)
		},
		get: func(d *decoder, v reflect.Value) error {
			text, err := d.token('0', "a number of seconds")
			if err != nil {
				return err
			}
			length, err := time.ParseDuration(text + "s")
			if err != nil {
				return fmt.Errorf("%.64s is not a number of seconds such as 90 or 1.5", text)
			}
			v.SetInt(int64(length))
			return nil
		},
	}
}

func boolForm() *form {
	return &form{
		name: "boolean",
		put:  func(e *encoder, v reflect.Value) { e.line = strconv.AppendBool(e.line, v.Bool()) },
		get: func(d *decoder, v reflect.Value) error {
			kind := jsontext.Kind('f')
			if d.PeekKind() == 't' {
				kind = 't'
			}
			v.SetBool(kind == 't')
			_, err := d.token(kind, "true or false")
			return err
		},
	}
}

func integerForm() *form {
	return &form{
		name: "integer",
		put: func(e *encoder, v reflect.Value) {
			if v.CanInt() {
				e.line = strconv.AppendInt(e.line, v.Int(), 10)
			} else {
				e.line = strconv.AppendUint(e.line, v.Uint(), 10)
			}
		},
		get: func(d *decoder, v reflect.Value) error {
			text, err := d.token('0', "a number")
			if err != nil {
				return err
			}
			if v.CanInt() {
				var n int64
				n, err = strconv.ParseInt(text, 10, v.Type().Bits())
				v.SetInt(n)
			} else {
				var n uint64
				n, err = strconv.ParseUint(text, 10, v.Type().Bits())
				v.SetUint(n)
			}
			if err != nil {
				return fmt.Errorf("%.64s is not a whole number in the range of this field", text)
			}
			return nil
		},
	}
}

// enumForm returns the form of a one-byte type with a String method. A value without a name of its own is a number.
func enumForm(t reflect.Type) *form {
	number, f := integerForm(), &form{name: "name"}
	names, values := map[any]string{}, map[string]reflect.Value{}
	for i := range 256 {
		v, name := reflect.ValueOf(uint8(i)).Convert(t), ""
		if contain.Catch(func() { name = v.Interface().(fmt.Stringer).String() }) != nil {
			break // the type indexes a list of its names, which has ended
		}
		if _, taken := values[name]; name != "" && name != "unknown" && !taken && !strings.HasSuffix(strings.TrimSuffix(name, ")"), strconv.Itoa(i)) {
			names[v.Interface()], values[name], f.values = name, v, append(f.values, name)
		}
	}
	f.put = func(e *encoder, v reflect.Value) {
		if name, ok := names[v.Interface()]; ok {
			e.text(name)
		} else {
			number.put(e, v)
		}
	}
	f.get = func(d *decoder, v reflect.Value) error {
		if d.PeekKind() == '0' {
			return number.get(d, v)
		}
		name, err := d.text()
		if value, ok := values[name]; ok {
			v.Set(value)
		} else if err == nil {
			err = fmt.Errorf("%.64q must be one of %s", name, strings.Join(f.values, ", "))
		}
		return err
	}
	return f
}

// bytesForm returns the form of a string, or of a slice or array of bytes.
func bytesForm(name string, format func([]byte) string, parse func(string) ([]byte, error)) *form {
	return &form{
		name: name,
		put:  func(e *encoder, v reflect.Value) { e.text(format(bytesOf(v))) },
		get: func(d *decoder, v reflect.Value) error {
			text, err := d.text()
			if err != nil {
				return err
			}
			b, err := parse(text)
			if err != nil {
				return fmt.Errorf("is not valid %s", name)
			}
			return setBytes(v, b)
		},
	}
}

func bytesOf(v reflect.Value) []byte {
	if v.Kind() == reflect.String {
		return []byte(v.String())
	}
	return v.Bytes()
}

func setBytes(v reflect.Value, b []byte) error {
	switch {
	case v.Kind() == reflect.String:
		v.SetString(string(b))
	case v.Kind() == reflect.Slice:
		v.SetBytes(b)
	case len(b) != v.Len():
		return fmt.Errorf("must have %d bytes, not %d", v.Len(), len(b))
	default:
		copy(v.Bytes(), b)
	}
	return nil
}

// The lengths of the PINs that an import accepts in clear. A voice menu reads no further digits.
const shortestPIN, longestPIN = 6, menu.PINLength

// secretForm returns the form of a secret, or of a list of secrets. The hash of a PIN can also be given as the PIN.
func secretForm(t reflect.Type) *form {
	if t.Kind() == reflect.Slice && !isBytes(t) {
		return listForm(secretForm(t.Elem()))
	}
	return &form{
		name: "secret",
		put:  func(e *encoder, v reflect.Value) { e.text(e.lock.encrypt(bytesOf(v))) },
		get: func(d *decoder, v reflect.Value) error {
			text, err := d.text()
			if err != nil {
				return err
			}
			if pin, ok := v.Addr().Interface().(*core.Hash); ok && !strings.HasPrefix(text, encrypted) {
				if len(text) < shortestPIN || len(text) > longestPIN || strings.Trim(text, "0123456789") != "" {
					return fmt.Errorf("must consist of %d to %d digits", shortestPIN, longestPIN)
				}
				*pin = d.hashPIN(text)
				return nil
			}
			secret, err := d.lock.decrypt(text)
			if err != nil {
				return err
			}
			return setBytes(v, secret)
		},
	}
}

func auditValueForm() *form {
	return &form{
		name: "secret or base64",
		put:  func(e *encoder, v reflect.Value) { e.text(e.lock.encrypt(v.Bytes())) },
		get: func(d *decoder, v reflect.Value) error {
			value, err := d.binary()
			v.SetBytes(value)
			return err
		},
	}
}
