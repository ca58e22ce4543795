package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/fsm/menu"
	"tandem/fsm/voicemail"
)

// withServices returns the story of withCards with the registered phones 1001 to 1003.
func withServices(t *testing.T) *story {
	p := withCards(t)
	p.must("price std 100:0.1/60/60\nprice std 800:0.2/60/60\nprice std 4930:0.3/60/60\n+1s")
	for _, n := range []string{"1001", "1002", "1003"} {
		p.must(fmt.Sprintf("phone %s account=acme\nregister %[1]s sip:a@192.0.2.78 cseq=1 service=203.0.113.1", n))
	}
	return p
}

// byNode applies a command that node n1 has proposed.
func (p *story) byNode(b core.Body) string {
	return p.apply(core.Command{Origin: core.Origin{Node: "n1", Incarnation: p.incs["n1"]}, Body: b})
}

// dialFrom starts a call from a phone.
func (p *story) dialFrom(phone, callee string) core.CallID {
	id := call(fmt.Sprint("p", p.index))
	p.byNode(&calls.StartCall{Call: id, Phone: phone, Caller: phone, Callee: callee, ServiceAddr: "203.0.113.1", Source: p.phoneSource(phone)})
	return id
}

func (p *story) phoneSource(phone string) (source core.Addr) {
	for _, b := range p.state.Directory.Reachable(phone) {
		source = b.Flow.Peer
	}
	return source
}

func (p *story) liveCall(id core.CallID) *calls.Call {
	p.t.Helper()
	c, ok := p.state.Calls.Call(id)
	if !ok {
		p.t.Fatalf("call %x is not live", id)
	}
	return &c
}

// transferTo sends a blind REFER, and returns the new call.
func (p *story) transferTo(id core.CallID, by calls.Legs, callee string) core.CallID {
	p.t.Helper()
	p.order("ok", &calls.ReferCall{Call: id, Epoch: 1, By: by, CSeq: uint32(p.index), Callee: callee})
	return p.liveCall(id).Control.Referral.Target
}

// Both parties transfer each other at the same time. The party whose transfer is still ringing then hangs up.
func TestCrossedTransfersLeaveNobodyAlone(t *testing.T) {
	p := withServices(t)
	first := p.dialFrom("1001", "1002")
	p.order("ok", &calls.AnswerCall{Call: first, Epoch: 1})
	second := p.transferTo(first, calls.LegB, "1003")
	p.order("ok", &calls.AnswerCall{Call: second, Epoch: 1})
	p.transferTo(first, calls.LegA, "4930111")
	third := p.transferTo(second, calls.LegB, "4930222")
	p.order("ok", &calls.AnswerCall{Call: third, Epoch: 1})
	p.order("conflict", &calls.ReferCall{Call: first, Epoch: 1, By: calls.LegA, Leave: true})
	p.order("ok", &calls.EndCall{Call: first, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal})
	if p.liveCall(third).Control.PartnerLost == 0 {
		t.Error("phone 1003 keeps paying for a call with one party")
	}
}

// An H.323 call cannot leave its service address, so it cannot be joined to a call on another address.
func TestAttendedTransferDoesNotMoveH323(t *testing.T) {
	p := withServices(t)
	p.must("set routing-gateway old account=carrier addrs=198.51.100.7 prefixes=4930999 protocol=h323")
	first, second := p.dialFrom("1001", "1002"), p.dialFrom("1001", "4930999")
	p.order("ok", &calls.AnswerCall{Call: first, Epoch: 1})
	p.order("ok", &calls.AnswerCall{Call: second, Epoch: 1})
	p.order("ok", &calls.UpdateLegs{Call: first, Epoch: 1, ServiceAddr: "10.9.9.9"})
	p.order("conflict", &calls.ReferCall{Call: first, Epoch: 1, By: calls.LegA, CSeq: 1, Replaces: second, Replaced: calls.LegA})
	p.order("ok", &calls.ReferCall{Call: second, Epoch: 1, By: calls.LegA, CSeq: 2, Replaces: first, Replaced: calls.LegA})
}

func TestCarrierCannotRedirectToAccessNumber(t *testing.T) {
	p := withServices(t)
	id, _ := p.enter("4411", pinOne+"4930123#..")
	p.order("no-route", &calls.DivertCall{Call: p.liveCall(id).Control.Peer, Epoch: 1, Callee: "800"})
}

