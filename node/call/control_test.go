package call

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/sip"
)

func TestConfig(t *testing.T) {
	good := withFake(Config{Node: "n1", Key: make([]byte, 16), Proposer: nobody{}, Outbox: nobody{}, Records: nobody{}})
	if _, err := New(good); err != nil {
		t.Fatal(err)
	}
	for key, change := range map[string]func(*Config){
		"Node":       func(c *Config) { c.Node = "" },
		"Proposer":   func(c *Config) { c.Proposer = nil },
		"Outbox":     func(c *Config) { c.Outbox = nil },
		"Records":    func(c *Config) { c.Records = nil },
		"Host":       func(c *Config) { c.Host = nil },
		"Gateways":   func(c *Config) { c.Gateways = nil },
		"Policy":     func(c *Config) { c.Policy = nil },
		"Observer":   func(c *Config) { c.Observer = nil },
		"Recorder":   func(c *Config) { c.Recorder = nil },
		"Key":        func(c *Config) { c.Key = c.Key[:15] },
		"CommitWait": func(c *Config) { c.CommitWait = -1 },
		"MaxCalls":   func(c *Config) { c.MaxCalls = -1 },
	} {
		bad := good
		change(&bad)
		if _, err := New(bad); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("error %v does not name %s", err, key)
		}
	}
	c, err := New(good)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Listener(ListenerConfig{}); err == nil {
		t.Error("a listener without an address is taken")
	}
	if _, err := c.Listener(ListenerConfig{IP: netip.MustParseAddr("10.0.0.1")}); err == nil {
		t.Error("a listener without a relay is taken")
	}
}

// TestMailbox checks that a filling mailbox first rejects new calls and then drops messages of existing calls, but
// always accepts commit results.
func TestMailbox(t *testing.T) {
	c, err := New(withFake(Config{Node: "n1", Key: make([]byte, 16), Proposer: nobody{}, Outbox: nobody{}, Records: nobody{}, Shards: 1}))
	if err != nil {
		t.Fatal(err)
	}
	s := c.shards[0] // no goroutine empties this shard's mailbox
	fresh, messages := 0, 0
	for s.post(item{fresh: true}) {
		fresh++
	}
	for s.post(item{}) {
		messages++
	}
	if fresh != maxFresh || fresh+messages != maxMessages {
		t.Errorf("room for %d new calls and %d messages", fresh, fresh+messages)
	}
	if !s.post(item{sure: true}) {
		t.Error("no room for a result")
	}
}

// silentCalls returns the calls that the node's next heartbeat would list as silent.
func (w *world) silentCalls() ([]core.CallID, error) {
	beat, err := w.node.control.Heartbeat(w.t.Context(), 5*time.Second, nil, nil)
	if err != nil {
		return nil, err
	}
	return beat.Silent, nil
}

// A heartbeat revives a call only while the node serves it and hears from it.
func TestRevivedCalls(t *testing.T) {
	bubble(t, "revived", "10", func(t *testing.T, w *world) {
		w.connect()
		wasSilent := map[core.CallID]struct{}{w.ledger.live()[0].ID: {}, {1}: {}} // the node has not adopted the second call
		expect := func(when string, want int) {
			t.Helper()
			if beat, err := w.node.control.Heartbeat(t.Context(), 5*time.Second, wasSilent, nil); err != nil || len(beat.Revived) != want {
				t.Errorf("%s: heartbeat %+v, error %v; want %d revived calls", when, beat, err, want)
			}
		}
		pause(10 * time.Second)
		expect("without RTP", 0)
		stop := w.talk()
		pause(time.Second)
		expect("with RTP", 1)
		stop()
		w.caller.sendBye()
		settle()
		expect("after the BYE", 0)
	})
}

