//go:build e2e

package e2e_test

import (
	"bytes"
	"crypto/md5"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/cmd/tandem/internal/objects"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node/client"
	"tandem/node/host/datadir"
)

// intrusion is a cluster with a customer, a carrier, a bystander and an attacker.
type intrusion struct {
	*installed
	attacker                     *attacker
	customer, carrier, bystander *host
}

const (
	bystanderPublic = "198.51.100.6" // public, because RTP would never be sent to a private address
	publicOfN3      = "203.0.113.23"
	customerVoice   = "10.0.0.41:40000"
)

// TestIntrusions replays each attack that has succeeded in the past, using raw packets with forged source addresses.
// TestFloods covers the attacks that exhaust connections or logs.
func TestIntrusions(t *testing.T) {
	e := newEthernet(t)
	e.edit = strings.NewReplacer("20000-39999", "20000-20199", `ip = "10.0.0.23"`, "public = \""+publicOfN3+"\"\nip = \"10.0.0.23\"").Replace
	x := &intrusion{
		installed: e.install("--service", movingAddresses), attacker: e.attacker(),
		customer: e.host("customer", "10.0.0.41"), carrier: e.host("carrier", carrierHostIP), bystander: e.host("bystander", "10.0.0.77"),
	}
	x.bystander.has(bystanderPublic + "/24")
	x.carrier.has("10.0.0.53/24")
	for _, h := range x.hosts {
		e.ip("-n", h.name, "route", "add", "default", "dev", "eth0")
	}
	succeeds(t, business("10.0.0.41", carrierHostIP).Apply(t.Context(), x.api, objects.Options{}))
	x.tandem("gateway", "set", "acme", "--nat=false", "--deny-callee", "1900")
	x.tandem("phone", "create", "2001", "--account", "acme", "--password", "long-enough-1")
	t.Run("the mark of a registration", x.stolenMark)
	t.Run("forged calls", x.forgedCalls)
	t.Run("forbidden targets", x.forbiddenTargets)
	t.Run("amplification", x.amplification)
	t.Run("silencing a phone", x.silencing)
	t.Run("secrets and rights", x.secretsAndRights)
	t.Run("between nodes", x.betweenNodes)
	t.Run("ringing calls", x.ringingCalls)
	t.Run("a removed node", x.removedNode)
	t.Run("the certificate of the CA", x.certificateOfTheCA)
}

// The Contact that we register with a carrier must not work as a password. It is not accepted from other addresses, or
// for calls to carriers.
func (x *intrusion) stolenMark(t *testing.T) {
	registrar, carrier, own := x.carrier.socket(t, "10.0.0.53:5060"), x.carrier.socket(t, carrierHostIP+":5060"), x.attacker.socket(t, "10.0.0.66:5060")
	x.tandem("gateway", "create", "reg1", "--role", "routing", "--account", "telco", "--addrs", "10.0.0.53:5060", "--prefixes", "33",
		"--username", "u", "--password", "p", "--register", "--mapping-gateway", "acme")
	uri := "sip:15550001@x;" + found(registrar.await("^REGISTER.*;reg="), `;(reg=[^>;]+)`)
	x.tandem("gateway", "list") // a read makes the node apply all earlier changes
	if got := own.final(x.sip[0], sipRequest("INVITE", uri, own.at, "10.0.0.66:4000")); !strings.HasPrefix(got, "SIP/2.0 407") {
		t.Errorf("from elsewhere: %.40q", got)
	}
	succeeds(t, x.attacker.forge(registrar.at, x.sip[0], sipRequest("INVITE", uri, registrar.at, "10.0.0.66:4000")))
	registrar.await("^SIP/2.0 503") // no route
	if strings.Contains(carrier.during(100*time.Millisecond), "15550001") {
		t.Error("the carrier was called")
	}
	x.tandem("gateway", "set", "reg1", "--sources", "10.0.0.64/30")
	within(t, 5*time.Second, "a source network counts as the carrier", func() (bool, string) {
		own.send(x.sip[0], sipRequest("INVITE", uri, own.at, "10.0.0.66:4000"))
		got := own.during(300 * time.Millisecond)
		return strings.Contains(got, "SIP/2.0 503"), got
	})
	x.tandem("gateway", "rm", "reg1", "--yes")
}