func TestPhoneDoesNotMakeAccessNumberFree(t *testing.T) {
	p := withServices(t)
	p.must("phone 800 account=acme")
	if c := p.liveCall(p.dialFrom("1001", "800")); c.Rate.Cost(time.Minute) == 0 {
		t.Error("the call to the access number is free")
	}
}

// The operator has sold the card, so a reseller would have to pay for calls without having received any money.
func TestCardCannotTopUpCustomerOfReseller(t *testing.T) {
	p := withCards(t)
	p.must("set account north type=customer currency=USD is_reseller=true rate_table=cost\nset account shop type=customer currency=USD reseller=north")
	p.order("invalid", &cards.Redeem{PIN: p.state.Cards.HashPIN(pinOne), Account: "shop"})
	p.order("ok", &cards.Redeem{PIN: p.state.Cards.HashPIN(pinOne), Account: "north"})
}

func TestRedirectedCallIsForwardedByItsPhone(t *testing.T) {
	p := withServices(t)
	p.must("set phone 1002 forward_busy=4930222")
	id, _ := p.ring("4411", "4930123")
	p.order("ok", &calls.DivertCall{Call: id, Epoch: 1, Callee: "1002"})
	p.order("ok", &calls.DivertCall{Call: id, Epoch: 1, Candidate: 1, Why: directory.ForwardBusy})
}

func TestHostileValuesSurviveSnapshot(t *testing.T) {
	p := withServices(t)
	p.byNode(&fsm.Put{Record: &cards.Batch{ID: "c", Value: billing.Unit, Currency: "USD", RateTable: "std", Cards: 5}})
	for _, callee := range []string{strings.Repeat("4", core.MaxRaw), "49\xff\x00 30", "+49-30;rn=1", "voicemail"} {
		id := p.dialFrom("1001", "1002")
		p.byNode(&calls.DivertCall{Call: id, Epoch: 1, Callee: callee, Why: directory.ForwardDeflected})
		p.byNode(&calls.StartCall{Call: call(fmt.Sprint("f", p.index)), Forwarded: id, Target: 1, ServiceAddr: "203.0.113.1"})
		p.state = copyOf(t, p.state)
		p.order("ok", &calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal})
		p.state = copyOf(t, p.state)
	}
}

// TestServicesAtRandom mixes menus, cards, callbacks, transfers and forwarding with deletions, fraud rules and
// restarts.
func TestServicesAtRandom(t *testing.T) {
	for seed := range uint64(4) {
		p, rng := withServices(t), rand.New(rand.NewPCG(seed, 0))
		p.order("ok", &fsm.Put{Record: &ivr.AccessNumber{Number: "801", Service: ivr.ServiceCallback}})
		p.order("ok", &fsm.Put{Record: &cards.BoundNumber{Number: "1001", Card: "b-00001"}})
		p.order("ok", &fsm.Put{Record: &cards.BoundNumber{Number: "1002", Account: "acme"}})
		if seed%2 == 1 { // a rule that ends live calls while another call is being dialled
			p.must("set fraud-rule few prefixes=4930,100 max_parallel=3 lasts=5s")
		}
		for step := range 300 {
			p.now = p.now.Add(time.Duration(rng.IntN(500)) * time.Millisecond)
			p.anyService(rng)
			if step%50 == 49 {
				p.run("node n1 at=203.0.113.1")
				p.state = copyOf(t, p.state)
			}
			for _, c := range p.state.Calls.List(calls.CallFilter{}, core.CallID{}, 0) {
				k := c.Controlled()
				peer, _ := p.state.Calls.Call(k.Peer)
				back := peer.Controlled()
				served := k.Peer == core.CallID{} && (k.Dialogue != nil && k.Dialogue.Wait != menu.Talking || k.Service == calls.ServiceVoicemail)
				if k.Vacant != 0 && k.PartnerLost == 0 && !served && back.Peer != c.ID && back.Pending != c.ID {
					t.Fatalf("seed %d, step %d: after %T%+[3]v, a party is left alone, and pays: %+v", seed, step, p.last.Body, k)
				}
			}
		}
	}
}

