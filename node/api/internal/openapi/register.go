package openapi

import (
	"cmp"
	"context"
	"net/http"
	"reflect"
	"strconv"

	"github.com/danielgtaylor/huma/v2"
)

// response is the single output type with which operations are registered in the huma framework. It combines all fields
// that a handler can return. A nil header is not sent. The headers are hidden from huma's generated documentation,
// because [describe] documents them for each operation.
type response struct {
	Index       *uint64      `hidden:"true" header:"X-Tandem-Index"`
	ETag        *string      `hidden:"true" header:"ETag"`
	Link        *string      `hidden:"true" header:"Link"`
	Type        *string      `hidden:"true" header:"Content-Type"`
	Disposition *string      `hidden:"true" header:"Content-Disposition"`
	Partial     *bool        `hidden:"true" header:"X-Tandem-Partial"`
	Cookie      *http.Cookie `hidden:"true" header:"Set-Cookie"`
	Body        any
}

// Register adds an operation to the API. The handler's output O is a struct with a Body and some of the headers of
// [response]. Operations that stream their body or have none call [huma.Register] directly.
//
// Go compiles the large function huma.Register once for each pair of input and output types. Giving it a single
// output type saves much of this package's code and compile time.
func Register[I, O any](api huma.API, op huma.Operation, handler func(context.Context, *I) (*O, error)) {
	convert := describe(api.OpenAPI().Components.Schemas, &op, reflect.TypeFor[O]())
	huma.Register(api, op, func(ctx context.Context, in *I) (*response, error) {
		out, err := handler(ctx, in)
		if out == nil || err != nil {
			return nil, err
		}
		return convert(out), nil
	})
}

// describe adds the body and the headers of a handler's output type to the documentation in op. It returns a function
// that converts a pointer to such an output into a [response]. It panics if the output has no Body, or has a header
// that is not a field of [response].
func describe(schemas huma.Registry, op *huma.Operation, output reflect.Type) func(any) *response {
	if _, ok := output.FieldByName("Body"); !ok {
		panic("api: the output of " + op.OperationID + " has no Body")
	}
	status := strconv.Itoa(cmp.Or(op.DefaultStatus, http.StatusOK))
	doc := cmp.Or(op.Responses[status], &huma.Response{})
	op.Responses[status], doc.Headers = doc, map[string]*huma.Header{}
	var places []int // for each field of output, the index of that field in response
	for f := range output.Fields() {
		to, ok := reflect.TypeFor[response]().FieldByName(f.Name)
		header := f.Tag.Get("header")
		switch {
		case f.Name == "Body":
			schema := huma.SchemaFromField(schemas, f, op.OperationID+"Response")
			if len(doc.Content) == 0 {
				doc.Content = map[string]*huma.MediaType{"application/json": {}}
			}
			if body := doc.Content["application/json"]; body != nil && body.Schema == nil {
				body.Schema = schema
			}
		case !ok || to.Tag.Get("header") != header || to.Type.Elem() != f.Type:
			panic("api: type response lacks the field " + f.Name + " of " + output.String())
		case f.Type == reflect.TypeFor[http.Cookie]():
			doc.Headers[header] = &huma.Header{Schema: &huma.Schema{Type: huma.TypeString}}
		default:
			doc.Headers[header] = &huma.Header{Schema: huma.SchemaFromField(schemas, f, "")}
		}
		places = append(places, to.Index[0])
	}
	return func(out any) *response {
		r := new(response)
		from, to := reflect.ValueOf(out).Elem(), reflect.ValueOf(r).Elem()
		for i, place := range places {
			if field := to.Field(place); field.Kind() == reflect.Pointer {
				field.Set(from.Field(i).Addr())
			} else {
				field.Set(from.Field(i))
			}
		}
		return r
	}
}
