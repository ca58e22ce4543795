package address

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"
)

// The lifetime of an address in the kernel, and how often it is renewed. The kernel removes an address that is not
// renewed, even if the node is stopped by SIGSTOP or all its processes are killed with kill -9 (RULES.md, rule 20).
const (
	validSeconds = 1
	renewEvery   = 300 * time.Millisecond
)

// The number of probes sent before an address is taken, and the wait after each (RFC 5227 section 2.1.1). The waits are
// shorter than in the RFC because the former owner is known to be dead.
const (
	probes     = 3
	probePause = 10 * time.Millisecond
)

// yieldTimeout is how long a node that takes over an IP address waits for another host to release it. The node keeps
// probing during this time, and then reports a conflict. A former owner that has lost its lease releases the address at
// the first probe.
const yieldTimeout = 200 * time.Millisecond

// defendEvery is the minimum interval between two announcements that defend an address (RFC 5227 section 2.4,
// DEFEND_INTERVAL).
const defendEvery = 10 * time.Second

// announceEvery is the interval of the announcements after those of announceAt. They never stop, because a former owner
// that is cut off from the other nodes cannot hear them, and its kernel still answers the router's ARP requests.
const announceEvery = 3 * renewEvery

// announceAt returns the times at which a newly added IP address is announced to the network, as delays after it was
// added. The first announcement is immediate, and the others repeat it in case it was missed. By the last announcement,
// the address has expired on the host that held it before, even if the node process there is frozen.
func announceAt() []time.Duration {
	return []time.Duration{
		0, 100 * time.Millisecond, 500 * time.Millisecond, time.Second, 1500 * time.Millisecond, 2 * time.Second,
	}
}

// link is the Mover that adds addresses to an interface of this host through netlink. It never changes the host's own
// addresses.
type link struct {
	kernel Kernel
	hears  func(net.HardwareAddr, bool) bool
	place  func(netip.Addr) (string, error) // returns the name of the interface for an address
	leased func() bool
	moving func(netip.Addr) bool
	alarm  func(netip.Addr, string)
}

func newLink(cfg Config) *link {
	return &link{kernel: cfg.Kernel, hears: cfg.Hears, place: cfg.place, leased: cfg.Leased, moving: cfg.Moving, alarm: cfg.Alarm}
}

// place returns the name of the network interface to which ip should be added. This node's own service addresses use
// their configured interface, if any. Other addresses use the interface whose subnet contains them, or else the
// configured default interface.
func (c *Config) place(ip netip.Addr) (string, error) {
	all, err := c.Kernel.Interfaces()
	if err != nil {
		return "", err
	}
	given := c.way(ip).Interface
	if _, own := c.Own[ip]; !own {
		if near, ok := NetworkOf(all, ip); ok {
			given = near
		}
	}
	return Place(all, ip, given)
}

func (l *link) listen(name string) (*watch, error) {
	w, err := openWatch(l.kernel, name)
	if err == nil {
		w.hears = l.hears
	}
	return w, err
}

// Check implements Driver.
func (l *link) Check(_ context.Context, c Claim) error {
	name, err := l.place(c.IP)
	if err != nil {
		return err
	}
	w, err := l.listen(name)
	if err == nil {
		w.close()
	}
	return err
}

// Add implements Driver. Unless the address was handed over, it returns ErrConflict if another host answers for it.
func (l *link) Add(ctx context.Context, c Claim) error {
	name, err := l.place(c.IP)
	if err == nil {
		err = l.kernel.Carrier(name)
	}
	if err == nil && !c.Handed {
		err = l.takeOver(ctx, c.IP, name)
	}
	if err != nil {
		return err
	}
	if !l.leased() { // the process may have been paused while it probed
		return ErrNoLease
	}
	return l.kernel.Renew(name, c.IP)
}

