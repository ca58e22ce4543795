package demo

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"tandem/cmd/tandem/lab/local"
)

// The constant redraw is the interval at which the footer is redrawn on a terminal. The constant report is the interval
// at which a status line is printed to other outputs.
const (
	redraw = 500 * time.Millisecond
	report = 10 * time.Second
)

// show is the demo's output: one line for each event and, on a terminal, a status footer that is redrawn.
type show struct {
	cfg   Config
	began time.Time

	following sync.WaitGroup
	cancel    context.CancelFunc

	mu     sync.Mutex // guards the output
	footer bool       // the last line on the screen is the footer
}

func newShow(cfg Config) *show { return &show{cfg: cfg, began: time.Now(), cancel: func() {}} }

// event prints a line with the time since the start.
func (s *show) event(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wipe()
	fmt.Fprintf(s.cfg.Out, "%s  %s\n", s.clock(), fmt.Sprintf(format, args...))
}

func (s *show) clock() string {
	d := time.Since(s.began)
	return fmt.Sprintf("%02d:%02d", int(d.Minutes()), int(d.Seconds())%60)
}

// wipe erases the status line at the bottom of the terminal.
func (s *show) wipe() {
	if s.footer {
		fmt.Fprint(s.cfg.Out, "\r\x1b[K")
		s.footer = false
	}
}

// follow periodically draws the footer or prints a status line, until quiet is called.
func (s *show) follow(ctx context.Context, c *local.Cluster, t *traffic) {
	ctx, s.cancel = context.WithCancel(ctx)
	every := report
	if s.cfg.Live {
		every = redraw
	}
	s.following.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			line := s.line(ctx, c, t)
			if ctx.Err() != nil {
				return
			}
			if !s.cfg.Live {
				s.event("%s", line)
				continue
			}
			s.mu.Lock()
			s.wipe()
			fmt.Fprintf(s.cfg.Out, "tandem demo %s  %s", s.clock(), line)
			s.footer = true
			s.mu.Unlock()
		}
	})
}

// line returns a status line with the nodes, the leader and the calls.
func (s *show) line(ctx context.Context, c *local.Cluster, t *traffic) string {
	leader, nodes := "none", make([]string, c.Nodes())
	if i, err := c.Leader(ctx); err == nil {
		leader = c.Name(i)
	}
	for i := range nodes {
		nodes[i] = c.Name(i) + s.mark(c.Running(i))
	}
	placed, answered, blocked, failed := t.totals()
	return fmt.Sprintf("%s  leader %s  %d calls up  %d placed  %d answered  %d blocked  %d failed",
		strings.Join(nodes, " "), leader, t.live(), placed, answered, blocked, failed)
}

func (s *show) mark(good bool) string {
	switch {
	case good && s.cfg.Unicode:
		return s.cfg.Printer.Good("✓")
	case good:
		return s.cfg.Printer.Good("+")
	case s.cfg.Unicode:
		return s.cfg.Printer.Bad("✗")
	}
	return s.cfg.Printer.Bad("-")
}

// quiet stops the status updates.
func (s *show) quiet() {
	s.cancel()
	s.following.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wipe()
}

func (s *show) end() { s.quiet() }
