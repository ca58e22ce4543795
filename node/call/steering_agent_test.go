package call

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media/codec"
	"tandem/node/call/stream"
	"tandem/node/call/stream/streamtest"
	"tandem/sip"
	"tandem/sip/siptest"
)

// wantCDRs waits until no call is left, and checks the gateway, the reason and the ending party of all CDRs.
func (m *matrixCall) wantCDRs(want ...string) []calls.CDR {
	m.t.Helper()
	m.await("calls are left", func() bool { return len(m.ledger.live()) == 0 })
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	var got []string
	var all []calls.CDR
	for _, r := range m.ledger.cdrs {
		got, all = append(got, fmt.Sprint(r.RoutingGateway, " ", r.Reason, " ", r.EndedBy)), append(all, r)
	}
	if !slices.Equal(got, want) {
		m.t.Fatalf("CDRs %q, want %q", got, want)
	}
	m.noError(m.ledger.state.Check())
	return all
}

// secondRoute puts a SIP party behind gw2, as the second route to party B's number and the only route to party A's.
func (m *matrixCall) secondRoute() *matrixParty {
	g, _ := m.ledger.RoutingGateway("gw2")
	g.Prefixes = []string{numberA, numberB}
	m.put(&g)
	p := &matrixParty{name: "c", tone: 1100, device: siptest.Device{Codecs: []codec.ID{codec.PCMA}, RTP: netipAddr("10.2.0.2:40000")}}
	p.signaller = m.newAgent(gwTwoAddr, p.device)
	p.media = m.newMedia(p.device.RTP, p.tone, p.Stream)
	return p
}

func TestAgentIsBilledLikeACarrier(t *testing.T) {
	inCell(t, "direct b-agent", func(m *matrixCall) {
		m.join()
		start := m.agent.Last().Messages("start")[0]
		if p := start.Start.CustomParameters; start.Start.CallSid != idText(m.ledger.live()[0].ID) || p["to"] != numberB || p["from"] != m.ledger.live()[0].Caller {
			t.Errorf("start: %+v", start.Start)
		}
		time.Sleep(time.Until(start.At.Add(9500 * time.Millisecond)))
		m.agent.Last().HangUp()
		r := m.wantCDRs("gw1 normal callee")[0]
		if r.Fee != billing.Unit/10 || r.Cost != billing.Unit/20 || r.ProtocolB != directory.WebSocket || r.MediaB.Packets == 0 {
			t.Errorf("%s cost %s and %s over %s, with %d packets", r.Duration, r.Fee, r.Cost, r.ProtocolB, r.MediaB.Packets)
		}
		m.await("the caller gets no BYE", func() bool { return m.a.Status().Ended })
	})
}

func TestUnreachableAgentLeadsToTheNextRoute(t *testing.T) {
	for mode, why := range map[streamtest.Mode]string{streamtest.Refuses: "refused", streamtest.Forbids: "403", streamtest.Ignores: "deadline"} {
		t.Run(why, func(t *testing.T) {
			inCell(t, "direct b-agent", func(m *matrixCall) {
				m.agent.SetMode(mode)
				m.b = m.secondRoute()
				m.join()
				m.converse()
				m.a.HangUp()
				contains(t, m.wantCDRs("gw2 normal caller")[0].Attempts[0].Error, why)
			})
		})
	}
}

func TestAgentTakesOverFromAFailedCarrier(t *testing.T) {
	for _, way := range []string{"direct", "menu"} {
		t.Run(way, func(t *testing.T) {
			inCell(t, way+" b-agent", func(m *matrixCall) {
				carrier := m.phone(gwOneAddr)
				m.put(&directory.RoutingGateway{ID: "first", Account: "v1", Prefixes: []string{numberB}, Priority: -1, Addrs: []core.Addr{fsmAddr(carrier.addr)}})
				carrier.invite = func(req *sip.Request, tx *sip.ServerTx) {
					early := carrier.state(req).response(183)
					early.SetBody("application/sdp", []byte(carrier.sdp))
					carrier.reply(tx, early)
					time.AfterFunc(time.Second, func() { carrier.reply(tx, carrier.state(req).response(503)) })
				}
				m.join()
				m.converse()
			})
		})
	}
}