// Verify implements Driver. It asks the router for its MAC address twice: from the service address, and from the host's
// own address. An answer to the first request shows that the router has learned the way to this host (RFC 826, RFC 4861
// section 7.2.3). If only the second is answered, the network rejects the claim, as a filter against spoofing does.
// A silent router is left to [Uplinks], because it would be silent for the next owner too.
func (l *link) Verify(ctx context.Context, c Claim) (bool, error) {
	name, err := l.place(c.IP)
	if err == nil {
		err = l.kernel.Carrier(name)
	}
	if err != nil {
		return false, err
	}
	router, own := l.kernel.Router(name, c.IP.Is4())
	all, err := l.kernel.Interfaces()
	if near, _ := NetworkOf(all, c.IP); near != name || !router.IsValid() { // routers may ignore senders of other subnets
		return true, err
	}
	w, err := l.listen(name)
	if err != nil {
		return false, err
	}
	defer w.close()
	if !l.leased() { // the first request is a claim
		return false, ErrNoLease
	}
	if err := errors.Join(l.kernel.Renew(name, c.IP), w.send(announcement(c.IP, w.mac)),
		w.send(query(router, w.mac, c.IP)), w.send(query(router, w.mac, own))); err != nil {
		return false, err
	}
	silent := true
	for frame := range w.frames(ctx, probePause) {
		if sender, _, ok := claim(frame); ok && sender == router {
			if answers(frame, c.IP) {
				return true, nil
			}
			silent = silent && !answers(frame, own)
		}
	}
	return silent, nil
}

// takeOver waits until no other host on the local network uses ip. If another host still answers probes for ip after
// the timeout yieldTimeout, takeOver raises an alarm and returns ErrConflict.
func (l *link) takeOver(ctx context.Context, ip netip.Addr, name string) error {
	for began := time.Now(); ; {
		mac, err := l.probe(ctx, ip, name)
		if mac == nil {
			return err
		}
		if time.Since(began) >= yieldTimeout {
			l.alarm(ip, fmt.Sprintf("the host with the MAC address %s also uses this address", mac))
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(probePause):
		}
	}
}

// probe checks whether another host answers for ip on the named interface. If so, it returns that host's MAC address
// and ErrConflict.
func (l *link) probe(ctx context.Context, ip netip.Addr, name string) (net.HardwareAddr, error) {
	w, err := l.listen(name)
	if err != nil {
		return nil, err
	}
	defer w.close()
	for range probes {
		if err := w.send(probe(ip, w.mac, takeover)); err != nil {
			return nil, err
		}
		if mac := w.claimed(ctx, ip, probePause); mac != nil {
			return mac, fmt.Errorf("%s is at %s: %w", ip, mac, ErrConflict)
		}
	}
	return nil, ctx.Err()
}

// Remove implements Mover.
func (l *link) Remove(_ context.Context, ip netip.Addr) error {
	name, err := l.place(ip)
	if errors.Is(err, ErrOwn) {
		return nil // the host's own address was not added by this package
	}
	if err != nil {
		return err
	}
	return l.kernel.Remove(name, ip)
}

