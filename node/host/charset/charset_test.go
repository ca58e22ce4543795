package charset

import (
	"strings"
	"testing"
	"testing/iotest"
)

func TestText(t *testing.T) {
	for file, want := range map[string]string{
		"":                         "",
		"\ufeffa\r\nb\rc\n\nü\r":   "a\nb\nc\n\nü\n",
		"\xfe\xff\x00a\x00\n\x00b": "a\nb\n",
		"a\r\nb\r\n\xfc":           "line 3 is not UTF-8 text: save the file as UTF-8",
		"\ufeff\xfc":               "line 1 is not UTF-8 text: save the file as UTF-8",
	} {
		got, err := Text([]byte(file))
		if err != nil {
			got = []byte(err.Error())
		}
		if string(got) != want {
			t.Errorf("%q: got %q, want %q", file, got, want)
		}
	}
}

func TestMarkOverridesNamedEncoding(t *testing.T) {
	for _, file := range []string{"\xfc\r\n\x80", "\ufeffü\r\n€", "\xff\xfe\xfc\x00\r\x00\n\x00\xac\x20"} {
		lines, err := NewLines(iotest.OneByteReader(strings.NewReader(file)), "Windows-1252", 100)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"ü", "€"} {
			if got, err := lines.Next(); err != nil || string(got) != want {
				t.Errorf("%q: line %d is %q, %v", file, lines.Number, got, err)
			}
		}
	}
}
