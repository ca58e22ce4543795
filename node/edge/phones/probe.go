package phones

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/fsm/table"
	"tandem/node/call"
	"tandem/sip"
)

const (
	// natEvery is the longest time that a NAT mapping is assumed to survive without traffic. RFC 4787 REQ-5 requires
	// two minutes, but many NATs expire mappings sooner. The phone's response to a probe keeps the mapping open.
	natEvery = 25 * time.Second
	// maxMisses is the number of consecutive unanswered probes after which a phone is unreachable.
	maxMisses = 3
	// probeWait is the timeout of an OPTIONS probe to a phone. missedAgain is the delay before an unanswered probe is
	// retried.
	probeWait   = 5 * time.Second
	missedAgain = 5 * time.Second
	// maxBurst is the maximum number of probes sent in one burst, and burstEvery is the pause between bursts.
	maxBurst   = 200
	burstEvery = 100 * time.Millisecond
)

// Probe sends an OPTIONS request over a phone's flow and calls done exactly once, with the status of the final
// response. The status is 408 on a timeout, 503 if the flow is gone, or 0 if the request could not be sent, which says
// nothing about the phone. A Probe must not block.
type Probe func(to directory.Binding, done func(status int))

// watched is the probing state of a contact that registered through one of this node's service addresses.
type watched struct {
	binding directory.Binding
	next    time.Time // time of the next probe; zero while a probe is in progress
	missed  int
}

// watch holds the contacts that this node probes and the addresses of all registered phones.
type watch struct {
	wake chan struct{} // capacity 1

	mu    sync.Mutex                     // guards the fields below; never held during I/O
	all   bool                           // Run must reload the contacts of all phones
	flows map[string]map[string]*watched // keyed by phone number, then by binding ID
	// These maps index the registered contacts of the whole cluster by source address. The first counts the contacts
	// per IP address, and the second counts them per IP address and port. The third also distinguishes the user parts of
	// the contacts. The fourth lists the contacts of each phone number.
	homes  map[netip.Addr]int
	ports  map[netip.AddrPort]int
	users  map[home]int
	housed map[string][]home
	// gateways lists the names of the mapping gateways that are registered from each source. A list is never changed in place.
	gateways map[netip.AddrPort][]string
}

// home is the source address of a registration. If the device can place calls, user is the user part of its contact.
type home struct {
	from netip.AddrPort
	user string
	// gateway is true for a mapping gateway.
	gateway bool
}

func newWatch() watch {
	return watch{
		wake: make(chan struct{}, 1), flows: map[string]map[string]*watched{},
		homes: map[netip.Addr]int{}, ports: map[netip.AddrPort]int{}, users: map[home]int{}, housed: map[string][]home{},
		gateways: map[netip.AddrPort][]string{},
	}
}

// Follow reloads a phone's contacts from the replicated state. From then on, this node probes the contacts that
// registered through its own service addresses.
func (s *Service) Follow(number string) {
	var mine, cut []directory.Binding
	var homes []home
	s.cfg.Directory.View(func(st *fsm.State) {
		for _, b := range st.Directory.Bindings(number) {
			at := home{from: netip.AddrPortFrom(netip.AddrFrom16(b.Flow.Peer.IP).Unmap(), b.Flow.Peer.Port)}
			if st.Directory.PlacesCalls(number) {
				at.user, at.gateway = userOf("<"+b.Contact+">"), strings.HasPrefix(number, directory.SubscriberName(""))
			}
			homes = append(homes, at)
			if owner, ok := st.Directory.FlowOwner(b.Flow); ok && owner == s.cfg.Node {
				mine = append(mine, b)
			} else if !ok && b.Flow.ID != "" && s.cfg.Reconnect != nil {
				cut = append(cut, b)
			}
		}
	})
	for _, b := range cut {
		s.cfg.Reconnect(b.Flow)
	}
	w := &s.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	w.house(number, homes)
	old := w.flows[number]
	if len(mine) == 0 {
		delete(w.flows, number)
		return
	}
	next := make(map[string]*watched, len(mine))
	for _, b := range mine {
		if k := old[b.ID]; k != nil && k.binding.Flow == b.Flow {
			k.binding = b
			next[b.ID] = k
			continue
		}
		next[b.ID] = &watched{binding: b, next: time.Now().Add(rand.N(s.every(&b)))}
	}
	w.flows[number] = next
	w.wakeUp()
}

// FollowAll schedules a call of [Service.Follow] for every phone, to refresh which contacts this node probes. It is
// needed after a node failover or when events were lost.
func (s *Service) FollowAll() {
	s.watch.mu.Lock()
	s.watch.all = true
	s.watch.mu.Unlock()
	s.watch.wakeUp()
}

