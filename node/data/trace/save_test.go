package trace

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

var roomy = Limits{Bytes: 2e9, Age: 14 * 24 * time.Hour}

func find(t testing.TB, s *Store, q Query) []Message {
	t.Helper()
	found, err := s.Find(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// random returns 40 hexadecimal digits that depend only on the arguments.
func random(parts ...any) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendln(nil, parts...)))[:40]
}

func queryOf(n int) Query {
	return Query{CallIDs: []string{random(n, 0)}, Prefix: random(n, 1)[:indexedPrefix]}
}

const messagesPerCall = 14

// answeredCall returns the messages of call number n, alternating between its legs.
func answeredCall(n int) (messages []Message) {
	from, to := 442070000000+n*7919%1e7, 8613800000000+n*104729%1e8
	for step, kind := range []string{"INVITE", "100 Trying", "180 Ringing", "200 OK", "ACK", "BYE", "200 OK"} {
		method := []string{"INVITE", "INVITE", "INVITE", "INVITE", "ACK", "BYE", "BYE"}[step]
		for leg := range 2 {
			first, more, sdp := "SIP/2.0 "+kind, "", ""
			if kind == method {
				first = fmt.Sprintf("%s sip:%d@203.0.113.20:5060 SIP/2.0\r\nMax-Forwards: 70", kind, to)
			}
			if step == 0 || step == 3 {
				more = "Contact: <sip:" + random(n, leg, step)[:16] + "@198.51.100.7:5060>\r\nSupported: timer, 100rel\r\n" +
					"Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, INFO, UPDATE\r\nContent-Type: application/sdp\r\n"
				sdp = fmt.Sprintf("v=0\r\no=- %d 1 IN IP4 198.51.100.7\r\ns=-\r\nc=IN IP4 198.51.100.7\r\nt=0 0\r\nm=audio %d RTP/AVP 8 101\r\n"+
					"a=rtpmap:8 PCMA/8000\r\na=rtpmap:101 telephone-event/8000\r\na=fmtp:101 0-16\r\na=ptime:20\r\na=sendrecv\r\n", from*(step+leg+3), 20000+n%9000)
			}
			raw := fmt.Appendf(nil, "%s\r\nVia: SIP/2.0/UDP 198.51.100.7:5060;branch=z9hG4bK%s;rport\r\nFrom: <sip:%d@198.51.100.7>;tag=%s\r\n"+
				"To: <sip:%d@203.0.113.20>;tag=%s\r\nCall-ID: %s\r\nCSeq: 1 %s\r\n%sContent-Length: %d\r\n\r\n%s",
				first, random(n, leg, method)[:24], from, random(n, leg, "f")[:16], to, random(n, leg, "t")[:16], random(n, leg), method, more, len(sdp), sdp)
			messages = append(messages, Message{Transport: "udp", Direction: Direction(leg), Local: node, Peer: caller, Raw: raw})
		}
	}
	return messages
}

func recordNow(s *Store, messages ...Message) {
	for _, m := range messages {
		m.At = time.Now()
		s.Record(m)
	}
}

// withCalls runs a test in virtual time, on a store that has saved the calls 0 to 5, each followed by a pause.
func withCalls(t *testing.T, pause time.Duration, test func(*testing.T, *Store)) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Bytes: minBytes, Dir: filepath.Join(t.TempDir(), "traces")})
		for n := range 6 {
			recordNow(s, answeredCall(n)...)
			s.Save(roomy)
			time.Sleep(pause)
		}
		test(t, s)
	})
}

// wantOnDisk checks which of the calls 0 to 9 can be read after a restart, and that the size is correct.
func wantOnDisk(t *testing.T, s *Store, want string) {
	t.Helper()
	restarted, got := New(s.cfg), ""
	for n := range 10 {
		if len(find(t, restarted, queryOf(n))) == messagesPerCall {
			got += fmt.Sprint(n)
		}
	}
	if got != want || restarted.Size() != s.Size() {
		t.Errorf("the disk has the calls %q in %d bytes, want %q in %d bytes", got, restarted.Size(), want, s.Size())
	}
}

