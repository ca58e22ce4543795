package call

import (
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/media/sdp"
	"tandem/sip"
)

// unsaved lists the fields of a Call that the scenarios do not show to be restored, with the reason. Each line has the
// path of a struct, followed by names of its fields.
var unsaved = map[string]string{
	"belongs to the node": `
		. kit listener
		carry Engine Owner Plan
		media.Media.stream session
		media.Media.secondary session`,
	"changes with the owner": `
		. epoch
		credit grant end cutAt extendAt muteAt
		legs.Leg.saved.Dialog LocalSeq RemoteSeq
		legs.Leg.saved Mark
		legs.Leg refreshed expires due
		plan Epoch
		steering markAt
		steering.orders markedBy
		takeover displaced moveAt`,
	"is what one owner has seen or tried; the next owner starts again": `
		. presence interruption reports
		journal pace
		legs heard lost routed immovable relocatedAt moveGuessed
		legs.Leg answered retries
		media.Media heard parsed refusals
		setup proofAfterDecision proofProposed proofStored proven
		steering.orders refers notified`,
	"is used only until the answer": `
		announcer refusal
		carry Answer bare emergency invite
		hunt abandoning barred best contacts dead followed forwarded inherited next redirects ringBy seized timerC unacked winner
		hunt.attempts abandoned answered cancelSeen canceled candidate closed forks heard interval number offerless rang
		hunt.attempts agent from req restored retries sdp started turn tx uncovered
		media claimed rings
		media.Media rtp codec callerCodec
		media.Media.stream ports
		media.Media.secondary ports
		setup ackBy ackProbed answer answerBy calleeLeft delay earlyBye earlyEnd grant inquired invite late leaseAt offer pass progress
		setup contact rejection resendAt retryAfter settled18x startBy tx unreported unwanted warning`,
	"is work in progress, which a peer's retransmission or the record starts again": `
		. actions asks shortened
		credit cutDue muted toppedUp
		journal inflight mediaDirty newKeys queue releaseBy saveAt withheld
		legs keys offerAt
		legs.Leg dirty exchange fault inAck
		offers answerBy inherited pending saveAt
		steering streams
		steering.orders left referring success timedOutAt
		steering.orders.menu hashAt input keys retryAt
		teardown byeAt byeHeard canceled deferred detail end endBy endSince extended forgetAt outboxed waiting`,
	"is derived from the last SDP or from the record when it is needed": `
		announcer dueAt
		carry Private Stored
		hunt calledPhone
		legs behind
		media.Media.stream keyTag
		media.Media.stream.remote RTCP
		media.Media.secondary keyTag
		media.Media.secondary.remote RTCP
		steering recording
		steering.orders envelope greeting message private`,
}

func unsavedFields() (names []string) {
	for _, lines := range unsaved {
		for line := range strings.Lines(strings.TrimSpace(lines)) {
			words := strings.Fields(line)
			for _, name := range words[1:] {
				names = append(names, strings.TrimLeft(words[0]+"."+name, "."))
			}
		}
	}
	return names
}

// encoded matches the fields of records that are stored whole. TestLegRoundTrip and the tests of their packages check
// that no field of such a record is left out.
var encoded = regexp.MustCompile(`^(plan|legs.Leg.saved|media.Media.\w+.remote)\.`)

// TestTakeoverRestoresEveryField compares settled calls before and after a takeover. Each field is either listed in
// unsaved, or is set in at least one scenario and equal in all. A new field therefore fails until it is considered.
func TestTakeoverRestoresEveryField(t *testing.T) {
	set, listed := map[string]bool{}, map[string]bool{}
	for name, scenario := range settledCalls {
		bubble(t, name, "100", func(t *testing.T, w *world) {
			scenario(w)
			pause(5 * time.Second)
			before := w.fields(listed)
			w.restart(0)
			pause(ackAgain)
			after := w.fields(listed)
			if len(before) == 0 {
				t.Fatal("there is no call")
			}
			for at, was := range before {
				set[at.name] = set[at.name] || was != ""
				if after[at] != was {
					t.Errorf("%s%s was %s, and is %s", at.name, at.index, was, after[at])
				}
			}
		})
	}
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if !set[name] && !encoded.MatchString(name) {
			t.Errorf("no scenario sets %s: save it and add a scenario, or list it in unsaved", name)
		}
	}
	for _, name := range unsavedFields() {
		if !listed[name] {
			t.Errorf("%s is listed, but is no field", name)
		}
	}
}