func (p *story) anyService(rng *rand.Rand) {
	pick := func(all ...string) string { return all[rng.IntN(len(all))] }
	phone, callee := pick("1001", "1002", "1003"), pick("1001", "1002", "1003", "800", "801", "4930123")
	live := p.state.Calls.List(calls.CallFilter{}, core.CallID{}, 0)
	if len(live) < 4 {
		p.dialFrom(phone, callee)
		return
	}
	c, other := &live[rng.IntN(len(live))], &live[rng.IntN(len(live))]
	leg := func() calls.Legs { return calls.Legs(1 + rng.IntN(2)) }
	last := uint8(len(c.Candidates) - 1)
	switch n, k := rng.IntN(20), c.Controlled(); {
	case n == 0 || k.PartnerLost != 0 && n < 12:
		p.byNode(&calls.EndCall{Call: c.ID, Epoch: c.Epoch, How: calls.EndFact, Reason: core.EndNormal})
	case n == 1:
		p.run(pick("set phone "+phone+" forward_busy=voicemail,"+callee+" voicemail_to=a@example.com", "set phone "+phone+" forward_always="+callee,
			"set phone "+phone+" forward_always=4930123,"+callee+" forward_order="+pick("all", "random"),
			"phone "+phone+" account=acme", "register "+phone+" sip:a@192.0.2.78 cseq=1 service=203.0.113.1"))
	case n == 2 && rng.IntN(4) == 0:
		p.byNode([]core.Body{
			&fsm.Delete{Entity: core.SubjectPhone, ID: phone}, &fsm.Delete{Entity: core.SubjectAccessNumber, ID: callee},
			&cards.SetStatus{Batch: "b", Status: cards.Expired}, &fsm.Delete{Entity: core.SubjectCardBatch, ID: "b"},
			&fsm.Delete{Entity: core.SubjectAccount, ID: "card.b-00001"},
		}[rng.IntN(5)])
	case c.Answered == 0 && n < 6:
		why := directory.ForwardReason(pick("", string(directory.ForwardBusy), string(directory.ForwardDeflected)))
		p.byNode(&calls.DivertCall{Call: c.ID, Epoch: c.Epoch, Candidate: last, Callee: callee, Why: why})
	case c.Answered == 0 && n < 12 && c.Candidates[c.Candidate].Forward != "":
		p.byNode(&calls.StartCall{Call: call(fmt.Sprint("f", p.index)), Forwarded: c.ID, Target: uint8(rng.IntN(len(c.Candidates))), ServiceAddr: c.ServiceAddr})
	case c.Answered == 0:
		p.byNode(&calls.AnswerCall{Call: c.ID, Epoch: c.Epoch, Candidate: last})
	case k.Dialogue != nil && n < 15:
		for _, key := range []byte("\x00\x00" + callee + "#\x00\x00") {
			if now, _ := p.state.Calls.Call(c.ID); now.Controlled().Dialogue != nil {
				p.byNode(&ivr.Continue{Call: c.ID, Epoch: c.Epoch, Seq: now.Control.Dialogue.Seq, Input: menu.Input{Key: key}})
			}
		}
	case n == 3:
		p.byNode(&calls.TransferCall{Call: c.ID, Keep: core.Party(rng.IntN(3)), To: calls.Dial{Callee: callee}, Blind: rng.IntN(2) == 0})
	case n == 4:
		p.replace(phone, calls.CallLeg{Call: c.ID, Leg: leg()})
	case n%3 == 0:
		p.byNode(&calls.ReferCall{Call: c.ID, Epoch: c.Epoch, By: leg(), CSeq: uint32(p.index), Replaces: other.ID, Replaced: leg()})
	default:
		p.byNode(&calls.ReferCall{Call: c.ID, Epoch: c.Epoch, By: leg(), CSeq: uint32(p.index), Callee: callee, Leave: n%3 == 1})
	}
}

// forwardTo starts the second call for a forwarding target, and returns it with the result.
func (p *story) forwardTo(from core.CallID, target uint8) (core.CallID, string) {
	id := call(fmt.Sprint("f", p.index))
	return id, p.byNode(&calls.StartCall{Call: id, Forwarded: from, Target: target, ServiceAddr: "203.0.113.1"})
}

func (p *story) targets(id core.CallID) (all []string) {
	for _, k := range p.liveCall(id).Candidates {
		all = append(all, k.Callee)
	}
	return all
}

