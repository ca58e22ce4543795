// Package aws moves Elastic IP addresses between EC2 instances, also between availability zones.
//
// The service address is the Elastic IP itself. AWS translates it to a private address, which differs on each instance.
// The driver picks a spare secondary private address of the instance, and reverses the translation on the network
// interface. Sockets, replicated calls and the kernel's RTP relay therefore see the same address on every node.
//
// The driver never allocates, releases or disassociates an address, and never uses the primary private address.
//
//	cfg.Drivers[members.MoveAWS] = aws.New(file.AWS, clusterIP)
package aws

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"

	"tandem/node/failover/address"
	"tandem/node/failover/address/loopback"
	"tandem/node/host/config"
)

// Driver is the [address.Driver] for move = "aws". It is safe for concurrent use with different addresses.
type Driver struct {
	api  *ec2
	host netip.Addr

	mu sync.Mutex // guards the fields below
	// chosen holds the private address of each Elastic IP. An entry outlives Remove, because an association may
	// complete late, and would then displace another Elastic IP that has been given the same private address.
	chosen map[netip.Addr]netip.Addr
	active map[netip.Addr]*binding // by Elastic IP; the value is nil until Add has configured the host
}

// binding is the place where this host receives the packets of an Elastic IP.
type binding struct {
	association
	device      int // index of the network interface
	translation *translation
}

// New returns a driver that uses the network interface with the private address host. It does not contact AWS.
func New(cfg config.AWS, host netip.Addr) *Driver {
	return &Driver{api: newEC2(cfg), host: host, chosen: map[netip.Addr]netip.Addr{}, active: map[netip.Addr]*binding{}}
}

// Check tests the kernel, the credentials and the supply of private addresses, and makes a dry run of the association.
func (d *Driver) Check(ctx context.Context, c address.Claim) error {
	b, err := d.plan(ctx, c.IP, false)
	if err != nil {
		return err
	}
	if err := canTranslate(b.device); err != nil {
		return err
	}
	return d.api.associate(ctx, b.association, true)
}

// Add prepares this host for the packets of an Elastic IP, and then associates the Elastic IP with this instance.
func (d *Driver) Add(ctx context.Context, c address.Claim) error {
	b, err := d.plan(ctx, c.IP, true)
	if err != nil {
		return errors.Join(err, d.resume(context.WithoutCancel(ctx), c.IP))
	}
	if err := d.bind(b); err != nil {
		return err
	}
	return d.api.associate(ctx, b.association, false)
}

// resume prepares this host for an Elastic IP that is associated with it already, as it is after a restart. It needs
// neither the EC2 API nor credentials, and does nothing if the instance metadata do not list the address.
func (d *Driver) resume(ctx context.Context, ip netip.Addr) error {
	device, err := d.device()
	if err != nil {
		return nil // plan has reported this error
	}
	current := association{Public: ip, Private: privateAddress(ctx, device.HardwareAddr, ip)}
	if !current.Private.IsValid() || current.Private == d.host || !d.choose(ip, []netip.Addr{current.Private}, nil, true).IsValid() {
		return nil
	}
	return d.bind(&binding{association: current, device: device.Index})
}

// bind makes this host receive the packets of an Elastic IP.
func (d *Driver) bind(b *binding) (err error) {
	if err := errors.Join(loopback.Add(b.Public), mute(b.Private)); err != nil {
		return err
	}
	// The new translation starts before an earlier one ends, so that a repeated Add loses no packet.
	if b.translation, err = translate(b.device, b.Private, b.Public); err != nil {
		return err
	}
	d.mu.Lock()
	old := d.active[b.Public]
	d.active[b.Public] = b
	d.mu.Unlock()
	return old.close()
}

