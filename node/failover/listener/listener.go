// Package listener serves the service addresses of a node. A [Listener] owns the sockets,
// the SIP endpoint and the media relay of one address, and keeps the address on this host.
//
// It never decides which addresses the node serves: package failover does, and calls
// [Set.Open] and [Set.Leave].
package listener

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
	"tandem/node/call"
	"tandem/node/failover/address"
	"tandem/sip"
)

// Intake says what a listener takes from the network.
type Intake int32

// The intake narrows in two steps while an address is handed over.
const (
	TakesAll     Intake = iota
	TakesCalls          // messages of existing calls, but no INVITE
	TakesNothing        // and sends nothing either
)

// Listener is one service address that this node serves.
type Listener struct {
	Address  fsm.Address // as of its opening
	IP       netip.Addr
	Public   netip.Addr // what the address is known as outside
	Handed   bool       // the former owner is alive and has handed it over
	Endpoint *sip.Endpoint
	Calls    *call.Listener

	cfg     *Config
	relay   *media.Relay
	streams []*streams // TCP, TLS and WebSocket
	mover   address.Mover
	intake  atomic.Int32
	broken  atomic.Bool   // its endpoint has ended by itself
	present atomic.Bool   // the address is on this host, as far as its mover knows
	absence atomic.Value  // why it is not, a string
	adopted chan struct{} // closed when the calls of the address have been adopted

	cancel  context.CancelFunc // ends it, set by start
	unclaim context.CancelFunc // stops keeping the address on this host
	stay    context.CancelFunc // ends a Yield: the address is wanted here again; set by leave
	gone    chan struct{}      // closed when a listener that was left has let go of the address
	former  []*Listener        // of the same address, that are being left
	done    chan struct{}      // closed when everything has ended
	end     func()             // ends it and waits
}

// New returns the listener of an address, with no socket open yet.
func New(cfg *Config, a fsm.Address) *Listener {
	l := &Listener{Address: a, IP: netip.MustParseAddr(a.IP), cfg: cfg, done: make(chan struct{}), adopted: make(chan struct{}), gone: make(chan struct{})}
	public, _ := netip.ParseAddr(a.Public) // it may be a host name, or empty
	l.Public = cmp.Or(public, l.IP)
	l.present.Store(a.Move == fsm.MoveBind || a.Move == fsm.MoveReinvite)
	return l
}

// open opens the sockets, all of them before the address comes to this host.
func (l *Listener) open() (err error) {
	if l.mover, err = l.cfg.Movers(l.Address.Move); err != nil {
		return err
	}
	cfg := l.cfg.Media
	cfg.IP, cfg.Advertise, cfg.Listen = l.IP, l.Public, l.cfg.Network.ListenPacket
	if system, ok := l.cfg.Network.(SystemNetwork); ok {
		cfg.Open = system.Open
	}
	if l.relay, err = media.New(cfg); err != nil {
		return err
	}
	packet, err := l.cfg.Network.ListenPacket(netip.AddrPortFrom(l.IP, l.cfg.Port))
	if err != nil {
		return errors.Join(err, l.relay.Close())
	}
	if err := l.connect(packet); err != nil {
		return errors.Join(err, packet.Close(), l.relay.Close())
	}
	return nil
}

// connect puts the SIP endpoint and call control together.
func (l *Listener) connect(packet net.PacketConn) (err error) {
	if l.Calls, err = l.cfg.Calls.Listener(call.ListenerConfig{IP: l.IP, Relay: l.relay}); err != nil {
		return err
	}
	tcp := l.addStreams(l.cfg.Port, l.cfg.TCP)
	public := net.JoinHostPort(cmp.Or(l.Address.Public, l.Address.IP), strconv.Itoa(int(l.cfg.Port)))
	if l.Endpoint, err = l.cfg.Endpoint(l, sip.Config{Packet: packet, Listener: tcp, Dial: tcp.Dial, Public: public}); err != nil {
		l.cfg.Calls.Remove(l.Calls)
		return err
	}
	l.Calls.Serve(l.Endpoint)
	return nil
}

