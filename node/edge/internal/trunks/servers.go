package trunks

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"tandem/sip/auth"
)

// A registration stays with one of the carrier's servers until that server fails (RFC 3263 section 4.3).

// first returns the server with which a new registration begins. After a node failover, that is the former node's server.
func (t *Trunk) first() netip.AddrPort {
	if slices.Contains(t.Servers, t.Current) {
		return t.Current
	}
	return t.Servers[0]
}

// continues reports whether the registration is still valid for a trunk, whose other servers may have changed.
func (k *registration) continues(t Trunk) bool {
	listed := slices.Contains(t.Servers, k.server) && (!t.Publish || t.first() == k.server) // a publication follows
	t.Servers, t.Current = k.Servers, k.Current
	return listed && reflect.DeepEqual(k.Trunk, t)
}

// serverFailed reports whether another server might accept a request that has got the given status.
func serverFailed(status int) bool {
	return status == 408 || status == 500 || status == 503 || status == 504
}

func (r *Registrations) down(k *registration, server netip.AddrPort) bool {
	return r.cfg.Down != nil && r.cfg.Down(server, strings.ToLower(k.Via.String()))
}

// failOver selects the best server that is up and has not failed in this attempt. It returns false if there is none.
func (r *Registrations) failOver(k *registration) bool {
	i := slices.IndexFunc(k.Servers, func(s netip.AddrPort) bool {
		return s != k.server && !slices.Contains(k.failed, s) && !r.down(k, s)
	})
	if i < 0 || k.Publish {
		return false
	}
	r.cfg.Logger.Warn("registering with the carrier's next server", "gateway", k.Gateway, "failed", k.server, "next", k.Servers[i])
	k.failed, k.server = append(k.failed, k.server), k.Servers[i]
	k.turn, k.retries, k.proof = 0, auth.Retries{}, nil
	return true
}

// Review moves the registrations whose server fails its health checks. Call it when the result of Config.Down changes.
func (r *Registrations) Review() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range r.kept {
		if !k.leaving && r.down(k, k.server) && r.failOver(k) {
			r.plan(k, time.Now())
		}
	}
}

// Repeat makes a gateway's registration refresh within 10 s, so that its outcome is reported again.
func (r *Registrations) Repeat(gateway string) {
	r.repeats.Store(gateway, true) // Config.Report may be the caller, and then r.mu is held
	r.wakeUp()
}
