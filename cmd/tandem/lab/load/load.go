// Package load generates SIP traffic: Callers place calls at a given rate, and a Carrier answers them. Both can send
// and receive RTP.
//
// The signalling runs on sipgo's user agent. It shares no transaction or dialog code with the switch, so every run also
// tests interoperation with another SIP stack.
//
// The package measures from the outside what users of the switch would see: set-up latency, rejected calls, dropped
// calls, lost packets and the longest gap in the audio. It knows nothing about the cluster that it calls.
//
//	carrier, err := load.NewCarrier(load.CarrierConfig{Listen: listen, Addr: far})
//	callers, err := load.NewCallers(load.CallersConfig{Listen: listen, Addr: customer, Targets: nodes, CPS: 20})
//	go carrier.Run(ctx)
//	report, err := callers.Run(ctx)
package load

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"tandem/media"
)

// Listen opens a UDP socket. Port 0 selects any free port.
type Listen func(netip.AddrPort) (net.PacketConn, error)

// phone holds the state that Callers and Carrier have in common: a SIP user agent and its calls, by Call-ID.
type phone struct {
	*agent
	listen Listen

	mu    sync.Mutex // guards calls and the marked fields of each leg
	calls map[string]*leg
}

// leg is one call of a phone. One goroutine sends all requests of a leg, so their CSeq numbers are in order.
type leg struct {
	id    string
	voice *stream       // nil without RTP
	quit  chan struct{} // closed to make the leg send its BYE
	over  chan struct{} // closed when the leg has ended

	// The phone's mutex guards the remaining fields.
	target    sip.Uri    // the peer's latest Contact
	remoteSeq uint32     // CSeq of the peer's latest INVITE
	muLaw     bool       // the peer has offered PCMU but not PCMA
	version   int        // version of our latest SDP
	hungUp    time.Time  // when we decided to send our BYE
	out       Outcome    // used by Callers
	far       LegOutcome // used by Carrier
}

func newPhone(listen Listen, streams *Streams, addr netip.AddrPort, user string, handle handler) (*phone, error) {
	a, err := newAgent(listen, streams, addr, user, handle)
	if err != nil {
		return nil, err
	}
	return &phone{agent: a, listen: listen, calls: map[string]*leg{}}, nil
}

func newLeg(id string) *leg {
	return &leg{id: id, quit: make(chan struct{}), over: make(chan struct{})}
}

// Addr returns the phone's signalling address.
func (p *phone) Addr() netip.AddrPort { return p.addr }

// Live returns the number of calls in progress.
func (p *phone) Live() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.calls)
}

// AwaitIdle waits until no call is in progress, ctx ends, or the phone shuts down.
func (p *phone) AwaitIdle(ctx context.Context) {
	for poll := time.Tick(20 * time.Millisecond); p.Live() > 0; {
		select {
		case <-poll:
		case <-ctx.Done():
			return
		case <-p.closed:
			return
		}
	}
}

// add registers a call. It replaces an earlier call with the same Call-ID.
func (p *phone) add(l *leg) {
	p.mu.Lock()
	replaced := p.calls[l.id]
	p.calls[l.id] = l
	p.mu.Unlock()
	if replaced != nil {
		replaced.stop()
	}
}

func (p *phone) get(id string) *leg {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.calls[id]
}

// take removes a call from the phone's list of calls, and reports whether it was still listed. Only the goroutine for
// which take returned true may stop the call.
func (p *phone) take(l *leg) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.calls[l.id] != l {
		return false
	}
	delete(p.calls, l.id)
	return true
}

// takeAll removes all calls and returns them.
func (p *phone) takeAll() map[string]*leg {
	p.mu.Lock()
	defer p.mu.Unlock()
	calls := p.calls
	p.calls = map[string]*leg{}
	return calls
}

// stop ends the goroutine and the audio of a call and returns the audio statistics.
func (l *leg) stop() media.StreamReport {
	close(l.over)
	return l.voice.stop()
}

// hangUp tells the goroutine of a call to send a BYE, unless it has been told before.
func (p *phone) hangUp(l *leg) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.hungUp.IsZero() {
		l.hungUp = time.Now()
		close(l.quit)
	}
}

// hungUpAt returns when we hung up a call, or the zero time if we have not.
func (p *phone) hungUpAt(l *leg) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return l.hungUp
}

// after is like time.After, except that the returned channel never fires if d is zero or negative.
func after(d time.Duration) <-chan time.Time {
	if d <= 0 {
		return nil
	}
	return time.After(d)
}