var settledCalls = map[string]func(*world){
	"plain":       (*world).connect,
	"transcoding": func(w *world) { w.connectTranscoded() },
	"settings": func(w *world) {
		g, _ := w.ledger.state.Directory.RoutingGateway("gw1")
		g.Source, g.Profile.Timer = directory.SourceStrict, directory.SupportRequired
		w.ledger.must(w.t, &fsm.Put{Record: &g})
		w.connect()
	},
	"hold": func(w *world) {
		w.connect()
		w.caller.asks(sip.INVITE, strings.Replace(w.caller.sdp, "sendrecv", "sendonly", 1))
		settle()
		w.one.sdp = strings.Replace(w.one.sdp, "sendrecv", "recvonly", 1)
		w.one.says(200, true)
	},
	"SRTP": func(w *world) {
		w.caller.sdp, _ = secured(w.t, w.caller.sdp, 7, sdp.SuiteAES128SHA80)
		w.one.sdp, _ = secured(w.t, w.one.sdp, 7, sdp.SuiteAES128SHA80)
		w.connect()
	},
	"video": func(w *world) {
		const video = "m=video 40002 RTP/AVP 31\r\n"
		w.caller.sdp = strings.Replace(w.caller.sdp, "m=audio", video+"m=audio", 1) + video
		w.one.sdp = strings.Replace(w.one.sdp, "m=audio", video+"m=audio", 1) + video
		w.connect()
	},
	"422": func(w *world) {
		w.connectTimed(nil, header("Session-Expires", "90"))
		pause(46 * time.Second)
		req, tx := w.one.last(sip.UPDATE)
		res := req.Response(422, "")
		res.Headers.Add("Min-SE", "600")
		w.one.reply(tx, res)
		settle()
		req, tx = w.one.last(sip.UPDATE)
		w.one.reply(tx, agrees(req))
	},
	"transfer": func(w *world) {
		w.takeOrders()
		w.connect()
		w.transfer()
	},
	"menu": func(w *world) {
		w.ledger.must(w.t, &fsm.Put{Record: &ivr.AccessNumber{Number: "800", Free: true, Service: ivr.ServiceEcho}})
		w.caller.call("800")
	},
}

// field identifies one value of a call.
type field struct {
	call        core.CallID
	name, index string
}

// fields returns the values of all calls as text, with "" for a zero value. It notes the unsaved fields in listed.
func (w *world) fields(listed map[string]bool) map[field]string {
	values, skipped := map[field]string{}, unsavedFields()
	var walk func(field, reflect.Value)
	walk = func(at field, v reflect.Value) {
		inner := func(name string) bool { return strings.HasPrefix(name, at.name+".") }
		ours := v.Type().PkgPath() == "tandem/node/call" && v.Type() != reflect.TypeFor[deadline]() || slices.ContainsFunc(skipped, inner)
		switch {
		case slices.Contains(skipped, at.name):
			listed[at.name] = true
		case v.Type() == reflect.TypeFor[*Call](), v.Kind() == reflect.Pointer && v.IsNil() && ours:
		case v.Kind() == reflect.Pointer && !v.IsNil():
			walk(at, v.Elem())
		case v.Kind() == reflect.Struct && ours:
			for f, value := range v.Fields() {
				walk(field{at.call, strings.TrimPrefix(at.name+"."+f.Name, "."), at.index}, value)
			}
		case (v.Kind() == reflect.Array || v.Kind() == reflect.Slice) && ours:
			for i := range v.Len() {
				walk(field{at.call, at.name, fmt.Sprint(at.index, "[", i, "]")}, v.Index(i))
			}
		case v.IsZero(), v.Kind() == reflect.Slice && v.Len() == 0:
			values[at] = ""
		default:
			values[at] = fmt.Sprintf("%+v", reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem())
		}
	}
	var mu sync.Mutex
	_, err := w.node.control.gather(w.t.Context(), func(c *Call) {
		mu.Lock()
		defer mu.Unlock()
		walk(field{call: c.id}, reflect.ValueOf(c).Elem())
	})
	w.check(err)
	return values
}
