package call

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/node/call/siprec"
	"tandem/node/call/stream"
	"tandem/node/notify/alarm"
	"tandem/sip"
)

// recorderDelay is how long a new owner waits before it takes media ports for a recorder. Until then, other calls may still
// have to reopen the ports that they had on the former owner.
const recorderDelay = time.Second

// copier sends a copy of a call's audio to another server.
type copier interface {
	media.Listener
	Run(context.Context)
	// Leave ends the copy on this node, although the call continues.
	Leave()
}

// captures reports whether this node records or copies the call.
func (st *steering) captures() bool {
	return st.recording != nil || st.streams != nil && st.streams.copied
}

// followCopies starts the copies of an answered call, also after a node failover. Like a recording, they end when the CDR is
// written.
func (st *steering) followCopies(rec *calls.Call) {
	if rec.Recording.Copies == "" {
		return
	}
	all := st.needStreams()
	if rec.Controlled().Settled != 0 {
		for _, c := range all.copies {
			c.Close()
		}
		all.copies = nil
		return
	}
	if all.copied {
		return
	}
	if all.copied = true; rec.Recording.Announce != 0 {
		st.orders = cmp.Or(st.orders, &ordersDone{})
	}
	for id := range strings.FieldsSeq(rec.Recording.Copies) {
		if c := st.openCopy(id, rec); c != nil {
			all.copies = append(all.copies, c)
			st.do(launch{c.Run})
		}
	}
}

// openCopy creates the copy of the call for a gateway, and connects it to the call's audio. It returns nil if the gateway's
// settings forbid the copy.
func (st *steering) openCopy(gateway string, rec *calls.Call) copier {
	g, ok := st.kit.cfg.Records.RoutingGateway(gateway)
	if !ok || g.Disabled || !g.Stream.Copies {
		st.count(CopiesWithheld)
		st.note(slog.LevelInfo, "a call is not copied, because the gateway is out of service", "gateway", gateway)
		return nil
	}
	control, id, start := st.listener.control, st.id, st.streamStart(rec)
	if !discloses(&g.Profile, rec) {
		start.From = anonymous
	}
	if g.Stream.URL == "" {
		return st.openRecorder(&g, &start)
	}
	cfg := st.streamConfig(gateway, g.Stream.URL, g.FirstTry)
	cfg.Notify = func(ev stream.Event) {
		if control.countStream(ev); ev.Err != nil {
			control.copyFailed(id, gateway, ev.Err)
		}
	}
	s := stream.New(cfg)
	s.Start(start)
	st.media.Session().Tap(s)
	return s
}

var errPlainCopy = errors.New("the call is encrypted, but the recorder does not use TLS and SRTP; see its setting plain_copies")

// openRecorder is like openCopy, for a SIPREC recorder.
func (st *steering) openRecorder(g *directory.RoutingGateway, start *stream.Start) copier {
	control, id := st.listener.control, st.id
	cfg := siprec.Config{
		Paths: st.pathsTo(g), Dialogs: &control.recorders, Timeout: st.connectTime(g.FirstTry),
		Call: siprec.Call{ID: id, From: start.From, To: start.To, Answered: start.Answered},
		SRTP: g.Via == "tls" && g.Profile.SRTP != directory.SRTPOff,
		Notify: func(err error) {
			if err == nil {
				control.stats.add(AudioConnections)
				return
			}
			control.stats.add(AudioFailures)
			control.copyFailed(id, g.ID, err)
		},
	}
	if start.Resumed {
		cfg.Delay = recorderDelay
	}
	c := siprec.New(cfg)
	withheld := func() {
		control.stats.add(CopiesWithheld)
		control.copyFailed(id, g.ID, errPlainCopy)
	}
	if cfg.SRTP || g.Stream.Plain {
		st.media.Session().Tap(c)
	} else if !st.media.Session().TapUnencrypted(c, withheld) {
		return nil
	}
	return c
}

// copyFailed reports that a receiver gets no audio of a call. It may be called from any goroutine.
func (c *Control) copyFailed(id core.CallID, gateway string, err error) {
	c.log.Info("a call is not being copied", "call", idText(id), "gateway", gateway, "err", err)
	c.noCopy.raise(time.Now(), c, alarm.Recording, fmt.Sprintf("cannot copy calls to gateway %s: %v", gateway, err))
}

// pathsTo returns a function that lists the ways to a recorder. That function may be called from any goroutine.
func (st *steering) pathsTo(g *directory.RoutingGateway) func() []siprec.Path {
	listener, gateways, seed := st.listener, st.kit.cfg.Gateways, binary.BigEndian.Uint64(st.id[:8])
	return func() (paths []siprec.Path) {
		var addrs []netip.AddrPort
		for _, a := range g.Addrs {
			addrs = append(addrs, netAddr(a))
		}
		if addrs == nil {
			addrs = gateways.Resolve(g.Host, g.Transport(), seed)
		}
		for _, addr := range addrs {
			from := listener.facing(addr)
			paths = append(paths, siprec.Path{
				Endpoint: from.endpoint.Load(), Relay: from.relay, Own: from.group[0].Advertised(addr.Addr()), OwnName: g.Profile.OurName,
				Peer: sip.Peer{Transport: transportOf(g.Transport()), Addr: addr}, Host: cmp.Or(g.Host, addr.String()),
			})
		}
		return paths
	}
}
