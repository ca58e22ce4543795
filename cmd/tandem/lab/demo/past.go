package demo

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/members"
)

// pastNode is the node name in the CDRs of simulated calls.
const pastNode = "simulated"

const day = 24 * time.Hour

// past simulates a day of calls by applying commands directly to a state machine, without SIP. The routes, prices, CDRs
// and ledger are therefore computed by the real code, and are consistent with each other.
type past struct {
	apply   func(fsm.Entry) (fsm.Applied, error)
	now     time.Time
	seq     uint64
	pending map[int64][]core.Body // scheduled answers and call ends, by Unix time
	err     error
}

func playPast(apply func(fsm.Entry) (fsm.Applied, error)) error {
	p := &past{apply: apply, now: time.Now().Add(-day - time.Hour), pending: map[int64][]core.Body{}}
	p.must(&members.NodeUp{Node: pastNode, Incarnation: 1, Level: fsm.Level})
	p.must(founding()...)
	// Real time passes while the past traffic is simulated, so keep going until the simulated time reaches the present.
	for ; !p.now.After(time.Now()) && p.err == nil; p.now = p.now.Add(time.Second) {
		p.must(p.pending[p.now.Unix()]...)
		delete(p.pending, p.now.Unix())
		left := time.Since(p.now)
		p.scan()
		load := 0.56 + 0.44*math.Cos(2*math.Pi*left.Seconds()/day.Seconds()) // the load peaks at the current time of day
		for _, c := range customers {
			if rand.Float64() >= c.cps*load {
				continue
			}
			if callee := anyCallee(0); answerAfter+talk(callee) <= left {
				p.call(c, callee)
			}
		}
	}
	p.must(&members.NodeDown{Node: pastNode, Incarnation: 1, Exited: true})
	_, err := apply(p.entry(core.Command{Body: &members.RemoveMember{Node: pastNode, MayRejoin: true}}))
	return cmp.Or(p.err, err)
}

// scan simulates a SIP scanner that tries a few calls about every ten minutes. They produce CDRs of illegal calls.
func (p *past) scan() {
	if rand.N(600) == 0 {
		p.must(&calls.Refused{
			Source: core.AddrFrom4([4]byte{203, 0, 113, byte(7 + rand.N(3))}, 5071), Reason: core.EndUnknownSource,
			Count: 1 + rand.Uint32N(4), Caller: "100", Callee: fmt.Sprintf("900447700900%03d", rand.N(1000)),
		})
	}
}

// voice returns simulated RTP statistics for one side of a call. The argument loss is the maximum packet loss, in
// thousandths.
func voice(talk time.Duration, loss int) calls.MediaStats {
	packets := uint64(talk / (20 * time.Millisecond))
	lost := packets * uint64(rand.N(loss+1)) / 1000
	jitter := time.Duration(1+rand.N(loss+2)) * time.Millisecond
	return calls.MediaStats{
		Packets: packets - lost, Bytes: 172 * (packets - lost), Lost: lost, Jitter: jitter, RoundTrip: 30*time.Millisecond + 4*jitter,
		Audio: cdrs.AudioStats{Watched: cdrs.Millis(talk.Milliseconds()), Packets: uint32(packets - lost), Lost: uint32(lost), Jitter: cdrs.Millis(jitter.Milliseconds())},
	}
}

// answerAfter is how long after its start a call is answered or refused.
const answerAfter = 6 * time.Second

// call starts a call, tries the gateways of its route plan and schedules its next event.
func (p *past) call(from customer, callee string) {
	var id core.CallID
	binary.BigEndian.PutUint64(id[:], p.seq)
	plan := p.do(&calls.StartCall{
		Call: id, Source: sipAddr(from.ip), SourceVia: "udp", Caller: anyCaller(0), Callee: callee, SIPCallID: fmt.Sprintf("%d@%s", p.seq, from.id),
	}).Plan
	if plan == nil {
		return // the call was rejected, and has a CDR
	}
	end := &calls.EndCall{Call: id, Epoch: plan.Epoch, How: calls.EndFact, By: core.ByCallee}
	for i, candidate := range plan.Candidates {
		via := carriers[slices.IndexFunc(carriers, func(c carrier) bool { return c.id == candidate.Gateway })]
		end.SIPStatus = uint16(cmp.Or(via.refusal(callee), 200))
		end.Reason = cmp.Or(endReasons[end.SIPStatus], core.EndRejected)
		end.Attempts = append(end.Attempts, calls.Attempt{Gateway: via.id, Address: sipAddr(via.ip), Callee: callee, Status: end.SIPStatus})
		if end.Reason == core.EndNormal {
			end.Attempts[i].PDD = via.pdd
			end.MediaA, end.MediaB = voice(talk(callee), 1), voice(talk(callee), via.congested)
			p.after(answerAfter, &calls.AnswerCall{Call: id, Epoch: plan.Epoch, Candidate: uint8(i), Codec: "PCMA", Attempts: end.Attempts})
			p.after(answerAfter+talk(callee), end)
			return
		}
		if end.Reason != core.EndFailed {
			break
		}
	}
	p.after(answerAfter, end)
}

var endReasons = map[uint16]core.EndReason{200: core.EndNormal, 480: core.EndNoAnswer, 486: core.EndBusy, 503: core.EndFailed}

func (p *past) after(d time.Duration, body core.Body) {
	second := p.now.Add(d).Unix()
	p.pending[second] = append(p.pending[second], body)
}

func (p *past) entry(c core.Command) fsm.Entry {
	return fsm.Entry{At: core.Time(p.now.UnixMicro()), Commands: []core.Command{c}}
}

func (p *past) do(body core.Body) fsm.Result {
	p.seq++
	applied, err := p.apply(p.entry(core.Command{Origin: core.Origin{Node: pastNode, Incarnation: 1, Seq: p.seq, Low: p.seq}, Body: body}))
	p.err = cmp.Or(p.err, err)
	return applied.Results[0]
}

func (p *past) must(bodies ...core.Body) {
	for _, body := range bodies {
		if r := p.do(body); r.Code != core.OK && p.err == nil {
			p.err = fmt.Errorf("simulate %s: %s: %s", body.Kind(), r.Code, r.Detail)
		}
	}
}
