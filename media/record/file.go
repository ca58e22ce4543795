package record

import (
	"bufio"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"iter"
)

// A file holds one part of a recording. It begins with the magic text and a random salt, followed by the chunks. Each
// chunk is stored as a 4-byte length and then its period and frames, encrypted with AES-256-GCM. The AES key is derived
// from the key given to NewWriter, the salt and the recording's name. The nonce is the chunk's position in the file. A
// chunk therefore cannot be changed, reordered or moved to another recording, and a truncated file is readable up to
// the cut.
const (
	magic      = "TANDREC1"
	saltSize   = 24
	lengthSize = 4
	periodSize = 8
	tagSize    = 16
)

// sealer encrypts or decrypts the chunks of one file in order.
type sealer struct {
	aead   cipher.AEAD
	chunks uint64
	nonce  [12]byte
}

func newSealer(key, salt []byte, name string) (*sealer, error) {
	derived, err := hkdf.Key(sha256.New, key, salt, name, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(derived)
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCM(block)
	return &sealer{aead: aead}, err
}

func (s *sealer) nextNonce() []byte {
	s.chunks++
	binary.BigEndian.PutUint64(s.nonce[4:], s.chunks)
	return s.nonce[:]
}

// Writer writes one part of a recording.
type Writer struct {
	w      io.Writer
	sealer *sealer
	header []byte // written together with the first chunk
}

// NewWriter returns a writer that encrypts a recording. Decrypting the recording requires the same key and the same
// name argument. NewWriter itself writes nothing to w.
func NewWriter(w io.Writer, key []byte, name string) (*Writer, error) {
	salt := make([]byte, saltSize)
	rand.Read(salt)
	s, err := newSealer(key, salt, name)
	return &Writer{w: w, sealer: s, header: append([]byte(magic), salt...)}, err
}

// Write encrypts a chunk and writes it with a single call. After an error, later chunks would be unreadable, so the
// recording must continue in a new file.
func (w *Writer) Write(c Chunk) error {
	size := periodSize + len(c.Data) + tagSize
	b := append(make([]byte, 0, len(w.header)+lengthSize+size), w.header...)
	b = binary.BigEndian.AppendUint32(b, uint32(size))
	plain := c.Append(b[len(b):])
	w.header = nil
	_, err := w.w.Write(w.sealer.aead.Seal(b, w.sealer.nextNonce(), plain, nil))
	return err
}

// Append appends the unencrypted encoding of a chunk to b.
func (c Chunk) Append(b []byte) []byte {
	return append(appendMillis(appendMillis(b, c.From), c.To), c.Data...)
}

// ParseChunk is the inverse of [Chunk.Append]. The chunk refers to the bytes of b.
func ParseChunk(b []byte) (c Chunk, ok bool) {
	if len(b) < periodSize {
		return c, false
	}
	return Chunk{From: millis(b), To: millis(b[4:]), Data: b[periodSize:]}, true
}

// Read returns the audio chunks in one recording file. Each chunk is valid until the next one is read. Reading stops at
// the first chunk that is incomplete or cannot be decrypted, so the rest of a damaged file becomes a gap in the
// recording.
func Read(file io.Reader, key []byte, name string) iter.Seq[Chunk] {
	return func(yield func(Chunk) bool) {
		r, b := bufio.NewReader(file), make([]byte, periodSize+MaxChunk+tagSize)
		if _, err := io.ReadFull(r, b[:len(magic)+saltSize]); err != nil || string(b[:len(magic)]) != magic {
			return
		}
		s, err := newSealer(key, b[len(magic):len(magic)+saltSize], name)
		for err == nil {
			if _, err = io.ReadFull(r, b[:lengthSize]); err != nil || binary.BigEndian.Uint32(b) > uint32(len(b)) {
				return
			}
			sealed := b[:binary.BigEndian.Uint32(b)]
			if _, err = io.ReadFull(r, sealed); err != nil {
				return
			}
			plain, _ := s.aead.Open(sealed[:0], s.nextNonce(), sealed, nil) // nil on failure
			if c, ok := ParseChunk(plain); !ok || !yield(c) {
				return
			}
		}
	}
}

// Merge combines several parts of a recording into one sequence of audio chunks, ordered by start time.
func Merge(parts ...iter.Seq[Chunk]) iter.Seq[Chunk] {
	type head struct {
		chunk Chunk
		ok    bool
		next  func() (Chunk, bool)
	}
	return func(yield func(Chunk) bool) {
		heads := make([]head, len(parts))
		for i, part := range parts {
			next, stop := iter.Pull(part)
			defer stop()
			heads[i].next = next
			heads[i].chunk, heads[i].ok = next()
		}
		for {
			var first *head
			for i := range heads {
				if h := &heads[i]; h.ok && (first == nil || h.chunk.From < first.chunk.From) {
					first = h
				}
			}
			if first == nil || !yield(first.chunk) {
				return
			}
			first.chunk, first.ok = first.next()
		}
	}
}
