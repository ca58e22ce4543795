package export

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"image"
	"image/draw"
	_ "image/jpeg" // logos may be JPEG images
	"image/png"
)

// maxLogoSide is the maximum width and height of a logo, in pixels. Without a limit, a small file could decompress to
// gigabytes.
const maxLogoSide = 2000

// Logo decodes a base64 PNG or JPEG image and re-encodes it as a plain PNG on a white background, so that the PDF
// library never parses an uploaded file.
func Logo(encoded string) ([]byte, error) {
	file, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return nil, errors.New("is not valid base64")
	}
	size, _, err := image.DecodeConfig(bytes.NewReader(file))
	if err != nil {
		return nil, errors.New("is not a PNG or JPEG file")
	}
	if max(size.Width, size.Height) > maxLogoSide {
		return nil, fmt.Errorf("has %d by %d pixels, but the limit is %d by %[3]d", size.Width, size.Height, maxLogoSide)
	}
	logo, _, err := image.Decode(bytes.NewReader(file))
	if err != nil {
		return nil, fmt.Errorf("is damaged: %w", err)
	}
	flat := image.NewRGBA(logo.Bounds())
	draw.Draw(flat, flat.Rect, image.White, image.Point{}, draw.Src)
	draw.Draw(flat, flat.Rect, logo, flat.Rect.Min, draw.Over)
	var out bytes.Buffer
	err = png.Encode(&out, flat)
	return out.Bytes(), err
}
