package sim_test

import (
	"context"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/node"
	"tandem/node/notify/alarm"
)

// shows reports whether a node lists an alarm.
func shows(n *node.Node, kind alarm.Kind, subject string) bool {
	return slices.ContainsFunc(n.Alarms(context.Background()), func(a alarm.Alarm) bool {
		return a.Kind == kind && a.Subject == subject && a.Next != ""
	})
}

// TestAlarms injects one fault after another. Every node, including the affected node, must show the alarm during the
// fault, and no node may show it afterwards.
func TestAlarms(t *testing.T) {
	for fault, want := range map[string]alarm.Alarm{
		"fulldisk n3":        {Kind: alarm.Disk, Subject: "n3"},
		"clock n2 1h":        {Kind: alarm.Clock, Subject: "n2"},
		"kill n3":            {Kind: alarm.Node, Subject: "n3"},
		"partition n1|n2,n3": {Kind: alarm.Lease, Subject: "n1"},
	} {
		t.Run(fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newExchange(t, 12)
				x.provision(100 * billing.Unit)
				quiet := func(n *node.Node) bool { return len(n.Alarms(context.Background())) == 0 }
				x.eventually("nothing is wrong", quiet)
				ran := make(chan error, 1)
				go func() { ran <- x.Run(context.Background(), schedule(t, "0s "+fault+" for 20s")) }()
				time.Sleep(5 * time.Second)
				if want.Kind == alarm.Disk {
					x.do(&core.SetParameter{Name: "SS_REPLY_UNAUTHORIZED", Value: "1"}) // only a write detects a full disk
				}
				time.Sleep(10 * time.Second)
				for _, s := range x.nodes {
					n := s.running()
					if n == nil || want.Kind == alarm.Lease && string(n.ID()) != want.Subject {
						continue
					}
					if !shows(n, want.Kind, want.Subject) {
						t.Errorf("%s does not show %s %s: %+v", n.ID(), want.Kind, want.Subject, n.Alarms(context.Background()))
					}
				}
				if err := <-ran; err != nil {
					t.Error(err)
				}
				x.eventually("nothing is wrong any more", quiet)
				x.finish()
			})
		})
	}
}

// A restarted node has an old state until it has replayed its log. It must not report the problems of that time.
func TestNoAlarmsFromAnOldState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExchange(t, 12)
		x.provision(100 * billing.Unit)
		ran := make(chan error, 1)
		faults := schedule(t, "0s kill n3 for 10s\n30s partition n2|n1,n3 for 30s\n31s kill n2 for 1s")
		go func() { ran <- x.Run(t.Context(), faults) }()
		time.Sleep(8 * time.Second)
		if _, err := x.nodes[1].running().Cluster().Backup(t.Context(), io.Discard); err != nil { // takes a snapshot
			t.Error(err)
		}
		time.Sleep(40 * time.Second)
		if shows(x.nodes[1].running(), alarm.Node, "n3") {
			t.Error("n2 reports that n3 is down, although n3 returned before n2 restarted")
		}
		if err := <-ran; err != nil {
			t.Error(err)
		}
		x.finish()
	})
}
