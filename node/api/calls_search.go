package api

import (
	"context"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/ledger"
	"tandem/node/api/callsearch"
	"tandem/node/api/problem"
	"tandem/node/api/view"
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
func (s callsAPI) searchCalls(ctx context.Context, in *searchCalls) (*object[client.CallWindow], error) {
	words := strings.Fields(in.Text)
	if len(words) > maxSearchWords {
		return nil, problem.BadField("query.q", in.Text, "has more than %d words", maxSearchWords)
	}
	has := matcherFor(asking(ctx))
	var matches []callsearch.Match
	s.cfg.State.View(func(st *fsm.State) {
		callList := make([]*calls.Call, 0, st.Counts().Calls)
		st.Calls.EachCall(func(c *calls.Call) { callList = append(callList, c) })
		matches = make([]callsearch.Match, 0, len(callList))
		for batch := range slices.Chunk(callList, callsearch.Batch) {
			if len(words) > 0 || in.Account != "" {
				callsearch.Prefetch(batch)
			}
			for _, c := range batch {
				lacks := func(word string) bool { return !has(c, word) }
				if (in.Account == "" || isParty(c, in.Account)) && !slices.ContainsFunc(words, lacks) {
					matches = append(matches, callsearch.Match{Started: c.Started, ID: c.ID})
				}
			}
		}
	})
	offset := max(min(in.Offset, len(matches)-in.Limit), 0)
	callsearch.SortWindow(matches, offset, offset+in.Limit)
	out := &object[client.CallWindow]{Body: client.CallWindow{Total: len(matches), Offset: offset, Items: []client.Call{}}}
	s.cfg.State.View(func(st *fsm.State) {
		out.Index = st.Index()
		for _, m := range matches[offset:min(offset+in.Limit, len(matches))] {
			if c, live := st.Calls.Call(m.ID); live {
				out.Body.Items = append(out.Body.Items, view.Call(st, &c))
			}
		}
	})
	return out, nil
}

// matcherFor searches only the side of a call that the asker may see. Otherwise a customer
// could find out carriers by trying names, and a carrier customers.
func matcherFor(who asker) func(c *calls.Call, word string) bool {
	switch p, confined := portalOf(who); {
	case confined && p.Type == ledger.Vendor:
		return func(c *calls.Call, word string) bool {
			k := view.Dialled(c)
			return k != nil && strings.Contains(k.Callee, word) || callsearch.CarrierSideHas(c, word)
		}
	case confined || who.token.Agent != "":
		return callsearch.CustomerSideHas
	}
	return func(c *calls.Call, word string) bool {
		return callsearch.CustomerSideHas(c, word) || callsearch.CarrierSideHas(c, word)
	}
}