// Keep implements Mover.
func (l *link) Keep(ctx context.Context, c Claim) error {
	name, err := l.place(c.IP)
	if err != nil {
		return err
	}
	w, err := l.listen(name)
	if err != nil {
		return err
	}
	defer w.close()
	reserved, release, err := l.kernel.Reserve() // an address that misses its renewals takes its calls with it
	if err != nil {
		return err
	}
	defer release()
	h := holding{link: l, reserved: reserved, name: name, watch: w, ip: c.IP, renewed: time.Now(), lapsed: true}
	for ctx.Err() == nil {
		if err := h.step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Yield implements Mover.
func (l *link) Yield(ctx context.Context, ip netip.Addr) {
	name, err := l.place(ip)
	if err != nil {
		return
	}
	w, err := l.listen(name)
	if err != nil {
		return
	}
	defer w.close()
	for ctx.Err() == nil && l.leased() && l.kernel.Renew(name, ip) == nil {
		if mac, _ := w.await(ctx, ip, renewEvery, takeover); mac != nil {
			return
		}
	}
}

// holding is the state of an address that Keep maintains, including when it was last renewed, announced and defended.
type holding struct {
	*link
	reserved  Kernel
	name      string // interface name
	watch     *watch
	ip        netip.Addr
	began     time.Time
	rounds    []time.Duration // delays of the announcements that are still to be sent
	announced time.Time
	renewed   time.Time
	defended  time.Time
	lapsed    bool // the node's lease was in doubt at the last check
}

// step runs one round of maintaining a service address on this host. It renews and announces the address when these
// tasks are due. Until the next task, it listens for other hosts that claim the address or probe for it.
func (h *holding) step(ctx context.Context) error {
	now, leased := time.Now(), h.leased()
	if leased && h.lapsed { // announce again: another host may have had the address in the meantime
		h.began, h.rounds = now, announceAt()
	}
	h.lapsed = !leased
	if now.Sub(h.renewed) >= renewEvery {
		if !leased {
			if err := h.standBy(now); err != nil {
				return errors.Join(err, h.Remove(ctx, h.ip))
			}
		}
		if err := h.reserved.Renew(h.name, h.ip); err != nil {
			return err
		}
		h.renewed = now
	}
	due := now.Sub(h.announced) >= announceEvery
	for len(h.rounds) > 0 && now.Sub(h.began) >= h.rounds[0] {
		h.rounds, due = h.rounds[1:], true
	}
	if due {
		if err := h.announce(); err != nil {
			return err
		}
	}
	switch mac, why := h.watch.await(ctx, h.ip, h.pause(now), takeover, standby); {
	case mac == nil:
	case why == intent{}, why == takeover && !h.leased():
		return h.contested(ctx, mac)
	case why == standby:
		// Announce the IP address again. Neighbouring hosts may have mapped it to the MAC address of the other node.
		return h.announce()
	}
	return nil
}

// announce tells the neighbours that the address is on this host, unless another node may own it by now.
func (h *holding) announce() error {
	if !h.leased() || h.moving(h.ip) {
		return nil
	}
	h.announced = time.Now()
	return h.watch.send(announcement(h.ip, h.watch.mac))
}

// standBy checks whether a node that has lost its lease may keep its service address. It returns an error if the node's
// process was paused for too long or its interface has no link, because another node may have taken over unnoticed.
// Otherwise it sends a probe to find out whether another host has the address.
func (h *holding) standBy(now time.Time) error {
	if now.Sub(h.renewed) >= validSeconds*time.Second {
		return fmt.Errorf("%s expired while the node had no lease", h.ip)
	}
	if err := h.kernel.Carrier(h.name); err != nil {
		return err
	}
	return h.watch.send(probe(h.ip, h.watch.mac, standby))
}

// pause returns the time until the next renewal or announcement is due, at least a millisecond.
func (h *holding) pause(now time.Time) time.Duration {
	d := renewEvery - now.Sub(h.renewed)
	if len(h.rounds) > 0 {
		d = min(d, h.began.Add(h.rounds[0]).Sub(now))
	}
	return max(d, time.Millisecond)
}

// contested is called when another host claims our IP address on the local network. It responds by announcing the
// address again, at most once per defendEvery. But if this node may have lost its lease in the cluster, contested
// removes the address from this host and returns ErrConflict (RULES.md, rule 20).
func (h *holding) contested(ctx context.Context, mac net.HardwareAddr) error {
	if !h.leased() {
		return errors.Join(fmt.Errorf("%s is at %s: %w", h.ip, mac, ErrConflict), h.Remove(ctx, h.ip))
	}
	if h.moving(h.ip) {
		return nil // the claim is from the new owner; Yield will remove the address
	}
	if now := time.Now(); now.Sub(h.defended) >= defendEvery {
		h.defended = now
		h.alarm(h.ip, fmt.Sprintf("the host with the MAC address %s also claims this address", mac))
		return h.announce()
	}
	return nil
}
