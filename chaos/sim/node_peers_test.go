package sim_test

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/chaos/workload"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/node/host/datadir"
	"tandem/node/host/vault"
	"tandem/node/open"
	"tandem/sip"
	"tandem/sip/auth"
)

// peer adds a device to an office. The device stops before the office does.
func (o *office) peer(ip string) (_ *device, stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	return o.device(ctx, ip, netip.MustParseAddr(ip)), stop
}

// register registers a private contact at a node, as a device behind NAT does, and returns the final status.
func (d *device) register(index int, expires string) int {
	us := "<sip:" + d.login.User + "@" + cmp.Or(d.domain, "x") + ">"
	req := &sip.Request{
		Method: sip.REGISTER, URI: "sip:x", Dest: sip.Peer{Addr: d.service(index)}, From: us + ";tag=a", FromTag: "a", To: us,
		CallID: d.NewIdentifier(), CSeq: 1, MaxForwards: 70,
		Headers: sip.Headers{{Name: "Contact", Value: "<sip:box@192.168.1.5:5070;line=7>"}, {Name: "Expires", Value: expires}},
	}
	return d.send(req).Status
}

// received returns the requests with a method that the device has received.
func (d *device) received(method sip.Method) []*sip.Request {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(d.got), func(r *sip.Request) bool { return r.Method != method })
}

func (o *office) wantStatus(what string, got, want int) {
	o.t.Helper()
	if got != want {
		o.t.Fatalf("%s: status %d, want %d", what, got, want)
	}
}

// connect places a call that must be answered, and returns both ends.
func (o *office) connect(from *device, index int, number string, to *device) (a, b *line) {
	o.t.Helper()
	a, status := from.call(index, number)
	o.wantStatus("call to "+number, status, 200)
	return a, to.next()
}

func secretsOf(user, realm string) (all []directory.Secret) {
	for _, a := range []auth.Algorithm{auth.SHA256, auth.MD5} {
		all = append(all, directory.Secret{Algorithm: string(a), Realm: realm, HA1: auth.HA1(user, realm, phonePassword, a)})
	}
	return all
}

// TestDynamicSIPGateway follows a device that is a routing gateway and a mapping gateway through its registration.
func TestDynamicSIPGateway(t *testing.T) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		const number = "8613900000001"
		box, stop := o.peer("10.0.3.4")
		defer stop()
		keys, _ := vault.New(datadir.Derive([]byte(clusterSecret), "passwords towards gateways"))
		o.do(&fsm.Put{Record: &directory.RoutingGateway{
			ID: "gsm", Account: "telco", Prefixes: []string{"86139"}, Mode: directory.PrefixTerminate,
			Login: directory.Login{User: "box", Password: keys.Seal("gsm", phonePassword), Dynamic: true},
		}})
		digests := secretsOf("box", "tandem")
		o.do(&fsm.Put{Record: &directory.MappingGateway{ID: "gsm-in", Account: "acme", Access: directory.Access{
			User: "box", Digests: directory.Digests{
				Realm: "tandem", SHA256: keys.Seal("customer gsm-in", string(digests[0].HA1)), MD5: keys.Seal("customer gsm-in", string(digests[1].HA1)),
			},
		}}})
		unreachable := func(why string) {
			t.Helper()
			before := len(box.received(sip.INVITE))
			if _, status := o.caller.call(1, number); status == 200 || len(box.received(sip.INVITE)) != before {
				t.Errorf("%s, but it was called: status %d", why, status)
			}
		}
		time.Sleep(time.Second)
		box.login = auth.Credentials{User: "box", Password: "wrong"}
		o.wantStatus("wrong password", box.register(0, "3600"), 401)
		unreachable("the gateway has not registered")
		box.login.Password = phonePassword
		o.wantStatus("REGISTER", box.register(0, "3600"), 200)
		for _, kill := range moments() {
			restart := o.killAfter(0, kill)
			a, b := o.connect(o.caller, 1, number, box)
			if want := "sip:" + number + "@192.168.1.5:5070;line=7"; b.invite.URI != want || b.invite.Source.Addr != box.service(0) {
				t.Errorf("INVITE %s from %s, want %s from the registrar", b.invite.URI, b.invite.Source, want)
			}
			o.talk(fmt.Sprint("kill after ", kill), a, b)
			restart()
		}
		a, b := o.connect(box, 0, outsideNumber, o.trunk)
		o.talk("call from the gateway", b, a)
		box.login.User = ""
		if _, status := box.call(0, outsideNumber); status != 407 {
			t.Errorf("a call without a password from the registered address got %d", status)
		}
		box.login.User = "box"

		probes := len(box.received(sip.OPTIONS))
		time.Sleep(time.Minute)
		if n := len(box.received(sip.OPTIONS)) - probes; n < 2 {
			t.Errorf("%d keep-alives in a minute", n)
		}
		box.mute.Store(true)
		time.Sleep(time.Minute)
		unreachable("the gateway does not answer OPTIONS")
		box.mute.Store(false)
		o.wantStatus("REGISTER", box.register(2, "60"), 200)
		time.Sleep(65 * time.Second)
		unreachable("the registration has expired")

		thief, stop := o.peer("10.0.3.5")
		defer stop()
		thief.login = auth.Credentials{User: "box", Password: "guess"}
		for range core.DefaultParams().AuthTries {
			thief.register(1, "60")
		}
		thief.login.Password = phonePassword
		o.wantStatus("the right password after many guesses", thief.register(2, "60"), 403)
	})
}

