package faults_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"tandem/chaos"
	"tandem/cluster"
	"tandem/node/host/faults"
)

// pipes is a network whose connections end at a peer that reads everything.
type pipes struct {
	cluster.Network
	got chan string
}

type named struct{ net.Conn }

func (named) Peer() string { return "n2" }

func (p pipes) Dial(context.Context, string, cluster.Proto) (net.Conn, error) {
	here, there := net.Pipe()
	go func() {
		b := make([]byte, 100)
		for {
			n, err := there.Read(b)
			if err != nil {
				return
			}
			p.got <- string(b[:n])
		}
	}()
	return named{here}, nil
}

func node(t *testing.T) (*faults.Faults, *cluster.Config, pipes) {
	t.Helper()
	f := faults.New("n1", slog.New(slog.DiscardHandler))
	p := pipes{got: make(chan string, 100)}
	c := &cluster.Config{Network: p}
	f.Wrap(c)
	return f, c, p
}

// play injects the given faults for ten seconds.
func play(t *testing.T, f *faults.Faults, text string) {
	t.Helper()
	plan, err := chaos.ParseSchedule(text)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Play(faults.Game{By: "me", Reason: "a test", Until: time.Now().Add(10 * time.Second), Faults: plan}); err != nil {
		t.Fatal(err)
	}
}

// TestDisk checks that each disk fault produces the same error as the operating system would.
func TestDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, c, _ := node(t)
		wrote := 0
		store := func(grows bool) error { return c.Disk(grows, func() error { wrote++; return nil }) }
		begin := time.Now()
		play(t, f, "0s slowdisk n1 300ms")
		if err := store(true); err != nil || time.Since(begin) != 300*time.Millisecond {
			t.Errorf("slow: %v after %v", err, time.Since(begin))
		}
		play(t, f, "0s fulldisk n1")
		if err := store(true); cluster.ShortageOf(err) != cluster.NoSpace {
			t.Errorf("full: %v", err)
		}
		if err := store(false); err != nil {
			t.Errorf("full, and a term that replaces another: %v", err)
		}
		play(t, f, "0s faildisk n1")
		if err := store(true); !errors.Is(err, syscall.EIO) || cluster.ShortageOf(err) != "" {
			t.Errorf("failing: %v", err)
		}
		play(t, f, "0s faildisk n1") // requested again, but this one-time fault has already occurred
		if err := store(true); err != nil {
			t.Errorf("failing twice: %v", err)
		}
		play(t, f, "0s hangdisk all")
		begin = time.Now()
		if err := store(true); err != nil || time.Since(begin) != 10*time.Second {
			t.Errorf("hanging: %v after %v, want the end of the game", err, time.Since(begin))
		}
		play(t, f, "0s fulldisk n2") // a fault of another node
		if err := store(true); err != nil || wrote != 5 {
			t.Errorf("%v, %d entries written", err, wrote)
		}
	})
}

// TestLinks checks that data sent over a cut link arrives in order once the link is restored, and that other links are
// not affected.
func TestLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, c, p := node(t)
		conn, err := c.Network.Dial(t.Context(), "10.0.0.2:7946", cluster.ProtoRaft)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		send := func(text string) {
			if _, err := io.WriteString(conn, text); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		send("whole")
		play(t, f, "0s cut n2>n1")
		send("the other way")
		play(t, f, "0s partition n1|n2,n3")
		send("cut")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Network.Dial(ctx, "10.0.0.2:7946", cluster.ProtoRaft); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("dialled over a cut way: %v", err)
		}
		if len(p.got) != 2 {
			t.Errorf("%d messages arrived, want those before the cut", len(p.got))
		}
		play(t, f, "0s delay n2 50ms")
		send("late")
		time.Sleep(50 * time.Millisecond)
		synctest.Wait()
		var got []string
		for len(p.got) > 0 {
			got = append(got, <-p.got)
		}
		if want := "whole, the other way, cut, late"; strings.Join(got, ", ") != want {
			t.Errorf("got %v, want %s", got, want)
		}
	})
}

// TestHealsByItself checks that injected faults expire unless they are extended.
func TestHealsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, c, _ := node(t)
		play(t, f, "0s clock n1 1h")
		time.Sleep(9 * time.Second)
		play(t, f, "0s clock n1 1h")
		time.Sleep(9 * time.Second)
		if off := time.Until(c.Wall()); off != time.Hour || f.Playing().Reason != "a test" {
			t.Errorf("the clock is off by %v in %+v", off, f.Playing())
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if off := time.Until(c.Wall()); off != 0 || len(f.Playing().Faults) != 0 {
			t.Errorf("the clock is off by %v after the end", off)
		}
	})
}

func TestRefusals(t *testing.T) {
	f, _, _ := node(t)
	plan := chaos.Schedule{{Kind: chaos.SlowDisk, Groups: [][]string{{"n1"}}}}
	soon := time.Now().Add(time.Second)
	for want, g := range map[string]faults.Game{
		"a reason is required": {Until: soon, Faults: plan},
		"must end within":      {Reason: "x", Until: soon.Add(time.Hour), Faults: plan},
		"the limit is":         {Reason: "x", Until: soon, Faults: make(chaos.Schedule, 1000)},
	} {
		if err := f.Play(g); !errors.Is(err, faults.ErrGame) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	for _, s := range []faults.Strike{
		{Reason: "x", Kind: chaos.SlowDisk, For: time.Second}, {Kind: chaos.Kill}, {Reason: "x", Kind: chaos.Unplug},
		{Reason: "x", Kind: chaos.Power, For: faults.MaxFor + 1},
	} {
		if err := f.Strike(s); !errors.Is(err, faults.ErrGame) {
			t.Errorf("%+v: %v", s, err)
		}
	}
}
