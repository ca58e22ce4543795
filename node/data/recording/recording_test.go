package recording

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/media/codec"
	"tandem/media/record"
	"tandem/node/notify/alarm"
)

// world is a cluster of three stores with one call, which is answered when the world is created.
type world struct {
	t                *testing.T
	origin           time.Time
	cdr              calls.CDR
	n1, n2, n3       *node
	level1, noBackup bool
	copiesMB         uint32
	archives         []Archive
	ahead            atomic.Int64 // how far the log time is ahead of the clock
	limit            atomic.Uint32
}

type node struct {
	*Store
	w        *world
	handlers map[string]cluster.Handler
	dead     atomic.Bool
	free     atomic.Uint64
	taps     chan *record.Tap // the taps of live streams

	removed     bool
	downSince   core.Time // when the cluster declared the node down, if it is dead
	incarnation uint64
	erased      core.Time
}

func (n *node) Handle(name string, h cluster.Handler) { n.handlers[name] = h }

func (n *node) Call(ctx context.Context, to, name string, req []byte) ([]byte, error) {
	peer := map[string]*node{"n1": n.w.n1, "n2": n.w.n2, "n3": n.w.n3}[to]
	if peer.dead.Load() {
		return nil, errors.New("connection refused")
	}
	return peer.handlers[name](ctx, string(n.cfg.Node), req)
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, origin: time.Now(), copiesMB: 100}
	w.limit.Store(100)
	w.cdr = calls.CDR{Call: core.CallID{7}, Answered: w.now(), Owners: []calls.Owner{{Node: "n1"}, {Node: "n2"}, {Node: "n1"}}}
	w.n1, w.n2, w.n3 = w.newNode("n1"), w.newNode("n2"), w.newNode("n3")
	return w
}

func (w *world) nodes() []*node { return []*node{w.n1, w.n2, w.n3} }

func (w *world) members() (all []members.Member, copies bool) {
	for _, n := range w.nodes() {
		if !n.removed {
			all = append(all, members.Member{Node: n.cfg.Node, Up: n.downSince == 0 || !n.dead.Load(), Since: n.downSince, Incarnation: n.incarnation})
		}
	}
	return all, !w.level1
}

func (w *world) now() core.Time {
	return core.Time(time.Now().Add(time.Duration(w.ahead.Load())).UnixMicro())
}

func (w *world) newNode(id core.NodeID) *node {
	n := &node{w: w, handlers: map[string]cluster.Handler{}, taps: make(chan *record.Tap, 2*maxListeners)}
	n.free.Store(2 * copyFloor)
	n.Store = New(Config{
		Node: id, Dir: w.t.TempDir(), Key: []byte("key"), Peers: n, Now: w.now, Alarms: alarm.New(string(id), nil),
		Params: func() core.Params {
			return core.Params{RecordingDays: 30, RecordingMB: w.limit.Load(), CopiesMB: w.copiesMB, BackUpAudio: !w.noBackup}
		},
		Members: w.members, Erased: func() (core.Time, error) { return n.erased, nil },
		DiskSpace: func() (uint64, uint64, error) { return n.free.Load(), 0, nil },
		Archives:  func() []Archive { return append([]Archive(nil), w.archives...) },
		InCharge:  func() bool { return id == "n2" },
		Tap: func(context.Context, core.CallID) (*record.Tap, error) {
			tap := record.NewTap(w.origin)
			n.taps <- tap
			return tap, nil
		},
	})
	return n
}

// bubble runs a test in virtual time, with running stores.
func bubble(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		for _, n := range w.nodes() {
			running.Go(func() { _ = n.Run(t.Context()) })
		}
		test(w)
	})
}

func (n *node) start() *record.Tap { return n.Start(n.w.cdr.Call, n.w.cdr.Answered, n.w.origin) }

// speak adds 20 ms of both parties' voices to a tap.
func (w *world) speak(tap *record.Tap, at time.Duration) {
	for channel := range uint8(2) {
		tap.Add(w.origin.Add(at), record.Frame{
			Channel: channel, Codec: codec.PCMA, Timestamp: uint32(8 * at.Milliseconds()), Payload: bytes.Repeat([]byte{codec.ALaw(1000)}, 160),
		})
	}
}

func (w *world) talk(tap *record.Tap, d time.Duration) {
	for range d / (20 * time.Millisecond) {
		w.speak(tap, time.Since(w.origin))
		time.Sleep(20 * time.Millisecond)
	}
	w.cdr.Duration = time.Since(w.origin)
	synctest.Wait()
}

// loudness shows each second of a WAV file as # if there is voice in its middle, and otherwise as a dot.
func loudness(wav []byte) (seconds string) {
	for at := time.Second / 2; record.WAVSize(at) < int64(len(wav)); at += time.Second {
		seconds += map[bool]string{true: ".", false: "#"}[wav[record.WAVSize(at)] == 0]
	}
	return seconds
}

// expect plays the recording through a node, and compares its audio, its gaps and the unreachable places.
func (n *node) expect(want string) {
	t := n.w.t
	t.Helper()
	found := n.Find(t.Context(), &n.w.cdr)
	gaps, _, err := found.FindGaps(t.Context())
	var wav bytes.Buffer
	if err := errors.Join(err, found.WriteWAV(t.Context(), &wav)); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(loudness(wav.Bytes()), " ", gaps, " ", found.Unreachable); got != want {
		t.Errorf("through %s: got %s, want %s", n.cfg.Node, got, want)
	}
}

