package sim_test

import (
	_ "unsafe" // for go:linkname

	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/format"
)

//go:linkname codecs github.com/parquet-go/parquet-go.compressionCodecs
var codecs [format.Lz4Raw + 1]compress.Codec

// shareDecoder lets tests read segments inside testing/synctest bubbles.
//
// The Parquet library keeps its zstd decoders in a global pool that it offers no way to replace. A decoder contains a
// channel, and using the channel of another bubble is fatal. A decoder that was made outside all bubbles works in each.
func shareDecoder() {
	decoder, _ := zstd.NewReader(nil) // only options can be invalid
	codecs[format.Zstd] = sharedDecoder{&parquet.Zstd, decoder}
}

type sharedDecoder struct {
	compress.Codec
	decoder *zstd.Decoder
}

func (d sharedDecoder) Decode(dst, src []byte) ([]byte, error) {
	return d.decoder.DecodeAll(src, dst[:0])
}