func (s *Service) followAll() {
	var gateways []string
	s.cfg.Directory.View(func(st *fsm.State) { gateways = st.Directory.RegisteredGateways() })
	for _, name := range gateways {
		s.Follow(name)
	}
	for after := ""; ; {
		var page []directory.Phone
		s.cfg.Directory.View(func(st *fsm.State) { page = st.Directory.Phones(after, table.MaxPage) })
		for i := range page {
			s.Follow(page[i].Number)
		}
		if len(page) < table.MaxPage {
			return
		}
		after = page[len(page)-1].Number
	}
}

func (w *watch) wakeUp() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// every returns the interval between the probes of a contact.
func (s *Service) every(b *directory.Binding) time.Duration {
	every := s.params().ProbePhones
	if b.Flow.ID == "" && behindNAT(b) {
		every = min(every, natEvery)
	}
	return every
}

// behindNAT reports whether a contact's URI names an address other than the one that it registered from.
func behindNAT(b *directory.Binding) bool {
	uri, err := sip.ParseURI(b.Contact)
	if err != nil {
		return true
	}
	at, ok := uri.AddrPort()
	return !ok || at != netip.AddrPortFrom(netip.AddrFrom16(b.Flow.Peer.IP).Unmap(), b.Flow.Peer.Port)
}

// Run probes phones until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	clock, overdue := time.NewTimer(time.Hour), time.NewTicker(proofWait/4)
	defer clock.Stop()
	defer overdue.Stop()
	for {
		s.watch.mu.Lock()
		all := s.watch.all
		s.watch.all = false
		s.watch.mu.Unlock()
		if all {
			s.followAll()
		}
		due, wait := s.watch.due(time.Now())
		for _, k := range due {
			s.probe(k)
		}
		clock.Reset(wait)
		select {
		case <-ctx.Done():
			return nil
		case <-s.watch.wake:
		case <-clock.C:
		case now := <-overdue.C:
			for _, k := range s.bans.overdue(now) {
				if s.cfg.Unknown != nil {
					s.cfg.Unknown(k)
				}
			}
		}
	}
}

// due returns up to maxBurst contacts that are due for a probe and marks their probes as in progress. It also returns
// how long to wait before calling due again.
func (w *watch) due(now time.Time) (due []*watched, wait time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	wait = time.Hour
	for _, flows := range w.flows {
		for _, k := range flows {
			switch {
			case k.next.IsZero():
			case k.next.After(now):
				wait = min(wait, k.next.Sub(now))
			case len(due) == maxBurst:
				return due, burstEvery
			default:
				k.next = time.Time{}
				due = append(due, k)
			}
		}
	}
	return due, wait
}

func (s *Service) probe(k *watched) {
	if s.cfg.Probe == nil {
		return
	}
	w := &s.watch
	w.mu.Lock()
	to := k.binding
	w.mu.Unlock()
	unchecked := false // the probes only keep the NAT mapping open
	s.cfg.Directory.View(func(st *fsm.State) {
		g := st.Directory.SIPRoutingGateway(to.Number)
		unchecked = g != nil && g.NoCheck
	})
	s.stats.Probes.Add(1)
	s.cfg.Probe(to, func(status int) {
		w.mu.Lock()
		pause := s.every(&to)
		switch {
		case status == 0, status == 408 && unchecked:
		case status == 408, status == 503:
			k.missed++
			pause = missedAgain
		default:
			k.missed = 0
		}
		gone := k.missed >= maxMisses || status == 503
		k.next = time.Now().Add(pause)
		w.mu.Unlock()
		w.wakeUp()
		if gone {
			s.lost(to)
		}
	})
}

// lost removes an unreachable contact. If the contact has meanwhile registered again over another flow, it is kept.
func (s *Service) lost(b directory.Binding) {
	s.stats.Lost.Add(1)
	s.log.Info("registered device does not answer", "name", b.Number, "contact", b.Contact)
	now := time.Now()
	body := &directory.DropBinding{Number: b.Number, ID: b.ID, Flow: b.Flow, Reason: "no answer to OPTIONS"}
	s.cfg.Proposer.Submit(call.Command{Priority: cluster.PriorityStart, Flow: "phones", Body: body, Since: now, Until: now.Add(commitWait)}, func(_ fsm.Result, err error) {
		if err != nil {
			s.log.Debug("removing a phone's registration failed", "phone", b.Number, "err", err)
		}
	})
}
