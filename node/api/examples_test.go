package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"tandem/node/api/internal/openapi"
	"tandem/node/client"
	"tandem/node/notify/mail/mailtest"
)

// TestExamples sends the requests of the OpenAPI examples and compares the responses. Each file runs in a new cluster,
// after the first file has set up a business. Time is virtual, and random numbers have a fixed seed.
func TestExamples(t *testing.T) {
	files, _ := filepath.Glob("internal/openapi/examples/*.txt")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mailtest.Serve(l, mailtest.Config{}).Close()
	for _, file := range files[1:] {
		t.Run(filepath.Base(file), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStory(t, l.Addr().String())
				s.play(t, files[0])
				s.play(t, file)
			})
		})
	}
}

func TestOperationsHaveExamples(t *testing.T) {
	shown := func(b documentedBody) bool {
		for _, content := range b.Content {
			if content.Example != nil {
				return true
			}
		}
		return false
	}
	files, _ := filepath.Glob("internal/openapi/examples/*.txt")
	var examples string
	for _, file := range files {
		examples += readText(t, file)
	}
	for path, operations := range readDocument(t).Paths {
		for method, op := range operations {
			request := strings.ToUpper(method) + " " + path
			sent := regexp.MustCompile("\n" + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(request, `[^/\s]+`) + "[?\n]")
			response, hasBody := op.Responses["200"]
			if hasBody && !shown(response) || !hasBody && !sent.MatchString(examples) || op.RequestBody != nil && !shown(*op.RequestBody) {
				t.Errorf("%s has no example: add a request to internal/openapi/examples, and run make generate", request)
			}
		}
	}
}

func readText(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// play runs the examples of a file. With -update, it writes the responses that have changed into the file.
func (s *story) play(t *testing.T, file string) {
	examples := strings.Split(strings.TrimSpace(readText(t, file)), "\n\n")
	for i, want := range examples {
		request, _, _ := strings.Cut(want, "\n<")
		res := s.send(t, openapi.ParseExample(request))
		switch got := request + s.format(t, res); {
		case res.Code >= http.StatusMultipleChoices:
			t.Errorf("%s: the request failed:\n%s", file, got)
		case shapeOf(got) == shapeOf(want):
		case *update:
			examples[i] = got
		default:
			t.Errorf("%s (make generate updates it): got\n%s\nwant\n%s", file, got, want)
		}
	}
	if *update {
		if err := os.WriteFile(file, []byte(strings.Join(examples, "\n\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

var hashes = regexp.MustCompile(`"(hash|format)": "[0-9a-f.-]{8,}"`)

// shapeOf removes the hashes from an example, because they depend on the mail server's port and on all data formats.
func shapeOf(example string) string { return hashes.ReplaceAllString(example, "$1") }

// streamRecorder lets a handler set the deadlines that an event stream needs.
type streamRecorder struct{ *httptest.ResponseRecorder }

func (streamRecorder) SetWriteDeadline(time.Time) error { return nil }

func (s *story) send(t *testing.T, e openapi.Example) *httptest.ResponseRecorder {
	s.settle()
	cryptotest.SetGlobalRandom(t, uint64(crc32.ChecksumIEEE([]byte(e.Method+e.Target+e.Body))))
	for _, event := range e.Events {
		s.happen(event)
	}
	s.settle()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if strings.HasPrefix(e.Target, "/events") {
		time.AfterFunc(streamEvery/2, cancel)
	}
	for placeholder, value := range s.placeholders() {
		e.Body = strings.ReplaceAll(e.Body, placeholder, value)
	}
	r := httptest.NewRequestWithContext(ctx, e.Method, "https://n1.example.com"+client.Prefix+e.Target, strings.NewReader(e.Body))
	r.Header = e.Header
	if r.Header.Get("Authorization") == "Bearer (ticket)" {
		r.Header.Set("Authorization", "Bearer "+s.identity.Ticket)
	} else {
		r.Header.Set("Authorization", "Bearer "+s.token(client.RoleAdmin))
	}
	signNotice(r.Header, e.Body)
	res := httptest.NewRecorder()
	s.handler.ServeHTTP(streamRecorder{res}, r)
	if e.Method+e.Target == "POST/session" {
		_ = json.Unmarshal(res.Body.Bytes(), &s.identity) // format reports invalid JSON
	}
	if e.Method+e.Target == "POST/single-sign-on" {
		s.signOn = s.issuer.visit(t, res)
	}
	return res
}

// format returns a response as the lines of an example.
func (s *story) format(t *testing.T, res *httptest.ResponseRecorder) (lines string) {
	mediaType, _, _ := strings.Cut(res.Header().Get("Content-Type"), ";")
	body := res.Body.String()
	for placeholder, value := range s.fixed {
		body = strings.ReplaceAll(body, strings.ReplaceAll(value, `\n`, ""), placeholder) // PEM is stored on one line
	}
	switch {
	case strings.HasSuffix(mediaType, "json"):
		var indented bytes.Buffer
		if err := json.Indent(&indented, shorten("", []byte(strings.TrimSpace(body))), "", ""); err != nil {
			t.Errorf("%v: %s", err, body)
		}
		body = fill(indented.String())
	case body != "" && !strings.HasPrefix(mediaType, "text/"):
		body = "(binary data)"
	}
	for line := range strings.Lines(fmt.Sprintf("%d %s\n%s", res.Code, mediaType, body)) {
		lines += "\n" + strings.TrimSpace("< "+line)
	}
	return lines
}

// shorten keeps the first two elements of the long lists in a JSON value. The name is that of the value's property.
func shorten(name string, value []byte) []byte {
	if !json.Valid(value) || value[0] != '{' && value[0] != '[' {
		return value
	}
	d := json.NewDecoder(bytes.NewReader(value))
	_, _ = d.Token() // the value is valid, so decoding cannot fail
	var parts [][]byte
	for d.More() {
		var key, label string
		var member json.RawMessage
		if value[0] == '{' {
			token, _ := d.Token()
			key, label = token.(string), fmt.Sprintf("%q:", token)
		}
		_ = d.Decode(&member)
		parts = append(parts, append([]byte(label), shorten(key, member)...))
	}
	if name == "items" || name == "fields" || name == "operations" || len(parts) > 30 && value[0] == '[' {
		parts = parts[:min(len(parts), 2)]
	}
	return fmt.Appendf(nil, "%c%s%c", value[0], bytes.Join(parts, []byte(",")), value[len(value)-1])
}

// fill joins the lines of a JSON text into lines of up to 118 characters.
func fill(text string) string {
	lines := []string{""}
	for part := range strings.SplitAfterSeq(text, ",\n") {
		part = strings.ReplaceAll(part, "\n", "")
		if last := lines[len(lines)-1]; last != "" && len(last)+len(part) > 117 {
			lines = append(lines, "")
		}
		lines[len(lines)-1] += " " + part
	}
	return strings.TrimSpace(strings.Join(lines, "\n"))
}
