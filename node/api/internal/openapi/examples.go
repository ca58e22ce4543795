package openapi

import (
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"
)

//go:embed examples/*.txt
var exampleFiles embed.FS

// Example is a request and its response. In a file, examples are separated by empty lines and look like this:
//
//	# A comment.
//	! something that happens outside the API before the request
//	POST /accounts/acme/topups
//	Idempotency-Key: order-17
//	> {"amount": "100"}
//	< 200 application/json
//	< {"number": 1}
type Example struct {
	Events         []string // the lines that start with "!"
	Method, Target string
	Header         http.Header
	Body           string

	Status, MediaType, Response string
}

// ParseExample reads the lines of one example.
func ParseExample(text string) Example {
	e := Example{Header: http.Header{}}
	for line := range strings.Lines(text) {
		switch mark, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " "); {
		case mark == "#":
		case mark == "!":
			e.Events = append(e.Events, rest)
		case mark == ">":
			e.Body += rest + "\n"
		case mark == "<" && e.Status == "":
			e.Status, e.MediaType, _ = strings.Cut(rest, " ")
		case mark == "<":
			e.Response += rest + "\n"
		case e.Method == "":
			e.Method, e.Target = mark, rest
		default:
			e.Header.Set(strings.TrimSuffix(mark, ":"), rest)
		}
	}
	return e
}

// addExamples gives each operation the first example that the embedded files have for it.
func addExamples(operations []*huma.Operation) error {
	router, waiting := http.NewServeMux(), map[string]*huma.Operation{}
	for _, op := range operations {
		router.Handle(op.Method+" "+op.Path, http.NotFoundHandler())
		waiting[op.Method+" "+op.Path] = op
	}
	names, _ := fs.Glob(exampleFiles, "examples/*") // the pattern is valid
	for _, name := range names {
		text, _ := exampleFiles.ReadFile(name) // the file is embedded
		for lines := range strings.SplitSeq(string(text), "\n\n") {
			e := ParseExample(lines)
			r, err := http.NewRequest(e.Method, e.Target, nil)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			if _, pattern := router.Handler(r); waiting[pattern] != nil {
				e.addTo(waiting[pattern], r)
				delete(waiting, pattern)
			}
		}
	}
	return nil
}

// addTo copies the example into the descriptions of an operation's parameters, request body and response.
func (e *Example) addTo(op *huma.Operation, r *http.Request) {
	inPath, segments := map[string]string{}, strings.Split(r.URL.EscapedPath(), "/")
	for i, name := range strings.Split(op.Path, "/") {
		inPath[name] = segments[i]
	}
	for _, p := range op.Parameters {
		values := map[string]string{"path": inPath["{"+p.Name+"}"], "query": r.URL.Query().Get(p.Name), "header": e.Header.Get(p.Name)}
		switch value := values[p.In]; {
		case value == "":
		case p.Schema.Type == huma.TypeArray:
			p.Example = strings.Split(value, ",")
		case p.Schema.Type == huma.TypeString:
			p.Example = value
		default:
			p.Example = json.RawMessage(value)
		}
	}
	if op.RequestBody != nil && e.Body != "" {
		for mediaType, content := range op.RequestBody.Content {
			content.Example = exampleOf(mediaType, e.Body)
		}
	}
	if response := op.Responses[e.Status]; response != nil && response.Content[e.MediaType] != nil {
		response.Content[e.MediaType].Example = exampleOf(e.MediaType, e.Response)
	}
}

func exampleOf(mediaType, body string) any {
	if mediaType == "application/json" || strings.HasSuffix(mediaType, "+json") {
		return json.RawMessage(body)
	}
	return body
}
