package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"tandem/fsm"
	"tandem/media"
	"tandem/node/address"
	"tandem/node/call"
	"tandem/node/phones"
	"tandem/sip"
)

// What a listener takes from the network.
const (
	takesAll     int32 = iota
	takesCalls         // no INVITE: the address is about to be handed over
	takesNothing       // it is being handed over
)

// listener is one service address that this node serves: its signalling endpoint and
// its media relay.
type listener struct {
	address  fsm.Address // as of its opening
	ip       netip.Addr
	endpoint *sip.Endpoint
	relay    *media.Relay
	served   *call.Listener
	phones   *phones.Listener
	streams  *streams
	secured  []*streams // TLS and WebSocket
	mover    address.Mover
	handed   bool // the former owner lives
	takes    atomic.Int32
	broken   atomic.Bool   // its endpoint has ended by itself
	present  atomic.Bool   // the address is on this host, as far as its mover knows
	absence  atomic.Value  // why it is not, a string
	adopted  chan struct{} // closed when the calls of the address have been adopted
	host     *Node

	cancel  context.CancelFunc // ends it, set by start
	unclaim context.CancelFunc // ends the holding of the address
	stay    context.CancelFunc // ends a Yield: the address is wanted here again; set by leave
	gone    chan struct{}      // closed when a listener that was left has let go of the address
	former  []*listener        // of the same address, that are being left
	done    chan struct{}      // closed when everything has ended
	end     func()             // ends it and waits
}

// openListener opens the sockets of a service address: all of them before the address
// comes to this host.
func (n *Node) openListener(a fsm.Address) (l *listener, err error) {
	l = &listener{address: a, ip: netip.MustParseAddr(a.IP), host: n, done: make(chan struct{}), adopted: make(chan struct{}), gone: make(chan struct{})}
	l.handed = n.handedOver(l.ip)
	l.present.Store(a.Move == fsm.MoveBind || a.Move == fsm.MoveReinvite)
	l.former = n.listeners.former(l.ip)
	for _, old := range l.former {
		old.end() // it has come back within the grace
	}
	if l.mover, err = n.movers(a.Move); err != nil {
		return nil, err
	}
	public, host := l.ip, cmp.Or(a.Public, a.IP)
	if ip, err := netip.ParseAddr(a.Public); err == nil {
		public = ip
	}
	if l.phones, err = n.phones.Listener(l.ip, public); err != nil {
		return nil, err
	}
	cfg := media.Config{
		IP: l.ip, Advertise: public, Ports: n.opts.Media,
		Ours: n.boundAt, Denied: n.opts.Denied, Listen: n.opts.Network.ListenPacket, Logger: n.log,
	}
	if system, ok := n.opts.Network.(SystemNetwork); ok {
		cfg.Open = system.Open
	}
	l.relay, err = media.New(cfg)
	if err != nil {
		return nil, err
	}
	at := netip.AddrPortFrom(l.ip, n.opts.SIP.Port)
	packet, err := n.opts.Network.ListenPacket(at)
	if err != nil {
		return nil, errors.Join(err, l.relay.Close())
	}
	if err := n.joinListener(l, packet, net.JoinHostPort(host, strconv.Itoa(int(at.Port())))); err != nil {
		return nil, errors.Join(err, packet.Close(), l.relay.Close())
	}
	return l, nil
}

// joinListener puts endpoint and call control together.
func (n *Node) joinListener(l *listener, packet net.PacketConn, public string) error {
	at := netip.AddrPortFrom(l.ip, n.opts.SIP.Port)
	l.streams = n.streamsAt(at, n.opts.SIP.TCP)
	var err error
	if l.served, err = n.calls.Listener(call.ListenerConfig{IP: l.ip, Relay: l.relay}); err != nil {
		return err
	}
	cfg := sip.Config{
		Packet: packet, Listener: l.streams, Dial: l.streams.Dial, Public: public,
		Handler: &admitter{n: n, listener: l, next: l.served}, Gate: l.gate, Permit: l.permit, Supported: call.Extensions(),
		Known: func(src netip.Addr) bool { return n.admission.Known(src) || !n.phones.Unproven(src) },
		Room:  l.room,
		Relay: sip.Relay{Key: derive(n.opts.Secret, "flows"), Ours: n.serviceAddress, Cipher: n.vault},
		Trace: n.record(at), NoTrying: true, Logger: n.log,
	}
	n.listenSecure(l, &cfg)
	if l.endpoint, err = sip.New(cfg); err != nil {
		n.calls.Remove(l.served)
		return err
	}
	l.served.Serve(l.endpoint)
	return nil
}

