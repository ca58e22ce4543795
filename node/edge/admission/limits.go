package admission

import (
	"maps"
	"sync"
	"time"

	"tandem/sip"
)

// The limits on known peers outside package sip. The manual lists all limits under these names.
const (
	LimitRegistrations sip.Limit = "registrations" // REGISTER requests per second
	LimitCalls         sip.Limit = "calls"         // calls per second, unless the operator has set the rate of the gateway
	LimitCommands      sip.Limit = "commands"      // the budget of a customer or reseller
	LimitH323          sip.Limit = "h323"          // H.323 connections, and the messages of one call
	LimitRAS           sip.Limit = "ras"           // requests to the H.323 gatekeeper
)

// Reached describes the traffic of known peers that one limit has dropped or rejected since the node started.
type Reached struct {
	Count uint64
	Peer  string // the address, gateway or account that was affected last
	Last  time.Time
}

// Limits records which limits have affected known peers. The zero value is ready for use, from any goroutine.
type Limits struct {
	mu      sync.Mutex // guards reached
	reached map[sip.Limit]Reached
}

// Note records that a limit has dropped or rejected a message or connection of a known peer.
func (l *Limits) Note(limit sip.Limit, peer string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reached == nil {
		l.reached = map[sip.Limit]Reached{}
	}
	l.reached[limit] = Reached{l.reached[limit].Count + 1, peer, time.Now()}
}

// Reached returns the limits that have affected known peers.
func (l *Limits) Reached() map[sip.Limit]Reached {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.reached)
}
