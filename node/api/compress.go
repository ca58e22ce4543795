package api

import (
	"compress/gzip"
	"net/http"
	"strings"
	"sync"

	"tandem/node/client"
)

// compressResponses compresses the JSON responses to GET requests from signed-in users, because the console polls and may be on a
// slow link. The last argument is the prefix that identifies these users' bearer tokens.
//
// Responses to programs that use API tokens are not compressed, to save CPU time. The response of GET /session is not
// compressed either, because its compressed length could reveal the secret in it.
func compressResponses(next http.Handler, tickets string) http.Handler {
	pool := &sync.Pool{New: func() any {
		w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // cannot fail, because the compression level is valid
		return w
	}}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		byUser := strings.HasPrefix(r.Header.Get("Authorization"), "Bearer "+tickets)
		if !byUser || r.Method != http.MethodGet || r.URL.Path == client.Prefix+"/session" || !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
			next.ServeHTTP(w, r)
			return
		}
		c := &compressor{ResponseWriter: w, pool: pool}
		if next.ServeHTTP(c, r); c.gzip != nil {
			_ = c.gzip.Close() // fails only if the client has disconnected
			pool.Put(c.gzip)
		}
	})
}

// compressor is a ResponseWriter that compresses only successful JSON responses and frames. It decides by the response
// headers, so files and event streams pass through unchanged.
type compressor struct {
	http.ResponseWriter
	pool *sync.Pool
	gzip *gzip.Writer
}

func (c *compressor) WriteHeader(status int) {
	h := c.Header()
	if kind := h.Get("Content-Type"); status == http.StatusOK && (kind == "application/json" || kind == client.FramesType) && h.Get("Content-Encoding") == "" {
		h.Set("Content-Encoding", "gzip")
		h.Del("Content-Length")
		c.gzip = c.pool.Get().(*gzip.Writer)
		c.gzip.Reset(c.ResponseWriter)
	}
	c.ResponseWriter.WriteHeader(status)
}

func (c *compressor) Write(p []byte) (int, error) {
	if c.gzip != nil {
		return c.gzip.Write(p)
	}
	return c.ResponseWriter.Write(p)
}

// FlushError sends the buffered data, for [http.ResponseController].
func (c *compressor) FlushError() error {
	if c.gzip != nil {
		if err := c.gzip.Flush(); err != nil {
			return err
		}
	}
	return http.NewResponseController(c.ResponseWriter).Flush()
}

// Unwrap returns the underlying writer for [http.ResponseController].
func (c *compressor) Unwrap() http.ResponseWriter { return c.ResponseWriter }