func TestPartsOfSeveralNodes(t *testing.T) {
	bubble(t, func(w *world) {
		tap := w.n1.start()
		w.talk(tap, 2*time.Second)
		tap.Close()
		time.Sleep(time.Second)
		tap = w.n2.start()
		w.talk(tap, 2200*time.Millisecond)
		tap.Close()
		w.n1.expect("##.## [{2s 3s}] []") // waits for the last chunk
		w.n2.expect("##.## [{2s 3s}] []")

		found := w.n2.Find(w.t.Context(), &w.cdr)
		w.n1.dead.Store(true)
		w.n2.expect("...## [{0s 3s}] [node n1]")
		if found.WriteWAV(w.t.Context(), new(bytes.Buffer)) == nil {
			w.t.Error("a part that vanished during the playback was played as silence")
		}
	})
}

func TestFullDisk(t *testing.T) {
	for cause, fill := range map[string]func(w *world, full bool){
		"free space": func(w *world, full bool) {
			w.n1.free.Store(map[bool]uint64{true: FreeFloor - 1, false: FreeFloor}[full])
		},
		"DISK_LIMIT": func(w *world, full bool) { w.limit.Store(map[bool]uint32{true: 0, false: 1}[full]) },
		"not a directory": func(w *world, full bool) {
			if dir := w.n1.cfg.Dir; full {
				_ = errors.Join(os.Rename(dir, dir+".away"), os.WriteFile(dir, nil, 0o600))
			} else {
				_ = errors.Join(os.Remove(dir), os.Rename(dir+".away", dir))
			}
		},
	} {
		bubble(t, func(w *world) {
			tap := w.n1.start()
			for _, full := range []bool{true, false} {
				w.talk(tap, 2*time.Second)
				fill(w, full)
			}
			w.talk(tap, time.Second)
			tap.Close()
			w.n2.expect("##..# [{2s 4s}] []")
			if alarms := w.n1.cfg.Alarms.All(); len(alarms) != 1 || !strings.Contains(alarms[0].Text, cause) || w.n1.Stats().Lost != 2*time.Second {
				w.t.Errorf("%s: alarms %+v, stats %+v", cause, alarms, w.n1.Stats())
			}
		})
	}
}

func TestRetention(t *testing.T) {
	bubble(t, func(w *world) {
		tap := w.n1.start()
		w.talk(tap, time.Second)
		tap.Close()
		for i, want := range []string{"# [] []", ". [{0s 1s}] []"} {
			time.Sleep(time.Duration(max(30*(1-i), 1)) * 24 * time.Hour)
			w.n1.Maintain(w.t.Context())
			if w.n1.expect(want); w.n1.Expired(w.cdr.Answered) != (i == 1) || (w.n1.Stats().Bytes == 0) != (i == 1) {
				w.t.Errorf("after %d days: %+v", 30+i, w.n1.Stats())
			}
		}
	})
}

func TestListenThroughFailover(t *testing.T) {
	bubble(t, func(w *world) {
		var owner atomic.Pointer[node]
		var wav bytes.Buffer
		var listening sync.WaitGroup
		owner.Store(w.n1)
		listening.Go(func() {
			if err := w.n2.Listen(w.t.Context(), &wav, w.cdr.Call, w.cdr.Answered, func() (core.NodeID, bool) {
				if n := owner.Load(); n != nil {
					return n.cfg.Node, true
				}
				return "", false
			}); err != nil {
				w.t.Error(err)
			}
		})
		first := <-w.n1.taps
		w.talk(first, 2*time.Second)
		w.n1.dead.Store(true)
		time.Sleep(time.Second)
		owner.Store(w.n2)
		w.talk(<-w.n2.taps, 2*time.Second)
		owner.Store(nil)
		listening.Wait()
		if got := loudness(wav.Bytes()); !strings.HasPrefix(got, "##.##") {
			w.t.Errorf("heard %s", got)
		}
		if time.Sleep(listenerLifetime); first.Add(time.Now(), record.Frame{}) {
			w.t.Error("a tap without a listener stays open")
		}
	})
}

func TestLimits(t *testing.T) {
	bubble(t, func(w *world) {
		ctx := w.t.Context()
		for i := range MaxPlaying + 1 {
			if _, ok := w.n1.Admit(); ok != (i < MaxPlaying) {
				w.t.Errorf("playback %d: admitted %v", i+1, ok)
			}
		}
		for i := range maxListeners + 1 {
			if _, err := w.n2.ask(ctx, "n1", rpcListen, request{Name: fmt.Sprint(i)}); (err == nil) != (i < maxListeners) {
				w.t.Errorf("listener %d: %v", i+1, err)
			}
		}
		if _, err := w.n2.ask(ctx, "n1", rpcRead, request{Name: "../pki/cluster.key"}); err == nil || errors.Is(err, os.ErrNotExist) {
			w.t.Errorf("reading another file: %v", err)
		}
		var size counter
		err := w.n2.Listen(ctx, &size, w.cdr.Call, w.cdr.Answered, func() (core.NodeID, bool) {
			time.Sleep(time.Minute)
			return "n1", true
		})
		if err != nil || int64(size) > record.WAVSize(LongestListen) || w.n1.Stats().Rejected < 2 {
			w.t.Errorf("an endless call: %d bytes, %v, %+v", size, err, w.n1.Stats())
		}
	})
}

type counter int

func (c *counter) Write(b []byte) (int, error) {
	*c += counter(len(b))
	return len(b), nil
}
