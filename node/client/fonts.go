package client

import (
	"context"
	"net/http"
)

// FontType is the media type of a font file.
const FontType = "font/sfnt"

// Font is a font that an operator has uploaded for PDF documents.
type Font struct {
	ID       string `json:"id" doc:"ID of the font"`
	Size     uint32 `json:"size" doc:"Size of the file, in bytes"`
	Complete bool   `json:"complete" doc:"False if the upload was interrupted"`
	Needed   Time   `json:"needed,omitzero" doc:"When the latest invoice that needs the font was issued"`
}

// Fonts returns all uploaded fonts.
func (c *Client) Fonts(ctx context.Context) (List[Font], error) {
	return fetch[Font](ctx, c, "/fonts", Page{}.values())
}

// PutFont uploads a TrueType or OpenType file.
func (c *Client) PutFont(ctx context.Context, id string, file []byte) (d Done, err error) {
	_, err = c.exchange(ctx, request{method: http.MethodPut, path: path("fonts", id), kind: FontType, body: file}, nil, &d)
	return d, err
}
