package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos/contain"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/certificates"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/voicemail"
)

// skipping applies an entry with one command, without the given steps.
func (p *story) skipping(key string, body core.Body, steps ...string) fsm.Applied {
	p.index++
	out := p.state.Apply(p.index, fsm.Entry{At: p.now, Commands: []core.Command{{Key: key, Body: body}}, Skip: steps})
	if err := p.state.Check(); err != nil {
		p.t.Error(err)
	}
	return out
}

func TestOneFailingRecordDoesNotSuspendItsJob(t *testing.T) {
	p := newStory(t)
	suspended := func(step string) (is bool) {
		p.skipping("", &fsm.Tick{}, step)
		for _, f := range p.state.Failures() {
			is = is || f.Work == "ledger" && p.now < f.Until
		}
		return is
	}
	for n := range 12 {
		if p.run("+59m"); suspended("ledger/acme") {
			t.Fatalf("the whole job is suspended after %d failures of one record", n+1)
		}
	}
	if suspended("ledger/a") || suspended("ledger/b") || !suspended("ledger/c") {
		t.Error("the job is not suspended with its third failing record")
	}
}

func TestFailureSuspendsNoOtherParty(t *testing.T) {
	of := func(name string) []core.Body {
		n := uint64(name[0])
		return []core.Body{
			&directory.PutBinding{Number: name}, &directory.DropBinding{Number: name}, &directory.BindGateway{User: name},
			&directory.Registered{Gateway: name}, &access.SignIn{User: name}, &checkout.Start{Account: name}, &checkout.Notice{ID: name},
			&certificates.Ordered{ID: name}, &exports.AdvanceSink{Sink: name}, &exports.AdvanceMailing{Schedule: name},
			&invoices.AdvanceMail{Document: n}, &ledger.MailBalance{Account: name}, &alarms.Deliver{ID: n}, &voicemail.Mail{Call: call(name)},
		}
	}
	p := newStory(t)
	for i, body := range of("a") {
		p.skipping("", body, "1")
		if same, other := p.skipping("", body).Results[0], p.skipping("", of("b")[i]).Results[0]; same.Code != core.Internal || other.Code == core.Internal {
			t.Errorf("%s: the same party gets %q, and another party gets %q", body.Kind(), same.Code, other.Code)
		}
	}
}

func TestFailuresSuspendNoOtherTenant(t *testing.T) {
	p := newStory(t)
	p.setUp()
	for _, number := range []string{"7001", "7002", "7003", "7004"} {
		p.skipping("", &fsm.Put{Record: &directory.Phone{Number: number, Account: "acme"}})
	}
	for _, number := range []string{"7001", "7002", "7003"} {
		p.skipping("", &directory.PutBinding{Number: number}, "1")
	}
	for number, want := range map[string]bool{"7004": true, "8001": false} {
		if r := p.skipping("", &directory.PutBinding{Number: number}).Results[0]; (r.Code == core.Internal) != want {
			t.Errorf("the registration of %s gets %q", number, r.Code)
		}
	}
}

// A client that is told that its booked payment has failed would book the payment again.
func TestRetryGetsItsResultDuringASuspension(t *testing.T) {
	p := newStory(t)
	p.setUp()
	pay := &ledger.TopUp{Account: "acme", Amount: billing.Unit}
	first := p.skipping("t/1", pay).Results[0]
	p.skipping("t/2", pay, "1")
	if again := p.skipping("t/1", pay).Results[0]; again.Code != core.OK || again.Index != first.Index {
		t.Errorf("the retry of a booked payment gets %q", again.Code)
	}
	if p.run("+2s"); len(p.skipping("t/2", pay).Transfers) != 1 {
		t.Error("the retry of a skipped payment is not booked")
	}
}

func TestWriteOffIsDeliberateAndRecorded(t *testing.T) {
	p := newStory(t)
	for _, line := range []string{"setup", "topup acme 5", "start c1", "answer c1", "+5s"} {
		p.run(line)
	}
	end, _ := fsm.AppendBody(nil, "", &calls.EndCall{Call: call("c1"), Epoch: 1, How: calls.EndDecision, Reason: core.EndOperator})
	hangUp := func(key, tenant string) fsm.Applied {
		return p.skipping(key, &fsm.Change{By: access.Author{Name: "ann", Account: tenant}, Do: end}, "1", "settlement")
	}
	if out := hangUp("t/1", ""); len(out.Changes) != 1 {
		t.Error("the hang-up is not in the audit trail")
	}
	if hangUp("t/1", ""); len(p.state.Calls.UnsettledCalls()) != 1 {
		t.Error("a retry of the hang-up has written the call off")
	}
	if hangUp("t/2", "acme"); len(p.state.Calls.UnsettledCalls()) != 1 {
		t.Error("the customer has written its own call off")
	}
	p.run("+1m")
	out := hangUp("t/3", "")
	if len(out.Changes) != 1 || len(out.CDRs) != 1 {
		t.Fatalf("the write-off has %d audit records and %d CDRs", len(out.Changes), len(out.CDRs))
	}
	if r := out.CDRs[0]; r.Account != "acme" || r.Duration != 5*time.Second || r.Fee != 0 || r.Reason != core.EndInternal {
		t.Errorf("the CDR is %+v", r)
	}
}

// Damaged calls panic whenever they move. Each panic is undone and its step is skipped, as in a cluster.
func TestBadCallDoesNotBlockTakeover(t *testing.T) {
	for _, body := range []core.Body{
		&members.NodeDown{Node: "n1", Incarnation: 1, Exited: true},
		&members.NodeUp{Node: "n1", Incarnation: 2, Level: fsm.Level},
	} {
		for _, damaged := range []int{1, 9} {
			p := funded(t)
			p.must("node n2")
			for i := range 10 {
				p.must(fmt.Sprintf("start c%d\nanswer c%[1]d", i))
			}
			before, entry := p.state, fsm.Entry{At: p.now, Commands: []core.Command{{Body: body}}}
			for {
				p.state = copyOf(t, before)
				for i := range damaged {
					p.state.Calls.Find(call(fmt.Sprint("c", i))).Owners = nil
				}
				if contain.Catch(func() { p.state.Apply(p.index+1, entry) }) == nil {
					break
				}
				step := p.state.Step().String()
				if entry.Skip = append(entry.Skip, step); len(entry.Skip) > 3 || !fsm.HasStep(step, 1) {
					t.Fatalf("%s: the skipped steps are %q", body.Kind(), entry.Skip)
				}
			}
			if left := p.state.Calls.CountOwnedCalls("n1", 1); left > 0 || len(entry.Skip) == 0 {
				t.Errorf("%s: %d calls have not moved after skipping %q", body.Kind(), left, entry.Skip)
			}
			if damaged == 1 && p.liveCall(call("c9")).Takeover.At == 0 {
				t.Errorf("%s: an intact call has no record of its takeover", body.Kind())
			}
		}
	}
}