func TestRestartAndRetention(t *testing.T) {
	withCalls(t, 24*time.Hour, func(t *testing.T, s *Store) {
		before := find(t, s, queryOf(2))
		s = New(s.cfg)
		if after := find(t, s, queryOf(2)); len(before) != messagesPerCall || !reflect.DeepEqual(before, after) {
			t.Fatalf("%d messages before the restart, and %d after it", len(before), len(after))
		}
		for i, m := range answeredCall(2) {
			if !bytes.Equal(m.Raw, before[i].Raw) {
				t.Errorf("got %q, want %q", before[i].Raw, m.Raw)
			}
		}
		recordNow(s, answeredCall(6)...)
		s.Save(Limits{Bytes: 2e9, Age: time.Hour, Tentative: true})
		wantOnDisk(t, s, "0123456")
		s.Save(Limits{Bytes: 2e9, Age: 100 * time.Hour})
		wantOnDisk(t, s, "23456")
		s.Save(Limits{Bytes: s.Size() - 1, Age: roomy.Age})
		wantOnDisk(t, s, "3456")
		s.Shrink(s.Size() - 1)
		wantOnDisk(t, s, "456")
		s.Shrink(0)
		recordNow(s, answeredCall(7)...)
		s.Save(roomy)
		wantOnDisk(t, s, "7")
		s.Save(Limits{Bytes: 2e9})
		wantOnDisk(t, s, "")
	})
}

func TestReusedCallID(t *testing.T) {
	withCalls(t, time.Minute, func(t *testing.T, s *Store) {
		recordNow(s, answeredCall(0)...)
		s.Save(roomy)
		early, late := queryOf(0), queryOf(0)
		early.To, late.From = time.Now().Unix()-1, time.Now().Unix()
		if a, b := len(find(t, s, early)), len(find(t, s, late)); a != messagesPerCall || b != messagesPerCall {
			t.Errorf("the calls have %d and %d messages", a, b)
		}
	})
}

func TestDropBefore(t *testing.T) {
	withCalls(t, 30*time.Minute, func(t *testing.T, s *Store) {
		s.DropBefore(time.Time{})
		s.DropBefore(time.Now().Add(-2 * time.Hour))
		wantOnDisk(t, s, "2345")
		recordNow(s, answeredCall(6)...) // not saved yet
		time.Sleep(time.Second)
		s.DropBefore(time.Now())
		if found := append(find(t, s, queryOf(5)), find(t, s, queryOf(6))...); len(found) > 0 {
			t.Errorf("%d messages are still readable", len(found))
		}
		recordNow(s, answeredCall(7)...)
		s.Save(roomy)
		s.DropBefore(time.Now())
		wantOnDisk(t, s, "7")
	})
}

// A damaged byte loses at most one block. The other searches do not even notice, because they do not read that block.
func TestDamage(t *testing.T) {
	withCalls(t, time.Second, func(t *testing.T, s *Store) {
		restarted := New(s.cfg)
		for suffix, step := range map[string]int{blocksSuffix: 97, indexSuffix: 1} {
			path := s.current.path + suffix
			good, _ := os.ReadFile(path)
			intact := func(content []byte) (calls int) {
				if err := os.WriteFile(path, content, 0o600); err != nil {
					t.Fatal(err)
				}
				for n := range 6 {
					found, err := restarted.Find(t.Context(), queryOf(n))
					if len(found) > 0 && !slices.EqualFunc(found, answeredCall(n), func(a, b Message) bool { return bytes.Equal(a.Raw, b.Raw) }) {
						t.Errorf("call %d has changed", n)
					} else if err == nil && len(found) == messagesPerCall {
						calls++
					}
				}
				return calls
			}
			for at := 0; at < len(good); at += step {
				bad := bytes.Clone(good)
				bad[at] ^= 0x81
				if flipped, cut := intact(bad), intact(good[:at]); flipped < 5 || cut < 6*at/len(good)-1 {
					t.Errorf("%s at %d: %d calls survive a wrong byte, and %d a truncation", suffix, at, flipped, cut)
				}
			}
			intact(good)
		}
		if restarted.Stats().Damaged == 0 {
			t.Error("no damage was counted")
		}
	})
}