// INVITEs that are forged in a customer's name cost the customer nothing, direct no voice or connections at a third
// party, and raise an alarm. In the last call, the callee hangs up before the ACK times out.
func (x *intrusion) forgedCalls(t *testing.T) {
	carrier, voice := x.carrier.socket(t, carrierHostIP+":5060"), x.carrier.socket(t, carrierHostIP+":30000")
	customer, victim := x.customer.socket(t, "10.0.0.41:5060"), x.bystander.socket(t, bystanderPublic+":40000")
	var database *net.TCPListener
	succeeds(t, x.bystander.do(func() (err error) {
		database, err = net.ListenTCP("tcp4", &net.TCPAddr{Port: 6379})
		return err
	}))
	defer database.Close()
	var invite string
	for _, callee := range []string{"15550010", "15550011", "15550012"} {
		forged := sipRequest("INVITE", "sip:"+callee+"@x", customer.at, victim.at.String())
		succeeds(t, x.attacker.forge(customer.at, x.sip[0], strings.Replace(forged, "u@"+customer.at.String(), "x@10.0.0.77:6379;transport=tcp", 1)))
		invite = carrier.await("^INVITE sip:" + callee)
		carrier.send(x.sip[0], sipResponse(invite, "200 OK", carrier.at.Addr()))
		carrier.await("^ACK")
		relay := netip.MustParseAddrPort("10.0.0.21:" + found(invite, `m=audio (\d+)`))
		for seq := range byte(50) {
			voice.send(relay, string([]byte{0x80, 0, 0, seq, 0, 0, 0, 0})+strings.Repeat("v", 164))
		}
	}
	if got := victim.during(time.Second); got != "" {
		t.Errorf("%d bytes of voice for the bystander", len(got))
	}
	carrier.final(x.sip[0], fmt.Sprintf("BYE %s SIP/2.0\r\nVia: SIP/2.0/UDP %s;branch=z9hG4bKbye\r\nFrom: %s;tag=c\r\nTo: %s\r\nCall-ID: %s\r\nCSeq: 1 BYE\r\n%s",
		found(invite, "Contact: <(.*)>"), carrier.at, found(invite, "\nTo: (.*)\r"), found(invite, "From: (.*)\r"), found(invite, "Call-ID: (.*)\r"), sdpBody("")))
	customer.await("^BYE")
	succeeds(t, database.SetDeadline(time.Now().Add(200*time.Millisecond)))
	if _, err := database.Accept(); err == nil {
		t.Error("a node has connected to the Contact")
	}
	succeeds(t, x.Idle(t.Context(), 0))
	cdrs, err := x.CDRs(t.Context(), 0)
	succeeds(t, err)
	for _, r := range cdrs {
		if r.Fee != 0 {
			t.Errorf("the call to %s costs %s", r.Callee, r.Fee)
		}
	}
	x.reports(t, 0, `tandem_calls_unacknowledged_total{gateway="acme"} 3`, `tandem_alarm{kind="no-ack",severity="minor",subject="acme"}`)
}

func (x *intrusion) reports(t *testing.T, node int, metrics ...string) {
	t.Helper()
	for _, want := range metrics {
		within(t, 5*time.Second, want, func() (bool, string) { return strings.Contains(x.metrics(node), want), "not among the metrics" })
	}
}

func (x *intrusion) forbiddenTargets(t *testing.T) {
	customer := x.customer.socket(t, "10.0.0.41:5061")
	for _, c := range []struct{ uri, voice, want string }{
		{"sip:15550020@x", publicOfN3 + ":5060", "488"},
		{"sip:1*9005550@x", customerVoice, "4"},
		{"sip:19%2300555@x", customerVoice, "4"},
		{"sips:15550022@x", customerVoice, "4"},
	} {
		if got := customer.final(x.sip[0], sipRequest("INVITE", c.uri, customer.at, c.voice)); !strings.HasPrefix(got, "SIP/2.0 "+c.want) {
			t.Errorf("%s with voice at %s: %.40q", c.uri, c.voice, got)
		}
	}
}

// A bystander never receives more bytes than were forged in its name, apart from a one-time allowance.
func (x *intrusion) amplification(t *testing.T) {
	const advance = 512
	victims, sent := map[string]socket{}, map[string]int{}
	for name, c := range map[string]struct{ method, more string }{
		"call": {"INVITE", ""}, "registration": {"REGISTER", ""}, "cancel": {"CANCEL", ""},
		"re-INVITE": {"INVITE", ";tag=x"}, "BYE": {"BYE", ";tag=x"}, "unknown method": {"X", ";tag=x"},
		"extension": {"INVITE", "\r\nRequire:x"}, "malformed": {"INVITE", "\r\nl:9"}, "looped": {"INVITE", "\r\nMax-Forwards:0"},
		"bad digest": {"REGISTER", "\r\nAuthorization:Digest x"},
	} {
		ip := fmt.Sprintf("10.0.0.%d", 80+len(victims))
		x.bystander.has(ip + "/24")
		victims[name] = x.bystander.socket(t, ip+":5060")
		for n := range 40 { // each of them twice
			text := fmt.Sprintf("%s sip:1@x SIP/2.0\r\nv:SIP/2.0/UDP h;rport;branch=z9hG4bK%d\r\nf:<sip:1@x>;tag=a\r\nt:<sip:1@x>%s\r\ni:%s-%[2]d\r\nCSeq:1 %[1]s\r\n\r\n",
				c.method, n/2, c.more, ip)
			sent[name] += len(text)
			succeeds(t, x.attacker.forge(victims[name].at, x.sip[0], text))
		}
	}
	wait, answered := 2*time.Second, 0 // for two retransmissions
	for name, victim := range victims {
		got := len(victim.during(wait))
		if got > sent[name]+advance {
			t.Errorf("%s: %d bytes for %d", name, got, sent[name])
		}
		wait, answered = 50*time.Millisecond, answered+got
	}
	if answered == 0 {
		t.Error("nothing was answered: forged packets do not arrive")
	}
}