// Verify reports whether EC2 associates the Elastic IP with the private address that this host translates.
func (d *Driver) Verify(ctx context.Context, c address.Claim) (bool, error) {
	d.mu.Lock()
	b := d.active[c.IP]
	d.mu.Unlock()
	if here, err := address.Here(c.IP); !here || b == nil {
		return false, err
	}
	all, err := d.api.addresses(ctx)
	return slices.ContainsFunc(all, b.matches), err
}

// Remove removes the address and its translation from this host. It does not contact AWS.
func (d *Driver) Remove(_ context.Context, ip netip.Addr) error {
	d.mu.Lock()
	b := d.active[ip]
	delete(d.active, ip)
	d.mu.Unlock()
	return errors.Join(b.close(), loopback.Remove(ip))
}

// matches reports whether an association leads to this binding. A resumed binding does not know the ID of its interface.
func (b *binding) matches(a association) bool {
	return a.Public == b.Public && a.Private == b.Private && (b.Interface == "" || a.Interface == b.Interface)
}

func (b *binding) close() error {
	if b == nil {
		return nil
	}
	return b.translation.close()
}

// device returns the network interface that receives the Elastic IPs.
func (d *Driver) device() (*net.Interface, error) {
	interfaces, err := address.Interfaces()
	if err != nil {
		return nil, err
	}
	name, _ := address.OwnerOf(interfaces, d.host)
	device, err := net.InterfaceByName(name)
	if err != nil {
		return nil, fmt.Errorf("find the interface of %s: %w", d.host, err)
	}
	return device, nil
}

// plan finds the place where this host can receive an Elastic IP. If reserve is set, no other address gets that place.
func (d *Driver) plan(ctx context.Context, ip netip.Addr, reserve bool) (*binding, error) {
	device, err := d.device()
	if err != nil {
		return nil, err
	}
	id, secondary, err := d.api.networkInterface(ctx, d.host, device.HardwareAddr)
	if err != nil {
		return nil, err
	}
	all, err := d.api.addresses(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(a association) bool { return a.Public == ip })
	if i < 0 {
		return nil, fmt.Errorf("%s is not an Elastic IP of this account in %s: check the address and aws.region", ip, d.api.cfg.Region)
	}
	b := &binding{association: association{Public: ip, Allocation: all[i].Allocation, Interface: id}, device: device.Index}
	usable := slices.DeleteFunc(secondary, func(private netip.Addr) bool { return private == d.host })
	here := slices.DeleteFunc(all, func(a association) bool { return a.Interface != id })
	if b.Private = d.choose(ip, usable, here, reserve); !b.Private.IsValid() {
		return nil, fmt.Errorf("%s has no spare secondary private address for %s: assign one for each Elastic IP of the cluster", id, ip)
	}
	return b, nil
}

// choose picks one of the usable private addresses for an Elastic IP, given the interface's current associations. It
// returns the zero address if all are taken.
func (d *Driver) choose(ip netip.Addr, usable []netip.Addr, current []association, reserve bool) netip.Addr {
	d.mu.Lock()
	defer d.mu.Unlock()
	const taken, usedBefore, chosenBefore, associated = -2, -1, 1, 2 // an address that was never used has the rank 0
	rank := map[netip.Addr]int{}
	for public, private := range d.chosen {
		switch _, active := d.active[public]; {
		case public == ip:
			rank[private] = chosenBefore
		case active:
			rank[private] = taken
		default:
			rank[private] = usedBefore
		}
	}
	for _, a := range current {
		if a.Public != ip {
			rank[a.Private] = taken
		} else if rank[a.Private] != taken {
			rank[a.Private] = associated
		}
	}
	var best netip.Addr
	rank[best] = taken
	for _, private := range usable {
		if rank[private] > rank[best] {
			best = private
		}
	}
	if reserve && best.IsValid() {
		maps.DeleteFunc(d.chosen, func(_, private netip.Addr) bool { return private == best })
		d.chosen[ip] = best
		if _, active := d.active[ip]; !active {
			d.active[ip] = nil
		}
	}
	return best
}