// Intake returns what the listener takes from the network.
func (l *Listener) Intake() Intake { return Intake(l.intake.Load()) }

// SetIntake changes what the listener takes from the network.
func (l *Listener) SetIntake(to Intake) { l.intake.Store(int32(to)) }

// CanSend reports whether messages may leave from the address. Before it is on this host
// they are dropped, and retransmitted, since an error of the kernel would end their
// transactions. During a hand-over the new owner does the retransmitting.
func (l *Listener) CanSend() bool { return l.present.Load() && l.Intake() != TakesNothing }

// Absence says why the address does not lead to this host, or "" if it does.
func (l *Listener) Absence() string {
	here := l.present.Load()
	if _, system := l.cfg.Network.(SystemNetwork); system {
		if known, err := address.Here(l.IP); err == nil {
			here = known
		}
	}
	if here || l.Intake() == TakesNothing {
		return ""
	}
	if why, ok := l.absence.Load().(string); ok && !l.present.Load() {
		return why
	}
	return "no interface has it"
}

// start runs the listener until end is called or ctx ends.
func (l *Listener) start(ctx context.Context) {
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
		if err := l.Endpoint.Run(ctx); err != nil {
			l.cfg.Logger.Error("alarm", "kind", "address", "text", fmt.Sprintf("%s: %v", l.IP, err))
			l.broken.Store(true)
		}
	})
	parts.Go(func() { l.claim(claiming) })
	go func() {
		parts.Wait()
		if err := l.relay.Close(); err != nil {
			l.cfg.Logger.Warn("relay not closed", "ip", l.IP, "err", err)
		}
		unclaim()
		close(l.done)
	}()
}

// callsOpen waits until the calls of the address have been adopted here.
func (l *Listener) callsOpen(ctx context.Context) error {
	select {
	case <-l.adopted:
	case <-ctx.Done():
		return ctx.Err()
	}
	_, err := l.cfg.Calls.Needed(ctx) // asks every shard, behind the adoptions
	return err
}

// Failed says that the listener's endpoint has ended by itself.
func (l *Listener) Failed() bool { return l.broken.Load() }

// claimAgain is the pause before an address that could not be taken or held is
// tried again: another host may still have it.
const claimAgain = 100 * time.Millisecond

// claim makes this host answer for the address until ctx ends. It returns with the
// address left as it is. A former owner who lives relays until the address comes here,
// so it comes when the calls are open.
func (l *Listener) claim(ctx context.Context) {
	if l.Handed && l.callsOpen(ctx) != nil || !l.vacated(ctx) {
		return
	}
	warned := false
	for ctx.Err() == nil {
		err := errors.New("no lease")
		if l.cfg.Leased() {
			if err = l.mover.Add(ctx, l.IP, l.Handed); err == nil {
				warned = false
				l.present.Store(true)
				err = l.mover.Keep(ctx, l.IP)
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
			l.cfg.Logger.Warn("service address is not on this host yet", "ip", l.IP, "err", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(claimAgain):
		}
	}
}

// vacated returns when no listener that was left can take the address away any more: a hook
// that does must not come last. It returns false when ctx has ended.
func (l *Listener) vacated(ctx context.Context) bool {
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
func (l *Listener) leave(handed bool, done func()) {
	l.SetIntake(TakesNothing)
	l.unclaim()
	l.CloseStreams()
	ctx, cancel := context.WithTimeout(context.Background(), leaveTime)
	letGo := l.mover.Remove
	if l.stay = func() {}; handed {
		letGo, l.stay = l.mover.Yield, cancel
	}
	go func() {
		defer done()
		defer cancel()
		if err := letGo(ctx, l.IP); err != nil {
			l.cfg.Logger.Warn("service address not removed from this host", "ip", l.IP, "err", err)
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
func (l *Listener) relayOn() {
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
