package budget

import (
	"context"
	"sync/atomic"
	"time"

	"tandem/fsm/ledger"
)

// Limits on the concurrent requests of one account. Further requests wait instead of failing, because one page of the
// console sends several requests at once.
const (
	MaxRunning = 4
	MaxWaiting = 28
)

// Request meters one API request. It counts nothing until [Request.Begin] names the tenant.
type Request struct {
	meter  *Meter
	tenant ledger.Tenant
	joined []*usage // the budgets that count the request as running or waiting
	slots  []*usage // the budgets that count the request as running
	began  time.Time
	waited atomic.Int64 // nanoseconds that do not count as work
}

type requestKey struct{}

// Track returns a context that carries a new Request. The caller must call [Request.End].
func (m *Meter) Track(ctx context.Context) (context.Context, *Request) {
	r := &Request{meter: m}
	return context.WithValue(ctx, requestKey{}, r), r
}

// From returns the Request that ctx carries. If there is none, it returns a request of the operator.
func From(ctx context.Context) *Request {
	if r, ok := ctx.Value(requestKey{}).(*Request); ok {
		return r
	}
	return new(Request)
}

// Tenant returns the tenant that has caused the request.
func (r *Request) Tenant() ledger.Tenant { return r.tenant }

// Begin assigns the request to a tenant, and waits until the tenant may run another request. It returns an [*Exceeded]
// or the error of ctx. Call it at most once, and only after the sender has proved who it is. Otherwise anyone could
// use up the tenant's budget.
func (r *Request) Begin(ctx context.Context, t ledger.Tenant) error {
	r.tenant = t
	if t.Account == "" {
		return nil
	}
	if err := r.Take(Requests, 1); err != nil {
		return err
	}
	if err := r.join(); err != nil {
		return err
	}
	for _, u := range r.joined {
		select {
		case u.running <- struct{}{}:
			r.slots = append(r.slots, u)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	r.began = time.Now()
	r.waited.Store(0)
	return r.Take(Work, 0) // checked last, because the requests ahead may have used up the working time
}

func (r *Request) join() error {
	m := r.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, u := range m.of(r.tenant) {
		if u.requests >= (MaxRunning+MaxWaiting)*u.factor {
			m.rejected[Concurrency]++
			return &Exceeded{r.tenant.Account, Concurrency, time.Second}
		}
		u.requests++
		r.joined = append(r.joined, u)
	}
	return nil
}

// Take calls [Meter.Take] for the tenant of the request.
func (r *Request) Take(resource Resource, n int) error {
	return r.meter.Take(r.tenant, resource, int64(n))
}

// Waited records that the request has only waited since the given time, for example for a leader. That time does not
// count as work.
func (r *Request) Waited(since time.Time) { r.waited.Add(int64(time.Since(since))) }

// Pace charges the working time of a long request so far. It then waits until half of the tenant's working time is
// unused, so that the tenant's other requests are not rejected. It returns the error of ctx.
func (r *Request) Pace(ctx context.Context) error {
	if r.began.IsZero() {
		return ctx.Err()
	}
	r.chargeWork()
	if wait := r.meter.untilHalfFree(r.tenant, Work); wait > 0 {
		defer r.Waited(time.Now())
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (r *Request) chargeWork() {
	r.meter.Charge(r.tenant, Work, max(int64(time.Since(r.began))-r.waited.Swap(0), 0))
	r.began = time.Now()
}

// End charges the working time of the request, and lets the tenant's next request run.
func (r *Request) End() {
	if len(r.joined) == 0 {
		return
	}
	if !r.began.IsZero() {
		r.chargeWork()
	}
	for _, u := range r.slots {
		<-u.running
	}
	r.meter.mu.Lock()
	defer r.meter.mu.Unlock()
	for _, u := range r.joined {
		u.requests--
	}
}
