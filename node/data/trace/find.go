package trace

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"
)

// indexedPrefix is the length of the Call-ID prefixes in the index, in bytes.
const indexedPrefix = 24

// Query selects the messages of a call.
type Query struct {
	CallIDs []string
	// Prefix, if not empty, also selects the messages whose Call-ID begins with it. All outbound legs of a call have
	// the same Call-ID prefix. A prefix of less than 24 bytes is found only in memory.
	Prefix string
	// Registrant is an optional SIP user name. If it is set, the search also returns the REGISTER requests and
	// responses whose To header names this user. They are kept only in memory.
	Registrant string
	// From and To limit the search to a period, in Unix seconds. A To of 0 means no end.
	From, To int64
}

// overlaps reports whether the query's period overlaps a period that begins at the given Unix nanoseconds.
func (q *Query) overlaps(nanos int64, length time.Duration) bool {
	return (nanos+int64(length))/1e9 >= q.From && (q.To == 0 || nanos/1e9 <= q.To)
}

func (q *Query) match(r record) bool {
	if r.nanos() < 0 || !q.overlaps(r.nanos(), 0) { // the time of an erased record is negative
		return false
	}
	raw := r[header:]
	if q.Registrant != "" && bytes.HasSuffix(headerOf(raw, "CSeq", ""), []byte("REGISTER")) {
		return bytes.Contains(headerOf(raw, "To", "t"), []byte(":"+q.Registrant+"@"))
	}
	id := callIDOf(raw)
	return q.Prefix != "" && bytes.HasPrefix(id, []byte(q.Prefix)) || slices.Contains(q.CallIDs, string(id))
}

// keys returns the keys to look up in the indexes.
func (q *Query) keys() (keys []uint32) {
	for _, id := range q.CallIDs {
		if id != "" {
			keys = append(keys, keyOf([]byte(id)))
		}
	}
	if len(q.Prefix) >= indexedPrefix {
		keys = append(keys, keyOf([]byte(q.Prefix[:indexedPrefix])))
	}
	return keys
}

// Find returns the messages that a query selects, oldest first and with their secrets masked. It scans the memory,
// reads the indexes of the query's period, and decompresses only the blocks that they name. If a block is damaged or
// ctx ends, it returns an error together with the messages that it has found.
func (s *Store) Find(ctx context.Context, q Query) ([]Message, error) {
	var found []record
	for i := range s.stripes {
		found = s.stripes[i].find(found, &q)
	}
	for i, r := range found {
		found[i] = r.masked()
	}
	saved, err := s.findSaved(ctx, &q)
	found = append(found, saved...)
	slices.SortFunc(found, record.compare)
	var messages []Message
	for i, r := range found {
		if r.nanos() >= s.floor.Load() && (i == 0 || r.compare(found[i-1]) != 0) {
			messages = append(messages, r.message())
		}
	}
	return Newest(messages), err
}

// findSaved searches the files, newest first, until it has maxFound records.
func (s *Store) findSaved(ctx context.Context, q *Query) (found []record, failed error) {
	files, err := s.currentFiles(ctx)
	if err != nil {
		return nil, err
	}
	decoder, err := newDecoder()
	if err != nil {
		return nil, err
	}
	defer decoder.Close()
	note := func(f *file, err error) {
		if unlessMissing(err) != nil { // a file may expire during the search
			s.damaged.Add(1)
			failed = fmt.Errorf("read trace file %s: %w", f.path, err)
		}
	}
	keys := q.keys()
	for _, f := range slices.Backward(files) {
		if len(keys) == 0 || !q.overlaps(f.first, fileSpan) {
			continue
		}
		offsets, err := f.offsetsOf(func(key uint32) bool { return slices.Contains(keys, key) })
		note(f, err)
		for i := len(offsets) - 1; i >= 0 && len(found) < maxFound && ctx.Err() == nil; i-- {
			block, err := f.readBlock(decoder, offsets[i])
			note(f, err)
			for r := range records(block) {
				if q.match(r) {
					found = append(found, slices.Clone(r))
				}
			}
		}
		if ctx.Err() != nil {
			return found, ctx.Err()
		}
	}
	return found, failed
}

// currentFiles returns the files, oldest first, as soon as no other goroutine changes them.
func (s *Store) currentFiles(ctx context.Context) ([]*file, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
		return slices.Clone(s.files), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Newest sorts SIP messages by time and returns the most recent ones, up to the limit maxFound. The messages may come
// from several nodes.
func Newest(messages []Message) []Message {
	slices.SortStableFunc(messages, func(a, b Message) int { return a.At.Compare(b.At) })
	return messages[max(0, len(messages)-maxFound):]
}
