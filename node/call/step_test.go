package call

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/sounds"
	"tandem/media"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// TestStep checks what a call does for each order of events, without any I/O. Each line lists an event and the actions
// that follow, except for counters and log lines. The state machine is scripted: "commit" means that it returned OK.
func TestStep(t *testing.T) {
	for name, script := range map[string][]string{
		"answered and ended by the caller": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"180: A 180, submit Progress",
			"commit:",
			"200: submit AnswerCall",
			"commit: A 200, B ACK",
			"ack:",
			"bye A: B BYE, submit EndCall fact normal",
			"commit: A 200 BYE",
		},
		"18x is not waited for": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"183: A 183, submit Progress",
			"180: A 180",
			"200:",
			"commit: submit AnswerCall",
			"commit: A 200, B ACK",
		},
		"answer lost against another end": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"commit LostRace: book late answer, B ACK, B BYE, A 487",
		},
		"another owner has the call: silence": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"commit StaleEpoch:",
		},
		"answer does not commit": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"timer answer: B ACK, B BYE, A 504, store Report",
			"fail: submit EndCall decision commit-timeout",
			"commit:",
		},
		"plan after the hold": {
			"invite: submit StartCall",
			"timer start: A 504, report 504",
			"commit: submit EndCall void commit-timeout",
			"commit:",
		},
		"plan after the CANCEL": {
			"invite: submit StartCall",
			"cancel:",
			"commit: submit EndCall void canceled",
			"fail:",
			"timer end: submit EndCall void canceled",
			"timer end: store",
			"stored: A 487",
		},
		"no plan after the CANCEL": {
			"invite: submit StartCall",
			"cancel:",
			"commit NoMoney: A 487",
		},
		"CANCEL crosses the 200": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"cancel: cancel gw1, submit EndCall fact canceled",
			"200: book late answer, B ACK, B BYE",
			"commit: A 487",
		},
		"CANCEL after the 200 changes nothing": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"cancel:",
			"commit: A 200, B ACK",
		},
		"repeated 200": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"200:",
			"commit: A 200, B ACK",
			"200: B ACK",
			"200 fork: B ACK, B BYE",
		},
		"hunting": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"timeout: dial gw2",
			"503: submit EndCall decision failed",
			"commit: A 503",
		},
		"hunting stops": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"486: submit EndCall decision busy",
			"commit: A 486",
		},
		"ring timeout": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"180: A 180, submit Progress",
			"timer ring: cancel gw1",
			"commit: submit EndCall decision no-answer",
			"commit: A 480",
		},
		"only 100s": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"100:",
			"timer ring: cancel gw1, dial gw2",
		},
		"end does not commit": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"commit: A 200, B ACK",
			"ack:",
			"bye B: A BYE, submit EndCall fact normal",
			"timer end: store",
			"stored: B 200 BYE",
			"commit:",
		},
		"both hang up": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"commit: A 200, B ACK",
			"ack:",
			"bye A: B BYE, submit EndCall fact normal",
			"bye B:",
			"commit: A 200 BYE, B 200 BYE",
		},
		"callee hangs up before the ACK": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"commit: A 200, B ACK",
			"bye B: ",
			"ack: A BYE, submit EndCall fact normal",
			"commit: B 200 BYE",
		},
		"ACK never comes": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"commit: A 200, B ACK",
			"timer ack: submit EndCall decision unacknowledged",
			"commit: A BYE, B BYE",
		},
		"decision waits for its commit": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"commit: A 200, B ACK",
			"ack:",
			"timer extend: submit ExtendCall",
			"commit NoFunds:",
			"timer cut: submit EndCall decision credit",
			"fail:",
			"timer end: submit EndCall decision credit",
			"commit: A BYE, B BYE",
		},
		"fact takes the place of a decision": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"commit: A 200, B ACK",
			"ack:",
			"timer extend: submit ExtendCall",
			"commit NoFunds:",
			"timer cut: submit EndCall decision credit",
			"bye A: B BYE",
			"fail: submit EndCall fact normal",
			"commit: A 200 BYE",
		},
		"extension refused, then the cut": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"commit: A 200, B ACK",
			"ack:",
			"timer extend: submit ExtendCall",
			"commit NoFunds:",
			"timer cut: submit EndCall decision credit",
			"commit: A BYE, B BYE",
		},
		"extension under way at the cut": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"commit: A 200, B ACK",
			"ack:",
			"timer extend: submit ExtendCall",
			"timer cut:",
			"commit:",
			"timer extend: submit ExtendCall",
			"timer cut:",
			"fail: submit EndCall decision credit",
		},
		"ended elsewhere": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"commit: A 200, B ACK",
			"ack:",
			"timer extend: submit ExtendCall",
			"commit CallEnded: A BYE, B BYE",
		},
		"operator while the answer is committed": {
			"invite: submit StartCall",
			"commit: A 100, dial gw1",
			"200: submit AnswerCall",
			"operator:",
			"commit: A 200, B ACK, submit EndCall decision operator",
			"ack:",
			"commit: A BYE, B BYE",
		},
		"another node's call": {
			"invite: submit StartCall",
			"commit CallExists:",
		},
		"repeated INVITE": {
			"invite: submit StartCall",
			"invite:",
			"commit: A 100, dial gw1",
			"invite:",
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			for _, line := range script {
				event, want, _ := strings.Cut(line, ":")
				if got := b.happen(event); got != strings.TrimSpace(want) {
					t.Fatalf("%s: %s\nwant: %s", event, got, strings.TrimSpace(want))
				}
			}
		})
	}
}

