package call

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/sounds"
	"tandem/media"
	"tandem/media/codec"
	"tandem/media/prompt"
	"tandem/media/sdp"
	"tandem/node/call/announce"
	"tandem/sip"
)

// audio collects the payloads of the RTP packets that the node sends to one address.
type audio struct {
	socket net.PacketConn

	mu    sync.Mutex // guards heard
	heard []byte
}

func (w *world) listenAt(address string) *audio {
	socket, err := w.net.listen(netipAddr(address))
	w.check(err)
	a := &audio{socket: socket}
	w.lose(func(_, to netip.AddrPort, raw []byte) bool {
		if a.mu.Lock(); isRTP(raw) && to.String() == address {
			a.heard = append(a.heard, raw[12:]...)
		}
		a.mu.Unlock()
		return false
	})
	return a
}

// take returns what has been heard since the last call.
func (a *audio) take() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	heard := string(a.heard)
	a.heard = nil
	return heard
}

// wantPhrase checks that an A-law listener has heard a phrase once and nothing else. The last packet may be padded.
func (w *world) wantPhrase(heard, phrase string) {
	w.t.Helper()
	sound, err := prompt.Say(phrase, "", nil)
	w.check(err)
	if !strings.HasPrefix(heard, string(sound)) || len(heard) > len(sound)+160 {
		w.t.Errorf("heard %s of audio, which is not %q (%s)", media.Sound(heard).Length(), phrase, sound.Length())
	}
}

const callerVoice = "10.1.0.1:40000"

