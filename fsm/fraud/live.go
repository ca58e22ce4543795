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

// Count returns the number of concurrent calls for k.
func (l *Live) Count(k Key) uint32 { return l.calls[k] }

// Check reports whether one more call for k would trip the rule and, if so, the evidence. It does not count the call.
func (l *Live) Check(k Key, r Rule, at int64) (Evidence, bool) {
	count := l.calls[k] + 1
	if r.Limit == 0 || count < r.Limit {
		return Evidence{}, false
	}
	return Evidence{Limit: r.Limit, Count: count, First: at, Last: at}, true
}
