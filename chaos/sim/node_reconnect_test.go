package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tandem/chaos/workload"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/host/datadir"
	"tandem/node/host/vault"
	"tandem/sip"
	"tandem/sip/auth"
)

// connected is a phone or gateway that registers at n1 over a connection.
type connected struct {
	*device
	o         *office
	port, seq uint32
}

// refresh registers for an hour, and must be told to come back in a minute.
func (c *connected) refresh() {
	us := "<sip:" + c.login.User + "@x>"
	req := sip.Request{
		Method: sip.REGISTER, URI: "sip:x", Dest: sip.Peer{Transport: c.via, Addr: c.service(0)}, From: us + ";tag=a", FromTag: "a", To: us,
		CallID: "registration", MaxForwards: 70,
		Headers: sip.Headers{{Name: "Contact", Value: fmt.Sprintf("<sip:box@192.168.1.5:%d>;expires=3600", 40000+c.port)}},
	}
	c.seq += 2
	req.CSeq = c.seq
	challenge := auth.Refusal{Status: 401, Challenges: c.send(new(req)).Headers.All("WWW-Authenticate")}
	proof, _ := new(auth.Trunks).Answer("", c.login, challenge, "REGISTER", req.URI)
	req.CSeq++
	req.Headers.Add(proof.Name, proof.Value)
	if res := c.send(&req); res.Status != 200 || len(res.Headers.All("Contact")) != 1 || !strings.HasSuffix(res.Headers.Get("Contact"), ";expires=60") {
		c.t.Errorf("REGISTER got %d with %v", res.Status, res.Headers)
	}
}

// reconnect registers with another Contact, like a device whose new connection has another local port.
func (c *connected) reconnect() {
	c.port++
	c.refresh()
}

// TestDeviceReconnects moves the address at which a device has registered over a connection.
func TestDeviceReconnects(t *testing.T) {
	const number = "8613900000001"
	for kind, via := range map[string]sip.Transport{"phone": sip.TLS, "gateway": sip.TCP, "browser": sip.TCP} {
		for _, fault := range sweep([]string{"drain", "kill", "power"}) {
			t.Run(kind+"/"+fault, func(t *testing.T) {
				inOffice(t, new(workload.Coverage), func(o *office) {
					d, stop := o.peer("10.0.3.4")
					defer stop()
					d.via, d.login = via, auth.Credentials{User: number, Password: phonePassword}
					if d.web = kind == "browser"; kind != "gateway" {
						plainRTP := directory.Profile{SRTP: directory.SRTPOff} // the device has no WebRTC
						o.do(&fsm.Put{Record: &directory.Phone{Number: number, Account: "home", Secrets: secretsOf(number, "tandem"), Profile: plainRTP}})
					} else {
						keys, _ := vault.New(datadir.Derive([]byte(clusterSecret), "passwords towards gateways"))
						o.do(&fsm.Put{Record: &directory.RoutingGateway{
							ID: "gsm", Account: "telco", Prefixes: []string{number}, Mode: directory.PrefixTerminate,
							Login: directory.Login{User: number, Password: keys.Seal("gsm", phonePassword), Dynamic: true},
						}})
					}
					time.Sleep(time.Second)
					c := &connected{device: d, o: o}
					if c.missByes(number, fault); fault == "drain" {
						c.missByeInAnUpgrade(number)
					}
					if kind != "gateway" {
						c.reconnectWhileRinging(fault)
					}
				})
			})
		}
	}
}

