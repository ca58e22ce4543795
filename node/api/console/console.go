// Package console serves the web console: the page that every node serves at "/", and its Content Security Policy.
//
// The page is an ordinary client of the HTTP API, so this package handles no data and checks no permissions. README.md
// describes the sources in src.
//
//	err := console.Register(mux, origins)
package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

//go:generate go run ./bundle

//go:embed dist
var dist embed.FS

// policy is the Content Security Policy, which allows only the console's own files. It requires Trusted Types but
// allows no Trusted Types policy, so the browser refuses to insert any string as HTML. A display name from a SIP header
// can therefore never become a script.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; media-src blob:; base-uri 'none'; form-action 'none'; " +
	"frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'; connect-src 'self' "

// Register adds the console's files to mux. The function origins returns the origins of the cluster's nodes, which the
// page may connect to when its own node is down.
func Register(mux *http.ServeMux, origins func(*http.Request) []string) error {
	entries, err := dist.ReadDir("dist")
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), ".br") {
			continue
		}
		f, err := load(entry.Name())
		if err != nil {
			return err
		}
		if f.name != "index.html" {
			mux.Handle("GET /"+f.name, f)
			continue
		}
		mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Security-Policy", policy+strings.Join(origins(r), " "))
			w.Header().Set("Cross-Origin-Opener-Policy", "same-origin")
			f.ServeHTTP(w, r)
		})
	}
	return nil
}

// file is one file of the console. It is compressed on first request, so that compression does not delay the start of a
// node.
type file struct {
	name, etag string
	plain      []byte
	brotli     []byte // from the bundler; nil except for scripts
	compressed func() []byte
}

func load(name string) (*file, error) {
	plain, err := dist.ReadFile("dist/" + name)
	if err != nil {
		return nil, err
	}
	compress := func() []byte {
		var out bytes.Buffer
		w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // the level is valid
		_, _ = w.Write(plain)                                   // writing to a bytes.Buffer cannot fail
		_ = w.Close()
		return out.Bytes()
	}
	brotli, _ := dist.ReadFile("dist/" + name + ".br") // only scripts have one
	return &file{name: name, etag: fmt.Sprintf(`W/"%.12x"`, sha256.Sum256(plain)), plain: plain, brotli: brotli, compressed: sync.OnceValue(compress)}, nil
}

// ServeHTTP serves the file. Browsers may cache it but must revalidate it, so that an upgrade takes effect on the next
// reload.
func (f *file) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h, body := w.Header(), f.plain
	h.Set("Cache-Control", "no-cache")
	h.Set("ETag", f.etag)
	h.Add("Vary", "Accept-Encoding")
	switch accepted := r.Header.Get("Accept-Encoding"); {
	case f.brotli != nil && strings.Contains(accepted, "br"):
		h.Set("Content-Encoding", "br")
		body = f.brotli
	case strings.Contains(accepted, "gzip"):
		h.Set("Content-Encoding", "gzip")
		body = f.compressed()
	}
	http.ServeContent(w, r, f.name, time.Time{}, bytes.NewReader(body))
}
