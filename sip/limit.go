package sip

import "net/netip"

// Limit names a limit that can drop the traffic of a known peer. The names appear in alarms and metrics.
type Limit string

// The limits of an endpoint.
const (
	LimitConnections  Limit = "connections"   // Config.MaxConns, or maxWaiting
	LimitReceiveQueue Limit = "receive-queue" // messages that wait for a shard
	LimitSendQueue    Limit = "send-queue"    // messages that wait for a connection, for a shard or for Config.Permit
	LimitTransactions Limit = "transactions"  // unfinished server transactions
)

// dropped counts a message or connection that a limit has dropped.
func (e *Endpoint) dropped(limit Limit, peer netip.Addr) {
	e.stats.DroppedFull.Add(1)
	e.Limited(limit, peer)
}

// Limited tells Config.Limited that a limit has dropped or rejected traffic, if the peer is known.
func (e *Endpoint) Limited(limit Limit, peer netip.Addr) {
	if e.cfg.Limited != nil && peer.IsValid() && e.known(peer) {
		e.cfg.Limited(limit, peer)
	}
}