func TestCancelWhileTheAgentIsCalled(t *testing.T) {
	inCell(t, "direct b-agent", func(m *matrixCall) {
		m.agent.SetMode(streamtest.Ignores)
		caller := m.phone("10.1.0.2:5060")
		caller.call(numberB)
		pause(time.Second)
		m.check(caller.tx.Cancel())
		if r := m.wantCDRs("gw1 canceled caller")[0]; r.Fee != 0 {
			t.Errorf("the call cost %s", r.Fee)
		}
		if pause(lingerTime + time.Second); m.node.control.Live() != 0 {
			t.Error("the node keeps the call")
		}
	})
}

func TestWithheldNumberIsHiddenFromTheAgent(t *testing.T) {
	inCell(t, "direct b-agent", func(m *matrixCall) {
		m.phone("10.1.0.2:5060").call(numberB, inviteHeader("Privacy", "id"))
		pause(time.Second)
		if from := messagesOf(&m.agent, "start")[0].Start.CustomParameters["from"]; from != anonymous {
			t.Errorf("the agent learns the number %q", from)
		}
	})
}

func TestDeadAgentIsNotCharged(t *testing.T) {
	inCell(t, "direct b-agent", func(m *matrixCall) {
		m.join()
		pause(3 * time.Second)
		m.agent.Close()
		pause(stream.Patience)
		if r := m.wantCDRs("gw1 media-timeout server")[0]; r.Duration > 3500*time.Millisecond || !strings.Contains(r.Detail, "voice agent") {
			t.Errorf("%s were charged: %s", r.Duration, r.Detail)
		}
	})
}

// TestAgentDelays checks the time that the switch adds in each direction, and the time until "clear" takes effect.
func TestAgentDelays(t *testing.T) {
	for _, cell := range []string{"direct b-agent", "direct b-agent g722", "menu b-agent"} {
		t.Run(cell, func(t *testing.T) {
			inCell(t, cell, func(m *matrixCall) {
				m.agent.Voice = nil
				m.join()
				m.a.media.Mute(true)
				pause(time.Second)
				since := time.Now()
				m.a.media.Mute(false) // the next packet leaves within 20 ms
				m.agent.Last().Send(streamtest.Audio(siptest.Tone(m.b.tone, 30*time.Second)))
				pause(40 * time.Millisecond)
				if m.b.media.Heard(m.a.tone, since) == 0 || m.a.media.Heard(m.b.tone, since) == 0 {
					t.Error("the audio takes more than 40 ms")
				}
				m.hears(m.a, m.b, m.listen())
				m.agent.Last().Send(streamtest.Clear())
				since = time.Now().Add(20 * time.Millisecond)
				if pause(time.Second); m.a.media.Heard(m.b.tone, since) > 0 {
					t.Error("the caller hears the agent more than 20 ms after the message clear")
				}
			})
		})
	}
}

func TestAgentTransfers(t *testing.T) {
	for _, c := range []struct {
		cell          string
		blind, leaves bool // with leaves, the agent closes its stream at once
	}{
		{"direct", true, false}, {"direct", true, true}, {"direct", false, false}, {"direct", false, true}, {"direct takeover", false, false},
		{"menu", true, true}, {"menu", false, true},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			inCell(t, c.cell+" b-agent", func(m *matrixCall) {
				colleague, agent := m.secondRoute(), m.b
				m.join()
				pause(2 * time.Second)
				live := m.ledger.live()
				i := slices.IndexFunc(live, func(c calls.Call) bool { return idText(c.ID) == messagesOf(&m.agent, "start")[0].Start.CallSid })
				m.ledger.must(t, &calls.TransferCall{Call: live[i].ID, To: calls.Dial{Callee: numberA}, Blind: c.blind})
				if c.leaves {
					m.agent.Last().HangUp()
					pause(time.Second)
				} else if !c.blind {
					m.converse() // until the colleague answers
					m.takeOver(m.converse)
				}
				m.b = colleague
				m.pickUp(colleague)
				m.converse()
				if !c.leaves && !agent.Status().Ended {
					t.Error("the agent gets no message stop")
				}
				m.takeOver(m.converse)
				colleague.HangUp()
				if c.cell == "menu" {
					m.wantCDRs(map[bool]string{true: "gw1 normal server", false: "gw1 normal callee"}[c.blind], "gw2 normal callee", " normal server")
				} else if r := m.wantCDRs("gw1 transferred server", "gw2 normal callee")[0]; r.Duration > 4*time.Second {
					t.Errorf("the agent is paid for %s", r.Duration)
				}
			})
		})
	}
}

