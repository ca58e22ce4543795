package reconcile

import (
	"bufio"
	"cmp"
	"container/heap"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"runtime"
	"slices"

	"tandem/cluster/wire"
	"tandem/node/data/cdr"
)

const (
	// runPairs is the number of pairs that are sorted in memory, about 10 MB. Merging needs 4 kB for each such run.
	runPairs = 1 << 15
	// yieldPairs is the number of pairs after which a merge reports its progress and lets the goroutines of calls run.
	yieldPairs = 256
)

// sorter is an external merge sort. After an error it ignores further pairs, and drain returns the error.
type sorter struct {
	dir     string
	order   func(a, b *pair) int
	pending []*pair
	count   uint64
	file    *Scratch
	runs    []*run // a heap during drain
	err     error
}

// run is a sorted part of the file. Each pair is preceded by its length in two bytes.
type run struct {
	in   *bufio.Reader
	head pair
}

func (s *sorter) add(p pair) {
	if s.err != nil {
		return
	}
	s.count++
	if s.pending = append(s.pending, &p); len(s.pending) == runPairs {
		s.err = s.spill()
	}
}

func (s *sorter) spill() (err error) {
	if s.file == nil {
		if s.file, err = NewScratch(s.dir); err != nil {
			return err
		}
	}
	slices.SortFunc(s.pending, s.order)
	start, out, b := s.file.size, bufio.NewWriterSize(s.file, 1<<16), make([]byte, 2)
	for _, p := range s.pending {
		w := wire.Encoder(b[:2])
		p.fields(w)
		b = w.Buffer()
		binary.BigEndian.PutUint16(b, uint16(len(b)-2))
		if _, err := out.Write(b); err != nil || w.Err() != nil {
			return cmp.Or(err, w.Err())
		}
	}
	err = out.Flush()
	s.pending, s.runs = nil, append(s.runs, &run{in: bufio.NewReader(s.file.From(start))})
	return cmp.Or(err, s.runs[len(s.runs)-1].advance())
}

func (r *run) advance() error {
	b, err := r.in.Peek(2)
	if err == nil {
		b, err = r.in.Peek(2 + int(binary.BigEndian.Uint16(b)))
	}
	if err != nil {
		return err
	}
	w := wire.Decoder(b[2:])
	r.head = pair{}
	r.head.fields(w)
	_, err = r.in.Discard(len(b))
	return cmp.Or(err, w.Finish())
}

// drain visits the pairs in order until visit returns false, and then frees the file. It can be called once.
func (s *sorter) drain(ctx context.Context, visit func(*pair) bool) error {
	if s.err == nil && len(s.pending) > 0 {
		s.err = s.spill()
	}
	defer s.file.Close()
	heap.Init(s)
	for done := uint64(0); s.err == nil && len(s.runs) > 0 && visit(&s.runs[0].head); done++ {
		if err := s.runs[0].advance(); errors.Is(err, io.EOF) {
			heap.Pop(s)
		} else if s.err = err; err == nil {
			heap.Fix(s, 0)
		}
		if done%yieldPairs == 0 {
			runtime.Gosched()
			s.err = cmp.Or(s.err, cdr.Progress(ctx)(done, s.count))
		}
	}
	return s.err
}

func (s *sorter) Len() int           { return len(s.runs) }
func (s *sorter) Less(i, j int) bool { return s.order(&s.runs[i].head, &s.runs[j].head) < 0 }
func (s *sorter) Swap(i, j int)      { s.runs[i], s.runs[j] = s.runs[j], s.runs[i] }
func (s *sorter) Push(r any)         { s.runs = append(s.runs, r.(*run)) }

func (s *sorter) Pop() (last any) {
	last, s.runs = s.runs[len(s.runs)-1], s.runs[:len(s.runs)-1]
	return last
}
