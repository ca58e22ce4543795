package web

import (
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// visit is a connection from 192.0.2.host.
type visit struct {
	net.Conn
	host   byte
	closed atomic.Bool
}

func (c *visit) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, c.host), Port: 1} }
func (c *visit) Close() error         { c.closed.Store(true); return nil }

func TestFloodDoesNotLockOperatorsOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newVisitors(20, 8)
		working, arriving := &visit{host: 1}, &visit{host: 99}
		v.Authenticated(v.enter(t.Context(), working), "")
		flood := func(hosts, want int) {
			t.Helper()
			for i := range 100 {
				v.enter(t.Context(), &visit{host: byte(1 + i%hosts)})
			}
			if len(v.open) != want {
				t.Errorf("%d connections of %d hosts, want %d", len(v.open), hosts, want)
			}
		}
		flood(1, 8)
		flood(5, 20)
		v.enter(t.Context(), arriving)
		flood(5, 20)
		if working.closed.Load() || arriving.closed.Load() || v.TurnedAway() != 302-20 {
			t.Errorf("closed: at work %t, arriving %t, %d in all", working.closed.Load(), arriving.closed.Load(), v.TurnedAway())
		}
		for _, c := range []*visit{working, arriving} {
			v.turned(c, http.StateActive)
			v.turned(c, http.StateIdle)
		}
		time.Sleep(anonymousIdle + time.Second)
		if working.closed.Load() || !arriving.closed.Load() {
			t.Errorf("closed after a silence: with a token %t, without %t", working.closed.Load(), arriving.closed.Load())
		}
		for conn := range v.open {
			v.turned(conn, http.StateClosed)
		}
		if len(v.open)+len(v.sources)+len(v.anonymous) != 0 {
			t.Errorf("left: %v %v %v", v.open, v.sources, v.anonymous)
		}
	})
}

func TestTenantsDoNotLockOperatorsOut(t *testing.T) {
	for accounts, protected := range map[int]int{1: maxTenantVisitors, 50: 100} {
		synctest.Test(t, func(t *testing.T) {
			v := newVisitors(200, 100)
			for i := range 1000 {
				v.Authenticated(v.enter(t.Context(), &visit{host: byte(1 + i%9)}), strconv.Itoa(i%accounts))
			}
			probe := &visit{host: 99}
			if v.enter(t.Context(), probe); probe.closed.Load() || v.ofTenants != protected {
				t.Errorf("%d accounts hold %d connections, want %d; probe closed: %t", accounts, v.ofTenants, protected, probe.closed.Load())
			}
			for conn := range v.open {
				v.turned(conn, http.StateClosed)
			}
			if len(v.tenants) != 0 || v.ofTenants != 0 {
				t.Errorf("closed connections still count: %v", v.tenants)
			}
		})
	}
}
