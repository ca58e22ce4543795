package backup

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"tandem/chaos/contain"
	"tandem/cluster/format"
	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
)

// reader holds the state of one call to Read.
type reader struct {
	frames *wire.Reader
	sums   sums
	keys   [][]byte // candidate keys; if there are none, nothing is decrypted
	cipher *secrecy
	sink   Sink
	m      Manifest // the counts of what has been read so far

	state     *io.PipeWriter                // pipe to Sink.State; nil before and after the state
	stateDone chan error                    // receives the result of Sink.State
	panicked  atomic.Pointer[contain.Panic] // a panic of Sink.State, which continues in read
	cdrs      []calls.CDR                   // not yet passed to the sink
	transfers []ledger.Transfer
	changes   []access.Audited
	segment   history.Segment // whose file is being read
	file      []byte
}

// read passes the contents of all frames to the sink and returns the manifest stored in the file.
func (r *reader) read() (m Manifest, err error) {
	defer func() {
		if err != nil && r.state != nil {
			r.state.CloseWithError(err)
			<-r.stateDone
		}
		if p := r.panicked.Load(); p != nil {
			panic(p)
		}
	}()
	for first := true; ; first = false {
		f, err := r.frames.Next()
		if errors.Is(err, io.EOF) {
			err = errors.New("it has no seal")
		}
		if err != nil {
			return m, fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		if first != (f.Kind == frameHead) {
			return m, fmt.Errorf("%w: unexpected frame of kind %d", ErrDamaged, f.Kind)
		}
		if f.Kind == frameSeal {
			if err := errors.Join(r.endState(), r.flush(0)); err != nil {
				return m, err
			}
			if err := json.Unmarshal(f.Payload, &m); err != nil {
				return m, fmt.Errorf("%w: manifest: %w", ErrDamaged, err)
			}
			return m, nil
		}
		if first {
			err = r.begin(f.Payload)
		}
		r.sums.add(f.Kind, f.Payload)
		if err == nil && !first && len(r.keys) > 0 {
			err = r.take(f)
		}
		if err != nil {
			return m, err
		}
	}
}

// begin parses the header of a backup file and selects the key that decrypts the file.
func (r *reader) begin(head []byte) error {
	var h Head
	if err := json.Unmarshal(head, &h); err != nil {
		return fmt.Errorf("%w: head: %w", ErrDamaged, err)
	}
	// A backup holds records and no commands, so every earlier level can be read.
	if err := (format.Levels{Oldest: 1, Newest: fsm.Level}).Check("the backup of version "+h.Version, h.Format); err != nil {
		return err
	}
	if r.m.Head = h; len(r.keys) == 0 {
		return nil
	}
	key, err := keyNamed(r.keys, h.Key)
	if err != nil {
		return err
	}
	r.sums = newSums(key)
	r.cipher, err = newSecrecy(key, h.Salt)
	return err
}

// take decrypts and processes one frame of the backup's body, between the file header and the final hash.
func (r *reader) take(f wire.Frame) (err error) {
	if f.Payload, err = r.cipher.open(f.Kind, f.Payload); err != nil {
		return fmt.Errorf("%w: a frame of kind %d was changed", ErrDamaged, f.Kind)
	}
	switch f.Kind {
	case frameState:
		r.m.State += int64(len(f.Payload))
		return r.takeState(f.Payload)
	case frameCDR:
		c, err := fsm.DecodeCDR(f.Payload)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		r.cdrs = append(r.cdrs, c)
		r.m.CDRs++
	case frameTransfer:
		t, err := fsm.DecodeTransfer(f.Payload)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		r.transfers = append(r.transfers, t)
		r.m.Transfers++
	case frameChange:
		var a access.Audited
		if err := core.Decode(f.Payload, &a); err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		r.changes = append(r.changes, a)
	case frameSegment:
		r.file = r.file[:0]
		return core.Decode(f.Payload, &r.segment)
	case frameFile:
		return r.takeFile(f.Payload)
	default:
		return fmt.Errorf("%w: frame of kind %d", ErrDamaged, f.Kind)
	}
	return r.flush(rowsAtOnce)
}

// takeFile collects the file of a segment, and passes it to the sink when it is complete.
func (r *reader) takeFile(part []byte) error {
	if r.file = append(r.file, part...); int64(len(r.file)) < r.segment.Bytes {
		return nil
	}
	if sha256.Sum256(r.file) != r.segment.Sum {
		return fmt.Errorf("%w: %s has the wrong hash", ErrDamaged, r.segment.Name())
	}
	if r.m.count(&r.segment); r.sink.Segment == nil {
		return nil
	}
	return r.sink.Segment(&r.segment, r.file)
}

// takeState passes the next chunk of the backup's state snapshot through a pipe to the callback Sink.State. The first
// call starts the callback in its own goroutine.
func (r *reader) takeState(part []byte) error {
	if r.sink.State == nil {
		return nil
	}
	if r.stateDone == nil {
		from, to := io.Pipe()
		r.state, r.stateDone = to, make(chan error, 1)
		go func() {
			var err error
			if p := contain.Catch(func() { err = r.sink.State(from) }); p != nil {
				r.panicked.Store(p)
				err = p
			}
			from.CloseWithError(errors.Join(err, errEnough))
			r.stateDone <- err
		}()
	}
	if r.state == nil {
		return fmt.Errorf("%w: the state comes after the CDRs", ErrDamaged)
	}
	if _, err := r.state.Write(part); err != nil {
		r.state = nil
		return errors.Join(<-r.stateDone, err)
	}
	return nil
}

// errEnough signals that the consumer of a backup (Sink.State) has returned without reading the whole state snapshot.
// Further writes of snapshot data fail with this error.
var errEnough = errors.New("state was not read to its end")

// endState signals the end of the backup's state machine snapshot to the callback that reads it (Sink.State), and waits
// for that callback to return.
func (r *reader) endState() error {
	if r.state == nil {
		return nil
	}
	err := r.state.Close()
	r.state = nil
	return errors.Join(err, <-r.stateDone)
}

// flush passes the buffered CDRs and transfers to the sink. It does nothing if fewer rows are buffered than the given
// minimum.
func (r *reader) flush(least int) error {
	n := len(r.cdrs) + len(r.transfers) + len(r.changes)
	if n == 0 || n < least {
		return nil
	}
	cdrs, transfers, changes := r.cdrs, r.transfers, r.changes
	r.cdrs, r.transfers, r.changes = nil, nil, nil
	if err := r.endState(); err != nil {
		return err
	}
	if r.sink.Changes != nil {
		if err := r.sink.Changes(changes); err != nil {
			return err
		}
	}
	if r.sink.Rows == nil {
		return nil
	}
	return r.sink.Rows(cdrs, transfers)
}
