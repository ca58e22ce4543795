package sim_test

import (
	"bytes"
	"context"
	"net/netip"
	"slices"
	"time"

	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/members"
)

// This file records what can be observed from outside a simulated cluster: SIP messages, the calls at the phones, and
// the owners of the addresses.

// at returns the home node of a service address.
func (x *exchange) at(addr netip.Addr) *softswitch {
	i := slices.IndexFunc(x.nodes, func(s *softswitch) bool { return s.home == addr })
	return x.nodes[i]
}

// home returns a node's own service address.
func (x *exchange) home(name string) netip.Addr {
	i := slices.IndexFunc(x.nodes, func(s *softswitch) bool { return s.Host.Name() == name })
	return x.nodes[i].home
}

// tap records the SIP messages that nodes send. It ignores keep-alives.
func (x *exchange) tap(host string, src, dst netip.AddrPort, payload []byte) {
	if src.Port() != 5060 || !loopback.Contains(src.Addr()) || x.unwatched.Load() {
		return
	}
	line, rest, ok := bytes.Cut(payload, []byte("\r\n"))
	_, id, found := bytes.Cut(rest, []byte("\r\nCall-ID: "))
	if !ok || !found {
		return
	}
	id, _, _ = bytes.Cut(id, []byte("\r\n"))
	x.cue.Load().hear(host, string(line))
	bye := bytes.HasPrefix(line, []byte("BYE ")) || bytes.HasPrefix(line, []byte("SIP/2.0 200 ")) && bytes.Contains(rest, []byte(" BYE\r\n"))
	x.recorder.Speech(chaos.Speech{At: time.Since(x.start), Node: host, Addr: src.Addr().String(), Call: string(id), What: string(line), Bye: bye})
}

// watchEvery is how often the owners of the addresses are polled.
const watchEvery = 5 * time.Millisecond

// addressEpochs numbers the owners of each service address and never restarts the count. The state forgets the address
// of a removed node, and its epochs begin with 1 again when the node rejoins.
type addressEpochs map[string]struct {
	newest members.Address
	offset uint64
}

// of returns the epoch of an address, or 0 if a later owner is already known.
func (all addressEpochs) of(x *exchange, a members.Address) uint64 {
	e := all[a.IP]
	if a.Since < e.newest.Since {
		return 0
	}
	if a.Since > e.newest.Since && a.Epoch <= e.newest.Epoch && x.at(netip.MustParseAddr(a.IP)).removed.Load() {
		e.offset += uint64(e.newest.Epoch)
	}
	e.newest = a
	all[a.IP] = e
	return e.offset + uint64(a.Epoch)
}

// watch records the owners of the service addresses.
func (x *exchange) watch(ctx context.Context) {
	seen := map[string]uint64{} // each node's log index at the last poll
	epochs := addressEpochs{}
	for last, now := time.Duration(0), time.Since(x.start); !x.unwatched.Load(); last, now = now, time.Since(x.start) {
		x.unwatched.Store(ctx.Err() != nil) // the last poll must follow the last recorded message
		for _, s := range x.nodes {
			n := s.running()
			if n == nil {
				continue
			}
			n.View(func(state *fsm.State) {
				if seen[s.Host.Name()] == state.Index() {
					return
				}
				seen[s.Host.Name()] = state.Index()
				for _, a := range state.Members.Addresses() {
					x.recorder.Grant(chaos.Grant{From: last, At: now, Subject: a.IP, Node: string(a.Owner), Epoch: epochs.of(x, a)})
				}
			})
		}
		time.Sleep(watchEvery)
	}
}

// ended records a call as the customer saw it.
func (x *exchange) ended(o load.Outcome) { x.record(o, false) }

// record is like ended, for networks that may lose messages. On such a network the customer cannot know the call's
// exact duration, because it may have received only a retransmission of the 200.
func (x *exchange) record(o load.Outcome, lossy bool) {
	c := o.Call(x.start)
	if c.Callee = x.serial(o.Callee); lossy {
		c.Ended, c.Released = 0, 0
	}
	x.recorder.Call(c)
}

// leg records a call as the carrier saw it.
func (x *exchange) leg(o load.LegOutcome) {
	l := o.Leg(x.start)
	l.Callee = x.serial(o.Callee)
	x.recorder.Leg(l)
	x.hungUp(o)
}

// hungUp records the end of a leg, if its callee has hung up.
func (x *exchange) hungUp(o load.LegOutcome) {
	if o.HungUp {
		x.recorder.HangUp(o.CallID, o.Finished.Sub(x.start))
	}
}
