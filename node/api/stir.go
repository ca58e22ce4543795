package api

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/stir"
	"tandem/node/api/internal/callsearch"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/call/passport"
	"tandem/node/call/shaken"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/host/vault"
)

// addStir adds the operations for caller identity. Only administrators may change keys and trust lists, because a key
// signs in the operator's name, and the nodes connect to the URLs in a trust list.
func (s *server) addStir(api huma.API) {
	resource[*stir.SigningKey, client.SigningKeySettings, client.SigningKey]{
		server: s, tag: "caller identity", roles: []string{client.RoleAdmin}, status: signingKeyStatus,
		prepare: func(k *stir.SigningKey, given map[string]any) error {
			var stored stir.SigningKey
			s.cfg.State.View(func(st *fsm.State) { stored, _ = st.Stir.SigningKey(k.ID) })
			return prepareSigningKey(s.cfg.Vault, k, stored.Key, given)
		},
	}.serve(api)
	resource[*stir.TrustList, client.TrustListSettings, client.TrustList]{
		server: s, tag: "caller identity", roles: []string{client.RoleAdmin}, status: trustListStatus, prepare: checkTrustList,
	}.serve(api)
	op := openapi.Operation(api, http.MethodGet, "/cdrs/traceback", "trace-back", "Find out who sent us a call, and with which identity")
	openapi.Register(api, openapi.Tagged("cdrs", op), s.traceback)
}

type traceBack struct {
	Reading
	callsearch.Traceback
}

func (s *server) traceback(ctx context.Context, in *traceBack) (*page[client.CDR], error) {
	if err := in.Validate(); err != nil {
		return nil, err
	}
	var longest time.Duration
	s.cfg.State.View(func(st *fsm.State) { longest = st.Params().MaxCallTime })
	return s.pageOfCDRs(ctx, func() (cdr.Page, error) { return in.Find(ctx, s.cfg.CDRs, longest) })
}

// prepareSigningKey encrypts the private key that a request gives, and checks that the key belongs to the certificate.
// The argument stored is the encrypted key that stays in place if the request gives none.
func prepareSigningKey(secrets *vault.Vault, k *stir.SigningKey, stored string, given map[string]any) error {
	if text, _ := given["private_key"].(string); text != "" {
		if err := shaken.Seal(secrets, k, text); err != nil {
			return problem.BadField("body.private_key", "", "%v", err)
		}
	}
	complete := *k
	if complete.Key = cmp.Or(k.Key, stored); complete.Key == "" {
		return problem.BadField("body.private_key", "", "enter the private key that belongs to the certificate")
	}
	if _, _, err := shaken.Open(secrets, &complete); err != nil {
		return problem.BadField("body.certificate", "", "%v", err)
	}
	return nil
}

// signingKeyStatus fills in the status fields of a signing key from the key's certificate.
func signingKeyStatus(_ *fsm.State, k *stir.SigningKey, out *client.SigningKey) {
	if chain, err := passport.Certificates(k.Certificate); err == nil {
		_, out.Signer, _ = passport.Signer(chain[0])
		out.Expires = client.Time{Time: chain[0].NotAfter.UTC()}
	}
}

// checkTrustList returns an error unless all certificates of a trust list can be parsed.
func checkTrustList(l *stir.TrustList, _ map[string]any) error {
	if _, err := passport.Certificates(l.Certificates); err != nil {
		return problem.BadField("body.certificates", "", "%v", err)
	}
	return nil
}

// trustListStatus fills in the number of certificates in a trust list.
func trustListStatus(_ *fsm.State, l *stir.TrustList, out *client.TrustList) {
	out.Roots = len(passport.Blocks(l.Certificates, "CERTIFICATE"))
}
