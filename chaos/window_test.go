package chaos_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tandem/chaos"
)

// TestWindows checks which guarantees each fault relaxes, and for how long.
func TestWindows(t *testing.T) {
	for _, tc := range []struct{ faults, want string }{
		{"10s kill n1 for 5s", "10-13 15-18"},
		{"10s kill n1 for 1s", "10-11 11-14"},
		{"10s clock n1 1h for 5s", ""},
		{"10s transfer n1", "10-13"},
		{"10s loss all 0.1 for 20s", "10-33"},
		{"10s power all for 5s", "10-13 10-15!dead 15-18"},
		{"10s partition n1|n2,n3 for 10s", "10-13 20-23"},
		{"10s partition n1|n2|n3 for 10s", "10-13 10-20! 20-23"},
		{"10s partition n1,n2|n2,n3 for 10s", "10-13 20-23"}, // n2 reaches both groups
		{"10s cut n1>n2 for 10s", "10-13 20-23"},
		{"10s cut n1>n2 for 10s\n10s cut n3>n2 for 10s\n10s cut n1>n3 for 10s", "10-13 10-13 10-13 10-20! 20-23 20-23 20-23"},
		{"10s kill n1 for 10s\n12s partition n2|n3 for 2s", "10-13 12-14 12-14!dead 14-17 20-23"},
		{"10s pause n1,n2 for 2s", "10-12 10-12!dead 12-15"},
	} {
		plan, err := chaos.ParseSchedule(tc.faults)
		if err != nil {
			t.Fatal(err)
		}
		var struck []chaos.Struck
		for _, f := range plan {
			struck = append(struck, chaos.Struck{Fault: f, From: f.At, To: f.At + f.For})
		}
		var got []string
		for _, w := range chaos.Windows(struck, []string{"n1", "n2", "n3"}, 3*time.Second) {
			text := fmt.Sprintf("%g-%g", w.From.Seconds(), w.To.Seconds())
			if w.Lost {
				text += "!"
			}
			if w.Lost && !w.Alive {
				text += "dead"
			}
			got = append(got, text)
		}
		if strings.Join(got, " ") != tc.want {
			t.Errorf("%q: %q, want %q", tc.faults, strings.Join(got, " "), tc.want)
		}
	}
}

// TestCommitsResume stops all commits from 10 s to 20 s, and checks which faults explain that.
func TestCommitsResume(t *testing.T) {
	for faults, explained := range map[string]bool{
		"":                    false,
		"10s kill n1 for 10s": false,
		"10s hangdisk n1 for 10s\n12s drain n2 for 8s\n15s transfer n3": false,
		"10s partition n1|n2,n3 for 10s\n14s stall n1 1s for 2s":        false,
		"10s power all for 4s":                        false,
		"10s power all for 6s":                        true,
		"10s kill n1 for 10s\n14s fulldisk n2 for 2s": true,
		"10s kill n1 for 10s\n10s cut n2>n3 for 10s":  true,
	} {
		plan, err := chaos.ParseSchedule(faults)
		if err != nil {
			t.Fatal(err)
		}
		var struck []chaos.Struck
		for _, f := range plan {
			struck = append(struck, chaos.Struck{Fault: f, From: f.At, To: f.At + f.For})
		}
		var r chaos.Recorder
		for _, at := range []time.Duration{10 * time.Second, 20 * time.Second} {
			r.Commit(chaos.Commit{At: at, Node: "n2"})
			r.Commit(chaos.Commit{At: at, Node: "n3"})
		}
		r.ExpectCommits(struck, []string{"n1", "n2", "n3"}, 8*time.Second, 22*time.Second)
		if found := chaos.Check(r.History()); (found == nil) != explained {
			t.Errorf("%q: %v", faults, found)
		}
	}
}

// A node without a majority must reject calls at once, unless it has just resumed from a freeze.
func TestSilenceWithoutAMajority(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		resumed, dialled time.Duration
		allowed          bool
	}{{15 * s, 20 * s, true}, {15 * s, 50 * s, false}, {9 * s, 20 * s, true}, {5 * s, 20 * s, false}, {30 * s, 20 * s, false}} {
		h := chaos.History{Calls: []chaos.Call{{ID: "a", Began: c.dialled}}, Windows: chaos.Windows([]chaos.Struck{
			{Fault: chaos.Fault{Kind: chaos.Partition, Groups: [][]string{{"n1"}, {"n2"}, {"n3"}}}, From: 10 * s, To: 60 * s},
			{Fault: chaos.Fault{Kind: chaos.Pause, Groups: [][]string{{"n1"}}}, From: c.resumed - 2*s, To: c.resumed},
		}, []string{"n1", "n2", "n3"}, 3*s)}
		if found := fmt.Sprint(chaos.Check(h)); strings.Contains(found, "want 503") == c.allowed {
			t.Errorf("%+v: %s", c, found)
		}
	}
}
