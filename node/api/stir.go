package api

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/stir"
	"tandem/node/api/callsearch"
	"tandem/node/api/openapi"
	"tandem/node/api/signing"
	"tandem/node/client"
)

// addStir adds the operations for caller identity. Only administrators may change keys and trust lists, because a key
// signs in the operator's name, and the nodes connect to the URLs in a trust list.
func (s callsAPI) addStir(api huma.API) {
	resource[*stir.SigningKey, client.SigningKeySettings, client.SigningKey]{
		server: s.server, tag: "caller identity", roles: []string{client.RoleAdmin}, status: signing.KeyStatus,
		prepare: func(k *stir.SigningKey, given map[string]any) error {
			var stored stir.SigningKey
			s.cfg.State.View(func(st *fsm.State) { stored, _ = st.Stir.SigningKey(k.ID) })
			return signing.PrepareKey(s.cfg.Vault, k, stored.Key, given)
		},
	}.serve(api)
	resource[*stir.TrustList, client.TrustListSettings, client.TrustList]{
		server: s.server, tag: "caller identity", roles: []string{client.RoleAdmin}, status: signing.ListStatus, prepare: signing.CheckList,
	}.serve(api)
	op := openapi.Operation(api, http.MethodGet, "/cdrs/traceback", "trace-back", "Find out who sent us a call, and with which identity")
	openapi.Register(api, openapi.Tagged("cdrs", op), s.traceback)
}

type traceBack struct {
	Reading
	callsearch.Traceback
}

func (s callsAPI) traceback(ctx context.Context, in *traceBack) (*page[client.CDR], error) {
	if err := in.Validate(); err != nil {
		return nil, err
	}
	var index uint64
	var counts fsm.Counts
	var serials core.Serials
	var longest time.Duration
	s.cfg.State.View(func(st *fsm.State) {
		index, counts, serials, longest = st.Index(), st.Counts(), st.Serials(), st.Params().MaxCallTime
	})
	found, err := in.Find(ctx, s.cfg.CDRs.Search, longest)
	if err != nil {
		return nil, s.unavailable(err)
	}
	items := make([]client.CDR, 0, len(found.CDRs))
	for i := range found.CDRs {
		items = append(items, s.cdrWithProfit(&found.CDRs[i], serials))
	}
	out := listed(ctx, items, "", index)
	gaps, _ := s.cfg.CDRs.Missing(counts.CDRs, counts.Transfers)
	out.Body.Partial = found.Partial || len(gaps) > 0
	return out, nil
}