// ipv6Of returns the IPv6 service address of the node that has an IPv4 service address.
func ipv6Of(service netip.Addr) netip.Addr {
	return netip.MustParseAddr(fmt.Sprint("2001:db8:9::", service.As4()[3]))
}

// dualStack runs a test in an office whose nodes have a service address of each IP version, with an IPv6 customer and
// an IPv6 carrier for the prefix 866.
func dualStack(t *testing.T, move string, test func(o *office, caller6, trunk6 *device)) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		caller6, stop := o.peer("2001:db8:2::5")
		defer stop()
		trunk6, stop := o.peer("2001:db8:2::6")
		defer stop()
		o.do(&fsm.Put{Record: &directory.MappingGateway{
			ID: "in6", Account: "acme", Media: directory.MediaOff, Addrs: []core.Prefix{{IP: caller6.ip.As16(), Bits: 128}},
		}})
		o.do(&fsm.Put{Record: &directory.RoutingGateway{
			ID: "out6", Account: "telco", Prefixes: []string{"866"}, Addrs: []core.Addr{{IP: trunk6.ip.As16(), Port: 5060}},
		}})
		time.Sleep(time.Second)
		test(o, caller6, trunk6)
	}, func(o *open.Options) {
		o.Addresses[0].Move = move
		o.Addresses = append(o.Addresses, open.Address{IP: ipv6Of(o.Addresses[0].IP), Move: move})
	})
}

// bridged checks that each party of a call sees only addresses of its own IP version, and then that the call works.
func (o *office) bridged(what string, a, b *line) {
	o.t.Helper()
	time.Sleep(2 * time.Second)
	o.wantStatus(what+": re-INVITE", b.ask(sip.INVITE), 200)
	for _, l := range []*line{a, b} {
		l.d.mu.Lock()
		hop, _ := sip.LiteralHost(l.dialog.NextHop())
		if l.peer.Addr().Is4() != l.d.ip.Is4() || hop.Addr().Is4() != l.d.ip.Is4() {
			o.t.Errorf("%s: %s was given %s for RTP and %s for SIP", what, l.d.ip, l.peer, l.dialog.NextHop())
		}
		l.d.mu.Unlock()
	}
	o.talk(what, a, b)
}

