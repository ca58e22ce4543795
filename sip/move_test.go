package sip_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/sip"
)

// untilPresent forbids all messages until the flag is set.
func untilPresent(present *atomic.Bool) func(*sip.Config) {
	return func(c *sip.Config) {
		c.Permit = func(int, bool) bool { return present.Load() }
		c.Absent = func() bool { return !present.Load() }
		c.Intercept = func(sip.Message) bool { return false }
		c.Shards = 1
	}
}

func TestRequestsWaitForTheAddress(t *testing.T) {
	for _, transport := range []sip.Transport{sip.UDP, sip.TCP} {
		synctest.Test(t, func(t *testing.T) {
			var present atomic.Bool
			n := newNetwork()
			a, b := n.start(t, "192.0.2.1:5060", untilPresent(&present)), n.start(t, "192.0.2.2:5060")
			call := func(id string) (*sip.ClientTx, *outcome) {
				req, out := invite(t, a, b, id), &outcome{}
				req.Dest.Transport = transport
				tx, _ := a.Endpoint.Request(req, sip.Options{FirstResponse: time.Second}, out.on)
				return tx, out
			}
			_, expired := call("expired")
			pause(30 * time.Second)
			_, sent := call("sent")
			tx, canceled := call("canceled")
			tx.Cancel()
			pause(5 * time.Second)
			present.Store(true)
			pause(time.Second)
			sent.want(t, 100)
			if b.events() != "INVITE" || !errors.Is(errors.Join(expired.errs...), sip.ErrTransport) || len(canceled.errs) != 1 {
				t.Errorf("%v: the callee saw %q; errors %v and %v", transport, b.events(), expired.errs, canceled.errs)
			}
		})
	}
}

// A 503 that had to wait is sent only with a lease, because another node may have dialled the call meanwhile.
func TestHeldRejectionNeedsALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leased, mayReject atomic.Bool
		n := newNetwork()
		a, b := n.start(t, "192.0.2.1:5060"), n.start(t, "192.0.2.2:5060", func(c *sip.Config) {
			c.Permit = func(status int, _ bool) bool { return leased.Load() || status == 503 && mayReject.Load() }
		})
		b.request = func(req *sip.Request, tx *sip.ServerTx) { tx.Respond(req.Response(503, "t")) }
		req, out := invite(t, a, b, "held"), &outcome{}
		req.Dest.Transport = sip.TCP
		a.Endpoint.Request(req, sip.Options{}, out.on)
		pause(time.Second)
		mayReject.Store(true)
		pause(time.Second)
		out.want(t)
		leased.Store(true)
		pause(time.Second)
		out.want(t, 503)
	})
}

func TestHeldMessagesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newNetwork().start(t, "192.0.2.1:5060", untilPresent(new(atomic.Bool)))
		for i := range 4100 {
			req := invite(t, a, a, fmt.Sprint(i))
			req.Dest.Transport = sip.TCP
			a.Endpoint.Request(req, sip.Options{}, nil)
		}
		synctest.Wait()
		if got := a.Stats().DroppedFull.Load(); got != 4 {
			t.Errorf("%d messages were dropped, want 4", got)
		}
	})
}

// The former owner passes on a BYE whose response it may not send. The new owner responds at the port in the Via, and
// sends a BYE of its own, although its first connection attempt times out.
func TestNewOwnerConnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		var via atomic.Bool
		former := n.start(t, "192.0.2.1:5060", untilPresent(new(atomic.Bool)))
		next := n.start(t, "192.0.2.2:5060", func(c *sip.Config) {
			dial, routed := c.Dial, time.Now().Add(time.Second)
			c.Absent = func() bool { return false }
			c.Trace = func(_ bool, _ sip.Peer, raw []byte) { via.CompareAndSwap(false, bytes.Contains(raw, []byte(";rport"))) }
			c.Dial = func(ctx context.Context, network, to string) (net.Conn, error) {
				if time.Now().Before(routed) {
					<-ctx.Done()
					return nil, os.ErrDeadlineExceeded
				}
				return dial(ctx, network, to)
			}
		})
		former.request = func(req *sip.Request, tx *sip.ServerTx) { tx.Respond(req.Response(200, "t")) }
		next.request = former.request
		home := n.listen("192.0.2.9:5060")
		dialTCP(t, n, "192.0.2.9", former).Write(tcpMessage("BYE sip:2@192.0.2.2 SIP/2.0", "2 BYE"))
		synctest.Wait()
		former.Unanswered(next.Deliver)
		d := sip.Dialog{
			Transport: sip.TCP, CallID: "c", Local: "<sip:a@h>;tag=a", Remote: "<sip:b@h>;tag=b", RemoteTag: "b", RemoteTarget: "sip:b@h",
			Peer: addr("192.0.2.9:40000"), Listens: home.addr, Conn: 7,
		}
		next.Endpoint.Request(d.Request(sip.BYE), sip.Options{}, nil)
		nc, _ := home.Accept()
		defer nc.Close()
		at := lines(nc)
		if first, second := <-at, <-at; !strings.HasPrefix(first, "BYE ") || second != "SIP/2.0 200 OK" || via.Load() {
			t.Errorf("got %q and %q; rport was sent: %v", first, second, via.Load())
		}
	})
}
