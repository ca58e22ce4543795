package cluster

// spares holds buffers for reuse. It is safe for concurrent use.
type spares chan []byte

const (
	// maxSpares is the number of buffers that are kept. A busy node rarely has more batches in flight.
	maxSpares = 3
	// maxSpareBytes is the capacity of the largest buffer that is kept. It is enough for a full batch of calls.
	maxSpareBytes = 256 << 10
)

func newSpares() spares { return make(spares, maxSpares) }

// take returns an empty buffer, which may be nil.
func (s spares) take() []byte {
	select {
	case b := <-s:
		return b
	default:
		return nil
	}
}

// give offers a buffer that nothing refers to any more.
func (s spares) give(b []byte) {
	if cap(b) > maxSpareBytes {
		return
	}
	select {
	case s <- b[:0]:
	default:
	}
}