// missByes lets callers hang up while the device is disconnected: before the address returns to n1, and afterwards. The
// device has calls at n1 and, through n1, at n2.
func (c *connected) missByes(number, fault string) {
	o := c.o
	c.refresh()
	var callers, lines [6]*line
	for i := range lines {
		callers[i], lines[i] = o.connect(o.caller, i%2, number, c.device)
	}
	c.refresh()
	o.nodes[0].running().View(func(s *fsm.State) {
		who, _ := s.Directory.SubscriberOf(number)
		if b := s.Directory.Bindings(who.Name)[0]; b.Renewed != b.Since {
			c.t.Error("the refresh was committed")
		}
	})
	time.AfterFunc(4*time.Second, func() { callers[0].ask(sip.BYE); callers[1].ask(sip.BYE) })
	o.injectSchedule(schedule(c.t, "0s "+fault+" n1 for 10s"))
	o.eventually("all addresses are home", atHome)
	callers[2].ask(sip.BYE)
	callers[3].ask(sip.BYE)
	time.Sleep(40 * time.Second)
	c.reconnect()
	time.Sleep(1100 * time.Millisecond)
	for i, l := range lines {
		if l.ended.Load() != (i < 4) {
			c.t.Errorf("call %d: the device got a BYE: %v", i, l.ended.Load())
		}
	}
	o.bridged("a call at n1", lines[4], callers[4])
	o.bridged("a call at n2", callers[5], lines[5])
	a, b := o.connect(o.caller, 2, number, c.device)
	o.talk("a new call", a, b)
}

// missByeInAnUpgrade lets callers hang up after a drain. The calls move again before the device has reconnected.
func (c *connected) missByeInAnUpgrade(number string) {
	o := c.o
	var callers, lines [2]*line
	for i := range lines {
		callers[i], lines[i] = o.connect(o.caller, i, number, c.device)
	}
	time.AfterFunc(2*time.Second, func() { callers[0].ask(sip.BYE); callers[1].ask(sip.BYE) })
	o.injectSchedule(schedule(c.t, "0s drain n1 for 40s\n65s drain n2 for 5s"))
	o.eventually("all addresses are home", atHome)
	c.reconnect()
	time.Sleep(1100 * time.Millisecond)
	for i, l := range lines {
		if !l.ended.Load() {
			c.t.Errorf("the device got no BYE for its call at n%d", i+1)
		}
	}
}

// reconnectWhileRinging checks that the answer to the phone's own call follows the phone to its new connection.
func (c *connected) reconnectWhileRinging(fault string) {
	faults := schedule(c.t, "500ms "+fault+" n1 for 15s")
	go c.o.injectSchedule(faults)
	time.AfterFunc(4*time.Second, c.reconnect)
	a, b := c.o.connect(c.device, 0, outsideNumber, c.o.trunk)
	c.o.talk("a ringing call", b, a)
	time.Sleep(15 * time.Second)
}

// TestRegistrationPair checks that all calls go from the address that has registered to the server that has the
// registration, after failures of either.
func TestRegistrationPair(t *testing.T) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		second, stop := o.peer("10.0.3.4")
		defer stop()
		o.do(&fsm.Put{Record: &directory.RoutingGateway{
			ID: "out", Account: "telco", Prefixes: []string{"86"}, Login: directory.Login{User: "us", Register: true},
			Addrs: []core.Addr{{IP: carrier.As16(), Port: 5060}, {IP: second.ip.As16(), Port: 5060}},
		}})
		callsReach := func(server *device, registers int) (registrant *softswitch) {
			t.Helper()
			all := server.received(sip.REGISTER)
			if len(all) != registers {
				o.t.Fatalf("%s got %d REGISTERs, want %d", server.ip, len(all), registers)
			}
			for index := range o.nodes {
				a, b := o.connect(o.caller, index, outsideNumber, server)
				if from := all[registers-1].Source; b.invite.Source != from {
					t.Errorf("a call came from %s, the registration from %s", b.invite.Source, from)
				}
				o.talk("registered trunk", a, b)
			}
			return o.at(all[0].Source.Addr.Addr())
		}
		time.Sleep(time.Second)
		callsReach(o.trunk, 1)
		o.trunk.mute.Store(true)
		time.Sleep(75 * time.Second)
		o.trunk.mute.Store(false)
		registrant := callsReach(second, 1)
		registrant.Kill()
		defer registrant.Start()
		time.Sleep(5 * time.Second)
		callsReach(second, 2)
	})
}
