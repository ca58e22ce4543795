package fraud

// Live counts the concurrent calls of each caller. It is derived from the records of live calls, which also bound its
// size. The zero Live is ready to use.
type Live struct {
	calls map[Key]uint32
}

// Start increments the number of concurrent calls for k.
func (l *Live) Start(k Key) {
	if l.calls == nil {
		l.calls = map[Key]uint32{}
	}
	l.calls[k]++
}

// End decrements the number of concurrent calls for k.
func (l *Live) End(k Key) {
	if l.calls[k] <= 1 {
		delete(l.calls, k)
		return
	}
	l.calls[k]--
}

// Count returns the number of concurrent calls of the phone number that k identifies.
func (l *Live) Count(k Key) uint32 { return l.calls[k] }

// Check reports whether one more concurrent call for the key k would reach the limit of the fraud rule r. If so, it
// also returns the limit and the call count as evidence. It does not add the call to the count.
func (l *Live) Check(k Key, r Rule, at int64) (Evidence, bool) {
	count := l.calls[k] + 1
	if r.Limit == 0 || count < r.Limit {
		return Evidence{}, false
	}
	return Evidence{Limit: r.Limit, Count: count, First: at, Last: at}, true
}