func TestAnnouncedRejection(t *testing.T) {
	start := func(w *world, callee string, change ...func(*sip.InviteSpec)) *audio {
		w.set("CALL_ANNOUNCEMENTS", "1")
		ear := w.listenAt(callerVoice)
		w.caller.call(callee, change...)
		settle()
		return ear
	}
	for _, tc := range []struct {
		funds, callee, phrase string
		status                int
	}{{"0", "4420", "no-balance", 402}, {"10", "3312", "unknown-number", 503}} {
		bubble(t, tc.phrase, tc.funds, func(t *testing.T, w *world) {
			w.caller.speaks(codec.G729, codec.PCMA)
			ear := start(w, tc.callee)
			w.caller.want(183)
			w.wantCodecs(w.caller.final().Body, "PCMA")
			w.over()
			w.caller.want(183, tc.status)
			w.wantPhrase(ear.take(), tc.phrase)
			if cdr := w.ledger.lastCDR(t); cdr.Fee != 0 || cdr.Answered != 0 || w.stat(Announced) != 1 {
				t.Errorf("%d announcements, CDR %+v", w.stat(Announced), cdr)
			}
		})
	}
	bubble(t, "in the gateway's language", "0", func(t *testing.T, w *world) {
		german := strings.Repeat("\x42", 800)
		w.ledger.must(t, &fsm.Put{Record: &sounds.Sound{ID: "de.no-balance", Audio: german}})
		w.ledger.profile(t, "", func(p *directory.Profile) { p.Language = "de" })
		ear := start(w, "4420")
		if w.over(); ear.take() != german {
			t.Error("the caller has not heard the uploaded sound")
		}
	})
	bubble(t, "after the last route, on the ports of its early media", "10", func(t *testing.T, w *world) {
		ear := start(w, "4420")
		w.one.says(183, true)
		settle()
		port := w.relayAt(w.caller.final().Body, 0)
		w.one.says(503, false)
		settle()
		w.two.says(503, false)
		settle()
		if got := w.relayAt(w.caller.final().Body, 0); got != port || len(w.ledger.live()) != 0 {
			t.Errorf("the announcement comes from %s instead of %s, with %d live calls", got, port, len(w.ledger.live()))
		}
		w.over()
		w.caller.want(100, 183, 183, 503)
		w.wantPhrase(ear.take(), "lines-busy")
	})
	bubble(t, "cancelled", "0", func(t *testing.T, w *world) {
		start(w, "4420")
		w.check(w.caller.tx.Cancel())
		settle()
		w.caller.want(183, 487)
		w.wantSessions(0)
		w.over()
	})
	bubble(t, "reliably", "0", func(t *testing.T, w *world) {
		start(w, "4420", inviteHeader("Require", "100rel"))
		w.caller.prack("1", "")
		w.over()
		w.caller.want(183, 402)
	})
	bubble(t, "not to an unverified address", "0", func(t *testing.T, w *world) {
		w.caller.sdp = strings.ReplaceAll(w.caller.sdp, "10.1.0.1", "198.51.100.7")
		w.set("CALL_ANNOUNCEMENTS", "1")
		victim := w.listenAt("198.51.100.7:40000")
		w.caller.call("4420")
		if w.over(); victim.take() != "" {
			t.Error("RTP was sent to an address that a forged INVITE could have named")
		}
		w.caller.want(183, 402)
	})
	for name, prepare := range map[string]func(*world){
		"not if the gateway has turned it off": func(w *world) {
			w.ledger.profile(w.t, "", func(p *directory.Profile) { p.Announce = directory.SwitchOff })
		},
		"not without free CPU time": func(w *world) { w.budget.Limit = -2 },
		"not in an unknown codec": func(w *world) {
			w.caller.sdp = w.caller.sdp[:strings.Index(w.caller.sdp, "m=")] + "m=audio 40000 RTP/AVP 4\r\n"
		},
	} {
		bubble(t, name, "0", func(t *testing.T, w *world) {
			prepare(w)
			start(w, "4420")
			w.caller.want(402)
			w.over()
		})
	}
	bubble(t, "only so often for one account", "0", func(t *testing.T, w *world) {
		w.set("CALL_ANNOUNCEMENTS", "1")
		for i := range announce.MaxPerAccount + 3 {
			w.phone(fmt.Sprintf("10.1.1.%d:5060", i+1)).call("4420")
		}
		settle()
		w.wantSessions(announce.MaxPerAccount)
		if w.over(); w.stat(AnnouncementsSkipped) != 3 {
			t.Errorf("%d announcements were skipped", w.stat(AnnouncementsSkipped))
		}
	})
	bubble(t, "the node dies, and the call was never routed", "0", func(t *testing.T, w *world) {
		w.takeOrders()
		start(w, "4420")
		pause(time.Second)
		(&stage{world: w}).inherit()
		w.over()
		w.caller.want(183, 402)
	})
	bubble(t, "the node dies", "10", func(t *testing.T, w *world) {
		w.takeOrders()
		start(w, "4420")
		w.one.says(404, false)
		settle()
		w.two.says(404, false)
		pause(time.Second)
		(&stage{world: w}).inherit()
		w.over()
		w.caller.want(100, 183, 404)
		if n, funds := len(w.ledger.cdrs), w.ledger.account(t, "c1").Balance.Funds; n != 1 || funds != 10_000_000 {
			t.Errorf("%d CDRs, and a balance of %s", n, funds)
		}
	})
}