// TestAgentIsJoined lets a PBX hand a person to an agent that the PBX is talking to. The agent then transfers that person.
func TestAgentIsJoined(t *testing.T) {
	for _, cell := range []string{"attended", "attended reversed", "replaces"} {
		t.Run(cell, func(t *testing.T) {
			inCell(t, cell+" b-agent", func(m *matrixCall) {
				if m.has("reversed") { // the REFER comes in the dialog of the agent's call
					person, line := m.consult(m.a, numberA, callerAddr), m.consult(m.b, numberB, "10.1.0.2:5060")
					line.Refer("sip:" + numberA + "@" + nodeAddr)
					m.result(line, 603)
					m.refer(line, person.ReplacesURI())
					m.await("the PBX stays in a call", func() bool { return line.Status().Ended && person.Status().Ended })
				} else {
					m.join()
				}
				pause(45 * time.Second)
				m.converse()
				starts := messagesOf(&m.agent, "start")
				if len(starts) != 2 || starts[1].StreamSid != starts[0].StreamSid || starts[1].Start.CustomParameters["resumed"] != "true" ||
					m.agent.Conns()[0].Status() == 0 {
					t.Fatalf("the agent got %+v", starts)
				}
				live, colleague := m.ledger.live(), m.phone("10.2.0.7:5060")
				m.put(&directory.RoutingGateway{ID: "desk", Account: "v1", Prefixes: []string{"4422"}, Addrs: []core.Addr{fsmAddr(colleague.addr)}})
				i := slices.IndexFunc(live, func(c calls.Call) bool { return idText(c.ID) == starts[1].Start.CallSid })
				m.ledger.must(t, &calls.TransferCall{Call: live[i].ID, To: calls.Dial{Callee: "4422"}, Blind: true})
				pause(time.Second)
				if !m.b.Status().Ended || m.a.Status().Ended {
					t.Errorf("after the transfer, the agent is %+v, and the person is %+v", m.b.Status(), m.a.Status())
				}
				m.a.HangUp()
				m.await("calls are left", func() bool { return len(m.ledger.live()) == 0 })
				paid := slices.DeleteFunc(slices.Clone(m.ledger.cdrs), func(r calls.CDR) bool { return r.RoutingGateway != "gw1" })
				if len(paid) != 1 || paid[0].Fee != billing.Unit*46/100 {
					t.Errorf("the agent's CDRs: %+v", paid)
				}
				m.noError(m.ledger.state.Check())
			})
		})
	}
}

func TestFailedTransferAfterTheAgentHasLeft(t *testing.T) {
	inCell(t, "direct b-agent", func(m *matrixCall) {
		m.join()
		colleague := m.phone(gwTwoAddr)
		m.ledger.must(t, &calls.TransferCall{Call: m.ledger.live()[0].ID, To: calls.Dial{Callee: numberA}})
		m.agent.Last().HangUp()
		pause(time.Second)
		colleague.says(486, false)
		m.wantCDRs("gw2 busy callee", "gw1 normal callee")
	})
}