func TestCallsBetweenIPVersions(t *testing.T) {
	dualStack(t, members.MoveBind, func(o *office, caller6, trunk6 *device) {
		for _, kill := range moments() {
			restart := o.killAfter(0, kill)
			a, b := o.connect(caller6, 0, outsideNumber, o.trunk)
			o.bridged(fmt.Sprint("6 to 4, kill after ", kill), a, b)
			restart()
			restart = o.killAfter(0, kill)
			a, b = o.connect(o.caller, 0, "8660001", trunk6)
			o.bridged(fmt.Sprint("4 to 6, kill after ", kill), a, b)
			restart()
		}
		a, b := o.connect(caller6, 0, phoneNumber, o.desk)
		o.bridged("to a phone at another node", a, b)

		a, b = o.connect(caller6, 0, outsideNumber, o.trunk)
		c, d := o.connect(o.caller, 0, "8660001", trunk6)
		failover := o.nodes[0].running().Failover()
		if err := failover.Drain(o.t.Context(), nil); err != nil {
			o.t.Fatal(err)
		}
		o.bridged("after a drain", a, b)
		if err := failover.Undrain(o.t.Context()); err != nil {
			o.t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		o.bridged("after the addresses have returned", d, c)

		trunk6.status.Store(503)
		a, b = o.connect(o.caller, 0, "8660001", o.trunk)
		o.bridged("route failover from 6 to 4", a, b)
	})
}

func TestCallsBetweenIPVersionsAtFixedAddresses(t *testing.T) {
	dualStack(t, members.MoveReinvite, func(o *office, caller6, trunk6 *device) {
		a, b := o.connect(caller6, 0, outsideNumber, o.trunk)
		c, d := o.connect(o.caller, 0, "8660001", trunk6)
		restart := o.killAfter(0, time.Second)
		time.Sleep(5 * time.Second)
		o.bridged("6 to 4", a, b)
		o.bridged("4 to 6", c, d)
		restart()
	})
}

// TestDomains gives two tenants the same extensions.
func TestDomains(t *testing.T) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		phones := map[string]*device{}
		for i, tenant := range []string{"acme", "home"} {
			domain := tenant + ".example"
			o.do(&fsm.Put{Record: &directory.Domain{Name: domain, Account: tenant}})
			for j, extension := range []string{"100", "101"} {
				number := fmt.Sprint("8670", i, extension)
				o.do(&fsm.Put{Record: &directory.Phone{
					Number: number, Account: tenant, Domain: domain, Extension: extension, Internal: true, Secrets: secretsOf(extension, domain),
				}})
				d, stop := o.peer(fmt.Sprint("10.0.3.", 4+2*i+j))
				defer stop()
				d.login, d.domain, phones[number] = auth.Credentials{User: extension, Password: phonePassword, Realm: domain}, domain, d
				time.Sleep(time.Second)
				o.wantStatus("REGISTER of "+number, d.register(j, "3600"), 200)
			}
		}
		for _, tenant := range []string{"86700", "86701"} {
			a, b := o.connect(phones[tenant+"100"], 0, "101", phones[tenant+"101"])
			if !strings.Contains(b.invite.From, "<sip:100@") {
				t.Errorf("the callee sees %s, want the caller's extension", b.invite.From)
			}
			o.talk("call within "+tenant, a, b)
		}
		for what, from := range map[string]*device{"another tenant": phones["86700100"], "a customer's trunk": o.caller} {
			for _, number := range []string{"86701101", "102"} {
				if _, status := from.call(0, number); status == 200 {
					t.Errorf("%s has reached %s", what, number)
				}
			}
		}
		if _, status := o.caller.call(0, "101"); status == 200 {
			t.Error("an extension was reached from outside its domain")
		}
		thief, stop := o.peer("10.0.3.9")
		defer stop()
		thief.login, thief.domain = auth.Credentials{User: "100", Password: "guess"}, "acme.example"
		for range core.DefaultParams().AuthTries {
			thief.register(1, "60")
		}
		thief.login.Password = phonePassword
		o.wantStatus("the banned extension", thief.register(2, "60"), 403)
		thief.domain = "home.example"
		o.wantStatus("the same extension of another tenant", thief.register(2, "60"), 200)
		outside := phones["86700100"]
		outside.domain, outside.login.Realm = "", ""
		o.wantStatus("REGISTER outside the domain", outside.register(0, "3600"), 401)
	})
}

// TestLocalPort checks the calls, registrations and publications of a gateway that has its own port at one service
// address.
func TestLocalPort(t *testing.T) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		g := directory.RoutingGateway{
			ID: "out", Account: "telco", Prefixes: []string{"86"}, Addrs: []core.Addr{{IP: carrier.As16(), Port: 5060}},
			Login: directory.Login{User: "us", Register: true, ServiceAddr: services[0].String(), Unregister: directory.UnregisterAll, Publish: time.Minute},
		}
		g.Profile.LocalPort, g.Profile.CallerName = 5080, directory.NameNumber
		o.do(&fsm.Put{Record: new(g)})
		time.Sleep(40 * time.Second)
		o.trunk.mu.Lock()
		o.trunk.got = slices.DeleteFunc(o.trunk.got, func(r *sip.Request) bool { return r.Method == sip.OPTIONS && r.Source.Addr.Port() == 5060 })
		o.trunk.mu.Unlock()
		if all := o.trunk.received(sip.REGISTER); len(all) != 2 || all[0].Headers.Get("Contact") != "*" || !strings.Contains(all[1].Headers.Get("Contact"), ":5080") {
			t.Errorf("want a REGISTER that removes all contacts, and one for the port: %+v", all)
		}
		if all := o.trunk.received(sip.PUBLISH); len(all) != 2 || len(all[0].Body) == 0 || all[1].Headers.Get("SIP-If-Match") != "first" {
			t.Errorf("want a PUBLISH and its refresh: %+v", all)
		}
		for index := range 2 { // the second call goes through the first node
			restart := o.killAfter(0, 1500*time.Millisecond)
			a, b := o.connect(o.caller, index, outsideNumber, o.trunk)
			if !strings.HasPrefix(b.invite.From, `"4930123456"`) || !strings.Contains(b.dialog.NextHop(), ":5080") {
				t.Errorf("From is %s, and the next hop is %s", b.invite.From, b.dialog.NextHop())
			}
			o.bridged("local port", a, b)
			restart()
		}
		for _, method := range []sip.Method{sip.REGISTER, sip.PUBLISH, sip.OPTIONS, sip.INVITE, sip.ACK, sip.BYE} {
			for _, req := range o.trunk.received(method) {
				if req.Source.Addr != at(services[0], 5080) {
					t.Errorf("%s came from %s", method, req.Source)
				}
			}
		}
		for _, mode := range []directory.UnregisterMode{directory.UnregisterNever, directory.UnregisterOwn} {
			g.Login.Unregister, g.Disabled = mode, false
			o.do(&fsm.Put{Record: new(g)})
			time.Sleep(time.Second)
			before := len(o.trunk.received(sip.REGISTER))
			g.Disabled = true
			o.do(&fsm.Put{Record: new(g)})
			time.Sleep(time.Second)
			if sent := len(o.trunk.received(sip.REGISTER)) > before; sent != (mode == directory.UnregisterOwn) {
				t.Errorf("mode %d: unregistered is %v", mode, sent)
			}
		}
		for _, port := range []uint16{5080, 5082} {
			g.Disabled, g.Profile.LocalPort = false, port
			o.do(&fsm.Put{Record: new(g)})
			time.Sleep(5 * time.Second)
			want := at(services[0], port)
			if !slices.ContainsFunc(o.trunk.received(sip.REGISTER), func(r *sip.Request) bool {
				return r.Source.Addr == want && strings.Contains(r.Headers.Get("Contact"), want.String())
			}) {
				t.Errorf("after a change of the port, %s is not registered", want)
			}
		}
	})
}

