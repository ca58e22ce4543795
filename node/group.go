package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster/pace"
)

// group runs goroutines that stop together. When one of them returns, the others are cancelled.
type group struct {
	ctx    context.Context
	cancel context.CancelFunc
	log    *slog.Logger
	wg     sync.WaitGroup

	mu  sync.Mutex // guards err
	err error
}

func newGroup(ctx context.Context, log *slog.Logger) *group {
	g := &group{log: log}
	g.ctx, g.cancel = context.WithCancel(ctx)
	return g
}

// run is like goCritical, but starts the function again after a panic.
func (g *group) run(name string, job func(context.Context) error) {
	g.goCritical(name, func(ctx context.Context) (err error) {
		contain.Restart(ctx, g.log, name, func() { err = job(ctx) })
		return err
	})
}

// goCritical calls the function part in a new goroutine. If the function fails, name is added to the error. If it
// panics, the process ends and another node takes over, so such a part must contain the panics of single requests
// itself.
func (g *group) goCritical(name string, part func(context.Context) error) {
	g.wg.Go(func() {
		defer g.cancel()
		if err := part(g.ctx); err != nil && !errors.Is(err, context.Canceled) {
			g.mu.Lock()
			g.err = errors.Join(g.err, fmt.Errorf("%s: %w", name, err))
			g.mu.Unlock()
		}
	})
}

// once starts a goroutine that calls work. The group keeps running when work returns.
func (g *group) once(name string, work func(context.Context)) {
	g.wg.Go(func() { _ = contain.Do(g.log, name, func() { work(g.ctx) }) })
}

// every starts a goroutine that calls work repeatedly, with a pause of about one period before each call.
func (g *group) every(period time.Duration, work func(context.Context)) {
	g.wg.Go(func() {
		for {
			select {
			case <-g.ctx.Done():
				return
			case <-pace.After(period):
				_ = contain.Do(g.log, "periodic job", func() { work(g.ctx) })
			}
		}
	})
}

// failed returns a channel that is closed when one of the goroutines has returned or the group is cancelled.
func (g *group) failed() <-chan struct{} { return g.ctx.Done() }

// stop cancels all goroutines of the group, waits for them and returns their errors.
func (g *group) stop() error {
	g.cancel()
	g.wg.Wait()
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.err
}