func TestForwardingInRandomOrder(t *testing.T) {
	p := withServices(t)
	p.must("set phone 1002 forward_always=voicemail,4930111,4930222,4930333 forward_order=random voicemail_to=a@example.com")
	orders := map[string]bool{}
	for range 60 {
		id := p.dialFrom("1001", "1002")
		got := p.targets(id)
		if orders[fmt.Sprint(got)] = true; len(got) != 4 || got[3] != directory.Voicemail {
			t.Fatalf("targets %q", got)
		}
		p.order("ok", &calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndCanceled})
	}
	if len(orders) != 6 {
		t.Errorf("the three numbers were tried in these orders: %v", orders)
	}
}

// Phone 1002 rings a number and phone 1003 at once, and phone 1003 rings two more numbers.
func TestOnlyFirstTargetIsAnswered(t *testing.T) {
	for winner := range 3 {
		p := withServices(t)
		p.must("set phone 1002 forward_always=4930111,1003,voicemail forward_order=all voicemail_to=a@example.com")
		p.must("set phone 1003 forward_always=4930222,4930333 forward_order=all")
		first := p.dialFrom("1001", "1002")
		direct, _ := p.forwardTo(first, 0)
		nested, _ := p.forwardTo(first, 1)
		left, _ := p.forwardTo(nested, 0)
		right, _ := p.forwardTo(nested, 1)
		ringing := []core.CallID{direct, left, right}
		p.order("ok", &calls.AnswerCall{Call: ringing[winner], Epoch: 1})
		p.state = copyOf(t, p.state)
		p.order("conflict", &calls.AnswerCall{Call: ringing[(winner+1)%3], Epoch: 1})
		p.order("conflict", &calls.AnswerCall{Call: ringing[(winner+2)%3], Epoch: 1})

		// The answer does not reach the caller, who then gets voicemail.
		p.order("ok", &calls.EndCall{Call: ringing[winner], Epoch: 1, How: calls.EndDecision, Reason: core.EndCommitTimeout})
		p.order("ok", &calls.DivertCall{Call: first, Epoch: 1, Candidate: 1, Why: directory.ForwardNoAnswer})
		p.order("conflict", &calls.DivertCall{Call: first, Epoch: 1, Candidate: 2, Why: directory.ForwardNoAnswer})
		p.order("conflict", &calls.AnswerCall{Call: ringing[(winner+1)%3], Epoch: 1})
		voicemail, _ := p.forwardTo(first, 2)
		p.order("ok", &calls.AnswerCall{Call: voicemail, Epoch: 1})
	}
}

// Phone 1002 rings a number and phone 1003 at once, and phone 1003 tries two more numbers in turn.
func TestAnswerOfNestedTarget(t *testing.T) {
	for _, reachesCaller := range []bool{true, false} {
		p := withServices(t)
		p.must("set phone 1002 forward_always=4930111,1003 forward_order=all")
		p.must("set phone 1003 forward_always=4930222,4930333")
		first := p.dialFrom("1001", "1002")
		direct, _ := p.forwardTo(first, 0)
		nested, _ := p.forwardTo(first, 1)
		inner, _ := p.forwardTo(nested, 0)
		p.order("ok", &calls.AnswerCall{Call: inner, Epoch: 1})
		if reachesCaller {
			p.order("ok", &calls.AnswerCall{Call: nested, Epoch: 1})
			p.order("conflict", &calls.AnswerCall{Call: direct, Epoch: 1})
		} else {
			p.order("ok", &calls.EndCall{Call: inner, Epoch: 1, How: calls.EndDecision, Reason: core.EndCommitTimeout})
			p.order("ok", &calls.AnswerCall{Call: direct, Epoch: 1})
		}
	}
}

// The operator pays the carrier for a second answer, so only a few of them are free.
func TestSecondAnswersAreChargedBeyondALimit(t *testing.T) {
	p := withServices(t)
	p.must("set phone 1002 forward_always=4930111,4930222 forward_order=all")
	p.must("param BILLING_WAIVER_BUDGET 0.70")
	for _, want := range []string{"0.00", "0.00", "0.30"} {
		first := p.dialFrom("1001", "1002")
		winner, _ := p.forwardTo(first, 0)
		loser, _ := p.forwardTo(first, 1)
		p.order("ok", &calls.AnswerCall{Call: winner, Epoch: 1})
		p.order("conflict", &calls.AnswerCall{Call: loser, Epoch: 1})
		p.order("ok", &calls.EndCall{Call: loser, Epoch: 1, How: calls.EndDecision, Attempts: []calls.Attempt{{Gateway: "carrier-out", Status: 200}}})
		if r := p.cdrs[len(p.cdrs)-1]; r.Fee.String() != want || r.Cost == 0 {
			t.Errorf("fee %s and cost %s, want the fee %s", r.Fee, r.Cost, want)
		}
		p.must("+1s")
		for _, id := range []core.CallID{winner, first} {
			p.order("ok", &calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndCanceled})
		}
	}
}

