package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/edge/phones"
	"tandem/node/office/objectfile"
	"tandem/sip/auth"
)

func (s *server) addPhones(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("phones", openapi.Operation(api, method, path, id, summary, roles...))
	}
	resource[*directory.Phone, client.PhoneSettings, client.Phone]{
		server: s, tag: "phones", roles: []string{client.RoleOperator, client.RoleRouting, client.RoleBilling},
		status: view.PhoneStatus, detail: view.PhoneDetail, prepare: s.sealPhone, samePassword: s.samePhonePassword,
		option: client.AcceptWeakPassword,
		optionHelp: " With the additional key accept_weak_password set to true, the staff can store a password that is easy to guess, " +
			"if the account's access_ips allow only fixed addresses.",
	}.serve(api)
	s.addObjectFiles(api, "phones", client.PhoneFiles, objectfile.Phones(), client.RoleOperator, client.RoleRouting, client.RoleBilling)
	resource[*directory.Domain, client.DomainSettings, client.Domain]{
		server: s, tag: "phones", roles: []string{client.RoleOperator, client.RoleBilling},
	}.serve(api)
	openapi.Register(api, op(http.MethodDelete, "/phones/{id}/contacts", "drop-contacts",
		"Unregister all devices of a phone", client.RoleOperator), s.dropContacts)
	s.addPhoneCredentials(api)
}

func (s *server) sealPhone(p *directory.Phone, given map[string]any) error {
	mayBeWeak := given[client.AcceptWeakPassword] == true && passwordOf(given) != ""
	if mayBeWeak && !s.hasFixedSources(p.Account) {
		return problem.BadField("body."+client.AcceptWeakPassword, "",
			"needs SS_ACCESS_IP_CHECK, and an account whose access_ips list only addresses or networks up to /24 or IPv6 /48")
	}
	if err := s.sealPassword(p, passwordOf(given), mayBeWeak); err != nil {
		return problem.BadField("body.password", "", "%v", err)
	}
	return nil
}

func (s *server) hasFixedSources(account string) (fixed bool) {
	s.cfg.State.View(func(st *fsm.State) { fixed = phones.HasFixedSources(st, account) })
	return fixed
}

// sealPassword stores the digests of a phone's password for both authentication algorithms, instead of the password. An
// empty password changes nothing.
func (s *server) sealPassword(p *directory.Phone, password string, mayBeWeak bool) error {
	if password == "" {
		return nil
	}
	user, realm := p.SIPUser(), cmp.Or(p.Domain, s.realm())
	why := client.WeakPassword(password, p.Number, user)
	if why != "" && !mayBeWeak {
		return errors.New(why)
	}
	p.Secrets = nil
	for _, a := range []auth.Algorithm{auth.SHA256, auth.MD5} {
		ha1 := auth.HA1(user, realm, password, a)
		if why != "" {
			ha1 = phones.MarkWeak(ha1)
		}
		p.Secrets = append(p.Secrets, directory.Secret{Algorithm: string(a), Realm: realm, HA1: []byte(s.cfg.Vault.Seal("phone "+p.Number, string(ha1)))})
	}
	return nil
}

func (s *server) samePhonePassword(old, next *directory.Phone) bool {
	return slices.EqualFunc(old.Secrets, next.Secrets, func(a, b directory.Secret) bool {
		return a.Algorithm == b.Algorithm && a.Realm == b.Realm && s.sameSecret("phone "+old.Number, string(a.HA1), string(b.HA1))
	})
}

// realm returns the SIP digest authentication realm.
func (s *server) realm() (realm string) {
	s.cfg.State.View(func(st *fsm.State) { realm = st.Params().Realm })
	return realm
}

func (s *server) dropContacts(ctx context.Context, in *deleteNamed) (*object[client.Done], error) {
	return s.commitAndConfirm(ctx, in.Key, &directory.DropBinding{Number: in.ID, Reason: "removed by an operator"})
}
