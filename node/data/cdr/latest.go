package cdr

// The statistics read each row just after it has been written. A stream therefore keeps the rows of its last write in
// memory, which spares them the reading and decoding. A reader that comes too late finds the rows on the disk.

// Written returns a channel that signals when new rows have reached the disk. It is meant for one reader.
func (s *Store) Written() <-chan struct{} { return s.written }

// keepLatest takes over rows that have just been written, and returns a list that the caller may overwrite. The argument
// stored is the last row that the node had before. Rows up to that one were not written, and may have been erased on disk.
func (st *stream[T]) keepLatest(rows []T, stored uint64) (unused []T) {
	span := st.spanOf(rows)
	if len(rows) == 0 || len(rows) > 2*maxLinger || span.First <= stored || span.Len() != uint64(len(rows)) {
		return rows
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	unused, st.latest = st.latest, rows
	return unused
}

// spanOf returns the range from the first of the rows to the last.
func (st *stream[T]) spanOf(rows []T) Span {
	if len(rows) == 0 {
		return Span{}
	}
	return Span{st.header(&rows[0]).seq, st.header(&rows[len(rows)-1]).seq}
}

// readLatest reads the first rows of span from memory, and reports whether they were there.
func (sc *scanner[T]) readLatest(span Span) (found bool, _ error) {
	rows := sc.borrowLatest(span.end(sc.backward))
	if rows == nil {
		return false, nil
	}
	defer sc.returnLatest(rows)
	kept := sc.spanOf(rows)
	part := span.within(kept)
	if t := sc.store.tails[sc.id]; !t.rows().covers(part) || part.First <= t.discarded.Load() { // damaged rows may have been replaced since
		return false, nil
	}
	return true, sc.each(part, func(seq uint64) (bool, error) {
		sc.row = rows[seq-kept.First]
		return true, nil
	})
}

// borrowLatest takes the latest rows away from the stream if they include seq, so that the writer cannot overwrite them.
func (st *stream[T]) borrowLatest(seq uint64) (rows []T) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if kept := st.spanOf(st.latest); kept.First <= seq && seq <= kept.Last {
		rows, st.latest = st.latest, nil
	}
	return rows
}

// returnLatest gives borrowed rows back, unless newer rows have taken their place.
func (st *stream[T]) returnLatest(rows []T) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.latest == nil {
		st.latest = rows
	}
}
