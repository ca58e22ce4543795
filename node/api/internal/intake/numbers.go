package intake

import (
	"bufio"
	"compress/gzip"
	"io"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm/core"
	"tandem/fsm/numtable"
)

// Limits on an uploaded number file, which is parsed as it arrives: its uncompressed size and its upload time.
const (
	maxNumberFile  = 4 << 30
	numberFileTime = 10 * time.Minute
)

// Numbers parses the number file in the body of a request, which may be compressed with gzip.
func Numbers(request huma.Context) (_ []numtable.Run, err error) {
	_ = request.SetReadDeadline(time.Now().Add(numberFileTime)) // fails only if the connection has no deadline
	body := bufio.NewReader(request.BodyReader())
	file := io.NopCloser(body)
	if magic, _ := body.Peek(2); string(magic) == "\x1f\x8b" {
		if file, err = gzip.NewReader(body); err != nil {
			return nil, err
		}
	}
	return numtable.ReadWithNetworks(http.MaxBytesReader(nil, file, maxNumberFile), func(text string) (numtable.Network, error) {
		p, err := core.ParsePrefix(text)
		return numtable.Network(p), err
	})
}
