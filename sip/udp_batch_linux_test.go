//go:build amd64 || arm64

package sip

import (
	"net"
	"testing"
	"time"
)

// A step of the wall clock must not make a BYE look as if it had waited for hours, which would make its call free.
func TestDatagramIsNoOlderThanItsSocket(t *testing.T) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	empty := time.Now()
	r := newReader(conn).(*batchReader)
	for range 2 {
		if _, err := conn.WriteTo([]byte("BYE"), conn.LocalAddr()); err != nil {
			t.Fatal(err)
		}
		if _, err := r.read(); err != nil {
			t.Fatal(err)
		}
		r.stamps[0].at.Sec -= 3600
		now := time.Now()
		if waited := r.waited(0, now); waited > now.Sub(empty) {
			t.Errorf("the datagram has waited for %s in a socket that was empty %s ago", waited, now.Sub(empty))
		}
		empty = now
	}
}