func TestFullDisk(t *testing.T) {
	withCalls(t, time.Second, func(t *testing.T, s *Store) {
		s.cfg.DiskSpace = func() (uint64, uint64, error) { return freeFloor - 1, 1e12, nil }
		recordNow(s, answeredCall(6)...)
		s.Save(roomy)
		s.cfg.DiskSpace = nil
		index := s.current.path + indexSuffix
		if os.Rename(index, index+"~") != nil || os.Symlink("/dev/full", index) != nil {
			t.Fatal("cannot replace the index")
		}
		recordNow(s, answeredCall(7)...)
		s.Save(roomy)
		if err := os.Rename(index+"~", index); err != nil {
			t.Fatal(err)
		}
		recordNow(s, answeredCall(8)...)
		s.Save(roomy)
		wantOnDisk(t, s, "0123458")
		if s.Stats().Unwritten != 2*messagesPerCall || len(find(t, s, queryOf(7))) != messagesPerCall {
			t.Errorf("the unwritten calls must be counted and stay in memory: %+v", s.Stats())
		}
	})
}

// While the disk hangs, recording continues, and each message is either saved later or counted.
func TestStalledDisk(t *testing.T) {
	withCalls(t, time.Second, func(t *testing.T, s *Store) {
		end := s.takeTurn()
		for range 100 {
			recordNow(s, answeredCall(6)...)
		}
		end()
		s.Save(roomy)
		if saved, lost := len(find(t, New(s.cfg), queryOf(6))), int(s.Stats().Overrun); lost == 0 || saved+lost != 100*messagesPerCall {
			t.Errorf("%d messages saved and %d lost", saved, lost)
		}
	})
}

func TestOnlyCallsAreSaved(t *testing.T) {
	s := New(Config{Bytes: minBytes, Dir: t.TempDir()})
	for id, want := range map[string]int{"REGISTER/": 0, "OPTIONS/": 0, "OPTIONS/;tag=1": 2, "INVITE/": 2} {
		method, tag, _ := strings.Cut(id, "/")
		recordNow(s, message(In, caller, 0, method+" sip:x SIP/2.0\r\nTo: <sip:x>"+tag+"\r\nCSeq: 1 "+method, id, ""),
			message(Out, caller, 0, "SIP/2.0 200 OK\r\nTo: <sip:x>;tag=1\r\nCSeq: 1 "+method, id, ""))
		s.Save(roomy)
		if got := len(find(t, New(s.cfg), Query{CallIDs: []string{id}})); got != want {
			t.Errorf("%s: %d messages, want %d", id, got, want)
		}
	}
}

// cpuTime returns the CPU time of the process, which depends less on other processes than the elapsed time does.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkCall measures one answered call at 100 calls per second. Its setup, answer and end are in different blocks.
func BenchmarkCall(b *testing.B) {
	var calls [3000][]Message
	for n := range calls {
		calls[n] = answeredCall(n)
	}
	for _, place := range []string{"memory", "disk"} {
		b.Run(place, func(b *testing.B) {
			s := New(Config{Dir: map[string]string{"disk": b.TempDir()}[place]})
			b.ReportAllocs()
			start := cpuTime()
			for n := 0; b.Loop(); n++ {
				recordNow(s, calls[(n+2000)%len(calls)][:6]...)
				recordNow(s, calls[(n+1000)%len(calls)][6:10]...)
				recordNow(s, calls[n%len(calls)][10:]...)
				if n%100 == 99 {
					s.Save(roomy)
				}
			}
			b.ReportMetric(float64((cpuTime()-start).Microseconds())/float64(b.N), "CPU-µs/call")
			b.ReportMetric(float64(s.Size())/float64(b.N), "disk-B/call")
		})
	}
}

// BenchmarkFind looks up one of 50,000 calls on disk, without knowing its time.
func BenchmarkFind(b *testing.B) {
	s := New(Config{Dir: b.TempDir()})
	for n := range 50_000 {
		if recordNow(s, answeredCall(n)...); n%100 == 99 {
			s.Save(roomy)
		}
	}
	s = New(s.cfg)
	for b.Loop() {
		if len(find(b, s, queryOf(777))) != messagesPerCall {
			b.Fatal("the call is incomplete")
		}
	}
}
