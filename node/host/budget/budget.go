// Package budget meters what each tenant uses of one node: concurrent requests, working time, bytes and commands.
//
// The API and the signalling share one [Meter]. Its counters are local to the node, because a limit must act before a
// command is in the log. The package does not know what a request or a command does, so its callers decide what is
// exempt, and check rights before they do expensive work. The state machine limits what a tenant stores permanently
// (RULES.md, rule 9).
package budget

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"tandem/fsm/ledger"
)

// Resource is one part of a budget.
type Resource uint8

// The resources that a [Meter] limits.
const (
	Requests    Resource = iota // API requests
	Work                        // nanoseconds that the node spends on API requests
	Bytes                       // bytes of uploaded files, and of the commands that API requests add to the log
	Commands                    // commands that phones and gateways cause
	Concurrency                 // API requests in progress; see [Request.Begin]
)

// String returns the name of the resource, as used in errors and metrics.
func (r Resource) String() string {
	return [...]string{"requests", "work", "bytes", "commands", "concurrency"}[r]
}

// Limit returns how much of a resource one account gains per second, and how much it can save up. The limit of
// Concurrency is [MaxRunning] instead.
func (r Resource) Limit() (perSecond, burst float64) {
	l := [...][2]float64{
		Requests: {20, 200},
		Work:     {float64(time.Second / 4), float64(MaxWork)},
		Bytes:    {(32 << 20) / 3600, 32 << 20},
		Commands: {250, 15_000}, // the burst lets 10,000 phones register at once after an outage
	}[r]
	return l[0], l[1]
}

const (
	// MaxWork is how much working time one account can save up.
	MaxWork = 20 * time.Second
	// sweepEvery is how often the meter forgets the budgets that are completely unused.
	sweepEvery = time.Minute
)

// Exceeded is the error for a request or command that a tenant's budget does not cover.
type Exceeded struct {
	Account  string
	Resource Resource
	Wait     time.Duration // when a retry can succeed
}

// Error names the account and the resource.
func (e *Exceeded) Error() string {
	return fmt.Sprintf("account %q has used up its budget for %s", e.Account, e.Resource)
}

// Meter holds the budgets of all tenants. Each use counts against the budget of the account, and against the budget of
// its branch, which is [ledger.BranchFactor] times as large. The zero [ledger.Tenant] is the operator, who has no limit.
// The zero Meter is ready for use, and is safe for concurrent use.
type Meter struct {
	mu       sync.Mutex // guards the fields below, and the budgets
	budgets  map[owner]*usage
	swept    time.Time
	rejected [Concurrency + 1]uint64
}

type owner struct {
	account string
	factor  int // 1 for an account, and ledger.BranchFactor for the branch that the account heads
}

// usage is the used part of one budget.
type usage struct {
	owner
	used     [Concurrency]float64
	at       time.Time     // when used was last reduced
	requests int           // requests that are running or waiting
	running  chan struct{} // one element for each running request
}

func (u *usage) refill(now time.Time) {
	for r := range Concurrency {
		rate, _ := r.Limit()
		u.used[r] = max(u.used[r]-rate*float64(u.factor)*now.Sub(u.at).Seconds(), 0)
	}
	u.at = now
}

// of returns the budgets of a tenant's account and of its branch. The caller must hold mu.
func (m *Meter) of(t ledger.Tenant) (both [2]*usage) {
	now := time.Now()
	if m.budgets == nil {
		m.budgets = map[owner]*usage{}
	}
	if now.Sub(m.swept) >= sweepEvery {
		m.swept = now
		maps.DeleteFunc(m.budgets, func(_ owner, u *usage) bool {
			u.refill(now)
			return u.requests == 0 && u.used == [Concurrency]float64{}
		})
	}
	for i, o := range [...]owner{{t.Account, 1}, {t.Branch, ledger.BranchFactor}} {
		if m.budgets[o] == nil {
			m.budgets[o] = &usage{owner: o, at: now, running: make(chan struct{}, MaxRunning*o.factor)}
		}
		both[i] = m.budgets[o]
		both[i].refill(now)
	}
	return both
}

// Take uses n units of a resource. If the budget does not cover them, it uses nothing and returns an [*Exceeded].
func (m *Meter) Take(t ledger.Tenant, r Resource, n int64) error {
	if t.Account == "" {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	both := m.of(t)
	rate, burst := r.Limit()
	for _, u := range both {
		if over := (u.used[r]+float64(n))/float64(u.factor) - burst; over > 0 {
			m.rejected[r]++
			return &Exceeded{t.Account, r, time.Duration(over/rate+1) * time.Second}
		}
	}
	for _, u := range both {
		u.used[r] += float64(n)
	}
	return nil
}

// Charge uses n units of a resource for something that cannot be rejected. The account may go into debt, up to the
// amount that it can save up. The debt of one account therefore never uses up the budget of its branch.
func (m *Meter) Charge(t ledger.Tenant, r Resource, n int64) {
	if t.Account == "" {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	_, burst := r.Limit()
	amount := float64(n)
	for _, u := range m.of(t) {
		amount = min(amount, 2*burst*float64(u.factor)-u.used[r])
		u.used[r] += amount
	}
}

func (m *Meter) untilHalfFree(t ledger.Tenant, r Resource) (wait time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	rate, burst := r.Limit()
	for _, u := range m.of(t) {
		wait = max(wait, time.Duration((u.used[r]/float64(u.factor)-burst/2)/rate*float64(time.Second)))
	}
	return wait
}

// Rejected returns the number of rejections since the start, by the name of the resource.
func (m *Meter) Rejected() map[string]uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	totals := map[string]uint64{}
	for r, n := range m.rejected {
		totals[Resource(r).String()] = n
	}
	return totals
}