// The agent has a call of its own here, which gets no event when the transfer of the person's call fails.
func TestFailedTransferAfterABridgedAgentHasLeft(t *testing.T) {
	inCell(t, "menu b-agent", func(m *matrixCall) {
		m.join()
		colleague := m.phone(gwTwoAddr)
		live := m.ledger.live()
		i := slices.IndexFunc(live, func(c calls.Call) bool { return idText(c.ID) == messagesOf(&m.agent, "start")[0].Start.CallSid })
		m.ledger.must(t, &calls.TransferCall{Call: live[i].ID, To: calls.Dial{Callee: numberA}})
		m.agent.Last().HangUp()
		if pause(time.Second); len(m.ledger.cdrs) > 0 {
			t.Fatalf("a call has ended while the transfer was ringing: %+v", m.ledger.cdrs)
		}
		colleague.says(486, false)
		if pause(time.Second); !slices.ContainsFunc(m.ledger.cdrs, func(r calls.CDR) bool { return r.RoutingGateway == "gw1" }) {
			t.Error("the agent's call continues without the agent")
		}
	})
}

func TestCallbackFromAnAgent(t *testing.T) {
	inCell(t, "callback b-agent", func(m *matrixCall) {
		m.ledger.must(t, &calls.Originate{
			First: calls.Dial{Account: "c1", Caller: "4930123", Callee: numberB}, Second: calls.Dial{Account: "c2", Caller: "4930123", Callee: numberA},
		})
		m.pickUp(m.a)
		m.converse()
		m.agent.Last().HangUp()
		m.wantCDRs("gw1 normal callee", "gw2 normal server")
	})
}

// TestAgentResumes checks that a call with an agent outlasts the checks that follow a node failover, and is charged in full.
func TestAgentResumes(t *testing.T) {
	for _, cell := range []string{"direct takeover", "menu takeover", "menu displaced"} {
		t.Run(cell, func(t *testing.T) {
			inCell(t, cell+" b-agent", func(m *matrixCall) {
				m.join()
				m.takeOver(m.converse)
				pause(45 * time.Second)
				m.converse()
				starts := messagesOf(&m.agent, "start")
				if p := starts[1].Start.CustomParameters; len(starts) != 2 || starts[1].StreamSid != starts[0].StreamSid || p["resumed"] != "true" ||
					p["epoch"] != "2" || starts[0].Start.CustomParameters["resumed"] != "false" {
					t.Errorf("the agent got %+v", starts)
				}
				for _, c := range m.ledger.live() {
					if c.ServiceAddr != m.address.Addr().String() {
						t.Errorf("a call is still at %s", c.ServiceAddr)
					}
				}
				m.a.HangUp()
				m.await("calls are left", func() bool { return len(m.ledger.live()) == 0 })
				if i := slices.IndexFunc(m.ledger.cdrs, func(r calls.CDR) bool { return r.RoutingGateway == "gw1" }); m.ledger.cdrs[i].Fee < billing.Unit*45/100 {
					t.Errorf("%s cost %s", m.ledger.cdrs[i].Duration, m.ledger.cdrs[i].Fee)
				}
			})
		})
	}
}

// TestEachMomentOfAnAgent is like TestEachMoment, for a call that a voice agent answers.
func TestEachMomentOfAnAgent(t *testing.T) {
	eachMoment(t, map[string]func(*stage){
		"echo": func(s *stage) {
			s.agent.Echo = true
			g, _ := s.ledger.RoutingGateway("gw1")
			g.Addrs, g.Stream.URL = nil, agentURL
			s.ledger.must(s.t, &fsm.Put{Record: &g})
			s.caller.call("4420")
			s.until("200", func() bool { return slices.Contains(s.caller.statuses(), 200) })
			s.wait(time.Second)
			s.hears(s.caller, nil)
			s.leave()
			s.calls("c1 4420 normal")
			if starts := messagesOf(&s.agent, "start"); len(starts) == 0 || starts[0].StreamSid != starts[len(starts)-1].StreamSid {
				s.miss("the agent got %+v", starts)
			}
		},
	})
}
