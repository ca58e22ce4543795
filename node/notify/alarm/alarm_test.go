package alarm_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tandem/node/notify/alarm"
)

// subjects formats the subjects of the given alarms.
func subjects(list []alarm.Alarm) string {
	var out []string
	for _, a := range list {
		out = append(out, string(a.Kind)+" "+a.Subject)
	}
	return fmt.Sprint(out)
}

func TestAlarmKeepsItsBeginning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := alarm.New("n1", nil)
		begun := time.Now()
		l.Raise(alarm.Alarm{Kind: alarm.Disk, Subject: "n1", Text: "hangs"})
		time.Sleep(time.Minute)
		l.Raise(alarm.Alarm{Kind: alarm.Disk, Subject: "n1", Text: "is full"})
		l.Raise(alarm.Alarm{Kind: alarm.Certificate, Subject: "n1", Text: "ends in 5 days"})
		all := l.All()
		if subjects(all) != "[disk n1 certificate n1]" || !all[0].Since.Equal(begun) || all[0].Text != "is full" {
			t.Fatalf("got %+v", all)
		}
		if all[0].Severity != alarm.Critical || all[0].Next == "" || all[0].Meaning == "" || !slices.Equal(all[0].Nodes, []string{"n1"}) {
			t.Errorf("the kind's meaning and next step are missing: %+v", all[0])
		}
		l.Clear(alarm.Disk, "n1")
		if got := subjects(l.All()); got != "[certificate n1]" {
			t.Errorf("after Clear: %s", got)
		}
	})
}

func TestReportClearsWhatIsNotInIt(t *testing.T) {
	l := alarm.New("n1", nil)
	l.Raise(alarm.Alarm{Kind: alarm.Disk, Subject: "n1"})
	l.Report(alarm.Gateway, alarm.Alarm{Subject: "a"}, alarm.Alarm{Subject: "b"})
	l.Report(alarm.Gateway, alarm.Alarm{Subject: "b"})
	if got := subjects(l.All()); got != "[disk n1 gateway b]" {
		t.Errorf("got %s", got)
	}
}

func TestAlarmThatMendsItselfIsNotShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := alarm.New("n1", nil)
		look := func() { l.Report(alarm.Records, alarm.Alarm{Subject: "n1", After: 30 * time.Second}) }
		look()
		if got := l.All(); len(got) != 0 {
			t.Fatalf("shown at once: %+v", got)
		}
		time.Sleep(30 * time.Second)
		look()
		if got := l.All(); len(got) != 1 {
			t.Fatalf("not shown after 30 s: %+v", got)
		}
	})
}

func TestAlarmOfEventEndsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := alarm.New("n1", nil)
		l.Raise(alarm.Alarm{Kind: alarm.Address, Subject: "10.0.0.1", For: time.Minute})
		time.Sleep(59 * time.Second)
		if len(l.All()) != 1 {
			t.Fatal("gone too early")
		}
		time.Sleep(time.Second)
		if got := l.All(); len(got) != 0 {
			t.Fatalf("still there: %+v", got)
		}
	})
}

func TestListIsBounded(t *testing.T) {
	l := alarm.New("n1", nil)
	for i := range 5000 {
		l.Raise(alarm.Alarm{Kind: alarm.Gateway, Subject: fmt.Sprint(i)})
	}
	if n := len(l.All()); n != 1000 {
		t.Errorf("%d alarms", n)
	}
}

func TestOneKindCannotFillTheList(t *testing.T) {
	l := alarm.New("n1", nil)
	var phones []alarm.Alarm
	for i := range 1000 {
		phones = append(phones, alarm.Alarm{Subject: fmt.Sprint(i)})
	}
	l.Report(alarm.Phone, phones...)
	before := subjects(l.All())
	slices.Reverse(phones)
	if l.Report(alarm.Phone, phones...); len(l.All()) != 200 || subjects(l.All()) != before {
		t.Errorf("%d alarms, or others than before", len(l.All()))
	}
}

func TestMergeSaysWhoSeesIt(t *testing.T) {
	at := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	one := func(node, subject string, since time.Duration) alarm.Alarm {
		return alarm.Alarm{Kind: alarm.Gateway, Subject: subject, Severity: alarm.Critical, Since: at.Add(since), Nodes: []string{node}}
	}
	got := alarm.Merge([]alarm.Alarm{one("n2", "a", time.Minute)}, []alarm.Alarm{one("n1", "a", 0), one("n1", "b", time.Hour)})
	if subjects(got) != "[gateway a gateway b]" || !slices.Equal(got[0].Nodes, []string{"n1", "n2"}) || !got[0].Since.Equal(at) {
		t.Errorf("got %+v", got)
	}
}

func TestEveryKindHasMeaningAndNextStep(t *testing.T) {
	seen := map[alarm.Kind]bool{}
	for _, k := range alarm.Kinds() {
		if k.Kind == "" || k.Meaning == "" || k.Next == "" || k.Severity == 0 || seen[k.Kind] {
			t.Errorf("kind %+v", k)
		}
		seen[k.Kind] = true
	}
}

func TestCarrierFailureDoesNotDegradeTheCluster(t *testing.T) {
	for kind, want := range map[alarm.Kind]bool{alarm.Gateway: false, alarm.Registration: false, alarm.Node: true, alarm.Disk: true} {
		if got := (alarm.Alarm{Kind: kind, Severity: alarm.Critical}).Degrades(); got != want {
			t.Errorf("%s: got %t", kind, got)
		}
	}
}
