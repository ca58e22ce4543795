// Package callsearch selects calls for the API. It matches live calls against search words and sorts the matches,
// converts a [CDRFilter] to a query of the CDR store, and selects the source of a simulated call.
//
// It does not decide which side of a call the API user may search. Add a [Match] for each matching call to a [Window],
// which selects the visible rows.
package callsearch

import (
	"bytes"
	"math"
	"math/rand/v2"
	"runtime"
	"strings"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/api/view"
)

// Batch is how many call records a search should prefetch at a time. About this many fit in the processor's L1 cache.
const Batch = 64

// Prefetch loads the fields that a search reads into the processor's cache. A search spends most of its time waiting
// for memory, and this short loop lets the processor load many calls in parallel, which halves the search time.
func Prefetch(calls []*calls.Call) {
	sum := 0
	for _, c := range calls {
		sum += len(view.RoutingGateway(c)) + len(c.Area)
		if c.Caller != "" && c.Callee != "" {
			sum += int(c.Caller[0] + c.Callee[0])
		}
	}
	runtime.KeepAlive(sum)
}

// Match identifies a call that matches a search. Matches are ordered by start time, then by ID.
type Match struct {
	Started core.Time
	ID      core.CallID
}

func (a *Match) before(b *Match) bool {
	return a.Started < b.Started || a.Started == b.Started && bytes.Compare(a.ID[:], b.ID[:]) < 0
}

// Window selects one screen of matches. It keeps only the matches that can still be on that screen or before it, so the
// first screen of 20,000 calls needs a few kilobytes.
type Window struct {
	Offset, Limit int // the position and the size of the screen; Limit must be positive
	Total         int // the number of matches that have been added

	kept []Match
}

// Add adds a match, in any order.
func (w *Window) Add(m Match) {
	end := min(w.Offset, math.MaxInt-w.Limit) + w.Limit
	trimmed := w.Total > len(w.kept)
	if w.Total++; trimmed && w.kept[end-1].before(&m) {
		return
	}
	if w.kept = append(w.kept, m); len(w.kept)/2 >= end {
		sortWindow(w.kept, end-1, end)
		w.kept = w.kept[:end]
	}
}

// Rows returns the sorted matches of the screen and its offset. If the screen would extend beyond the last match, it is
// moved back.
func (w *Window) Rows() (rows []Match, offset int) {
	offset = max(min(w.Offset, w.Total-w.Limit), 0)
	sortWindow(w.kept, offset, offset+w.Limit)
	return w.kept[offset:min(offset+w.Limit, w.Total)], offset
}

// sortWindow partially sorts m, so that m[from:until] holds the same matches as after a full sort. It is a quicksort
// that skips the partitions outside that range, and so takes linear time for one screen of rows.
func sortWindow(m []Match, from, until int) {
	if len(m) < 2 || until <= 0 || from >= len(m) {
		return
	}
	last, pivot, split := len(m)-1, rand.IntN(len(m)), 0
	m[pivot], m[last] = m[last], m[pivot]
	for i := range last {
		if m[i].before(&m[last]) {
			m[i], m[split] = m[split], m[i]
			split++
		}
	}
	m[split], m[last] = m[last], m[split]
	sortWindow(m[:split], from, until)
	sortWindow(m[split+1:], from-split-1, until-split-1)
}

// CarrierSideHas reports whether word matches the routing gateway or the carrier of a call.
func CarrierSideHas(c *calls.Call, word string) bool {
	k := view.Dialled(c)
	return k != nil && (strings.Contains(k.Gateway, word) || word == k.Carrier)
}

// CustomerSees is like [CustomerSideHas], but ignores a withheld caller and the gateway that has delivered a call to a
// DID. The customer who pays for such a call must not discover them by trying search words.
func CustomerSees(c *calls.Call, word string) bool {
	if c.Withheld || c.DID != "" {
		if c = new(*c); c.Withheld {
			c.Caller = ""
		}
		if c.DID != "" {
			c.MappingGateway = ""
		}
	}
	return CustomerSideHas(c, word)
}

// CustomerSideHas reports whether a search word matches one of the customer-side fields of a call, such as the caller,
// the callee or the account.
func CustomerSideHas(c *calls.Call, word string) bool {
	for _, text := range [...]string{c.Caller, c.Callee, c.Account, c.MappingGateway, c.Area} {
		if strings.Contains(text, word) {
			return true
		}
	}
	return word == c.SIPCallID || word == string(c.Owner) || word == c.State.String()
}