func TestAdoptedIsSilentUntilHeard(t *testing.T) {
	bubble(t, "until both legs have answered a probe", "10", func(t *testing.T, w *world) {
		w.connect()
		w.restart(time.Second)
		silent, err := w.silentCalls()
		probed := w.caller.count(sip.OPTIONS) > 0 && w.one.count(sip.OPTIONS) > 0 // some probes are sent immediately
		if err != nil || len(silent) != 1 && !probed {
			t.Errorf("adopted: silent %v, %v", silent, err)
		}
		hush := w.talk()
		defer hush()
		pause(11 * time.Second)
		if silent, err = w.silentCalls(); err != nil || len(silent) != 0 {
			t.Errorf("probed: silent %v, %v", silent, err)
		}
		w.caller.sendBye()
		w.over()
	})
}

func TestServed(t *testing.T) {
	bubble(t, "served and silent calls", "10", func(t *testing.T, w *world) {
		w.connect()
		pause(10 * time.Second)
		id := w.ledger.live()[0].ID
		served, err := w.node.control.Served(t.Context())
		if err != nil || len(served) != 1 || served[0] != id {
			t.Errorf("served %v, %v", served, err)
		}
		silent, err := w.silentCalls()
		if err != nil || len(silent) != 1 {
			t.Errorf("never heard: silent %v, %v", silent, err)
		}
		stop := w.talk()
		pause(2 * time.Second)
		if silent, err = w.silentCalls(); err != nil || len(silent) != 0 {
			t.Errorf("talking: silent %v, %v", silent, err)
		}
		stop()
		pause(6 * time.Second)
		if silent, err = w.silentCalls(); err != nil || len(silent) != 1 {
			t.Errorf("stopped: silent %v, %v", silent, err)
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := w.node.control.Served(gone); err == nil {
			synctest.Wait() // the shard was faster
		}
		w.caller.sendBye()
		settle()
		if cdr := w.ledger.lastCDR(t); cdr.MediaA.Packets < 90 || cdr.MediaB.Packets < 90 || cdr.MediaA.Lost != 0 {
			t.Errorf("media figures %+v %+v", cdr.MediaA, cdr.MediaB)
		}
		w.over()
	})
}

func TestOutsideOfDialogs(t *testing.T) {
	bubble(t, "requests without a call", "10", func(t *testing.T, w *world) {
		for method, want := range map[sip.Method]int{sip.OPTIONS: 200, sip.BYE: 481, sip.INFO: 481, "MESSAGE": 405, "SUBSCRIBE": 405} {
			for _, tag := range []string{"", "unknown"} {
				status := 0
				to := "<sip:x@10.0.0.1>"
				if tag != "" {
					to += ";tag=" + tag
				}
				req := &sip.Request{
					Method: method, URI: "sip:" + nodeAddr, From: "<sip:y@10.1.0.1>;tag=t", FromTag: "t", To: to, ToTag: tag,
					CallID: w.caller.NewIdentifier(), CSeq: 7, MaxForwards: 70, Dest: sip.Peer{Addr: netip.MustParseAddrPort(nodeAddr)},
				}
				_, err := w.caller.Endpoint.Request(req, sip.Options{}, func(res *sip.Response, err error) {
					if err == nil {
						status = res.Status
					}
				})
				w.check(err)
				settle()
				if tag != "" {
					want = 481
				}
				if status != want {
					t.Errorf("%s with tag %q: %d, want %d", method, tag, status, want)
				}
			}
		}
		if n := w.stat(Unmatched) + w.stat(Denied); n != 9 {
			t.Errorf("%d of 9 refusals are counted", n)
		}
		w.node.control.Drain(true)
	})
}

func TestTopUpEvent(t *testing.T) {
	bubble(t, "a released hold is offered to the others", "0.40", func(t *testing.T, w *world) {
		w.connect()
		pause(15 * time.Second)
		w.ledger.must(t, &ledger.TopUp{Account: "c1", Amount: 1_000_000})
		settle()
		pause(60 * time.Second)
		if w.node.control.Live() != 1 {
			t.Error("ended although there is money")
		}
		w.caller.sendBye()
		w.over()
	})
}
