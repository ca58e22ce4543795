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

// defendEvery is the minimum interval between two announcements that defend an address (RFC 5227 section 2.4,
// DEFEND_INTERVAL).
const defendEvery = 10 * time.Second

// announceAt returns the delays after which a newly added address is announced. The first announcement is immediate,
// and the following announcements are for hosts that missed the first. The last is sent when the address has certainly
// expired on the former owner's host, even if that owner's process is frozen.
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

// place returns the name of the interface for ip. One of the node's own service addresses goes to its configured
// interface, if it has one. Any other address goes to the interface whose network contains it or, failing that, to the
// default interface in the embedded Way.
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
	if err == nil && !handed {
		err = l.probe(ctx, ip, name)
	}
	if err != nil {
		return err
	}
	return l.renew(ip, name)
}

// probe checks whether another host answers for ip on the named interface. If so, it raises an alarm and returns
// ErrConflict.
func (l *link) probe(ctx context.Context, ip netip.Addr, name string) error {
	w, err := openWatch(name)
	if err != nil {
		return err
	}
	defer w.close()
	for range probes {
		if err := w.send(probe(ip, w.mac)); err != nil {
			return err
		}
		if mac := w.claimed(ctx, ip, probePause); mac != nil {
			l.alarm(ip, fmt.Sprintf("%s answers for it", mac))
			return fmt.Errorf("%s is at %s: %w", ip, mac, ErrConflict)
		}
	}
	return nil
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
			l.log.Warn("address not kept while it moves", "ip", ip, "err", err)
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
	rounds   []time.Duration // delays from announceAt that are still pending
	renewed  time.Time
	defended time.Time
	lapsed   bool // the node's lease was in doubt at the last check
}

// step renews and announces the address if either is due. Until the next renewal or announcement, it then listens for
// other hosts that claim the address.
func (h *holding) step(ctx context.Context) error {
	now := time.Now()
	if !h.leased() {
		h.lapsed = true // without renewal, the kernel drops the address
	} else {
		if h.lapsed { // announce again: ARP queries may have gone unanswered without the lease
			h.lapsed, h.began, h.rounds = false, now, announceAt()
		}
		if now.Sub(h.renewed) >= renewEvery {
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
	}
	if mac := h.watch.claimed(ctx, h.ip, h.pause(now)); mac != nil {
		return h.contested(ctx, mac)
	}
	return nil
}

// pause returns the time until the next renewal or announcement is due, at least a millisecond.
func (h *holding) pause(now time.Time) time.Duration {
	d := renewEvery - now.Sub(h.renewed)
	if len(h.rounds) > 0 {
		d = min(d, h.began.Add(h.rounds[0]).Sub(now))
	}
	return max(d, time.Millisecond)
}

// contested handles a claim to the address by another host. It defends the address at most once per defendEvery. If
// this node's lease is in doubt, the other host wins: contested removes the address and returns ErrConflict (RULES.md,
// rule 20).
func (h *holding) contested(ctx context.Context, mac net.HardwareAddr) error {
	if !h.leased() {
		return errors.Join(fmt.Errorf("%s is at %s: %w", h.ip, mac, ErrConflict), h.Remove(ctx, h.ip))
	}
	if h.moving(h.ip) {
		return nil // the claim is from the new owner; Yield will remove the address
	}
	if now := time.Now(); now.Sub(h.defended) >= defendEvery {
		h.defended = now
		h.alarm(h.ip, fmt.Sprintf("%s claims it too", mac))
		return h.watch.send(announcement(h.ip, h.watch.mac))
	}
	return nil
}
