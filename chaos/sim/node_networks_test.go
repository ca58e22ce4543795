package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tandem/chaos/workload"
	"tandem/fsm"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/lists"
	"tandem/node/data/cdr"
	"tandem/sip/auth"
	"tandem/sip/h323/h323test"
	"tandem/sip/h323/pdu"
)

// TestWhoIsChallenged registers from one address while lists and bans change. The status 408 means no response.
func TestWhoIsChallenged(t *testing.T) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		phone, stop := o.peer("10.0.3.4")
		defer stop()
		list := func(id, network string, allow bool, accounts ...string) core.Body {
			p, err := core.ParsePrefix(network)
			if err != nil {
				t.Error(err)
			}
			return &fsm.Put{Record: &lists.NetworkList{ID: id, Networks: []core.Prefix{p}, Allow: allow, Accounts: accounts}}
		}
		o.do(&fsm.Put{Record: &directory.Phone{Number: "8671", Account: "acme", Secrets: secretsOf("8671", "tandem")}})
		phone.login = auth.Credentials{User: "8671", Password: phonePassword}
		for _, step := range []struct {
			what   string
			change core.Body
			want   int
		}{
			{"outside the geofence", list("fence", "10.0.2.0/255.255.255.0", true), 408},
			{"replies are on", &core.SetParameter{Name: "SS_REPLY_UNAUTHORIZED", Value: "1"}, 403},
			{"replies are off", &core.SetParameter{Name: "SS_REPLY_UNAUTHORIZED", Value: "0"}, 408},
			{"inside the customer's own geofence", list("branch", "10.0.3.0/24", true, "acme"), 200},
			{"on a deny list", list("feed", "10.0.3.0/24", false), 408},
			{"banned", &fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: "10.0.3.4", List: fraud.Addresses}, Forever: true}, 408},
			{"a neighbour is on the white list", list(lists.Whitelist, "10.0.3.5", false), 408},
			{"on the white list", list(lists.Whitelist, "10.0.3.4", false), 200},
			{"the white list lifts no geofence", list("branch", "10.0.4.0/24", true, "acme"), 408},
		} {
			o.do(step.change)
			time.Sleep(time.Second)
			o.wantStatus(step.what, phone.register(0, "3600"), step.want)
		}
	})
}

// Each attempt from a blocked network counts once, whatever its protocol, and whether or not the source is known.
func TestBlockedSourcesAreCounted(t *testing.T) {
	network, _ := core.ParsePrefix("10.0.3.0/24")
	for name, setup := range map[string]core.Body{
		"unknown": &core.SetParameter{Name: "SS_REPLY_UNAUTHORIZED", Value: "0"},
		"trusted": &core.SetParameter{Name: "SS_REPLY_UNAUTHORIZED", Value: "1"},
		"phone":   &fsm.Put{Record: &directory.Phone{Number: "8671", Account: "acme", Secrets: secretsOf("8671", "tandem")}},
		"gateway": &fsm.Put{Record: &directory.MappingGateway{ID: "pbx", Account: "acme", Addrs: []core.Prefix{network}}},
	} {
		t.Run(name, func(t *testing.T) {
			inZone(t, new(workload.Coverage), func(z *rasZone) {
				z.do(setup)
				z.attackFrom(network)
			})
		})
	}
}

func (z *rasZone) attackFrom(network core.Prefix) {
	elsewhere, _ := core.ParsePrefix("10.0.9.0/24")
	z.do(&fsm.Put{Record: &directory.MappingGateway{ // opens the ports for H.323 and RAS
		ID: "gw1", Account: "acme", Protocol: directory.H323, Addrs: []core.Prefix{elsewhere}, Access: directory.Access{User: "gw1"},
	}})
	z.do(&fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: network.String(), List: fraud.Addresses}, Forever: true})
	time.Sleep(3 * time.Second)
	p, n, before := z.peer("10.0.3.4"), z.nodes[0].running(), uint64(0)
	counted := func(what string) {
		time.Sleep(5 * time.Second)
		n.View(func(s *fsm.State) {
			hits := s.Fraud.BlacklistEntriesOf(network.String())[0].Hits
			if hits != before+1 {
				z.t.Errorf("%s was counted %d times", what, hits-before)
			}
			before = hits
		})
	}
	request := func(method, transport string) []byte {
		return fmt.Appendf(nil, "%[1]s sip:86@h SIP/2.0\r\nVia: SIP/2.0/%[2]s h;rport;branch=z9hG4bK%[1]s%[2]s\r\nFrom: <sip:100@h>;tag=a\r\n"+
			"To: <sip:86@h>\r\nCall-ID: %[1]s%[2]s\r\nCSeq: 1 %[1]s\r\nContact: <sip:100@h>\r\nContent-Length: 0\r\n\r\n", method, transport)
	}
	for _, method := range []string{"INVITE", "REGISTER", "OPTIONS"} {
		for range 3 {
			p.Send(at(services[0], 5060), request(method, "UDP"))
			time.Sleep(time.Second)
		}
		counted(method)
	}
	tagged := strings.NewReplacer("To: <sip:86@h>", "To: <sip:86@h>;tag=b", "REGISTERUDP", "tagged").Replace(string(request("REGISTER", "UDP")))
	p.Send(at(services[0], 5060), []byte(tagged))
	counted("a REGISTER with a To tag")
	if conn, err := p.process.DialFrom(z.ctx, p.ip, at(services[0], 5060)); err == nil {
		defer conn.Close()
		_, _ = conn.Write(request("INVITE", "TCP")) // the node may already have closed the connection
	}
	counted("a call over TCP")
	if conn, err := p.process.DialFrom(z.ctx, p.ip, at(services[0], 1720)); err == nil {
		defer h323test.Place(conn, h323test.Device{RTP: at(p.ip, 40002)}, "100", "86").Close()
	}
	counted("an H.323 call")
	p.expect("a blocked gateway", 0, p.request(pdu.RRQ, "", 0), "nothing")
	counted("an H.323 registration")
	err := n.CDRs().Scan(z.ctx, cdr.Query{Reason: core.EndUnknownSource}, func(r *cdrs.CDR) error {
		return fmt.Errorf("CDR %d has an unknown source", r.Seq)
	})
	if err != nil {
		z.t.Error(err)
	}
}