// Ringing several targets is one attempt by the caller, and a target that is cancelled has not let the call ring out.
func TestRingingAllTargetsBlacklistsNobody(t *testing.T) {
	p := withServices(t)
	p.must("param SS_BLACK_LIST_NO_ANSWER_LIMIT 2")
	p.must("param SS_BLACK_LIST_CALLER_CONCURRENT_LIMIT 3")
	p.must("set phone 1002 forward_always=4930111,4930222,4930333,4930444 forward_order=all")
	for range 4 {
		id := p.dialFrom("1001", "1002")
		ringing := []core.CallID{id}
		for target := range uint8(4) {
			forwarded, result := p.forwardTo(id, target)
			if !strings.HasPrefix(result, "ok") {
				t.Fatalf("target %d: %s", target, result)
			}
			p.order("ok", &calls.Progress{Call: forwarded, Epoch: 1, Status: 180})
			ringing = append(ringing, forwarded)
		}
		for _, id := range ringing[1:] {
			p.order("ok", &calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndCanceled})
		}
		p.order("ok", &calls.EndCall{Call: id, Epoch: 1, How: calls.EndDecision, Reason: core.EndOperator})
	}
}

func TestNestedForwardingIsBounded(t *testing.T) {
	p := withServices(t)
	for level := range 4 {
		for n := range 5 {
			p.must(fmt.Sprintf("phone 1002%d%d account=acme", level, n))
			p.must(fmt.Sprintf("set phone 1002%d%d forward_order=all forward_always=1002%d0,1002%[3]d1,1002%[3]d2,1002%[3]d3,1002%[3]d4", level, n, level+1))
		}
	}
	ringing := []core.CallID{p.dialFrom("1001", "100200")}
	for i := 0; i < len(ringing); i++ {
		for target := range uint8(5) {
			if id, result := p.forwardTo(ringing[i], target); strings.HasPrefix(result, "ok") {
				ringing = append(ringing, id)
			}
		}
	}
	if len(ringing) != 1+directory.MaxForwardedCalls {
		t.Errorf("one call has become %d calls", len(ringing))
	}
}

// replace sends an INVITE with Replaces from a phone, and returns the new call with the result.
func (p *story) replace(phone string, old calls.CallLeg) (core.CallID, string) {
	id := call(fmt.Sprint("r", p.index))
	return id, p.byNode(&calls.StartCall{
		Call: id, Phone: phone, Caller: phone, Callee: "1002", ServiceAddr: "203.0.113.1", Source: p.phoneSource(phone), Replaces: old,
	})
}

func TestOnlyItsPartyReplacesALeg(t *testing.T) {
	p := withServices(t)
	old := calls.CallLeg{Call: p.dialFrom("1001", "1002"), Leg: calls.LegB}
	rejected := func(phone string) {
		t.Helper()
		if _, result := p.replace(phone, old); !strings.Contains(result, "forbidden") {
			t.Errorf("phone %s: %s", phone, result)
		}
	}
	rejected("1002") // still ringing
	p.order("ok", &calls.AnswerCall{Call: old.Call, Epoch: 1})
	rejected("1001")
	rejected("1003")
	p.must("set phone 1002 no_transfer=true")
	rejected("1002")
	p.must("set phone 1002 no_transfer=false")
	first, _ := p.replace("1002", old)
	second, _ := p.replace("1002", old)
	p.state = copyOf(t, p.state)
	p.order("ok", &calls.AnswerCall{Call: first, Epoch: 1})
	p.order("ok", &calls.AnswerCall{Call: second, Epoch: 1})
	if k := p.liveCall(old.Call).Control; k.Peer != first || k.Vacant != calls.LegB || p.liveCall(second).Control.PartnerLost == 0 {
		t.Errorf("the replaced call: %+v", k)
	}
}

