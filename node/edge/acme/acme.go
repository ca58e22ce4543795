// Package acme obtains and renews the cluster's TLS certificates by ACME (RFC 8555), and selects the certificate for a
// TLS connection. It never stores anything itself: the certificates are in the replicated state.
//
// One node places the orders. Every node can answer the HTTP-01 challenge without knowing about the order, because the
// answer depends only on the token in the URL and on the account key, which all nodes derive from the cluster's key.
//
//	service := &acme.Service{State: replica, Vault: vault, ...}
//	go service.Serve(ctx, listener) // port 80
//	service.OrderDue(ctx)           // every few seconds
//	certificate := service.Find(certificates.SIP, hello.ServerName)
package acme

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/acme"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/certificates"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/data/replica"
	"tandem/node/host/outbound"
	"tandem/node/host/retry"
	"tandem/node/host/vault"
)

const (
	// Every is how often a node looks for certificates that are due.
	Every = 2 * time.Second
	// orderTimeout limits one order, including the validation of all its names.
	orderTimeout = 3 * time.Minute
	// responseTimeout limits one request to the ACME server.
	responseTimeout = 15 * time.Second
	maxResponse     = 1 << 20 // bytes in one response of the ACME server
	rsaBits         = 2048
)

// Service orders and presents certificates on one node. Set all exported fields before the first use.
type Service struct {
	State replica.Viewer
	Vault *vault.Vault
	// Keys returns the cluster's keys, the newest first.
	Keys func() [][]byte
	// InCharge reports whether this node is the one that places orders.
	InCharge func() bool
	Propose  func(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error)
	// Dial connects to the ACME server. If it is nil, the host's network is used.
	Dial    func(ctx context.Context, network, address string) (net.Conn, error)
	LogTime func() core.Time
	Log     *slog.Logger

	unreported *certificates.Ordered // a result that could not be committed; only OrderDue uses it
	parsed     sync.Map              // holds a *parsed for each certificate ID
}

func (s *Service) all() (all []certificates.Certificate) {
	s.State.View(func(st *fsm.State) { all = st.Certificates.All() })
	return all
}

// OrderDue orders the certificates that are due, if this node is in charge. It must not be called concurrently.
func (s *Service) OrderDue(ctx context.Context) {
	if s.unreported != nil && !s.report(ctx, s.unreported) {
		return
	}
	for _, c := range s.all() {
		if !s.InCharge() {
			return
		}
		key, thumbprint, err := s.account()
		if err == nil && !c.Due(s.LogTime(), thumbprint) {
			continue
		}
		result := &certificates.Ordered{ID: c.ID, Revision: c.Revision}
		if err == nil {
			result.Issued, err = s.order(ctx, &c, key)
			result.Issued.Account = thumbprint
		}
		switch {
		case ctx.Err() != nil:
			return // the node is stopping, and the next node in charge repeats the order
		case err != nil:
			why := hideDirectory(err.Error(), c.Directory)
			s.Log.Warn("ordering a certificate failed", "certificate", c.ID, "err", why)
			result.Issued, result.Error = certificates.Issued{}, oneLine(why)
		default:
			s.Log.Info("certificate issued", "certificate", c.ID, "expires", core.FormatTime(result.Issued.Expires))
		}
		if !s.report(ctx, result) {
			return
		}
	}
}

// report commits the result of an order and reports whether the cluster has decided on it. If the cluster has not, the
// result is kept for the next attempt, because certificate authorities limit how often a certificate is issued.
func (s *Service) report(ctx context.Context, result *certificates.Ordered) bool {
	if _, err := s.Propose(ctx, cluster.PriorityStart, "", result); err != nil {
		s.unreported = result
		return false
	}
	s.unreported = nil
	return true
}

// oneLine turns the error text of a remote server into one line that can be stored in the replicated state.
func oneLine(text string) string {
	text = strings.Join(strings.FieldsFunc(text, schema.Unprintable), " ")
	return strings.ToValidUTF8(text[:min(len(text), core.MaxMemo)], "")
}

