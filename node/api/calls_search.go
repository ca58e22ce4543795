package api

import (
	"context"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/node/api/internal/callsearch"
	"tandem/node/api/internal/problem"
	"tandem/node/api/privacy"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/replica"
)

type searchCalls struct {
	Reading
	Text    string `query:"q" maxLength:"256" doc:"Search words, all of which must match. A word matches part of a number, account, gateway or area, or a whole node name, state or SIP Call-ID"`
	Account string `query:"account" maxLength:"64" doc:"Only calls of this customer, carrier or reseller"`
	Offset  int    `query:"offset" minimum:"0"`
	Limit   int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

// maxSearchWords is the maximum number of words in a search. It limits the work done for each call.
const maxSearchWords = 4

// searchCalls returns only the live calls that fit on one screen, so that watching 20,000 calls takes no more bandwidth
// than watching 50.
func (s *server) searchCalls(ctx context.Context, in *searchCalls) (*object[client.CallWindow], error) {
	words := number.SearchWords(in.Text)
	if len(words) > maxSearchWords {
		return nil, problem.BadField("query.q", in.Text, "has more than %d words", maxSearchWords)
	}
	has := matcherFor(requesterFrom(ctx))
	if requesterFrom(ctx).token.HideNumbers {
		has = privacy.Matcher(has)
	}
	window := callsearch.Window{Offset: in.Offset, Limit: in.Limit}
	replica.EachCall(s.cfg.State, func(callList []*calls.Call) {
		for batch := range slices.Chunk(callList, callsearch.Batch) {
			if len(words) > 0 || in.Account != "" {
				callsearch.Prefetch(batch)
			}
			for _, c := range batch {
				lacks := func(word string) bool { return !has(c, word) }
				if (in.Account == "" || isParty(c, in.Account)) && !slices.ContainsFunc(words, lacks) {
					window.Add(callsearch.Match{Started: c.Started, ID: c.ID})
				}
			}
		}
	})
	rows, offset := window.Rows()
	out := &object[client.CallWindow]{Body: client.CallWindow{Total: window.Total, Offset: offset, Items: []client.Call{}}}
	s.cfg.State.View(func(st *fsm.State) {
		out.Index = st.Index()
		for _, m := range rows {
			if c, live := st.Calls.Call(m.ID); live {
				out.Body.Items = append(out.Body.Items, view.Call(st, &c))
			}
		}
	})
	return out, nil
}

// matcherFor returns a function that searches only the side of a call that the API user may see. Otherwise, by trying
// names, a customer could discover our carriers, and a carrier could discover our customers.
func matcherFor(who requester) func(c *calls.Call, word string) bool {
	switch p, confined := portalOf(who); {
	case confined && p.Type == ledger.Carrier:
		return func(c *calls.Call, word string) bool {
			if c.DID != "" { // the routing gateway belongs to the DID's customer
				return strings.Contains(c.Callee, word)
			}
			k := view.Dialled(c)
			return k != nil && strings.Contains(k.Callee, word) || callsearch.CarrierSideHas(c, word)
		}
	case confined || who.token.Reseller != "":
		return callsearch.CustomerSees
	}
	return func(c *calls.Call, word string) bool {
		return callsearch.CustomerSideHas(c, word) || callsearch.CarrierSideHas(c, word)
	}
}
