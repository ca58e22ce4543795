package view

import (
	"tandem/fsm/stir"
	"tandem/node/client"
)

func showIdentity(r *stir.Record) *client.CallerIdentity {
	if r == nil || r.Result == 0 {
		return nil
	}
	return &client.CallerIdentity{
		Result: r.Result.String(), Attestation: r.Attest.String(), Caller: r.Orig, OrigID: r.OrigID, URL: r.URL, Signer: r.Signer,
	}
}

func showSignature(s *stir.Signature) *client.Signature {
	if s == nil {
		return nil
	}
	return &client.Signature{Key: s.Key, Attestation: s.Attest.String(), OrigID: s.OrigID}
}
