package console

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func get(t *testing.T, path string, header http.Header) *httptest.ResponseRecorder {
	t.Helper()
	mux := http.NewServeMux()
	if err := Register(mux, func(*http.Request) []string { return []string{"https://n2:8443"} }); err != nil {
		t.Fatal(err)
	}
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil)
	r.Header = header
	mux.ServeHTTP(w, r)
	return w
}

// The first screen and the whole console are within their size limits, and each file is sent only once.
func TestSize(t *testing.T) {
	load := func(budget int, encodings string, paths ...string) {
		size := 0
		for _, path := range paths {
			first := get(t, path, http.Header{"Accept-Encoding": {encodings}})
			again := get(t, path, http.Header{"If-None-Match": {first.Header().Get("ETag")}})
			if first.Code != http.StatusOK || again.Code != http.StatusNotModified {
				t.Errorf("%s: %d, then %d", path, first.Code, again.Code)
			}
			size += first.Body.Len()
		}
		if t.Logf("%d bytes compressed", size); size > budget {
			t.Errorf("the budget is %d", budget)
		}
	}
	first := []string{"/", "/console.min.js", "/chunk.min.js", "/console.min.css", "/icon.svg"}
	load(60_000, "gzip", first...)
	load(120_000, "gzip, deflate, br, zstd", append(first, "/deferred.min.js")...) // what a browser accepts over TLS
}

func TestPolicy(t *testing.T) {
	got := get(t, "/", nil).Header().Get("Content-Security-Policy")
	if !strings.HasSuffix(got, "connect-src 'self' https://n2:8443") || strings.Contains(got, "unsafe") {
		t.Errorf("policy: %s", got)
	}
}

// Every text in the sources is translated, with the same placeholders.
func TestChinese(t *testing.T) {
	raw, err := dist.ReadFile("dist/zh-CN.json")
	if err != nil {
		t.Fatal(err)
	}
	var chinese map[string]string
	if err := json.Unmarshal(raw, &chinese); err != nil {
		t.Fatal(err)
	}
	sources, err := filepath.Glob("src/*/*.ts*")
	if err != nil || len(sources) == 0 {
		t.Fatal("no sources: ", err)
	}
	call, placeholder := regexp.MustCompile(`\bt\(\s*"([^"]+)"`), regexp.MustCompile(`\{\d\}`)
	placeholders := func(text string) []string { return slices.Sorted(slices.Values(placeholder.FindAllString(text, -1))) }
	for _, name := range sources {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range call.FindAllStringSubmatch(string(source), -1) {
			if text := match[1]; chinese[text] == "" || !slices.Equal(placeholders(text), placeholders(chinese[text])) {
				t.Errorf("%s: %q is %q in src/zh", name, text, chinese[text])
			}
		}
	}
}