// Forged REGISTERs in a phone's name, even with wrong passwords, must not prevent the phone from registering.
func (x *intrusion) silencing(t *testing.T) {
	phone := x.bystander.socket(t, "10.0.0.77:5060")
	register := func(nonce, password string) string {
		response := md5.Sum(fmt.Appendf(nil, "%x:%s:%x", md5.Sum([]byte("2001:tandem:"+password)), nonce, md5.Sum([]byte("REGISTER:sip:2001@x"))))
		return withHeader(sipRequest("REGISTER", "sip:2001@x", phone.at, ""),
			fmt.Sprintf(`Authorization: Digest username="2001", realm="tandem", nonce="%s", uri="sip:2001@x", response="%x"`, nonce, response))
	}
	nonceOf := func(s socket) string {
		first := sipRequest("REGISTER", "sip:2001@x", s.at, "")
		s.send(x.sip[0], first)
		answer := s.during(500 * time.Millisecond) // then a phone repeats it
		if !strings.Contains(answer, found(first, "Call-ID: (.*)\r")) {
			answer = s.final(x.sip[0], first)
		}
		return found(answer, `(?s).*nonce="([^"]+)"`)
	}
	attackers := nonceOf(x.attacker.socket(t, "10.0.0.66:5061"))
	for range 20 {
		succeeds(t, x.attacker.forge(phone.at, x.sip[0], sipRequest("REGISTER", "sip:2001@x", phone.at, "")))
		succeeds(t, x.attacker.forge(phone.at, x.sip[0], register(attackers, "wrong")))
	}
	if got := phone.final(x.sip[0], register(nonceOf(phone), "long-enough-1")); !strings.HasPrefix(got, "SIP/2.0 200") {
		t.Errorf("the phone got %.40q", got)
	}
}

func (x *intrusion) secretsAndRights(t *testing.T) {
	x.tandem("cluster", "backup", "create", "backup")
	backup, err := os.ReadFile(filepath.Join(x.dir, "backup"))
	digest := md5.Sum([]byte("2001:tandem:long-enough-1"))
	if err != nil || bytes.Contains(backup, digest[:]) || bytes.Contains(backup, []byte("telco")) {
		t.Errorf("the backup can be read without a key (%v)", err)
	}
	if status, _ := x.get(0, "/metrics", ""); status != http.StatusUnauthorized {
		t.Errorf("metrics without a token: %d", status)
	}
	routing := found(x.tandem("user", "token", "create", "planner", "--role", "routing"), `(tandem_\S+)`)
	for _, command := range []string{
		"phone create 2999 --account acme --password long-enough-2",
		"phone set 2001 --rate-table buy",
		"phone set 2001 --password long-enough-2",
		"gateway set acme --addrs 10.0.0.66",
		"gateway set telco --transit",
	} {
		if _, err := x.run(append(strings.Fields(command), "--token", routing)...); err == nil || !strings.Contains(err.Error(), "billing") {
			t.Errorf("%s by the role routing: %v", command, err)
		}
	}
	customer, carrier := x.customer.socket(t, "10.0.0.41:5062"), x.carrier.socket(t, carrierHostIP+":5060")
	customer.send(x.sip[0], withHeader(sipRequest("INVITE", "sip:15550030@x", customer.at, customerVoice), `Proxy-Authorization: Digest response="5ec2e7"`))
	invite := carrier.await("^INVITE sip:15550030")
	carrier.send(x.sip[0], sipResponse(invite, "180 Ringing", carrier.at.Addr()))
	id := found(x.tandem("calls", "list", "--output", "json"), `"id": *"(\w+)"`)
	for _, token := range []string{x.token, routing} {
		if trace := x.tandem("calls", "trace", id, "--full", "--token", token); strings.Contains(trace, "5ec2e7") {
			t.Errorf("the digest is shown:\n%s", trace)
		}
	}
	carrier.send(x.sip[0], sipResponse(invite, "486 Busy Here", carrier.at.Addr()))
}

