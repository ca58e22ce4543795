package api

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/fraud"
	"tandem/fsm/members"
	"tandem/node/client"
	"tandem/node/notify/alarm"
)

// second brings up another node with a service address.
func (w *world) second() {
	w.t.Helper()
	w.must(&members.NodeUp{
		Node: "n2", Incarnation: 5, Level: fsm.Level, Version: "1.2.3",
		Addresses: []members.ServiceAddress{{IP: "10.0.0.12", Public: "203.0.113.12", Move: members.MoveNetlink}},
	})
}

func TestDrain(t *testing.T) {
	w := newWorld(t)
	_, _, err := w.admin.Cluster().Drain(t.Context(), "n1", client.DrainRequest{})
	p := wants(t, err, http.StatusConflict, client.CodeConflict)
	if p.Detail != "node n1 cannot drain: no other node can take its calls (it is the only full node)" || p.Hint == "" {
		t.Errorf("problem %+v", p)
	}
	w.second()
	n, r, err := w.as(client.RoleOperator).Cluster().Drain(t.Context(), "n1", client.DrainRequest{Reason: "new disk"})
	if err != nil || r.Index == 0 || !n.Draining || n.DrainBy != client.RoleOperator || n.DrainReason != "new disk" || !n.Drained {
		t.Errorf("%+v, %+v, %v", n, r, err)
	}
	_, _, err = w.admin.Cluster().Drain(t.Context(), "n2", client.DrainRequest{})
	if p := wants(t, err, http.StatusConflict, client.CodeConflict); !strings.Contains(p.Detail, "(n1 is also draining)") {
		t.Errorf("problem %+v", p)
	}
	if n, _, err = w.admin.Cluster().Undrain(t.Context(), "n1"); err != nil || n.Draining || n.DrainReason != "" {
		t.Errorf("%+v, %v", n, err)
	}
	_, _, err = w.admin.Cluster().Drain(t.Context(), "n9", client.DrainRequest{})
	wants(t, err, http.StatusNotFound, client.CodeNotFound)
	_, _, err = w.as(client.RoleViewer).Cluster().Drain(t.Context(), "n1", client.DrainRequest{})
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
}

// A node does not count as drained while it owns a call or a movable address.
func TestNodes(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.second()
	w.place(1, "861380013800")
	list, err := w.admin.Cluster().Nodes(t.Context())
	if err != nil || len(list.Items) != 2 {
		t.Fatalf("%+v, %v", list, err)
	}
	if n := list.Items[0]; n.Node != "n1" || !n.Up || n.Calls != 1 || n.Draining {
		t.Errorf("%+v", n)
	}
	n, _, err := w.admin.Cluster().Drain(t.Context(), "n2", client.DrainRequest{})
	if err != nil || n.Drained || len(n.Addresses) != 1 || n.Addresses[0].Public != "203.0.113.12" || n.Addresses[0].Home != "n2" {
		t.Errorf("%+v, %v", n, err)
	}
	addresses, err := w.admin.Cluster().ServiceAddresses(t.Context())
	if err != nil || len(addresses.Items) != 1 || addresses.Items[0].Owner != "n2" || addresses.Items[0].Move != members.MoveNetlink {
		t.Errorf("%+v, %v", addresses, err)
	}
}

func TestRemoveNode(t *testing.T) {
	w := newWorld(t)
	w.second()
	_, _, err := w.admin.Cluster().RemoveNode(t.Context(), "n2", true)
	if p := wants(t, err, http.StatusConflict, client.CodeConflict); !strings.Contains(p.Hint, "tandem node drain n2") {
		t.Errorf("problem %+v", p)
	}
	w.must(&members.NodeDown{Node: "n2", Incarnation: 5, Exited: true})
	_, _, err = w.admin.Cluster().RemoveNode(t.Context(), "n2", false)
	if p := wants(t, err, http.StatusConflict, client.CodeConflict); !strings.Contains(p.Detail, "2 voters would be left") {
		t.Errorf("problem %+v", p)
	}
	if _, _, err = w.admin.Cluster().RemoveNode(t.Context(), "n2", true); err != nil || len(w.gone) != 1 {
		t.Errorf("%v, removed %v", err, w.gone)
	}
	_, _, err = w.admin.Cluster().Node(t.Context(), "n2")
	wants(t, err, http.StatusNotFound, client.CodeNotFound)
}

func TestLevelNeedsTheCurrentConfirmation(t *testing.T) {
	w := newWorldAt(t, 1, func(*Config) {})
	cluster := w.admin.Cluster()
	before, _, err := cluster.Level(t.Context())
	if err != nil || before.Level != 1 || before.Possible != fsm.Level || len(before.Changes) != 0 {
		t.Fatalf("%+v, %v", before, err)
	}
	w.must(&fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: "4490", List: fraud.Malicious}, Forever: true})
	index := w.state.Index()
	for _, confirmation := range []string{before.Confirmation, "0123456789abcdef"} {
		_, _, err = cluster.ConfirmLevel(t.Context(), client.Level{Possible: fsm.Level, Confirmation: confirmation})
		wants(t, err, http.StatusConflict, client.CodeConflict)
	}
	if w.state.Index() != index {
		t.Error("an unconfirmed raise has reached the log, where version 0.1.0 would stop at it")
	}
	now, _, err := cluster.Level(t.Context())
	if err != nil || len(now.Changes) != 1 || now.Changes[0].Keep == "" {
		t.Fatalf("%+v, %v", now, err)
	}
	if _, _, err := cluster.ConfirmLevel(t.Context(), now); err != nil || w.state.Level() != fsm.Level {
		t.Errorf("level %d: %v", w.state.Level(), err)
	}
}

func TestLevelStaysWhileAStateIsWrong(t *testing.T) {
	w := newWorldAt(t, 1, func(c *Config) {
		c.Alarms = func(context.Context) []alarm.Alarm {
			return []alarm.Alarm{{Kind: alarm.State, Subject: "n2", Text: "differs"}}
		}
	})
	_, _, err := w.admin.Cluster().RaiseLevel(t.Context(), fsm.Level)
	if p := wants(t, err, http.StatusConflict, client.CodeConflict); !strings.Contains(p.Detail, "n2 differs") || w.state.Level() != 1 {
		t.Errorf("level %d: %+v", w.state.Level(), p)
	}
}

func TestRaiseLevel(t *testing.T) {
	w := newWorld(t)
	if _, _, err := w.admin.Cluster().RaiseLevel(t.Context(), fsm.Level); err != nil {
		t.Error(err)
	}
	_, _, err := w.admin.Cluster().RaiseLevel(t.Context(), fsm.Level+1)
	if p := wants(t, err, http.StatusConflict, "conflict"); p.Hint == "" {
		t.Errorf("problem %+v", p)
	}
	if s, _, err := w.admin.Cluster().TransferLeadership(t.Context()); err != nil || s.Leader != "n2" {
		t.Errorf("%+v, %v", s, err)
	}
}

// A member serves the addresses that it owns now, which need not be the addresses in its configuration.
func TestMembersShowCurrentAddresses(t *testing.T) {
	w := newWorld(t)
	w.second()
	w.must(&members.NodeDown{Node: "n2", Incarnation: 5, Exited: true})
	list, err := w.admin.Cluster().Members(t.Context())
	if err != nil || len(list.Items[0].Services) != 1 || len(list.Items[1].Services) != 0 {
		t.Errorf("n1 must serve the address of n2: %+v, %v", list, err)
	}
}