func TestTalkTimeAndWarning(t *testing.T) {
	bubble(t, "the talk time comes before dialling, and the caller keeps its codec", "1.85", func(t *testing.T, w *world) {
		w.ledger.profile(t, "", func(p *directory.Profile) { p.AnnounceTime = true })
		w.caller.speaks(codec.PCMA, codec.PCMU)
		w.one.speaks(codec.PCMU)
		ear := w.listenAt(callerVoice)
		w.caller.call("4420")
		if pause(2 * time.Second); w.one.count(sip.INVITE) != 0 {
			t.Error("the number is dialled during the announcement")
		}
		pause(4 * time.Second)
		w.wantPhrase(ear.take(), "time-left,duration:185")
		w.one.says(200, true)
		settle()
		w.caller.want(100, 183, 200)
		w.wantCodecs(w.caller.final().Body, "PCMA")
		w.check(ear.socket.Close())
		w.hearEachOther()
		w.caller.sendBye()
		w.over()
	})
	connect := func(w *world) *audio {
		w.ledger.profile(w.t, "", func(p *directory.Profile) { p.Warning = 30 * time.Second })
		w.connect()
		return w.listenAt(callerVoice)
	}
	const warning = "time-warning,duration:30"
	bubble(t, "the warning is played once, and again after a top-up", "0.50", func(t *testing.T, w *world) {
		ear := connect(w)
		pause(26 * time.Second)
		w.wantPhrase(ear.take(), warning)
		w.failOver()
		w.ledger.must(t, &ledger.TopUp{Account: "c1", Amount: 400_000})
		if pause(33 * time.Second); ear.take() != "" {
			t.Error("the warning is repeated too early")
		}
		w.over()
		w.wantPhrase(ear.take(), warning)
	})
	bubble(t, "a new owner finishes the warning", "0.50", func(t *testing.T, w *world) {
		ear := connect(w)
		pause(21 * time.Second)
		w.failOver()
		w.over()
		sound, _ := prompt.Say(warning, "", nil)
		if heard := ear.take(); (media.Sound(heard).Length()-sound.Length()).Abs() > 200*time.Millisecond || !strings.Contains(heard, string(sound[8000:])) {
			t.Errorf("heard %s of a warning of %s", media.Sound(heard).Length(), sound.Length())
		}
	})
	bubble(t, "the callee hears no warning", "0.50", func(t *testing.T, w *world) {
		connect(w)
		ear := w.listenAt("10.2.0.1:40000")
		pause(20 * time.Second)
		if w.over(); ear.take() != "" {
			t.Error("the callee has heard a sound")
		}
	})
}

func TestLocalRingback(t *testing.T) {
	for name, stop := range map[string]func(*world){
		"until the answer":     func(w *world) { w.one.says(200, true) },
		"until the next route": func(w *world) { w.one.says(503, false) },
		"until the carrier's RTP arrives": func(w *world) {
			w.one.says(183, true)
			settle()
			carrier, err := w.net.listen(netipAddr("10.2.0.1:40000"))
			w.check(err)
			_, err = carrier.WriteTo([]byte{0x80, 8, 0, 1, 0, 0, 0, 0, 0, 0, 0, 7, 0xd5}, udpAddr(w.relayAt(w.one.offered(), 0)))
			w.check(err)
		},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.Ringback = 2 * time.Second })
			ear := w.listenAt(callerVoice)
			w.caller.call("4420")
			settle()
			w.one.says(180, false)
			pause(1900 * time.Millisecond)
			w.caller.want(100, 180)
			pause(1500 * time.Millisecond)
			if w.caller.want(100, 180, 183); !strings.HasPrefix(ear.take(), string(media.Tone())) {
				t.Error("the caller hears no ringback")
			}
			stop(w)
			settle()
			ear.take()
			if pause(time.Second); ear.take() != "" {
				t.Error("the ringback continues")
			}
			w.endByOperator()
			w.over()
		})
	}
}

func TestRingingStatus(t *testing.T) {
	for _, tc := range []struct {
		caller, callee directory.RingingMode
		want           []int
	}{
		{0, directory.Ringing183, []int{100, 180, 183, 183, 486}},
		{directory.Ringing180, directory.Ringing183, []int{100, 180, 180, 180, 486}},
	} {
		bubble(t, "", "10", func(t *testing.T, w *world) {
			w.ledger.profile(t, "", func(p *directory.Profile) { p.Ringing = tc.caller })
			w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.Ringing = tc.callee })
			w.caller.call("4420")
			settle()
			for i, status := range []int{180, 180, 183, 486} {
				w.one.says(status, i == 1 || i == 2)
				settle()
			}
			w.caller.want(tc.want...)
			w.over()
		})
	}
}

