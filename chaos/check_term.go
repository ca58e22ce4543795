package chaos

import (
	"slices"
	"time"

	"tandem/billing"
)

// Wish is something that clients switch on and off.
type Wish uint8

// The wishes: a caller is blocked, a phone is registered.
const (
	Blocked Wish = iota
	Registered
)

// Term is the period for which a client has blocked or registered a number, as the client saw
// it.
type Term struct {
	Wish         Wish
	Number       string
	Asked, Set   time.Duration // first asked for, and acknowledged; Set 0: never
	Undo, Lifted time.Duration // the same of its end; 0: never
}

// Tariff is a version of a rate table that a client activated.
type Tariff struct {
	Table       string
	Version     uint64
	Price       billing.Price
	Asked, Done time.Duration // first asked for, and acknowledged; Done 0: never
}

// Term records a term when it is over, or in the end.
func (r *Recorder) Term(t Term) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Terms = append(r.h.Terms, t)
}

// Tariff records an activation when it was acknowledged or given up.
func (r *Recorder) Tariff(t Tariff) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Tariffs = append(r.h.Tariffs, t)
}

// spread is how soon all nodes in peace know what was acknowledged.
const spread = time.Second

// refusals are the statuses that calls get for what is set, or is not.
var refusals = map[Wish]int{Blocked: 403, Registered: 480}

// holds says whether a term is in force all the time from begin to end, whatever
// happened meanwhile, and whether it can be at any time of it.
func (t *Term) holds(begin, end time.Duration) (surely, perhaps bool) {
	surely = t.Set != 0 && t.Set < begin && (t.Undo == 0 || end < t.Undo)
	return surely, t.Asked < end && (t.Lifted == 0 || begin < t.Lifted)
}

// held is holds of all terms of a number.
func (h *History) held(w Wish, number string, begin, end time.Duration) (surely, perhaps bool) {
	for i := range h.Terms {
		if t := &h.Terms[i]; t.Wish == w && t.Number == number {
			s, p := t.holds(begin, end)
			surely, perhaps = surely || s, perhaps || p
		}
	}
	return surely, perhaps
}

// checkTerms verifies that a number is refused exactly while it is blocked, and that a phone
// is reached exactly while it is registered, whatever dies. What goes through the log holds
// from its acknowledgement on; a refusal may come from a node that has not applied it yet.
func checkTerms(h *History, bad report) {
	known := func(w Wish, number string) bool {
		return slices.ContainsFunc(h.Terms, func(t Term) bool { return t.Wish == w && t.Number == number })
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

// checkTariffs verifies that a call is priced by the version that was in force when it began,
// by the order in which activations were asked for and acknowledged.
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