// start runs the listener until end is called or ctx ends.
func (l *listener) start(ctx context.Context) {
	ctx, l.cancel = context.WithCancel(ctx)
	claiming, unclaim := context.WithCancel(ctx)
	l.unclaim = unclaim
	l.end = sync.OnceFunc(func() {
		l.cancel()
		<-l.done
	})
	var parts sync.WaitGroup
	parts.Go(func() {
		// What comes meanwhile waits in the socket: an answer, or a CANCEL, that found no
		// transaction yet would be refused.
		_ = l.callsOpen(ctx)
		if err := l.endpoint.Run(ctx); err != nil {
			l.host.log.Error("alarm", "kind", "address", "text", fmt.Sprintf("%s: %v", l.ip, err))
			l.broken.Store(true)
		}
	})
	parts.Go(func() { l.claim(claiming) })
	go func() {
		parts.Wait()
		if err := l.relay.Close(); err != nil {
			l.host.log.Warn("relay not closed", "ip", l.ip, "err", err)
		}
		unclaim()
		close(l.done)
	}()
}

// callsOpen waits until the calls of the address have been brought to life here.
func (l *listener) callsOpen(ctx context.Context) error {
	select {
	case <-l.adopted:
	case <-ctx.Done():
		return ctx.Err()
	}
	_, err := l.host.calls.Needed(ctx) // asks every shard, behind the adoptions
	return err
}

// failed says that the listener's endpoint has ended by itself.
func (l *listener) failed() bool { return l.broken.Load() }

// claimAgain is the pause before an address that could not be taken or held is
// tried again: another host may still have it.
const claimAgain = 100 * time.Millisecond

// claim makes this host answer for the address until ctx ends. It returns with the
// address left as it is. A former owner who lives relays until the address comes here,
// so it comes when the calls are open.
func (l *listener) claim(ctx context.Context) {
	if l.handed && l.callsOpen(ctx) != nil || !l.vacated(ctx) {
		return
	}
	warned := false
	for ctx.Err() == nil {
		err := errors.New("no lease")
		if l.host.leased() {
			if err = l.mover.Add(ctx, l.ip, l.handed); err == nil {
				warned = false
				l.present.Store(true)
				err = l.mover.Keep(ctx, l.ip)
				l.present.Store(err == nil)
			}
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			l.absence.Store(err.Error())
		}
		if err != nil && !warned {
			warned = true
			l.host.log.Warn("service address is not on this host yet", "ip", l.ip, "err", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(claimAgain):
		}
	}
}

// vacated returns when no listener that was left can take the address away any more: a hook
// that does must not come last. It returns false when ctx has ended.
func (l *listener) vacated(ctx context.Context) bool {
	for _, old := range l.former {
		old.stay()
		select {
		case <-old.gone:
		case <-ctx.Done():
			return false
		}
	}
	l.former = nil
	return true
}

// leave ends the listener: at once, or after the grace of an address that was handed
// over. It does not wait; done is called when it has ended.
func (l *listener) leave(handed bool, done func()) {
	l.takes.Store(takesNothing)
	l.unclaim()
	l.cutStreams()
	ctx, cancel := context.WithTimeout(context.Background(), leaveTime)
	letGo := l.mover.Remove
	if l.stay = func() {}; handed {
		letGo, l.stay = l.mover.Yield, cancel
	}
	go func() {
		defer done()
		defer cancel()
		if err := letGo(ctx, l.ip); err != nil {
			l.host.log.Warn("service address not removed from this host", "ip", l.ip, "err", err)
		}
		close(l.gone)
		if handed {
			l.relayOn()
		}
		l.end()
	}()
}

// relayOn returns when the packets of the listener's calls go to its new owner: call
// control closes the session of each when nothing comes any more.
func (l *listener) relayOn() {
	look := time.NewTicker(listenerPoll)
	defer look.Stop()
	for began := time.Now(); ; {
		select {
		case <-l.done:
			return
		case now := <-look.C:
			if now.Sub(began) >= listenerGrace && l.relay.Totals().Sessions == 0 {
				return
			}
		}
	}
}

// leaveTime bounds how long it may take to let an address go.
const leaveTime = 10 * time.Second

// handedOver says that an address comes from an owner who lives, so that he lets
// go of it when he sees it here.
func (n *Node) handedOver(ip netip.Addr) (handed bool) {
	from := n.former[ip]
	if from == "" || from == n.id {
		return false
	}
	n.replica.View(func(s *fsm.State) {
		m, ok := s.Member(from)
		handed = ok && m.Up
	})
	return handed
}
