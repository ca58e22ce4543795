package address

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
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
	place  func(netip.Addr) (string, error) // returns the name of the interface for an address
	leased func() bool
	moving func(netip.Addr) bool
	alarm  func(netip.Addr, string)
	log    *slog.Logger
}

func newLink(cfg Config) *link {
	return &link{place: cfg.place, leased: cfg.Leased, moving: cfg.Moving, alarm: cfg.Alarm, log: cfg.Logger}
}

// place returns the name of the network interface to which ip should be added. This node's own service addresses use
// their configured interface, if any. Other addresses use the interface whose subnet contains them, or else the
// configured default interface.
func (c *Config) place(ip netip.Addr) (string, error) {
	all, err := Interfaces()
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

// Add implements Mover.
func (l *link) Add(ctx context.Context, ip netip.Addr, handed bool) error {
	name, err := l.place(ip)
	switch {
	case err != nil:
	case !l.leased():
		if err = carrier(name); err == nil {
			_, err = l.probe(ctx, ip, name, standby)
		}
	case !handed:
		err = l.takeOver(ctx, ip, name)
	}
	if err != nil {
		return err
	}
	return l.renew(ip, name)
}

// takeOver waits until no other host on the local network uses ip. If another host still answers probes for ip after
// the timeout yieldTimeout, takeOver raises an alarm and returns ErrConflict.
func (l *link) takeOver(ctx context.Context, ip netip.Addr, name string) error {
	for began := time.Now(); ; {
		mac, err := l.probe(ctx, ip, name, takeover)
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
func (l *link) probe(ctx context.Context, ip netip.Addr, name string, why intent) (net.HardwareAddr, error) {
	w, err := openWatch(name)
	if err != nil {
		return nil, err
	}
	defer w.close()
	for range probes {
		if err := w.send(probe(ip, w.mac, why)); err != nil {
			return nil, err
		}
		if mac := w.claimed(ctx, ip, probePause); mac != nil {
			return mac, fmt.Errorf("%s is at %s: %w", ip, mac, ErrConflict)
		}
	}
	return nil, ctx.Err()
}

// renew adds the address or extends its lifetime in the kernel.
func (l *link) renew(ip netip.Addr, name string) error {
	dev, err := netlink.LinkByName(name)
	if err != nil {
		return fmt.Errorf("interface %s: %w", name, err)
	}
	a := kernelAddr(ip)
	a.ValidLft, a.PreferedLft = validSeconds, validSeconds
	if err := netlink.AddrReplace(dev, a); err != nil {
		return fmt.Errorf("add %s to %s: %w", ip, name, err)
	}
	return nil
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
	dev, err := netlink.LinkByName(name)
	if err != nil {
		return fmt.Errorf("interface %s: %w", name, err)
	}
	err = netlink.AddrDel(dev, kernelAddr(ip))
	if err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
		return fmt.Errorf("remove %s from %s: %w", ip, name, err)
	}
	return nil
}

// kernelAddr returns ip as a /32 or /128 address. It disables the kernel's duplicate address detection for IPv6, which
// would make the address unusable for a second.
func kernelAddr(ip netip.Addr) *netlink.Addr {
	a := &netlink.Addr{IPNet: &net.IPNet{IP: ip.AsSlice(), Mask: net.CIDRMask(ip.BitLen(), ip.BitLen())}}
	if ip.Is6() {
		a.Flags = unix.IFA_F_NODAD
	}
	return a
}

// Keep implements Mover.
func (l *link) Keep(ctx context.Context, ip netip.Addr) error {
	name, err := l.place(ip)
	if err != nil {
		return err
	}
	w, err := openWatch(name)
	if err != nil {
		return err
	}
	defer w.close()
	h := holding{link: l, name: name, watch: w, ip: ip, began: time.Now(), rounds: announceAt()}
	for ctx.Err() == nil {
		if err := h.step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Yield implements Mover.
func (l *link) Yield(ctx context.Context, ip netip.Addr) error {
	name, err := l.place(ip)
	if err != nil {
		return err
	}
	w, err := openWatch(name)
	if err != nil {
		return errors.Join(err, l.Remove(ctx, ip))
	}
	defer w.close()
	for end := time.Now().Add(yieldTime); ctx.Err() == nil && time.Now().Before(end); {
		if err := l.renew(ip, name); err != nil {
			l.log.Warn("keeping the address during its move failed", "ip", ip, "err", err)
		}
		if w.claimed(ctx, ip, min(renewEvery, time.Until(end))) != nil {
			break
		}
	}
	return l.Remove(ctx, ip)
}

// holding is the state of an address that Keep maintains, including when it was last renewed, announced and defended.
type holding struct {
	*link
	name     string // interface name
	watch    *watch
	ip       netip.Addr
	began    time.Time
	rounds   []time.Duration // delays of the announcements that are still to be sent
	renewed  time.Time
	defended time.Time
	lapsed   bool // the node's lease was in doubt at the last check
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
		if err := h.renew(h.ip, h.name); err != nil {
			return err
		}
		h.renewed = now
	}
	for len(h.rounds) > 0 && now.Sub(h.began) >= h.rounds[0] {
		h.rounds = h.rounds[1:]
		if err := h.watch.send(announcement(h.ip, h.watch.mac)); err != nil {
			return err
		}
	}
	switch mac, why := h.watch.await(ctx, h.ip, h.pause(now), takeover, standby); {
	case mac == nil:
	case why == intent{}, why == takeover && !h.leased():
		return h.contested(ctx, mac)
	case why == standby && h.leased() && !h.moving(h.ip):
		// Announce the IP address again. Neighbouring hosts may have mapped it to the MAC address of the other node.
		return h.watch.send(announcement(h.ip, h.watch.mac))
	}
	return nil
}

// standBy checks whether a node that has lost its lease may keep its service address. It returns an error if the node's
// process was paused for too long or its interface has no link, because another node may have taken over unnoticed.
// Otherwise it sends a probe to find out whether another host has the address.
func (h *holding) standBy(now time.Time) error {
	if !h.renewed.IsZero() && now.Sub(h.renewed) >= validSeconds*time.Second {
		return fmt.Errorf("%s expired while the node had no lease", h.ip)
	}
	if err := carrier(h.name); err != nil {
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
		return h.watch.send(announcement(h.ip, h.watch.mac))
	}
	return nil
}
