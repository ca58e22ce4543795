package api

import (
	"context"
	"encoding/base64"
	"fmt"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"tandem/node/api/internal/problem"
	"tandem/node/host/vault"
)

// Paging holds the parameters of a list that has several pages. Handlers do not read Cursor: they call [pageKey] or
// [pageSequence].
type Paging struct {
	Reading
	Cursor string `query:"cursor" maxLength:"4096" doc:"The value of next from the previous page of the same list, in the same sort order"`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"Maximum number of items on the page"`
}

// pageCursor is the position of a request in a list. Clients get the position encrypted with the cluster's key and bound
// to the list. They can therefore neither invent a cursor nor read hidden data, such as a telephone number, from it.
type pageCursor struct {
	vault *vault.Vault
	list  string // identifies the list and its sort order
	key   string // empty on the first page
}

// openCursor decodes the cursor of a request. It rejects any cursor that [listed] did not return for the same list.
func (s *server) openCursor(ctx huma.Context) (pageCursor, *problem.Error) {
	c := pageCursor{vault: s.cfg.Vault, list: "cursor " + ctx.URL().Path + "?" + ctx.Query("sort")}
	sealed, err := base64.RawURLEncoding.DecodeString(ctx.Query("cursor"))
	if err == nil && ctx.Query("cursor") != "" {
		c.key, err = c.vault.Open(c.list, string(sealed))
	}
	if err != nil {
		return c, problem.BadCursor()
	}
	return c, nil
}

// listed builds one page of a list. The argument next is the key at which the list continues, or "" if no more objects
// follow. [pageKey] returns this key in the request for the next page.
func listed[T any](ctx context.Context, items []T, next string, index uint64) *page[T] {
	p := singlePage(items, index)
	if next != "" {
		p.Body.Next, p.Link = nextPage(ctx, next)
	}
	return p
}

// nextPage returns the cursor for a key, and the Link header that repeats the request with this cursor.
func nextPage(ctx context.Context, key string) (cursor, link string) {
	who := requesterFrom(ctx)
	cursor = base64.RawURLEncoding.EncodeToString([]byte(who.cursor.vault.Seal(who.cursor.list, key)))
	u := *who.request.URL
	q := u.Query()
	q.Set("cursor", cursor)
	u.RawQuery = q.Encode()
	return cursor, fmt.Sprintf("<%s>; rel=\"next\"", u.RequestURI())
}

// pageKey returns the key that the previous page passed to [listed], or "" on the first page.
func pageKey(ctx context.Context) string { return requesterFrom(ctx).cursor.key }

// pageSequence is like [pageKey] for a list whose keys come from [sequenceKey]. It returns 0 on the first page.
func pageSequence(ctx context.Context) uint64 {
	n, _ := strconv.ParseUint(pageKey(ctx), 10, 64) // fails only on the first page
	return n
}

// sequenceKey converts a sequence number to a key for [listed]. The number 0 ends the list.
func sequenceKey(n uint64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatUint(n, 10)
}
