package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/certificates"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/edge/phones"
)

// WebSocket describes where browsers reach SIP. The zero value means that they cannot.
type WebSocket struct {
	Port   uint16
	Secure bool     // wss instead of ws
	Names  []string // the host names in the node's certificate file
}

func (s *server) addPhoneCredentials(api huma.API) {
	op := func(method, id, summary string) huma.Operation {
		return openapi.Tagged("phones", openapi.Operation(api, method, "/phones/{id}/credentials", id, summary, client.RoleOperator, client.RoleRouting, client.RoleBilling))
	}
	create := op(http.MethodPost, "create-phone-credential", "Create a short-lived login for a phone; its password is shown only once")
	create.Description = "The user or token needs the setting may_call. A web page can use the credential instead of the phone's password. " +
		"Its calls are charged to the phone's account, and all restrictions of the phone and the account apply. "
	openapi.Register(api, create, s.createPhoneCredential)
	openapi.Register(api, op(http.MethodDelete, "revoke-phone-credentials", "Revoke all short-lived credentials of a phone"), s.revokePhoneCredentials)
}

type createPhoneCredential struct {
	ID   string `path:"id" doc:"Number of the phone"`
	Body client.PhoneCredentialSettings
}

// createPhoneCredential uses no idempotency key. A retry creates another credential, and the unused first one expires.
func (s *server) createPhoneCredential(ctx context.Context, in *createPhoneCredential) (*object[client.PhoneCredential], error) {
	b := &directory.SetCredential{
		Phone: in.ID, ID: strings.ToLower(rand.Text()[:16]), Calls: in.Body.Calls,
		For: cmp.Or(time.Duration(in.Body.Expires), time.Hour), MaxLength: time.Duration(in.Body.MaxDuration),
	}
	for _, d := range in.Body.Destinations {
		if b.Destinations = append(b.Destinations, strings.TrimPrefix(d, "+")); len(d) > core.MaxName {
			return nil, problem.BadField("body.destinations", d, "is too long")
		}
	}
	r, err := s.setCredential(ctx, "", b)
	if err != nil {
		return nil, err
	}
	user := directory.CredentialUser(b.Phone, b.ID)
	out := client.PhoneCredential{Username: user, Password: phones.CredentialPassword(s.cfg.CredentialKey, user), Expires: view.Time(r.At.Add(b.For))}
	s.cfg.State.View(func(st *fsm.State) {
		p, _ := st.Directory.Phone(b.Phone)
		out.URI, out.Servers = "sip:"+b.Phone+"@"+cmp.Or(p.Domain, "tandem.invalid"), s.webSockets(st)
	})
	return &object[client.PhoneCredential]{Index: r.Index, Body: out}, nil
}

func (s *server) revokePhoneCredentials(ctx context.Context, in *deleteNamed) (*object[client.Done], error) {
	return confirmation(s.setCredential(ctx, in.Key, &directory.SetCredential{Phone: in.ID}))
}

func (s *server) setCredential(ctx context.Context, key string, b *directory.SetCredential) (fsm.Result, error) {
	if p, confined := portalOf(requesterFrom(ctx)); confined { // the phone must still belong to the account when the command is applied
		b.Account = p.ID
	}
	var level uint16
	if s.cfg.State.View(func(st *fsm.State) { level = st.Level() }); level < b.Kind().Level() {
		return fsm.Result{}, problem.New(http.StatusConflict, client.CodeUnsupported, "credentials need feature level %d: finish the upgrade of the cluster first", b.Kind().Level())
	}
	return s.commit(ctx, key, b)
}

// webSockets returns the URLs at which browsers reach SIP. The names in our certificates come before the service addresses.
func (s *server) webSockets(st *fsm.State) []string {
	web, urls := &s.cfg.WebSocket, []string{}
	if web.Port == 0 {
		return urls
	}
	scheme, names := "ws://", []string(nil)
	if web.Secure {
		scheme, names = "wss://", slices.Clone(web.Names)
		for _, c := range st.Certificates.All() {
			if c.Only != certificates.Console {
				names = append(names, c.Names...)
			}
		}
	}
	for _, name := range names {
		if !strings.Contains(name, "*") {
			urls = append(urls, scheme+net.JoinHostPort(name, strconv.Itoa(int(web.Port))))
		}
	}
	for _, address := range view.Servers(st, web.Port) {
		urls = append(urls, scheme+address)
	}
	return urls
}

// consolePeers returns the origins to which the console may connect: the nodes, and the WebSockets for its phone.
func (s *server) consolePeers(r *http.Request) []string {
	peers := s.origins(r)
	if s.cfg.WebSocket.Port != 0 {
		s.cfg.State.View(func(st *fsm.State) { peers = append(peers, s.webSockets(st)...) })
	}
	return peers
}
