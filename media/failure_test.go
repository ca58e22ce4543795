package media

import (
	"log/slog"
	"testing"
	"time"

	"tandem/chaos/contain"
	"tandem/media/codec"
)

func TestPanicEndsOnlyItsSession(t *testing.T) {
	inBubble(t, func(w *world) {
		failed := make(chan Event, 1)
		w.relay.cfg.Logger = contain.Logger(slog.New(slog.DiscardHandler), func(*contain.Panic) {})
		s, a, _ := w.call()
		w.agree(s, codec.PCMA, codec.PCMA)
		s.locked(func() {
			s.taps = []Listener{nil}
			s.notify = func(e Event) {
				if e.Kind == EventFailed {
					failed <- e
				}
			}
		})
		a.speak(s.Local(A).Port(), s.Format(A), sine(450, time.Second), network{})
		if len(failed) == 0 {
			w.Error("call control was not told")
		}
		s.locked(func() { s.taps = nil })
	})
}

// Call control closes a session that has panicked. If that panics too, the goroutines that all sessions share must not
// be left waiting for the session's lock.
func TestPanicInCloseFreesTheSession(t *testing.T) {
	inBubble(t, func(w *world) {
		s, _, _ := w.call()
		s.locked(func() { s.taps = []Listener{nil} })
		if contain.Catch(func() { s.Close() }) == nil {
			w.Error("no panic")
		}
		if !s.mu.mutex.TryLock() {
			w.Error("the session is still locked")
		}
		s.mu.Unlock()
		if len(w.relay.open()) > 0 {
			w.Error("the session is still open")
		}
	})
}

func TestPanicInAnEventEndsOnlyItsSession(t *testing.T) {
	inBubble(t, func(w *world) {
		failed := make(chan Event, 1)
		w.relay.cfg.Logger = contain.Logger(slog.New(slog.DiscardHandler), func(*contain.Panic) {})
		s, _, _ := w.call()
		s.locked(func() {
			s.notify = func(e Event) {
				if e.Kind == EventFailed {
					failed <- e
				}
				panic("bug")
			}
			s.raise(EventSilent, A)
		})
		<-failed
	})
}
