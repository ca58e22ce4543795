package api

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/client"
)

// randomCalls places the same pseudo-random calls in every test environment, and returns how many were rejected.
func (w *world) randomCalls() (refused int) {
	w.business()
	random := rand.New(rand.NewPCG(1, 2))
	source, _ := core.ParseAddr("192.0.2.10:5060")
	const callCount, longest = 200, 8
	var ends [callCount + longest][]*calls.EndCall
	for i := range ends {
		w.wait(10 * time.Second)
		for _, end := range ends[i] {
			w.owned(end)
		}
		if i >= callCount {
			continue
		}
		id, until, answered := core.CallID{1, byte(i)}, i+1+random.IntN(longest), random.IntN(2) == 0
		start := &calls.StartCall{Call: id, Source: source, Caller: fmt.Sprint(44200 + random.IntN(6)), Callee: fmt.Sprint(8613800 + random.IntN(20))}
		if w.tryOwned(start).Code != core.OK {
			refused++
			continue
		}
		end := &calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndCanceled}
		if w.owned(&calls.Progress{Call: id, Epoch: 1}); answered {
			w.owned(&calls.AnswerCall{Call: id, Epoch: 1})
			end.Reason = core.EndNormal
		}
		ends[until] = append(ends[until], end)
	}
	return refused
}

// A dry run rejects as many calls as the state machine rejects when the same parameters are active.
func TestBlacklistDryRunPredictsApply(t *testing.T) {
	const prefix = "SS_BLACK_LIST_"
	open := newWorld(t)
	open.randomCalls()
	for _, parameters := range []map[string]string{
		{prefix + "MALICIOUS_CALL_LIMIT": "10", prefix + "MALICIOUS_CALL_EXPIRE": "125"},
		{prefix + "CALLER_CONCURRENT_LIMIT": "3", prefix + "CALLER_CONCURRENT_EXPIRE": "125"},
		{prefix + "NO_ANSWER_LIMIT": "3"},
		{prefix + "MALICIOUS_CALL_LIMIT": "14", prefix + "CALLER_CONCURRENT_LIMIT": "4", prefix + "NO_ANSWER_LIMIT": "3"},
	} {
		strict := newWorld(t)
		for name, value := range parameters {
			strict.must(&core.SetParameter{Name: name, Value: value})
		}
		run, err := open.admin.DryRunBlacklist(t.Context(), client.BlacklistTrial{Parameters: parameters})
		if want := strict.randomCalls(); err != nil || run.Refused != want || want == 0 {
			t.Errorf("%v: %d refused in the dry run, %d in fact; %v", parameters, run.Refused, want, err)
		}
	}
	_, err := open.admin.DryRunBlacklist(t.Context(), client.BlacklistTrial{Parameters: map[string]string{"NO_SUCH": "1"}})
	wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
}

// A source can be blocked in every form in which Tandem prints it.
func TestBlockedSources(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	for _, c := range []struct{ given, stored, from string }{
		{"203.0.113.9:5060", "203.0.113.9", "203.0.113.9:5071"},
		{"203.0.113.9/32", "203.0.113.9", "203.0.113.9:5071"},
		{"203.0.113.0/24", "203.0.113.0/24", "203.0.113.200:5060"},
		{"[2001:db8::7]:5060", "2001:db8::", "[2001:db8::8]:5060"},
		{"2001:db8::/48", "2001:db8::/48", "[2001:db8:0:5::1]:5060"},
	} {
		if _, _, err := w.admin.PutBlacklistEntry(ctx, c.given, client.BlacklistEntrySettings{}); err != nil {
			t.Fatal(err)
		}
		from, _ := core.ParseAddr(c.from)
		w.must(&calls.Refused{Source: from, Reason: core.EndUnknownSource, Count: 3})
		why, err := w.admin.WhyBlocked(ctx, c.from)
		if err != nil || why.Items[0].Number != c.stored || why.Items[0].Hits != 3 || why.Items[0].LastHit.IsZero() {
			t.Errorf("%s: %+v, %v", c.given, why, err)
		}
		if _, err := w.admin.DeleteBlacklistEntry(ctx, c.given, "", "", ""); err != nil {
			t.Error(err)
		}
	}
	for _, invalid := range []string{"0.0.0.0/0", "203.0.113.9/24", "203.0.113.9:99999", "203.0.113/24"} {
		_, _, err := w.admin.PutBlacklistEntry(ctx, invalid, client.BlacklistEntrySettings{})
		wants(t, err, http.StatusUnprocessableEntity, client.CodeInvalid)
	}
}

func TestUnblockingForOneAccount(t *testing.T) {
	w := newWorld(t)
	w.script(w.token(client.RoleAdmin), `200 PUT /accounts/acme {"type":"customer","currency":"USD"}
		200 PUT /blacklist/4420 {}
		200 PUT /blacklist/4420 {"account":"acme"}
		200 DELETE /blacklist/4420?list=malicious&account=acme
		404 DELETE /blacklist/4420?account=acme
		200 DELETE /blacklist/4420?account=*`)
}