// account returns the ACME account key and its thumbprint (RFC 7638). The key is derived from the cluster's newest key,
// so a stolen disk can no longer be used to obtain certificates after a key rotation.
func (s *Service) account() (key crypto.Signer, thumbprint string, err error) {
	scalar, err := hkdf.Key(sha256.New, s.Keys()[0], nil, "ACME account key", 32)
	if err != nil {
		return nil, "", err
	}
	scalar[0] &= 0x7f // keeps the scalar below the order of the curve
	if key, err = ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar); err != nil {
		return nil, "", err
	}
	thumbprint, err = acme.JWKThumbprint(key.Public())
	return key, thumbprint, err
}

// order obtains a certificate with a new private key (RFC 8555 section 7.4).
func (s *Service) order(ctx context.Context, c *certificates.Certificate, accountKey crypto.Signer) (none certificates.Issued, _ error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	transport := outbound.Transport(outbound.Config{Dial: s.Dial, Proxy: true, Idle: 1})
	defer transport.CloseIdleConnections()
	// The library repeats a request after a temporary status, but not after a broken connection. It also replaces the nonce
	// that a repeated request has used up.
	patient := outbound.Patient{Next: transport, Plan: retry.Within(responseTimeout / 3), MaxBody: maxResponse}
	client := &acme.Client{
		Key: accountKey, DirectoryURL: cmp.Or(c.Directory, certificates.LetsEncrypt), UserAgent: "tandem",
		HTTPClient: &http.Client{Transport: patient, Timeout: responseTimeout},
	}
	account := &acme.Account{}
	if c.Email != "" {
		account.Contact = []string{"mailto:" + c.Email}
	}
	if _, err := client.Register(ctx, account, acme.AcceptTOS); err != nil && !errors.Is(err, acme.ErrAccountAlreadyExists) {
		return none, fmt.Errorf("register with the ACME server: %w", err)
	}
	order, err := client.AuthorizeOrder(ctx, acme.DomainIDs(c.Names...))
	if err != nil {
		return none, fmt.Errorf("create the order: %w", err)
	}
	for _, url := range order.AuthzURLs {
		if err := validate(ctx, client, url); err != nil {
			return none, err
		}
	}
	if _, err := client.WaitOrder(ctx, order.URI); err != nil {
		return none, fmt.Errorf("wait for the order: %w", err)
	}
	key, request, err := newRequest(c)
	if err != nil {
		return none, err
	}
	chain, _, err := client.CreateCertFromOrder(ctx, order, request, true)
	if err != nil {
		return none, fmt.Errorf("finalize the order: %w", err)
	}
	return s.seal(c, chain, key)
}

// validate lets the certificate authority check one name by the HTTP-01 challenge (RFC 8555 section 8.3).
func validate(ctx context.Context, client *acme.Client, url string) error {
	authorization, err := client.GetAuthorization(ctx, url)
	if err != nil || authorization.Status == acme.StatusValid {
		return err
	}
	name := authorization.Identifier.Value
	for _, challenge := range authorization.Challenges {
		if challenge.Type != "http-01" {
			continue
		}
		if _, err = client.Accept(ctx, challenge); err == nil {
			_, err = client.WaitAuthorization(ctx, url)
		}
		if failed, ok := errors.AsType[*acme.AuthorizationError](err); ok && len(failed.Errors) > 0 {
			if problem, ok := errors.AsType[*acme.Error](failed.Errors[0]); ok {
				err = errors.New(problem.Detail)
			}
			return fmt.Errorf("validation of %s failed; check its DNS record, http.acme_listen and port 80: %w", name, err)
		}
		return err
	}
	return fmt.Errorf("the ACME server offers no HTTP-01 challenge for %s", name)
}

// newRequest returns a new private key, and a certificate signing request for it in DER.
func newRequest(c *certificates.Certificate) (key crypto.Signer, request []byte, err error) {
	if c.ECDSA {
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	} else {
		key, err = rsa.GenerateKey(rand.Reader, rsaBits)
	}
	if err != nil {
		return nil, nil, err
	}
	request, err = x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: c.Names}, key)
	return key, request, err
}

// hideDirectory hides the URLs of a certificate's own ACME server in the text of an error, because they can hold a secret.
func hideDirectory(text, directory string) string {
	if directory == "" {
		return text
	}
	_, host := core.SchemeAndHost(core.HideURL(directory))
	return regexp.MustCompile(`https://([^\s"/]*@)?`+regexp.QuoteMeta(host)+`[^\s"]*`).ReplaceAllStringFunc(text, core.HideURL)
}
