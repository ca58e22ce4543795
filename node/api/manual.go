package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// Manual returns the pages of the manual that match query, the best match first, or all pages if query is empty. The
// caller may modify the result.
type Manual func(query string) []client.ManualPage

type searchManual struct {
	Reading
	Query string `query:"q" maxLength:"100" doc:"Words to search for. Without it, all pages are listed in reading order"`
}

type readManual struct {
	Reading
	ID string `path:"id" maxLength:"100" doc:"Topic of the page"`
}

// addManual serves the manual. It needs no leader, because operators read it when the cluster is in trouble.
func (s *server) addManual(api huma.API) {
	list := openapi.Tagged("cluster", openapi.Operation(api, http.MethodGet, "/manual", "search-manual", "List or search the pages of the manual"))
	get := openapi.Tagged("cluster", openapi.Operation(api, http.MethodGet, "/manual/{id}", "get-manual-page", "Get a page of the manual"))
	list.Metadata[openapi.MetaLocal], get.Metadata[openapi.MetaLocal] = true, true
	openapi.Register(api, list, func(ctx context.Context, in *searchManual) (*page[client.ManualPage], error) {
		pages := s.manual(in.Query)
		for i := range pages {
			pages[i].Text = ""
		}
		return listed(ctx, pages, "", 0), nil
	})
	openapi.Register(api, get, func(_ context.Context, in *readManual) (*object[client.ManualPage], error) {
		for _, p := range s.manual("") {
			if p.Topic == in.ID {
				return &object[client.ManualPage]{Body: p}, nil
			}
		}
		return nil, problem.NotFound("manual page %q", in.ID)
	})
}

func (s *server) manual(query string) []client.ManualPage {
	if s.cfg.Manual == nil {
		return nil
	}
	return s.cfg.Manual(query)
}
