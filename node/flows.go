package node

import (
	"errors"
	"net/netip"
	"strconv"
	"time"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/node/data/replica"
	"tandem/sip"
)

// serviceAddress reports whether ip is a service address of the cluster or the public address of a service address.
func (n *Node) serviceAddress(ip netip.Addr) bool {
	return n.boundAt(ip).IsValid()
}

// boundAt translates the public IP of a service address to the service address itself. A service address is returned
// unchanged. For any other IP, boundAt returns the zero value.
func (n *Node) boundAt(ip netip.Addr) netip.Addr {
	ours := n.ours.Load()
	if ours == nil {
		return netip.Addr{}
	}
	return (*ours)[ip]
}

// serviceAddresses returns all service addresses and their public addresses. It also updates the map that boundAt uses.
func (n *Node) serviceAddresses() (all []netip.Prefix) {
	ours := map[netip.Addr]netip.Addr{}
	n.replica.View(func(s *fsm.State) {
		for _, a := range s.Members.Addresses() {
			for _, text := range []string{a.IP, a.Public} {
				if ip, err := netip.ParseAddr(text); err == nil && !ours[ip].IsValid() {
					ours[ip], _ = netip.ParseAddr(a.IP)
					all = append(all, netip.PrefixFrom(ip, ip.BitLen()))
				}
			}
		}
	})
	n.ours.Store(&ours)
	return all
}

// phoneWait is how long a phone may take to answer OPTIONS.
const phoneWait = 5 * time.Second

// probePhone sends OPTIONS over a phone's flow to check that the phone is reachable. It calls done with status 0 if the
// node cannot send the request.
func (n *Node) probePhone(to directory.Binding, done func(status int)) {
	service, _ := netip.ParseAddr(to.Flow.ServiceAddr)
	l := n.listeners.Get(service)
	if l == nil || !n.Serving() || !l.CanSend() {
		done(0)
		return
	}
	via, _ := sip.ParseTransport(to.Flow.Via)
	peer := replica.AddrPort(to.Flow.Peer)
	conn, _ := strconv.ParseUint(to.Flow.ID, 10, 64) // 0 for datagram transports
	e := l.Endpoint
	dest := sip.Peer{Transport: via, Addr: peer}
	tag := e.NewIdentifier()
	req := &sip.Request{
		Method: sip.OPTIONS, URI: to.Contact, Dest: dest, Flow: peer, FlowConn: sip.Conn(conn),
		From: "<" + e.ContactAt("", "check", dest, 0) + ">;tag=" + tag, FromTag: tag, To: "<" + to.Contact + ">",
		CallID: e.NewIdentifier(), CSeq: 1, MaxForwards: 70,
	}
	req.Headers.Add("Contact", "<"+e.ContactAt("", "check", dest, 0)+">")
	req.Headers.Add("Accept", "application/sdp")
	_, err := e.Request(req, sip.Options{FirstResponse: phoneWait}, func(res *sip.Response, err error) {
		switch {
		case errors.Is(err, sip.ErrTransport) && via.Stream(): // the phone's connection has closed
			done(503)
		case err != nil:
			done(408)
		case res.Status >= 200:
			done(200) // any final response shows that the phone is reachable
		}
	})
	if err != nil {
		done(0)
	}
}

// reconnectPhone lets a device know that its connection has ended, if this node now serves the connection's address.
func (n *Node) reconnectPhone(f directory.Flow) {
	if l := n.listeners.Find(f.ServiceAddr); l != nil && !l.Handed { // a living owner has closed the connection
		via, _ := sip.ParseTransport(f.Via)
		l.Endpoint.Reconnect(sip.Peer{Transport: via, Addr: replica.AddrPort(f.Peer)})
	}
}