// TestLocalPortNotOpened checks that a gateway is called from the usual port, and is told that port, if the node needs the
// gateway's local port for the gatekeeper.
func TestLocalPortNotOpened(t *testing.T) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		g := directory.RoutingGateway{ID: "out", Account: "telco", Prefixes: []string{"86"}, Addrs: []core.Addr{{IP: carrier.As16(), Port: 5060}}}
		g.Profile.LocalPort = 1719
		o.do(&fsm.Put{Record: &g})
		time.Sleep(time.Second)
		a, b := o.connect(o.caller, 0, outsideNumber, o.trunk)
		if b.invite.Source.Addr.Port() != 5060 || !strings.Contains(b.dialog.NextHop(), ":5060") {
			t.Errorf("the INVITE came from %s, and the next hop is %s", b.invite.Source, b.dialog.NextHop())
		}
		o.bridged("usual port", a, b)
	})
}

// TestReplyAddress sends OPTIONS from port 6000, with another port in Via, and looks where the response arrives.
func TestReplyAddress(t *testing.T) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		arrived := make(chan string, 1)
		var from net.PacketConn
		for _, addr := range []string{"10.0.2.31:6001", "10.0.2.30:6001", "10.0.2.30:6000"} {
			own := netip.MustParseAddrPort(addr)
			conn, err := o.Net.Host(own.Addr().String(), own.Addr()).Start().ListenPacket(own)
			if err != nil {
				o.t.Fatal(err)
			}
			defer conn.Close()
			from = conn
			go func() {
				for b := make([]byte, 2048); ; arrived <- addr {
					if _, _, err := conn.ReadFrom(b); err != nil {
						return
					}
				}
			}()
		}
		for i, c := range []struct {
			mode      directory.ReplyAddress
			via, want string
		}{
			{directory.ReplyAuto, "10.0.2.31:6001", "10.0.2.30:6001"},
			{directory.ReplyAuto, "10.0.2.31:6001;rport", "10.0.2.30:6000"},
			{directory.ReplySource, "10.0.2.31:6001", "10.0.2.30:6000"},
			{directory.ReplyViaPort, "10.0.2.31:6001;rport", "10.0.2.30:6001"},
			{directory.ReplyVia, "10.0.2.31:6001;rport", "10.0.2.31:6001"},
			{directory.ReplyVia, "10.0.2.99:6001", "10.0.2.30:6001"}, // not an address of the gateway
		} {
			g := directory.MappingGateway{ID: "odd", Account: "acme", Addrs: []core.Prefix{{IP: netip.MustParseAddr("10.0.2.30").As16(), Bits: 127}}}
			g.Profile.ReplyTo = c.mode
			o.do(&fsm.Put{Record: &g})
			time.Sleep(time.Second)
			request := fmt.Appendf(nil, "OPTIONS sip:x SIP/2.0\r\nVia: SIP/2.0/UDP %s;branch=z9hG4bK%d\r\nFrom: <sip:a@x>;tag=a\r\nTo: <sip:x>\r\n"+
				"Call-ID: %[2]d\r\nCSeq: 1 OPTIONS\r\nContent-Length: 0\r\n\r\n", c.via, i)
			if _, err := from.WriteTo(request, net.UDPAddrFromAddrPort(at(services[0], 5060))); err != nil {
				o.t.Fatal(err)
			}
			if got := <-arrived; got != c.want {
				t.Errorf("mode %d, Via %s: the response went to %s, want %s", c.mode, c.via, got, c.want)
			}
		}
	})
}
