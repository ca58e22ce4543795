package cluster

// freeList holds buffers for reuse. It is safe for concurrent use.
type freeList chan []byte

const (
	// maxFree is the number of buffers that are kept. A busy node rarely has more batches in flight.
	maxFree = 8
	// maxFreeBytes is the capacity of the largest buffer that is kept. It is enough for a full batch of calls.
	maxFreeBytes = 256 << 10
)

func newFreeList() freeList { return make(freeList, maxFree) }

// take returns an empty buffer, which may be nil.
func (l freeList) take() []byte {
	select {
	case b := <-l:
		return b
	default:
		return nil
	}
}

// give offers a buffer that nothing refers to any more.
func (l freeList) give(b []byte) {
	if cap(b) > maxFreeBytes {
		return
	}
	select {
	case l <- b[:0]:
	default:
	}
}
