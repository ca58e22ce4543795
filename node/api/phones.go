package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/node/client"
	"tandem/sip/auth"
)

func (s *server) addPhones(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return tagged("phones", operation(api, method, path, id, summary, roles...))
	}
	resource[*directory.Phone, client.PhoneSettings, client.Phone]{
		server: s, tag: "phones", roles: []string{client.RoleOperator, client.RoleRouting, client.RoleBilling},
		status: phoneStatus, detail: phoneDetail, prepare: s.sealPhone,
	}.serve(api)
	register(api, op(http.MethodDelete, "/phones/{id}/contacts", "drop-contacts",
		"Remove the contacts of a phone", client.RoleOperator), s.dropContacts)
}

func phoneStatus(st *fsm.State, p *directory.Phone, out *client.Phone) {
	out.HasPassword = slices.ContainsFunc(p.Secrets, func(k directory.Secret) bool { return k.Realm == st.Params().Realm })
	out.LiveIn, out.LiveOut, out.CallsTotal = p.LiveIn, p.LiveOut, p.CallsTotal
	out.MonthSpent = p.Month.Spent
}

func phoneDetail(st *fsm.State, p *directory.Phone, out *client.Phone) {
	for _, b := range st.Directory.Bindings(p.Number) {
		_, reachable := st.Directory.FlowOwner(b.Flow)
		out.Contacts = append(out.Contacts, showContact(&b, reachable))
	}
	for _, b := range st.Fraud.UserBans(cmp.Or(p.User, p.Number)) {
		out.Blocked = append(out.Blocked, showBlacklistEntry(&b))
	}
}

// sealPhone keeps of a password what checks it, for both algorithms.
func (s *server) sealPhone(p *directory.Phone, given map[string]any) error {
	password, user, realm := passwordOf(given), cmp.Or(p.User, p.Number), s.realm()
	if password == "" {
		return nil
	}
	if why := client.WeakPassword(password, p.Number, user); why != "" {
		return badField("body.password", "", "%s", why)
	}
	p.Secrets = nil
	for _, a := range []auth.Algorithm{auth.SHA256, auth.MD5} {
		p.Secrets = append(p.Secrets, directory.Secret{Algorithm: string(a), Realm: realm, HA1: s.sealDigest("phone "+p.Number, user, realm, password, a)})
	}
	return nil
}

// realm is the realm of passwords.
func (s *server) realm() (realm string) {
	s.cfg.State.View(func(st *fsm.State) { realm = st.Params().Realm })
	return realm
}

func (s *server) dropContacts(ctx context.Context, in *deleteNamed) (*object[client.Done], error) {
	return s.remove(ctx, in.Key, &directory.DropBinding{Number: in.ID, Reason: "an operator's wish"})
}

func showContact(b *directory.Binding, reachable bool) client.Contact {
	return client.Contact{
		ID: b.ID, URI: b.Contact, ServiceAddr: b.Flow.ServiceAddr, Via: b.Flow.Via, Source: b.Flow.Peer.String(), Q: float64(b.Q) / 1000,
		UserAgent: b.UserAgent, Since: timeOf(b.Since), Expires: timeOf(b.Expires), Reachable: reachable,
	}
}