// bench drives a single call. Events are given as words, and actions are returned as words.
type bench struct {
	t       testing.TB
	call    *Call
	now     time.Time
	invite  *sip.Request
	tx      *sip.ServerTx
	attempt *attempt
	legs    [2]*sip.ServerTx // transactions of the BYEs
	quota   uint32
	media   directory.MediaMode
}

func newBench(t testing.TB) *bench {
	t.Helper()
	b := &bench{t: t, now: time.Unix(1_000_000, 0), tx: new(sip.ServerTx), quota: 1}
	net := newNetwork()
	ip := netip.MustParseAddr("10.0.0.1")
	relay, err := media.New(media.Config{IP: ip, Listen: net.listen})
	b.check(err)
	t.Cleanup(func() { b.check(relay.Close()) })
	control, err := New(withFake(Config{Node: "n1", Key: make([]byte, 16), Proposer: nobody{}, Outbox: nobody{}, Records: nobody{}}))
	b.check(err)
	listener, err := control.Listener(ListenerConfig{IP: ip, Relay: relay})
	b.check(err)
	conn, err := net.listen(netip.MustParseAddrPort(nodeAddr))
	b.check(err)
	endpoint, err := sip.New(sip.Config{Packet: conn, Handler: listener, NoTrying: true})
	b.check(err)
	listener.Serve(endpoint)
	b.invite = &sip.Request{
		Method: sip.INVITE, URI: "sip:4420@10.0.0.1", From: "<sip:4930@10.1.0.1>;tag=f", FromTag: "f", To: "<sip:4420@10.0.0.1>",
		CallID: "c", CSeq: 1, Branch: "z9hG4bKb", MaxForwards: 70,
		Source: sip.Peer{Addr: netip.MustParseAddrPort(callerAddr)},
	}
	b.invite.Headers.Add("Contact", "<sip:caller@10.1.0.1>")
	b.invite.SetBody(sipbody.SDP, []byte(sdpAt(callerAddr, 40000, 1)))
	b.call = newCall(control.names.Call(b.invite), &control.shards[0].kit, listener)
	return b
}

// nobody is a cluster that is never asked, since no action is executed.
type nobody struct{}

func (nobody) Submit(Command, func(fsm.Result, error))                     {}
func (nobody) Put(core.Body, time.Time) error                              { return nil }
func (nobody) Call(core.CallID) (calls.Call, bool)                         { return calls.Call{}, false }
func (nobody) AwaitsBye(core.CallID, core.Party) bool                      { return false }
func (nobody) AwaitsProof(core.CallID) bool                                { return false }
func (nobody) Since(core.Gate) bool                                        { return true }
func (nobody) Ended(core.CallID) bool                                      { return false }
func (nobody) NoticeTime(core.CallID, calls.Legs) core.Time                { return 0 }
func (nobody) RoutingGateway(string) (g directory.RoutingGateway, ok bool) { return g, false }

func (nobody) TalkTime(core.CallID) time.Duration { return 0 }
func (nobody) Sound(string) (sounds.Sound, bool)  { return sounds.Sound{}, false }
func (nobody) LogTime() core.Time                 { return 0 }

func (b *bench) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// happen applies an event and returns the resulting actions as words.
func (b *bench) happen(words string) string {
	b.t.Helper()
	b.now = b.now.Add(10 * time.Millisecond)
	word, rest, _ := strings.Cut(words, " ")
	var ev event
	switch word {
	case "invite":
		ev = invite{req: b.invite, tx: b.tx}
	case "cancel":
		ev = canceled{cancel: &sip.Request{Method: sip.CANCEL}}
	case "commit":
		ev = committed{result: b.result(rest)}
	case "fail":
		ev = committed{err: cluster.ErrTimeout}
	case "stored":
		ev = stored{}
	case "timer":
		b.now, ev = b.deadline(rest), timeUp{}
	case "timeout":
		ev = response{attempt: b.attempt, err: sip.ErrTimeout}
	case "ack":
		d := b.call.legs[media.A].Dialog()
		ev = request{leg: media.A, req: &sip.Request{
			Method: sip.ACK, CallID: d.CallID, FromTag: d.RemoteTag, ToTag: d.LocalTag, CSeq: d.RemoteSeq, Source: b.invite.Source,
		}}
	case "bye":
		ev = b.bye(rest)
	case "operator":
		ev = endedElsewhere{reason: core.EndOperator}
	default:
		ev = b.response(words)
	}
	return b.words(b.call.step(b.now, ev))
}

