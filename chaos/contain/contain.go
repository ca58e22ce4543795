// Package contain limits a panic to the piece of work in which it happens, such as one command, call, connection or
// background job (RULES.md, rule 25). It is the only package that calls recover.
//
// It never hides a panic. Every component already has a logger, so a panic is reported through the logger, and is
// contained only if that logger comes from [Logger]. With any other logger, as in a unit test, the program crashes.
//
//	log = contain.Logger(log, raiseAlarm)
//	if err := contain.Do(log, "SIP connection", serve); err != nil {
//		// discard the state that serve was changing
//	}
package contain

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

// Panic is a recovered panic.
type Panic struct {
	Work  string // the piece of work that has failed, such as "call"; set by Report
	Value any    // the argument of panic
	Stack string // the stack trace of the goroutine
}

// Error implements error.
func (p *Panic) Error() string { return fmt.Sprintf("internal error in %s: %v", p.Work, p.Value) }

// Do calls f. If f panics, Do reports the panic under the name work, and returns it as an error.
func Do(log *slog.Logger, work string, f func()) error {
	if p := Catch(f); p != nil {
		p.Report(log, work)
		return p
	}
	return nil
}

// Try is like [Do], for a function that returns an error.
func Try(log *slog.Logger, work string, f func() error) (err error) {
	if failed := Do(log, work, func() { err = f() }); failed != nil {
		return failed
	}
	return err
}

// Func returns a function that calls f through [Do]. It suits a goroutine that leaves nothing to clean up.
func Func(log *slog.Logger, work string, f func()) func() {
	return func() { _ = Do(log, work, f) }
}

// Restart calls f through [Do] until f returns without a panic or ctx ends. The pause after a panic doubles from a
// second up to a minute.
func Restart(ctx context.Context, log *slog.Logger, work string, f func()) {
	for pause := time.Second; Do(log, work, f) != nil; pause = min(2*pause, time.Minute) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// Group is like [sync.WaitGroup], for goroutines that are part of one piece of work. A panic in one of them continues in
// Wait, so it is contained together with that work. The zero value is ready for use.
type Group struct {
	running sync.WaitGroup
	first   atomic.Pointer[Panic]
}

// Go calls f in a new goroutine.
func (g *Group) Go(f func()) { g.running.Go(func() { g.first.CompareAndSwap(nil, Catch(f)) }) }

// Wait waits for all goroutines of the group, and then panics if one of them has panicked.
func (g *Group) Wait() {
	g.running.Wait()
	if p := g.first.Load(); p != nil {
		panic(p)
	}
}

// Catch calls f and returns its panic, or nil. The caller must call [Panic.Report].
func Catch(f func()) (p *Panic) {
	defer func() {
		if v := recover(); v != nil {
			if p, _ = v.(*Panic); p == nil { // the panic of a Group keeps its original stack trace
				p = &Panic{Value: v, Stack: string(debug.Stack())}
			}
		}
	}()
	f()
	return nil
}

// Report passes the panic to the function that was given to [Logger]. It panics again if log is not such a logger.
func (p *Panic) Report(log *slog.Logger, work string) {
	p.Work = work
	if log != nil {
		if h, ok := log.Handler().(handler); ok {
			h.report(p)
			return
		}
	}
	panic(p.Error() + "\n" + p.Stack)
}

// Bug reports a broken invariant like a panic, but lets the work continue.
func Bug(log *slog.Logger, work string, err error) {
	(&Panic{Value: err, Stack: string(debug.Stack())}).Report(log, work)
}

// Logger returns a logger that writes to log, and whose users contain their panics. The function report receives each
// panic on the goroutine in which it happened, and must not block.
func Logger(log *slog.Logger, report func(*Panic)) *slog.Logger {
	return slog.New(handler{log.Handler(), report})
}

type handler struct {
	slog.Handler
	report func(*Panic)
}

func (h handler) WithAttrs(a []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(a), h.report}
}
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.report}
}
