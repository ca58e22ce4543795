package sim_test

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/node"
	"tandem/node/notify/mail/mailtest"
)

// mailServer starts an SMTP server that gets all alarms.
func (x *exchange) mailServer() *mailtest.Server {
	addr := netip.MustParseAddrPort("10.0.2.25:25")
	l, err := x.Net.Host("mail", addr.Addr()).Start().Listen(addr)
	if err != nil {
		x.t.Fatal(err)
	}
	x.do(&fsm.Put{Record: &alarms.Channel{
		ID: "noc", URL: "smtp+plain://" + addr.String(), From: "tandem@example.com", To: []string{"noc@example.com"}, Alarms: core.Warning,
	}})
	return mailtest.Serve(l, mailtest.Config{})
}

// TestCarrierDiesAtNight checks that, with only the built-in rules, the failure of a carrier with forty gateways causes
// one alarm and one mail, although the leader keeps changing. The alarm closes automatically.
func TestCarrierDiesAtNight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		three := time.Now().Add(3 * time.Hour)
		time.Sleep(time.Until(three) - time.Minute)
		x := newExchange(t, 3)
		smtp := x.mailServer()
		defer smtp.Close()
		x.provision(100 * billing.Unit)
		x.do(&fsm.Put{Record: &directory.MappingGateway{ // these calls carry no RTP, which a relay would report as bad audio
			ID: "in", Account: "acme", Media: directory.MediaOff, Addrs: []core.Prefix{{IP: customer.As16(), Bits: 128}},
		}})
		addr := netip.MustParseAddrPort("10.0.2.3:5060")
		x.do(&fsm.Put{Record: &ledger.Account{ID: "cheap", Type: ledger.Carrier, Currency: "USD", RateTable: "buy"}})
		for i := range 40 {
			x.do(&fsm.Put{Record: &directory.RoutingGateway{
				ID: fmt.Sprint("cheap-", i), Account: "cheap", Prefixes: []string{fmt.Sprint(8610 + i)}, Addrs: []core.Addr{{IP: addr.Addr().As16(), Port: 5060}},
			}})
		}
		host := x.Net.Host("cheap", addr.Addr())
		serve := func(from, until time.Time) {
			time.Sleep(time.Until(from))
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Until(until), cancel)
			// this carrier's legs end when it fails, and are not checked
			carrier, err := load.NewCarrier(load.CarrierConfig{Listen: host.Start().ListenPacket, Addr: addr})
			if err == nil {
				err = carrier.Run(ctx)
			}
			if err != nil {
				t.Error(err)
			}
		}
		go serve(time.Now(), three)
		var back sync.WaitGroup
		back.Go(func() { serve(three.Add(8*time.Minute), three.Add(12*time.Minute)) })
		calls := load.CallersConfig{CPS: 0.5, Calls: 360, Talk: 20 * time.Second, Callee: func(n int) string { return fmt.Sprint(86100000000 + n) }}
		report := x.traffic(calls, schedule(t, "130s transfer leader\n160s transfer leader\n5m transfer leader\n10m transfer leader"))
		back.Wait()

		if len(smtp.Inbox) != 1 || report.Answered != calls.Calls {
			t.Fatalf("%d mails, %d calls answered", len(smtp.Inbox), report.Answered)
		}
		got := <-smtp.Inbox
		t.Logf("%s\n%s", got.Header.Get("Date"), got.Text)
		if !strings.HasSuffix(got.Subject, "does not answer OPTIONS (and 39 more)") || !strings.Contains(got.Text, "contact its owner: tandem gateway show cheap-") {
			t.Errorf("mail %q", got.Subject)
		}
		for _, s := range x.nodes {
			s.running().View(func(st *fsm.State) {
				last := st.Alarms.AlarmEvents(0, 1, func(*alarms.AlarmEvent) bool { return true })[0]
				opened, closed := last.Alarm.Opened.Std().Sub(three), last.At.Std().Sub(three)
				t.Logf("%s: opened after %v, %s after %v", last.Alarm.Cause.Group, opened, last.Change, closed)
				if st.Alarms.AlarmTotals().Events != 2 || last.Change != alarms.ChangeClosed || last.Alarm.Cause.Group != "carrier cheap" || opened > 2*time.Minute || closed < 8*time.Minute {
					t.Errorf("%s: %+v, left: %+v", s.Host.Name(), st.Alarms.AlarmTotals(), st.Alarms.Symptoms())
				}
			})
		}
		x.readsInTheMorning(smtp, `carrier cheap: cheap-\d+ does not answer OPTIONS +critical +2000-01-01 03:0[01] +2000-01-01 03:\d\d`)
		x.finish()
	})
}

// readsInTheMorning schedules the morning report for about a minute from now, and checks that it contains a given line.
func (x *exchange) readsInTheMorning(smtp *mailtest.Server, line string) {
	// The other carrier stopped when the traffic ended. Its alarm must not be mailed.
	noc := core.Subject{Kind: core.SubjectChannel, ID: "noc"}
	x.do(fsm.Patch(noc, schema.Fields{fsm.EntityOf(noc.Kind).Fields().Named("alarms")}))
	x.do(&fsm.Put{Record: &exports.ReportSchedule{
		ID: "morning", Report: "morning", Every: "day", At: time.Now().UTC().Add(70 * time.Second).Format("15:04"), Channel: "noc", To: []string{"boss@example.com"},
	}})
	select {
	case got := <-smtp.Inbox:
		if x.t.Log(got.Text); !regexp.MustCompile(line).MatchString(got.Text) || len(got.Attachments) != 1 {
			x.t.Errorf("%q lacks %q, or its PDF", got.Subject, line)
		}
	case <-time.After(2 * time.Minute):
		x.t.Error("no morning report")
	}
}

// The death of the leader causes one mail, which the new leader sends. The loss of the quorum causes another mail.
func TestDeathsAreMailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExchange(t, 4)
		smtp := x.mailServer()
		defer smtp.Close()
		leader := x.Leader()
		if err := x.Run(t.Context(), schedule(t, "10s kill leader for 120s\n85s kill leader for 45s")); err != nil {
			t.Fatal(err)
		}
		if len(smtp.Inbox) != 2 {
			t.Fatalf("%d mails", len(smtp.Inbox))
		}
		for _, want := range []string{"[critical] node " + leader + " is down", "has no quorum"} {
			if got := <-smtp.Inbox; !strings.Contains(got.Subject, want) {
				t.Errorf("want %q:\n%s", want, got.Text)
			}
		}
		x.eventually("all nodes serve", (*node.Node).Serving)
		x.finish()
	})
}
