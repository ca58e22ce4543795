package commit

import (
	"errors"
	"testing"
	"testing/synctest"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/voicemail"
	"tandem/node/call"
	"tandem/node/host/budget"
)

// A tenant without budget can start nothing new, but its established calls and its emergency calls are served.
func TestCommandsOfThrottledTenant(t *testing.T) {
	s, id := fsm.New(fsm.Config{}), core.CallID{1}
	for _, b := range []core.Body{
		&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level},
		&fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}},
		&fsm.Put{Record: &ledger.Account{ID: "north", Type: ledger.Customer, Currency: "USD", RateTable: "std", IsReseller: true}},
		&fsm.Put{Record: &ledger.Account{ID: "shop", Type: ledger.Customer, Currency: "USD", RateTable: "std", Reseller: "north"}},
		&fsm.Put{Record: &directory.Phone{Number: "1001", Account: "shop"}},
		&fsm.Put{Record: &directory.Phone{Number: "1002", Account: "north"}},
		&fsm.Put{Record: &directory.MappingGateway{ID: "pbx", Account: "shop", Access: directory.Access{User: "pbx"}}},
		&fsm.Put{Record: &directory.MappingGateway{ID: "granted", Account: "shop", Access: directory.Access{User: "granted"}, MaxCPS: 900}},
		&fsm.Put{Record: &directory.MappingGateway{ID: "direct", Account: "north", Access: directory.Access{User: "direct"}, TechPrefix: "77"}},
		&fsm.Put{Record: &lists.NumberList{Name: lists.EmergencyList, Numbers: []string{"112"}}},
		&fsm.Put{Record: &ivr.AccessNumber{Number: "800", Service: ivr.ServiceCards}},
		&calls.StartCall{Call: id, Phone: "1001", Callee: "800"},
	} {
		cmd := core.Command{Origin: core.Origin{Node: "n1", Incarnation: 1}, Body: b}
		if r := s.Apply(s.Index()+1, fsm.Entry{At: 1.8e15, Commands: []core.Command{cmd}}).Results[0]; r.Code != core.OK {
			t.Fatal(r.Detail)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		limited := 0
		m := Meter{func(f func(*fsm.State)) { f(s) }, s.At, new(budget.Meter), func(string) { limited++ }, func() bool { return false }}
		admit := func(b core.Body, size int) error {
			return m.admit(&call.Command{Priority: cluster.PriorityStart, Body: b}, size)
		}
		for range 400 {
			if err := admit(&voicemail.Record{Call: id}, voicemail.MaxPart); err != nil {
				t.Fatal(err)
			}
		}
		for _, b := range []core.Body{
			&calls.StartCall{Phone: "1001", Callee: "*72"}, &calls.StartCall{MappingGateway: "pbx", Callee: "4930"},
			&calls.ReferCall{Call: id, By: calls.LegA, Callee: "4930"}, &directory.BindGateway{User: "pbx"},
			&directory.PutBinding{Number: "1001"}, &directory.PutBinding{Number: directory.SubscriberName("pbx")},
			&directory.DropBinding{Number: "1001", CallID: "x"},
		} {
			limited = 0
			if err := admit(b, 0); !errors.Is(err, cluster.ErrBusy) || limited != 1 {
				t.Errorf("%T %+[1]v: %v, want a reported rejection", b, err)
			}
		}
		for _, b := range []core.Body{
			&calls.StartCall{Phone: "1001", Callee: "112"}, &calls.ReferCall{Call: id, By: calls.LegA, Callee: "112"},
			&calls.AnswerCall{Call: id}, &calls.ExtendCall{Call: id}, &calls.EndCall{Call: id}, &calls.UpdateLegs{Call: id},
			&calls.ReferCall{Call: id, By: calls.LegA, Leave: true}, &ivr.Continue{Call: id}, &directory.DropBinding{Number: "1001"},
			&calls.StartCall{Phone: "1002", Callee: "4930"}, &calls.StartCall{MappingGateway: "granted", Callee: "4930"},
			&calls.StartCall{Call: id, Phone: "1001", Callee: "800"}, // a retransmitted INVITE after a node failover
		} {
			if err := admit(b, 0); err != nil {
				t.Errorf("%T %+[1]v: %v", b, err)
			}
		}
		m.Paused = func() bool { return true }
		for callee, want := range map[string]error{"774930": cluster.ErrBusy, "77112": nil} {
			if err := admit(&calls.StartCall{MappingGateway: "direct", Callee: callee}, 0); !errors.Is(err, want) {
				t.Errorf("call to %s at a paused node: %v, want %v", callee, err, want)
			}
		}
	})
}
