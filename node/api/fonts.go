package api

import (
	"context"
	"net/http"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/fonts"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/report/export"
)

func (s *server) addFonts(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("invoices", openapi.Operation(api, method, path, id, summary, roles...))
	}
	put := s.takingFile(op(http.MethodPut, "/fonts/{id}", "put-font", "Upload a font for invoices and statements", client.RoleAdmin),
		"The body is a TrueType or OpenType file. Of a collection, the first font is used. All fonts together can have 48 MB. ")
	put.RequestBody.Content = map[string]*huma.MediaType{client.FontType: {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}}}
	openapi.Register(api, put, s.putFont)
	openapi.Register(api, op(http.MethodGet, "/fonts", "list-fonts", "List the uploaded fonts"), s.listFonts)
	openapi.Register(api, op(http.MethodDelete, "/fonts/{id}", "delete-font", "Delete a font that no invoice needs", client.RoleBilling), s.deleteFont)
}

func (s *server) listFonts(context.Context, *Reading) (out *page[client.Font], _ error) {
	s.cfg.State.View(func(st *fsm.State) {
		var items []client.Font
		for _, f := range st.Fonts.All() {
			items = append(items, client.Font{ID: f.ID, Size: f.Size, Complete: f.Complete(), Needed: view.Time(f.Needed)})
		}
		out = singlePage(items, st.Index())
	})
	return out, nil
}

type putFont struct {
	Named
	Keyed
}

func (s *server) putFont(ctx context.Context, in *putFont) (*object[client.Done], error) {
	file, err := uploaded(ctx, fonts.MaxBytes)
	if err != nil {
		return nil, err
	}
	has, err := export.Characters(file)
	if err != nil {
		return nil, problem.BadField("body", "", "%v", err).WithHint("upload a font file that ends in .ttf, .otf or .ttc")
	}
	return confirmation(commitParts(ctx, s, in.Key, fsm.Change{}, fonts.Parts(in.ID, file, fonts.CharsetOf(has))))
}

// commitParts stores a file that is too large for one command, and returns the result of its last part. The
// precondition of the change applies to the first part.
func commitParts[R core.Record](ctx context.Context, s *server, key string, change fsm.Change, parts []R) (r fsm.Result, err error) {
	for i, part := range parts {
		partKey := key
		if key != "" && i > 0 {
			partKey += "#" + strconv.Itoa(i)
		}
		if r, err = s.commitAs(ctx, partKey, change, &fsm.Put{Record: part}); err != nil {
			break
		}
		change.If = fsm.Anyway
	}
	return r, err
}

func (s *server) deleteFont(ctx context.Context, in *deleteNamed) (*object[client.Done], error) {
	return s.commitAndConfirm(ctx, in.Key, &fsm.Delete{Entity: core.SubjectFont, ID: in.ID})
}
