package chaos

import (
	"slices"
	"time"

	"tandem/billing"
)

// BlockRequest says what a test client has requested for a phone number: that it be blocked, or that it be registered.
type BlockRequest uint8

// The changes that a test client can request: blocking a caller, or registering a phone.
const (
	Blocked BlockRequest = iota
	Registered
)

// Term is the period in which a number was blocked or a phone was registered, as observed by the test client that
// requested it.
type Term struct {
	BlockRequest BlockRequest
	Number       string
	Asked, Set   time.Duration // when first requested, and when acknowledged (0: never)
	Undo, Lifted time.Duration // when ending the term was first requested, and when acknowledged (0: never)
}

// Tariff describes the activation of a rate table version by a test client.
type Tariff struct {
	Table       string
	Version     uint64
	Price       billing.Price
	Asked, Done time.Duration // when first requested, and when acknowledged (0: never)
}

// Term records the period during which a number was blocked or a phone was registered. Call it when the period ends, or
// when the test run ends.
func (r *Recorder) Term(t Term) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Terms = append(r.h.Terms, t)
}

// Tariff records the activation of a rate table version. Call it when the cluster has acknowledged the activation, or
// when the request has timed out.
func (r *Recorder) Tariff(t Tariff) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Tariffs = append(r.h.Tariffs, t)
}

// spread is the time within which all nodes of a healthy cluster know of an acknowledged change.
const spread = time.Second

// refusals holds the SIP status for a call from a blocked caller, and for a call to an unregistered phone.
var refusals = map[BlockRequest]int{Blocked: 403, Registered: 480}

// holds reports whether the block or registration t was in force between begin and end. The first result is true if t
// was certainly in force for the whole interval. The second result is true if t may have been in force at some moment.
func (t *Term) holds(begin, end time.Duration) (surely, perhaps bool) {
	surely = t.Set != 0 && t.Set < begin && (t.Undo == 0 || end < t.Undo)
	return surely, t.Asked < end && (t.Lifted == 0 || begin < t.Lifted)
}

// held reports whether a number was blocked, or a phone was registered, during a time interval. The argument w selects
// which of the two to check. The first result is true if a single block or registration certainly lasted for the whole
// interval. The second result is true if one may have been in force at any moment of the interval.
func (h *History) held(w BlockRequest, number string, begin, end time.Duration) (surely, perhaps bool) {
	for i := range h.Terms {
		if t := &h.Terms[i]; t.BlockRequest == w && t.Number == number {
			s, p := t.holds(begin, end)
			surely, perhaps = surely || s, perhaps || p
		}
	}
	return surely, perhaps
}

// checkTerms verifies that blocking and registration take effect even when nodes die. A number must be rejected if and
// only if it is blocked. A phone must be reachable if and only if it is registered.
//
// Once a change has been acknowledged, the cluster must not admit any call that the change forbids. The opposite case
// is tolerated briefly: a node that has not applied the change yet may reject a call that the change allows.
func checkTerms(h *History, bad report) {
	known := func(w BlockRequest, number string) bool {
		return slices.ContainsFunc(h.Terms, func(t Term) bool { return t.BlockRequest == w && t.Number == number })
	}
	for _, c := range h.Calls {
		heard := max(c.Began, c.Heard)
		if blocked, _ := h.held(Blocked, c.Caller, c.Began, c.Answered); c.Answered != 0 && blocked {
			bad("call %s from %s at %s, %v to %v: answered, although its caller is blocked", c.ID, c.Caller, c.Node, c.Began, c.Answered)
		}
		if _, there := h.held(Registered, c.Callee, c.Began, c.Answered); c.Answered != 0 && !there && known(Registered, c.Callee) {
			bad("call %s to %s at %s, %v to %v: answered by a phone that had gone", c.ID, c.Callee, c.Node, c.Began, c.Answered)
		}
		if _, excused := h.within(c.Began-spread, heard, anyWindow); excused || c.Answered != 0 || len(h.Terms) == 0 {
			continue
		}
		if _, blocked := h.held(Blocked, c.Caller, c.Began-spread, heard); c.Status == refusals[Blocked] && !blocked {
			bad("call %s from %s at %s, %v: refused as if its caller were blocked", c.ID, c.Caller, c.Node, c.Began)
		}
		if there, _ := h.held(Registered, c.Callee, c.Began-spread, heard); c.Status == refusals[Registered] && (there || !known(Registered, c.Callee)) {
			bad("call %s to %s at %s, %v: refused as if its callee were not registered", c.ID, c.Callee, c.Node, c.Began)
		}
	}
}

// checkTariffs verifies that each call is priced by the rate table version that was in force when it began. It derives
// that version from the times at which activations were requested and acknowledged.
func checkTariffs(h *History, bad report) {
	for _, f := range h.Finals {
		byCall := f.originals()
		for _, call := range h.Calls {
			if call.Answered == 0 || len(byCall[call.ID]) != 1 {
				continue
			}
			c := byCall[call.ID][0]
			ofTable := func(t Tariff) bool { return t.Table == c.RateTable }
			if !slices.ContainsFunc(h.Tariffs, ofTable) {
				continue
			}
			i := slices.IndexFunc(h.Tariffs, func(t Tariff) bool { return ofTable(t) && t.Version == c.RateVersion })
			if i < 0 {
				bad("%s: CDR %d is priced by version %d of %s, which nobody activated", f.Node, c.Seq, c.RateVersion, c.RateTable)
				continue
			}
			used := h.Tariffs[i]
			newer := slices.IndexFunc(h.Tariffs, func(t Tariff) bool {
				return ofTable(t) && t.Asked > used.Asked && t.Done != 0 && t.Done < call.Began
			})
			switch {
			case used.Price != c.Rate.Price:
				bad("%s: CDR %d has price %d, version %d of %s has %d", f.Node, c.Seq, c.Rate.Price, used.Version, used.Table, used.Price)
			case used.Asked > call.Answered:
				bad("%s: CDR %d of a call answered at %v is priced by version %d, asked for at %v", f.Node, c.Seq, call.Answered, used.Version, used.Asked)
			case newer >= 0:
				bad("%s: CDR %d of a call that began at %v is priced by version %d, version %d was in force since %v",
					f.Node, c.Seq, call.Began, used.Version, h.Tariffs[newer].Version, h.Tariffs[newer].Done)
			}
		}
	}
}
