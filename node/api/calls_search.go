package api

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/node/api/client"
)

type searchCalls struct {
	Reading
	Text    string `query:"q" maxLength:"256" doc:"Words that must all match: a part of a number, account, gateway or area; a node, state or SIP Call-ID"`
	Account string `query:"account" maxLength:"64"`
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
	type match struct {
		started fsm.Time
		id      fsm.CallID
	}
	var matches []match
	_, confined := portalOf(asking(ctx)) // a customer must not find out carriers by trying names
	s.cfg.State.View(func(st *fsm.State) {
		matches = make([]match, 0, st.Counts().Calls)
		st.EachCall(func(c *fsm.Call) {
			lacks := func(word string) bool { return !callHas(c, word) && (confined || !strings.Contains(egress(c), word)) }
			if (in.Account == "" || c.Account == in.Account) && !slices.ContainsFunc(words, lacks) {
				matches = append(matches, match{c.Started, c.ID})
			}
		})
	})
	slices.SortFunc(matches, func(a, b match) int {
		if a.started != b.started {
			return cmp.Compare(a.started, b.started)
		}
		return bytes.Compare(a.id[:], b.id[:])
	})
	offset := max(min(in.Offset, len(matches)-in.Limit), 0)
	out := &object[client.CallWindow]{Body: client.CallWindow{Total: len(matches), Offset: offset, Items: []client.Call{}}}
	s.cfg.State.View(func(st *fsm.State) {
		out.Index = st.Index()
		for _, m := range matches[offset:min(offset+in.Limit, len(matches))] {
			if c, live := st.Call(m.id); live {
				out.Body.Items = append(out.Body.Items, showCall(&c, st.At()))
			}
		}
	})
	return out, nil
}

func callHas(c *fsm.Call, word string) bool {
	for _, text := range [...]string{c.Caller, c.Callee, c.Account, c.Ingress, c.Area} {
		if strings.Contains(text, word) {
			return true
		}
	}
	return word == c.SIPCallID || word == string(c.Owner) || word == c.State.String()
}
