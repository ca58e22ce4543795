package api

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/stir"
	"tandem/node/call/passport/passporttest"
	"tandem/node/client"
)

func TestSigningKeys(t *testing.T) {
	w := newWorld(t)
	root, ctx := passporttest.NewRoot("root"), t.Context()
	signer := root.Signer(time.Hour)
	settings := func(certificate, key string) client.SigningKeySettings {
		return client.SigningKeySettings{URL: "https://cr.example/a.pem", Certificate: certificate, PrivateKey: key}
	}
	for _, wrong := range []client.SigningKeySettings{
		settings(signer.PEM(), ""), settings(signer.PEM(), "secret"), settings(signer.PEM(), root.KeyPEM()),
		settings(root.PEM(), root.KeyPEM()), settings(signer.PEM()+signer.KeyPEM(), signer.KeyPEM()),
	} {
		if _, _, err := w.admin.PutSigningKey(ctx, "own", wrong); problemOf(t, err).Status != http.StatusUnprocessableEntity {
			t.Errorf("%+v: %v", wrong, err)
		}
	}
	_, _, err := w.as(client.RoleRouting).PutSigningKey(ctx, "own", settings(signer.PEM(), signer.KeyPEM()))
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
	key, _, err := w.admin.PutSigningKey(ctx, "own", settings(signer.PEM(), signer.KeyPEM()))
	if err != nil || key.Signer != "1234" || !key.Expires.Equal(signer.Certificate.NotAfter) {
		t.Fatalf("%+v, %v", key, err)
	}
	if _, _, err := w.admin.PatchSigningKey(ctx, "own", client.Patch{"certificate": root.Signer(time.Hour).PEM()}); err == nil {
		t.Error("a certificate for another key was accepted")
	}
	raw, _ := signer.Key.Bytes()
	for _, path := range []string{"/signing-keys", "/signing-keys/own", "/audit"} {
		res, body := w.request(http.MethodGet, client.Prefix+path, w.token(client.RoleAdmin), "")
		if res.StatusCode != http.StatusOK || strings.Contains(body, "PRIVATE KEY") || strings.Contains(body, base64.StdEncoding.EncodeToString(raw)) {
			t.Errorf("%s: %d %s", path, res.StatusCode, body)
		}
	}
	w.View(func(st *fsm.State) {
		if stored, _ := st.Stir.SigningKey("own"); strings.Contains(stored.Key, string(raw)) || len(st.SecretRecords()) != 1 {
			t.Error("the key is not encrypted, or is left out of key rotation")
		}
	})
	if _, _, err := w.admin.PutTrustList(ctx, "us", client.TrustListSettings{Certificates: "-----BEGIN CERTIFICATE-----AAAA"}); err == nil {
		t.Error("a damaged root was accepted")
	}
	list, _, err := w.admin.PutTrustList(ctx, "us", client.TrustListSettings{Certificates: root.PEM() + signer.PEM()})
	if err != nil || list.Roots != 2 {
		t.Fatalf("%+v, %v", list, err)
	}
}

func TestTraceback(t *testing.T) {
	w := newWorld(t)
	w.business()
	source, _ := core.ParseAddr("192.0.2.10:5060")
	var at time.Time
	for i, caller := range []string{"+12025550100", "12025550101", "12025550100"} {
		id := core.CallID{15: byte(i + 1)}
		r := w.owned(&calls.StartCall{
			Call: id, Source: source, SourceVia: "udp", Caller: caller, Callee: "442079460000",
			Signed: &stir.Evidence{Verdict: stir.Verdict{Result: stir.Unchecked, Attest: stir.Gateway, OrigID: "theirs"}},
		})
		w.owned(&calls.EndCall{Call: id, Epoch: 1, How: calls.EndDecision, Reason: core.EndBusy, By: core.ByCallee})
		if i == 0 {
			at = r.At.Std()
		} else {
			w.wait(10 * time.Minute)
		}
	}
	q := client.TracebackQuery{Callee: "020 7946 0000", Caller: "202-555-0100", At: client.Time{Time: at.Add(time.Minute)}}
	found, err := w.as(client.RoleViewer).Traceback(t.Context(), q)
	if err != nil || len(found.Items) != 1 || found.Items[0].MappingGateway != "acme-in" || found.Items[0].Identity.String() != "unchecked, attestation C, origid theirs" {
		t.Fatalf("%+v, %v", found, err)
	}
	q.Caller, q.Within = "", time.Hour
	if found, err := w.admin.Traceback(t.Context(), q); err != nil || len(found.Items) != 3 {
		t.Errorf("%+v, %v", found, err)
	}
	q.Callee = "x"
	if _, err := w.admin.Traceback(t.Context(), q); problemOf(t, err).Status != http.StatusUnprocessableEntity {
		t.Error(err)
	}
}