func TestHoldKeepsTheOtherPartyListening(t *testing.T) {
	for old, hold := range map[string]string{"a=sendrecv": "a=inactive", "c=IN IP4 10.1.0.1": "c=IN IP4 0.0.0.0"} {
		bubble(t, hold, "10", func(t *testing.T, w *world) {
			w.ledger.profile(t, "", func(p *directory.Profile) { p.HoldMusic = prompt.HoldMusic })
			w.connect()
			ear := w.listenAt("10.2.0.1:40000")
			w.one.sdp = strings.Replace(w.one.sdp, "sendrecv", "recvonly", 1)
			w.one.invite = (&stage{world: w}).answerer(w.one)
			w.caller.asks(sip.INVITE, strings.Replace(w.caller.sdp, old, hold, 1))
			pause(time.Second)
			offer, _ := sdp.MainStream(w.one.offered())
			answer, _ := sdp.MainStream(w.caller.answers()[0].Body)
			if offer.Direction != sdp.SendOnly || offer.RTP.Addr().IsUnspecified() || (answer.Direction == sdp.Inactive) != (hold == "a=inactive") {
				t.Errorf("the offer is %s at %s, and the answer is %s", offer.Direction, offer.RTP, answer.Direction)
			}
			if music, _ := prompt.Say(prompt.HoldMusic, "", nil); !strings.HasPrefix(ear.take(), string(music[:4000])) {
				t.Error("the callee hears no music")
			}
			if hold == "a=inactive" {
				pause(calls.LongestPlayback)
				ear.take()
				if pause(time.Second); ear.take() == "" {
					t.Error("the music has ended")
				}
			}
			w.caller.sendBye()
			w.over()
		})
	}
}

// TestEachMomentOfAnnouncements is like TestEachMoment, for the sounds that the switch plays automatically.
func TestEachMomentOfAnnouncements(t *testing.T) {
	music := func(p *directory.Profile) { p.HoldMusic = prompt.HoldMusic }
	holdAndResume := func(s *stage, holder, held *phone) {
		s.hold(holder)
		s.hears(held, nil)
		s.asks(holder, sip.INVITE, sdpAt(mediaAt(holder.addr.Addr(), 40000).String(), 40000, 9))
		s.converse(holder, held)
		s.part(holder, held)
		s.wait(time.Second)
		s.nothingLost()
	}
	eachMoment(t, map[string]func(*stage){
		"talk time and ringback": func(s *stage) {
			s.quietly(func() {
				s.ledger.profile(s.t, "", func(p *directory.Profile) { p.AnnounceTime = true })
				s.ledger.must(s.t, &fsm.Put{Record: &sounds.Sound{ID: "time-left", Audio: "\x42"}})
			})
			s.caller.call("4420")
			s.until("INVITE", func() bool { return s.one.count(sip.INVITE) > 0 })
			s.one.says(180, false)
			s.wait(time.Second)
			s.one.says(200, true)
			s.until("200", func() bool { return slices.Contains(s.caller.statuses(), 200) })
			s.converse(s.caller, s.one)
			s.part(s.caller, s.one)
			s.books("c1 gw1 normal")
		},
		"music on hold": func(s *stage) {
			s.quietly(func() { s.ledger.profile(s.t, "", music) })
			s.established()
			holdAndResume(s, s.caller, s.one)
		},
		"music on hold across a bridge": func(s *stage) {
			s.quietly(func() {
				s.ledger.profile(s.t, "gw2", music)
				s.callBack()
			})
			holdAndResume(s, s.two, s.one)
		},
	})
}

// quietly runs a part of a story in which the owner does not die.
func (s *stage) quietly(part func()) {
	s.mu.Lock()
	at := s.at
	s.at = 0
	s.mu.Unlock()
	part()
	s.mu.Lock()
	s.at, s.n = at, 0
	s.mu.Unlock()
}
