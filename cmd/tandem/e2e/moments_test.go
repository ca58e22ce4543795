//go:build e2e

package e2e_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestKilledBehindTheInvite kills the owner of a call after the carrier has received the INVITE, but before it has
// responded. The carrier treats the failover target's INVITE as a retransmission, and sends its RTP to the address in
// the first INVITE. Both sides must still get audio. TestEachMoment in package node/call covers kills after every other
// message.
func TestKilledBehindTheInvite(t *testing.T) {
	l := newLab(t, "10", "")
	m := l.nodes[0]
	customer, carrier := newRaw(t, customerIP), newRawAt(t, carrierIP, carrierPort)
	a, b := newTalker(t, customerIP), newTalker(t, carrierIP)
	customer.send(m, strings.Replace(outside("INVITE", m, customer, "moment"), "audio 40000", "audio "+a.port(), 1))
	invite, from := carrier.next("INVITE ")
	m.proc.kill()
	acknowledged := make(chan struct{})
	go func() { // the carrier retransmits its response until a node receives it
		for {
			carrier.reply(from, invite, "200 OK", b)
			select {
			case <-acknowledged:
				return
			case <-time.After(500 * time.Millisecond):
			}
		}
	}()
	ok, _ := customer.next("SIP/2.0 200")
	customer.send(m, inside("ACK", ok, customer, 1))
	carrier.next("ACK ")
	close(acknowledged)
	a.relay, b.relay = relayOf(t, ok), relayOf(t, invite)
	stop := make(chan struct{})
	var all sync.WaitGroup
	for _, side := range []*talker{a, b} {
		all.Go(func() { side.listen(stop) })
		all.Go(func() { side.talk(stop) })
	}
	within(t, 10*time.Second, "both sides hear each other", func() (bool, string) {
		return a.right.Load() >= 50 && b.right.Load() >= 50, fmt.Sprintf("%d and %d packets", a.right.Load(), b.right.Load())
	})
	close(stop)
	all.Wait()
	customer.send(m, inside("BYE", ok, customer, 2))
	bye, from := carrier.next("BYE ")
	carrier.reply(from, bye, "200 OK", nil)
	customer.next("SIP/2.0 200 OK")
	l.start(m)
	l.ready()
	l.balanced(l.settled(10 * time.Second))
}