// The caller's number may be forged, so it signs nobody in, not even to the account of the forwarding phone.
func TestForwardingToAccessNumber(t *testing.T) {
	p := withServices(t)
	p.order("ok", &fsm.Put{Record: &cards.BoundNumber{Number: "1001", Account: "acme"}})
	p.order("ok", &fsm.Put{Record: &ivr.AccessNumber{Number: "801", Service: ivr.ServiceCallback}})
	p.must("set phone 1002 forward_always=800,801")
	first := p.dialFrom("1001", "1002")
	if _, result := p.forwardTo(first, 1); !strings.HasPrefix(result, "no-route") {
		t.Errorf("to a callback number: %s", result)
	}
	id, _ := p.forwardTo(first, 0)
	p.order("ok", &calls.AnswerCall{Call: id, Epoch: 1})
	p.hears(p.press(id, "."), "enter-pin")

	// A menu that dials the phone would otherwise call itself without end.
	answered := p.dialFrom("1001", "1003")
	p.order("ok", &calls.AnswerCall{Call: answered, Epoch: 1})
	if _, result := p.forwardTo(p.transferTo(answered, calls.LegB, "1002"), 0); !strings.HasPrefix(result, "no-route") {
		t.Errorf("a call that the switch has dialled: %s", result)
	}
}

func TestVoicemailShares(t *testing.T) {
	p := withServices(t)
	p.must("set account north type=customer currency=USD is_reseller=true rate_table=cost")
	p.order("ok", &core.SetParameter{Name: "SERVER_PHONE_AS_CALLEE_MONEY_VERIFY", Value: "0"})
	part := make([]byte, 128<<10)
	// fill leaves messages of 1 MB for the phone of an account, and returns how many of them were stored.
	fill := func(phone, account string) (stored int) {
		p.must(fmt.Sprintf("phone %s account=%s\nset phone %[1]s forward_always=voicemail voicemail_to=a@example.com", phone, account))
		for ; stored < 10; stored++ {
			first := p.dialFrom("1001", phone)
			id, _ := p.forwardTo(first, 0)
			p.order("ok", &calls.AnswerCall{Call: id, Epoch: 1})
			p.order("ok", &calls.EndCall{Call: first, Epoch: 1, How: calls.EndFact, Reason: core.EndCanceled})
			for range 8 {
				if strings.HasPrefix(p.byNode(&voicemail.Record{Call: id, Key: "old", Part: part}), "full") {
					return stored
				}
			}
		}
		return stored
	}
	var got []int
	for i := range 5 {
		p.must(fmt.Sprintf("set account shop%d type=customer currency=USD reseller=north", i))
		got = append(got, fill(fmt.Sprint(10050+i), fmt.Sprint("shop", i)))
	}
	if got = append(got, fill("10060", "acme"), fill("10061", "acme")); !slices.Equal(got, []int{8, 8, 8, 8, 0, 8, 0}) {
		t.Errorf("stored %v messages", got)
	}

	reseal := &fsm.Reseal{}
	p.state.Voicemail.Keys(func(id core.CallID, key string) {
		reseal.Secrets = append(reseal.Secrets, fsm.Resealed{SecretOwner: fsm.SecretOfVoicemail, ID: fmt.Sprintf("%x", id), Old: key, New: "new"})
	})
	p.order("ok", reseal)
	p.state.Voicemail.Keys(func(_ core.CallID, key string) {
		if key != "new" {
			t.Errorf("a message has the key %q", key)
		}
	})
}

// A free call is bridged to a paid call, and then ends as of its start. The paid call must keep its talk time.
func TestWaiverDoesNotShortenTheBridgedCall(t *testing.T) {
	p := withServices(t)
	free, paid := p.dialFrom("1002", "1001"), p.dialFrom("1001", "4930111")
	p.order("ok", &calls.AnswerCall{Call: free, Epoch: 1})
	p.order("ok", &calls.AnswerCall{Call: paid, Epoch: 1})
	p.must("+100s")
	p.order("ok", &calls.ReferCall{Call: free, Epoch: 1, By: calls.LegB, CSeq: 1, Replaces: paid, Replaced: calls.LegA})
	p.order("ok", &calls.EndCall{Call: free, Epoch: 1, How: calls.EndDecision, Reason: core.EndReaped, By: core.ByCaller})
	if c := p.liveCall(paid); c.Control.PartnerLost.Sub(c.Answered) < 100*time.Second {
		t.Errorf("the paid call ends after %v", c.Control.PartnerLost.Sub(c.Answered))
	}
}
