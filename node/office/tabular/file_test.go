package tabular

import (
	"bytes"
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"

	"tandem/node/client"
)

// FuzzTextSurvives checks that reading undoes what writing does to a text.
func FuzzTextSurvives(f *testing.F) {
	for _, text := range []string{"+44 block", "'+44 block", "''=x", "'s-Hertogenbosch", "a;=b;'@c", `a,="b"`, `"a" ,b`, `="1"`, "-5", "'5", "a – b"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if text != Clean(strings.TrimSpace(text)) || len(text) > MaxRowBytes/8 {
			return
		}
		tables, err := Open(bytes.NewReader(AppendCSV(nil, []string{"x", text, text})), Dialect{Separator: "comma"})
		var got []string
		if err == nil {
			err = tables[0].Rows(func(_ int, cells []string) bool { got = []string{Text(cells[1]), Text(cells[2])}; return true })
		}
		if err != nil || !slices.Equal(got, []string{text, text}) {
			t.Errorf("%q comes back as %q, %v", text, got, err)
		}
	})
}

func TestHugeRowsNeedLittleMemory(t *testing.T) {
	const size = 15 << 20
	for name, row := range map[string]string{"separators": strings.Repeat(",", size), "lines in a cell": `"` + strings.Repeat("abc\n", size/4)} {
		file := client.FileOf([]byte("number\n" + row))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r, err := NewReader(file, &Kind{Columns: []Column{{Name: "number"}}, MaxRows: 10}, client.FileLayout{})
		if err == nil {
			err = r.Each(func(int, []string) error { return nil })
		}
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, ErrTooLarge) || used > 64<<20 {
			t.Errorf("%s: %v after allocating %d MB", name, err, used>>20)
		}
	}
}
