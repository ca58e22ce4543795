package main

import (
	"bufio"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/big"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"
	"unicode/utf8"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/host/datadir"
)

const iterations = 600_000 // of PBKDF2

// writer writes the files of an export. It keeps the first error, which finish returns.
type writer struct {
	dir   string
	salt  []byte
	aead  cipher.AEAD
	files []file
	err   error
}

type file struct {
	Name   string `json:"name"`
	Rows   int    `json:"rows"`
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
}

func newWriter(dir, passphrase string) (*writer, error) {
	w := &writer{dir: dir, salt: []byte(rand.Text())}
	key, err := pbkdf2.Key(sha256.New, passphrase, w.salt, iterations, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	if w.aead, err = cipher.NewGCMWithRandomNonce(block); err != nil {
		return nil, err
	}
	return w, os.Mkdir(filepath.Join(dir, "history"), 0o700)
}

func (w *writer) encrypt(secret string) string {
	return "enc:" + base64.StdEncoding.EncodeToString(w.aead.Seal(nil, nil, []byte(secret), nil))
}

// write creates a file with the lines that fill adds.
func (w *writer) write(name string, fill func(add func(object))) {
	f, err := os.OpenFile(filepath.Join(w.dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if w.err = cmp.Or(w.err, err); err != nil {
		return
	}
	listed, sum := file{Name: name}, sha256.New()
	buffer := bufio.NewWriter(io.MultiWriter(f, sum))
	lines := json.NewEncoder(buffer)
	fill(func(line object) {
		listed.Rows++
		w.err = cmp.Or(w.err, lines.Encode(line))
	})
	w.err = cmp.Or(w.err, buffer.Flush())
	listed.Bytes, err = f.Seek(0, io.SeekCurrent)
	w.err = cmp.Or(w.err, errors.Join(err, f.Sync(), f.Close()))
	if listed.SHA256 = hex.EncodeToString(sum.Sum(nil)); listed.Rows > 0 {
		w.files = append(w.files, listed)
	} else {
		w.err = cmp.Or(w.err, os.Remove(f.Name()))
	}
}

// finish writes the manifest, which makes the export complete.
func (w *writer) finish(manifest object) error {
	if w.err != nil {
		return w.err
	}
	slices.SortFunc(w.files, func(a, b file) int { return cmp.Compare(a.Name, b.Name) })
	manifest["files"], manifest["secrets"] = w.files, object{"kdf": "pbkdf2-sha256", "iterations": iterations, "salt": w.salt}
	w.write("manifest.json", func(add func(object)) { add(manifest) })
	return errors.Join(w.err, datadir.Sync(filepath.Join(w.dir, "history")), datadir.Sync(w.dir))
}

// object is a JSON object. The keys for the fields of a struct are their Go names, which the import accepts.
type object = map[string]any

// fields returns the exported fields of a struct that are not zero. The argument may be a pointer to the struct.
func fields(record any) object { return value(reflect.Indirect(reflect.ValueOf(record))).(object) }

// value converts a Go value to its JSON form. An enumeration is written as its number.
func value(v reflect.Value) any {
	switch x := v.Interface().(type) {
	case billing.Amount, billing.Price, billing.Percent, core.Addr, core.Prefix:
		return x.(fmt.Stringer).String()
	case core.Time:
		return x.Std().Format(time.RFC3339Nano)
	case core.Instant:
		return x.Time().Std().Format(time.RFC3339)
	case time.Duration:
		return json.Number(big.NewRat(int64(x), int64(time.Second)).FloatString(9))
	case billing.Sections: // packed bytes, even if they happen to be valid UTF-8
		return object{"base64": []byte(x)}
	case rates.PackedRates:
		return value(reflect.ValueOf(unpack(&x)))
	}
	switch {
	case v.Kind() == reflect.Struct:
		return structValue(v)
	case v.Kind() == reflect.Pointer:
		return value(v.Elem())
	case v.Kind() == reflect.Slice || v.Kind() == reflect.Array:
		return listValue(v)
	case v.Kind() == reflect.String && !utf8.ValidString(v.String()):
		return object{"base64": []byte(v.String())}
	case v.Kind() == reflect.String:
		return v.String()
	case v.CanInt():
		return v.Int()
	case v.CanUint():
		return v.Uint()
	}
	return v.Bool()
}

func structValue(v reflect.Value) object {
	out := object{}
	for f, field := range v.Fields() {
		switch {
		case field.IsZero():
		case !f.IsExported():
			panic(fmt.Sprintf("the field %s of %s cannot be exported", f.Name, v.Type()))
		case f.Anonymous && field.Kind() == reflect.Struct:
			maps.Copy(out, structValue(field))
		default:
			out[f.Name] = value(field)
		}
	}
	return out
}

func listValue(v reflect.Value) any {
	if v.Type().Elem() == reflect.TypeFor[byte]() {
		b := make([]byte, v.Len())
		if reflect.Copy(reflect.ValueOf(b), v); v.Kind() == reflect.Array {
			return hex.EncodeToString(b)
		}
		return b
	}
	out := make([]any, v.Len())
	for i := range out {
		out[i] = value(v.Index(i))
	}
	return out
}

func unpack(p *rates.PackedRates) []rates.RateRow {
	rows := make([]rates.RateRow, p.Len())
	for i := range rows {
		rows[i] = p.Row(i)
	}
	return rows
}

// rename renames the keys of an object. The arguments are pairs of an old and a new name.
func rename(o object, pairs ...string) {
	for i := 0; i < len(pairs); i += 2 {
		if v, found := o[pairs[i]]; found {
			delete(o, pairs[i])
			o[pairs[i+1]] = v
		}
	}
}

func drop(o object, keys ...string) {
	for _, key := range keys {
		delete(o, key)
	}
}
