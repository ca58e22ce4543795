package fsm

import "tandem/fsm/fraud"

// LimitCallerWindows lowers the bound of exact windows, so that a test reaches it soon.
func (s *State) LimitCallerWindows(n int) { s.ix.watch.malicious.SetBounds(n, fraud.MaxEvents) }

// MemoSize returns the bytes of prices that routing remembers.
func (s *State) MemoSize() int { return s.routing.memo.size }

// MaxMemoSize bounds them.
const MaxMemoSize = maxMemoSize
