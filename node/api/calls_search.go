package api

import (
	"bytes"
	"context"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/client"
)

type searchCalls struct {
	Reading
	Text    string `query:"q" maxLength:"256" doc:"Words that must all match: a part of a number, account, gateway or area; a node, state or SIP Call-ID"`
	Account string `query:"account" maxLength:"64" doc:"Customer, carrier or agent"`
	Offset  int    `query:"offset" minimum:"0"`
	Limit   int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

// maxSearchWords bounds the work that a search does for each call.
const maxSearchWords = 4

// searchCalls answers with the rows that a screen shows, so that watching 20,000 calls
// takes no more bandwidth than watching 50. Sorting happens between two views of the
// state, where Apply does not wait for it.
func (s *server) searchCalls(ctx context.Context, in *searchCalls) (*object[client.CallWindow], error) {
	words := strings.Fields(in.Text)
	if len(words) > maxSearchWords {
		return nil, badField("query.q", in.Text, "has more than %d words", maxSearchWords)
	}
	has := matcherFor(asking(ctx))
	var matches []callMatch
	s.cfg.State.View(func(st *fsm.State) {
		callList := make([]*calls.Call, 0, st.Counts().Calls)
		st.Calls.EachCall(func(c *calls.Call) { callList = append(callList, c) })
		matches = make([]callMatch, 0, len(callList))
		for batch := range slices.Chunk(callList, searchBatch) {
			if len(words) > 0 || in.Account != "" {
				prefetch(batch)
			}
			for _, c := range batch {
				lacks := func(word string) bool { return !has(c, word) }
				if (in.Account == "" || isParty(c, in.Account)) && !slices.ContainsFunc(words, lacks) {
					matches = append(matches, callMatch{c.Started, c.ID})
				}
			}
		}
	})
	offset := max(min(in.Offset, len(matches)-in.Limit), 0)
	sortWindow(matches, offset, offset+in.Limit)
	out := &object[client.CallWindow]{Body: client.CallWindow{Total: len(matches), Offset: offset, Items: []client.Call{}}}
	s.cfg.State.View(func(st *fsm.State) {
		out.Index = st.Index()
		for _, m := range matches[offset:min(offset+in.Limit, len(matches))] {
			if c, live := st.Calls.Call(m.id); live {
				out.Body.Items = append(out.Body.Items, showCall(st, &c))
			}
		}
	})
	return out, nil
}

// searchBatch is about as many calls as stay in the processor's first cache.
const searchBatch = 64

// prefetch reads what matching is about to need. A search mostly waits for memory, and in
// so short a loop the processor waits for many calls at once. That halves its time.
func prefetch(calls []*calls.Call) {
	sum := 0
	for _, c := range calls {
		if sum += len(egress(c)) + len(c.Area); c.Caller != "" && c.Callee != "" {
			sum += int(c.Caller[0] + c.Callee[0])
		}
	}
	runtime.KeepAlive(sum)
}

type callMatch struct {
	started core.Time
	id      core.CallID
}

func (a *callMatch) before(b *callMatch) bool {
	return a.started < b.started || a.started == b.started && bytes.Compare(a.id[:], b.id[:]) < 0
}

// sortWindow puts into the places from up to until what a full sort would put there. It is a
// quicksort that skips the partitions outside them, and so takes linear time for one screen.
func sortWindow(m []callMatch, from, until int) {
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

// matcherFor searches only the side of a call that the asker may see. Otherwise a customer
// could find out carriers by trying names, and a carrier customers.
func matcherFor(who asker) func(c *calls.Call, word string) bool {
	switch p, confined := portalOf(who); {
	case confined && p.Type == ledger.Vendor:
		return func(c *calls.Call, word string) bool {
			k := dialled(c)
			return k != nil && strings.Contains(k.Callee, word) || carrierSideHas(c, word)
		}
	case confined || who.token.Agent != "":
		return customerSideHas
	}
	return func(c *calls.Call, word string) bool { return customerSideHas(c, word) || carrierSideHas(c, word) }
}

func carrierSideHas(c *calls.Call, word string) bool {
	k := dialled(c)
	return k != nil && (strings.Contains(k.Gateway, word) || word == k.Vendor)
}

func customerSideHas(c *calls.Call, word string) bool {
	for _, text := range [...]string{c.Caller, c.Callee, c.Account, c.Ingress, c.Area} {
		if strings.Contains(text, word) {
			return true
		}
	}
	return word == c.SIPCallID || word == string(c.Owner) || word == c.State.String()
}
