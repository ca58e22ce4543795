package acme

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"tandem/fsm/certificates"
	"tandem/node/call/passport/passporttest"
	"tandem/node/host/vault"
)

// authority is an ACME server that issues asynchronously, and sends no Location with its response to finalize. RFC 8555
// section 7.4 allows both. It checks neither signatures nor names.
type authority struct {
	root   *passporttest.Holder
	issued [][]byte
	breaks string // the path whose next request breaks the connection
}

func (a *authority) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == a.breaks {
		a.breaks = ""
		panic(http.ErrAbortHandler)
	}
	base := "http://" + r.Host
	w.Header().Set("Replay-Nonce", rand.Text())
	switch r.URL.Path {
	case "/directory":
		fmt.Fprintf(w, `{"newNonce":"%[1]s/nonce","newAccount":"%[1]s/account","newOrder":"%[1]s/new"}`, base)
	case "/account", "/new":
		w.Header().Set("Location", base+"/order")
		w.WriteHeader(http.StatusCreated)
		fmt.Fprintf(w, `{"status":"ready","finalize":"%s/finalize"}`, base)
	case "/order":
		fmt.Fprintf(w, `{"status":%q,"certificate":"%s/certificate"}`, []string{"ready", "valid"}[min(len(a.issued), 1)], base)
	case "/finalize":
		if err := a.issue(r.Body); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
		fmt.Fprint(w, `{"status":"processing"}`)
	case "/certificate":
		_ = pem.Encode(w, &pem.Block{Type: "CERTIFICATE", Bytes: a.issued[0]}) // the client reports a broken response
	}
}

func (a *authority) issue(body io.Reader) error {
	var fields struct{ Payload, CSR string }
	errBody := json.NewDecoder(body).Decode(&fields)
	payload, errPayload := base64.RawURLEncoding.DecodeString(fields.Payload)
	errFields := json.Unmarshal(payload, &fields)
	der, errCSR := base64.RawURLEncoding.DecodeString(fields.CSR)
	request, err := x509.ParseCertificateRequest(der)
	if err := errors.Join(errBody, errPayload, errFields, errCSR, err); err != nil {
		return err
	}
	template := &x509.Certificate{DNSNames: request.DNSNames, NotAfter: time.Now().AddDate(0, 3, 0)}
	der, err = x509.CreateCertificate(rand.Reader, template, a.root.Certificate, request.PublicKey, a.root.Key)
	a.issued = append(a.issued, der)
	return err
}

func ordersOnce(t *testing.T, a *authority) {
	var serial sync.Mutex
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		serial.Lock()
		defer serial.Unlock()
		a.ServeHTTP(w, r)
	}))
	secret := make([]byte, 32)
	secrets, errVault := vault.New(secret)
	s := &Service{Vault: secrets, Keys: func() [][]byte { return [][]byte{secret} }}
	key, _, err := s.account()
	if err := errors.Join(errVault, err); err != nil {
		t.Fatal(err)
	}
	got, err := s.order(t.Context(), &certificates.Certificate{ID: "sip", Names: []string{"sip.example.com"}, Directory: server.URL + "/directory", ECDSA: true}, key)
	if server.Close(); err != nil || len(a.issued) != 1 || got.Chain != string(a.issued[0]) {
		t.Errorf("%d certificates were issued: %v", len(a.issued), err)
	}
}

func TestAsynchronousAuthority(t *testing.T) {
	ordersOnce(t, &authority{root: passporttest.NewRoot("root")})
}

func TestBrokenConnectionLosesNoCertificate(t *testing.T) {
	ordersOnce(t, &authority{root: passporttest.NewRoot("root"), breaks: "/certificate"})
}