func (b *bench) deadline(name string) time.Time {
	c := b.call
	d := map[string]deadline{
		"start": c.setup.startBy, "ring": c.hunt.ringBy, "answer": c.setup.answerBy,
		"extend": {c.credit.Due()}, "cut": {c.credit.Due()}, "end": c.teardown.endBy, "ack": c.setup.ackBy,
	}[name]
	if d.IsZero() {
		b.t.Fatalf("deadline %s is unknown or off", name)
	}
	return d.Time
}

func (b *bench) result(code string) fsm.Result {
	r := fsm.Result{Code: map[string]core.Code{
		"": core.OK, "LostRace": core.LostRace, "StaleEpoch": core.StaleEpoch, "NoMoney": core.NoMoney,
		"NoFunds": core.NoFunds, "CallEnded": core.CallEnded, "CallExists": core.CallExists,
	}[code]}
	if b.call.journal.inflight == nil {
		return r
	}
	switch b.call.journal.inflight.Body.(type) {
	case *calls.StartCall:
		plan := calls.Plan{Call: b.call.id, Epoch: 1, Account: "c1", Caller: "4930", Callee: "4420", Media: b.media}
		for i, gw := range []string{gwOneAddr, gwTwoAddr} {
			to := directory.Egress{Gateway: fmt.Sprintf("gw%d", i+1), Addrs: []core.Addr{fsmAddr(netip.MustParseAddrPort(gw))}}
			plan.Candidates = append(plan.Candidates, calls.Candidate{Egress: &to, Callee: "4420", Caller: "4930"})
		}
		r.Plan = &plan
	case *calls.ExtendCall:
		b.quota++
	}
	until := core.Time(b.quota) * 30_000_000
	r.Grant = calls.Grant{QuotaSeq: b.quota, For: time.Duration(b.quota) * 30 * time.Second, Until: until, Next: until - 10_000_000}
	return r
}

func (b *bench) bye(leg string) request {
	side := media.A
	if leg == "B" {
		side = media.B
	}
	d := b.call.legs[side].Dialog()
	b.legs[side] = new(sip.ServerTx)
	return request{leg: side, tx: b.legs[side], req: &sip.Request{
		Method: sip.BYE, CallID: d.CallID, FromTag: d.RemoteTag, ToTag: d.LocalTag, CSeq: d.RemoteSeq + 1,
		Source: sip.Peer{Addr: d.Peer},
	}}
}

func (b *bench) response(words string) response {
	status := 0
	if _, err := fmt.Sscan(words, &status); err != nil {
		b.t.Fatalf("unknown event %q", words)
	}
	tag := "callee"
	if strings.HasSuffix(words, "fork") {
		tag = "fork"
	}
	own := b.call.kit.names.LegB(b.call.id, b.attempt.candidate, b.attempt.number)
	res := &sip.Response{
		Status: status, From: "<sip:4930@10.0.0.1>;tag=" + own.FromTag, FromTag: own.FromTag, To: "<sip:4420@x>;tag=" + tag, ToTag: tag,
		CallID: own.CallID, CSeq: 1, CSeqMethod: sip.INVITE, Source: sip.Peer{Addr: netip.MustParseAddrPort(gwOneAddr)},
	}
	res.Headers.Add("Contact", "<sip:callee@10.2.0.1>")
	if status == 183 || status == 200 {
		res.SetBody(sipbody.SDP, []byte(sdpAt(gwOneAddr, 40000, 1)))
	}
	return response{attempt: b.attempt, res: res}
}

// words names the actions.
func (b *bench) words(actions []action) string {
	var out []string
	for _, a := range actions {
		switch a := a.(type) {
		case respond:
			out = append(out, b.respondWords(a))
		case send:
			out = append(out, "B "+string(a.req.Method))
		case dial:
			b.attempt = a.attempt
			out = append(out, "dial "+a.attempt.cdr.Gateway)
		case cancel:
			out = append(out, "cancel "+a.attempt.cdr.Gateway)
		case ask:
			out = append(out, a.leg.String()+" "+string(a.req.Method))
		case submit:
			out = append(out, "submit "+bodyWords(a.cmd.Body))
		case store:
			out = append(out, "store")
		case correct:
			out = append(out, "store "+bodyWords(a.body))
		case lateAnswer:
			out = append(out, "book late answer")
		case report:
			out = append(out, fmt.Sprintf("report %d", a.refused.Status))
		case count, note, retire, legClosed:
		default:
			b.t.Fatalf("unknown action %T", a)
		}
	}
	return strings.Join(out, ", ")
}

func (b *bench) respondWords(a respond) string {
	switch a.tx {
	case b.tx:
		return fmt.Sprintf("A %d", a.res.Status)
	case b.legs[media.A]:
		return fmt.Sprintf("A %d BYE", a.res.Status)
	}
	return fmt.Sprintf("B %d BYE", a.res.Status)
}

func bodyWords(body core.Body) string {
	kind := body.Kind().String()
	end, ok := body.(*calls.EndCall)
	if !ok {
		return kind
	}
	how := map[calls.EndKind]string{calls.EndFact: "fact", calls.EndDecision: "decision", calls.EndVoid: "void"}[end.How]
	return kind + " " + how + " " + strings.ReplaceAll(end.Reason.String(), " ", "-")
}
