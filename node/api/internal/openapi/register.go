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
	op.Metadata[metaOutput] = describe(&op, reflect.TypeFor[O]())
	convert := converter(reflect.TypeFor[O]())
	huma.Register(api, op, func(ctx context.Context, in *I) (*response, error) {
		out, err := handler(ctx, in)
		if out == nil || err != nil {
			return nil, err
		}
		return convert(out), nil
	})
}

// describe adds the media type of a handler's output to the documentation in op. It returns a function that adds the
// schemas of the output's body and headers. Only [Document] needs these schemas, and building them at startup would
// lengthen every garbage collection.
func describe(op *huma.Operation, output reflect.Type) func(huma.Registry) {
	status := strconv.Itoa(cmp.Or(op.DefaultStatus, http.StatusOK))
	doc := cmp.Or(op.Responses[status], &huma.Response{})
	op.Responses[status] = doc
	if len(doc.Content) == 0 {
		doc.Content = map[string]*huma.MediaType{"application/json": {}}
	}
	body, name := doc.Content["application/json"], op.OperationID+"Response"
	needsSchema := body != nil && body.Schema == nil // decided now, because huma.Register fills in an empty schema
	return func(schemas huma.Registry) {
		doc.Headers = map[string]*huma.Header{}
		for f := range output.Fields() {
			switch header := f.Tag.Get("header"); {
			case f.Name == "Body":
				if schema := huma.SchemaFromField(schemas, f, name); needsSchema {
					body.Schema = schema
				}
			case f.Type == reflect.TypeFor[http.Cookie]():
				doc.Headers[header] = &huma.Header{Schema: &huma.Schema{Type: huma.TypeString}}
			default:
				doc.Headers[header] = &huma.Header{Schema: huma.SchemaFromField(schemas, f, "")}
			}
		}
	}
}

// converter returns a function that converts a pointer to a handler's output into a [response]. It panics if the output
// has no Body, or has a header that is not a field of [response].
func converter(output reflect.Type) func(any) *response {
	if _, ok := output.FieldByName("Body"); !ok {
		panic("api: the output " + output.String() + " has no Body")
	}
	var places []int // for each field of output, the index of that field in response
	for f := range output.Fields() {
		to, ok := reflect.TypeFor[response]().FieldByName(f.Name)
		if f.Name != "Body" && (!ok || to.Tag.Get("header") != f.Tag.Get("header") || to.Type.Elem() != f.Type) {
			panic("api: type response lacks the field " + f.Name + " of " + output.String())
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