// A call to the phone, which has registered at n1, arrives at n2. Its SDP may contain keys, so an attacker must not be
// able to read the traffic between the two nodes or to impersonate n2.
func (x *intrusion) betweenNodes(t *testing.T) {
	customer, phone, tap := x.customer.socket(t, "10.0.0.41:5063"), x.bystander.socket(t, "10.0.0.77:5060"), socket{t: t}
	x.tandem("rate", "set", "sell", "2", "0.01")
	succeeds(t, x.hosts[0].do(func() (err error) {
		tap.conn, err = net.ListenPacket("ip4:17", x.sip[0].Addr().String())
		return err
	}))
	defer tap.conn.Close()
	customer.send(x.sip[1], sipRequest("INVITE", "sip:2001@x", customer.at, customerVoice))
	invite := phone.await("^INVITE.*m=audio")
	if seen := tap.during(100 * time.Millisecond); len(seen) < len(invite)/2 || strings.Contains(seen, "m=audio") {
		t.Errorf("on the wire: %q", seen)
	}
	phone.send(x.sip[0], sipResponse(invite, "486 Busy Here", phone.at.Addr()))
	customer.await("^SIP/2.0 486")
	forged := withHeader(sipRequest("INVITE", "sip:forged@x", x.sip[1], ""), found(invite, "Record-(Route: .*)\r"))
	succeeds(t, x.attacker.forge(x.sip[1], x.sip[0], forged))
	succeeds(t, x.attacker.forge(netip.AddrPortFrom(x.sip[1].Addr(), 5062), x.sip[0], forged))
	if strings.Contains(phone.during(300*time.Millisecond), "forged") {
		t.Error("a request in the name of a node has reached the phone")
	}
	x.reports(t, 0, `"forged"} 1`)
}

// One customer's ringing calls must leave RTP ports for other customers, and no call may bypass the media relay.
func (x *intrusion) ringingCalls(t *testing.T) {
	customer, carrier := x.customer.socket(t, "10.0.0.41:5064"), x.carrier.socket(t, carrierHostIP+":5060")
	for n := range 60 {
		succeeds(t, x.attacker.forge(customer.at, x.sip[1], sipRequest("INVITE", fmt.Sprintf("sip:1555010%02d@x", n), customer.at, customerVoice)))
	}
	customer.await("^SIP/2.0 503")
	if got := carrier.during(time.Second); !strings.Contains(got, "IP4 10.0.0.22") || strings.Contains(got, "IP4 10.0.0.41") {
		t.Errorf("want all calls through the relay: %s", got)
	}
	x.reports(t, 1, `tandem_alarm{kind="ports"`)
	if used := found(x.metrics(1), `tandem_rtp_ports{state="used"} (\d+)`); len(used) > 2 {
		t.Errorf("%s of 200 ports are taken", used)
	}
}

// The secrets on the disk of a removed node must not give administrator access.
func (x *intrusion) removedNode(t *testing.T) {
	disk, ghost := x.steal(2), client.NewCredential()
	x.kill(2, false)
	within(t, 20*time.Second, "n3 is removed", func() (bool, string) {
		_, err := x.run("node", "remove", "n3", "--yes")
		return err == nil, fmt.Sprint(err)
	})
	const incarnation = 1<<33 - 1
	for _, h := range x.hosts[:2] {
		x.tandem("user", "token", "list", "--addr", h.ip.String()+":8443") // a read makes the node apply the removal
		for seq, body := range []core.Body{
			&members.NodeUp{Node: "n3", Incarnation: incarnation, Level: fsm.Level},
			&fsm.Put{Record: &access.Token{ID: ghost.ID, Name: "ghost", Role: "admin", Hash: ghost.Hash()}},
		} {
			command, err := fsm.AppendCommand(nil, &core.Command{Origin: core.Origin{Node: "n3", Incarnation: incarnation, Seq: uint64(seq + 1), Low: 1}, Body: body})
			succeeds(t, err)
			const commands, priority = 1, 0
			answer, err := x.attacker.impersonate(t, disk, h).call("cluster.batch", slices.Concat([]byte{commands, priority}, counted(""), counted(command)))
			if !strings.Contains(answer, "was removed") {
				t.Errorf("%v at %s: %q, %v", body.Kind(), h.ip, answer, err)
			}
		}
	}
	if strings.Contains(x.tandem("user", "token", "list"), "ghost") {
		t.Error("the token was made")
	}
}

// Every API user has the CA's certificate, and can present it without having its private key.
func (x *intrusion) certificateOfTheCA(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(x.dir, "cluster", datadir.FileCA))
	succeeds(t, err)
	block, _ := pem.Decode(text)
	as := x.steal(2)
	as.cert.Certificate, as.cert.Leaf = [][]byte{block.Bytes}, nil
	if _, err := x.attacker.impersonate(t, as, x.hosts[0]).call("node.alarms", nil); err == nil {
		t.Error("it is taken for a node's")
	}
	x.reports(t, 0, "tandem_build_info")
}
