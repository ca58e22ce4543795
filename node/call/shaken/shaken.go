// Package shaken signs the calls of one node and verifies the signatures of incoming calls (STIR/SHAKEN). It keeps the
// decrypted signing keys, and downloads and caches the certificates of other signers.
//
// The package makes no decisions. The state machine says how a call is signed ([stir.Signing]). The result of a
// verification becomes part of the StartCall command, and the state machine decides what follows from it.
//
// The node that receives an INVITE reports the outcome of its check and the signature's age. Apply decides whether the
// signature is fresh, matches the call and is unused. Apply also chooses the key, the attestation and the numbers for
// each route, and the call's owner signs each attempt when it sends it.
//
// Signing is deterministic, the origid is derived from the attempt's Call-ID, and the signed time advances in steps of
// 10 s from the call's start. Within one step, a new owner repeats an INVITE byte for byte. In a later step, the INVITE
// has a fresh signature and is still a retransmission for the carrier, because its branch is the same.
package shaken

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"sync"
	"sync/atomic"

	"tandem/chaos/contain"
	"tandem/fsm"
	"tandem/node/host/vault"
)

// maxVerifying is the maximum number of calls that are being verified. At most maxStalled of them may wait for a
// download, so that slow servers cannot hold up the calls whose certificates are in the cache.
const (
	maxVerifying = 1024
	maxStalled   = 512
)

// State gives access to this node's replica of the state.
type State interface{ View(func(*fsm.State)) }

// Dial opens a network connection.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// Service signs and verifies calls. It is safe for concurrent use.
type Service struct {
	state State
	vault *vault.Vault
	dial  Dial
	log   *slog.Logger

	verifying chan struct{}              // semaphore with one slot per call that is being verified
	jobs      chan func(context.Context) // never full, because each job holds a slot in verifying
	running   sync.WaitGroup             // verifications and downloads
	stalled   atomic.Int32               // calls that wait for a download
	trust     atomic.Pointer[trust]

	mu        sync.Mutex // guards the following fields
	keys      map[string]*signingKey
	downloads map[string]int // downloads in progress, by host
	active    int            // the sum of downloads
	counts    map[Outcome]uint64
}

// Outcome is the key under which the service counts its work. Action is "sign", "verify" or "download".
type Outcome struct{ Action, Result string }

// New returns a Service, which verifies calls only while [Service.Run] is running. The argument dial replaces the
// kernel's network in simulations, and is otherwise nil.
func New(state State, secrets *vault.Vault, dial Dial, log *slog.Logger) *Service {
	return &Service{
		state: state, vault: secrets, dial: dial, log: log,
		verifying: make(chan struct{}, maxVerifying), jobs: make(chan func(context.Context), maxVerifying),
		keys: map[string]*signingKey{}, downloads: map[string]int{}, counts: map[Outcome]uint64{},
	}
}

// Run verifies calls until ctx is done. It returns after all verifications and downloads have ended.
func (s *Service) Run(ctx context.Context) error {
	defer s.running.Wait()
	for {
		select {
		case job := <-s.jobs:
			s.running.Go(contain.Func(s.log, "STIR verification", func() { job(ctx) }))
		case <-ctx.Done():
			return nil
		}
	}
}

// Waiting returns the number of calls that are waiting for a download. A nil Service has none.
func (s *Service) Waiting() int {
	if s == nil {
		return 0
	}
	return int(s.stalled.Load())
}

// Counts returns how often each outcome has occurred.
func (s *Service) Counts() map[Outcome]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.counts)
}

func (s *Service) count(action, result string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[Outcome{action, result}]++
}
