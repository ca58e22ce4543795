package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/cards"
	"tandem/fsm/certificates"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/ivr"
	"tandem/fsm/lists"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/monitor/readiness"
)

// warning is a harmful effect of a valid change.
type warning struct {
	text     string
	locksOut bool // the change needs a confirmation even from a program that has not asked for warnings
}

func warn(format string, args ...any) []warning {
	return []warning{{text: fmt.Sprintf(format, args...)}}
}

func lockOut(format string, args ...any) []warning {
	return []warning{{text: fmt.Sprintf(format, args...), locksOut: true}}
}

// checkWarnings returns the warnings about a command, and an error if the sender must confirm one of them first. The warnings
// come from this node's replica. They inform a person, and so need not be decided inside Apply.
func (s *server) checkWarnings(ctx context.Context, key string, body core.Body) (warnings []warning, _ error) {
	who := requesterFrom(ctx)
	find := func(*fsm.State) []warning { return nil }
	switch b := body.(type) {
	case *fsm.Delete:
		find = func(st *fsm.State) []warning {
			return deletionWarnings(st, &who, core.Subject{Kind: b.Entity, ID: b.ID})
		}
	case *fsm.Put:
		find = func(st *fsm.State) []warning { return settingsWarnings(st, &who, b) }
	case *fraud.PutBlacklistEntry:
		v := s.sightOf(ctx)
		find = func(st *fsm.State) []warning { return blockWarnings(st, v, &b.BlacklistEntry) }
	}
	s.cfg.State.View(func(st *fsm.State) {
		if warnings = find(st); len(warnings) > 0 && st.Permits(authorOf(ctx), body).Code != core.OK {
			warnings = nil // Apply will reject the command
		}
	})
	if len(warnings) == 0 || s.knowsKey(ctx, key) { // a retry changes nothing
		return nil, nil
	}
	confirm := who.request.Header.Get(client.HeaderConfirm)
	i := slices.IndexFunc(warnings, func(w warning) bool { return w.locksOut || confirm == "false" })
	if i < 0 || confirm == "true" {
		return warnings, nil
	}
	p := problem.New(http.StatusConflict, client.CodeUnconfirmed, "%s", warnings[i].text).
		WithHint("nothing was changed; to make the change anyway, repeat the request with the header %s: true", client.HeaderConfirm)
	for _, w := range warnings {
		p.Warnings = append(p.Warnings, w.text)
	}
	return nil, p
}

func blockWarnings(st *fsm.State, v *sight, b *fraud.BlacklistEntry) (warnings []warning) {
	if source, err := fraud.ParseSource(b.Number); err == nil && b.Scope == "" {
		accounts := st.Fraud.AccountsCutOff(source)
		if slices.ContainsFunc(accounts, func(id string) bool { return !v.sees(st, core.Subject{Kind: core.SubjectAccount, ID: id}) }) {
			warnings = warn("a block of %s cuts off gateways or phones", fraud.SourceName(source))
		} else if len(accounts) > 0 {
			warnings = warn("a block of %s cuts off the gateways or phones of these accounts: %s", fraud.SourceName(source), someOf(accounts))
		}
	}
	if old := st.Fraud.EntryLike(b); old.Memo != "" && b.Memo != "" && old.Memo != b.Memo {
		warnings = append(warnings, warn("%s is already blocked, and your memo replaces the memo %q", old.Number, old.Memo)...)
	}
	return warnings
}

// someOf lists the first names, and says how many are left out.
func someOf(names []string) string {
	const most = 20
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

// deletionWarnings covers the objects that take effect merely by existing, or that hold other things. No other object names them,
// so they can be deleted.
func deletionWarnings(st *fsm.State, who *requester, about core.Subject) []warning {
	switch r := st.Record(about).(type) {
	case *access.User:
		return loginWarnings(st, who, r, nil)
	case *directory.MappingGateway, *directory.RoutingGateway:
		return supplyWarnings(st, r, nil)
	case *certificates.Certificate:
		if r.Issued.Expires > st.At() {
			return warn("the nodes present this certificate for %s, so TLS connections to these names can fail without it", someOf(r.Names))
		}
	case *cards.Batch:
		if r.Cards > 0 {
			return warn("the %d cards of this batch are deleted with it, and their PINs stop working", r.Cards)
		}
	case *alarms.Channel:
		if r.ResetURL != "" {
			return warn("the links that reset passwords are sent through channel %q", r.ID)
		}
	case *lists.NumberList:
		builtIn := slices.Contains([]string{lists.EmergencyList, lists.Whitelist, lists.DoNotOriginate}, r.Name)
		if builtIn && len(r.Numbers)+len(r.Groups) > 0 {
			return warn("number list %q applies to all calls, and its numbers will be treated like any other number", r.Name)
		}
	}
	return nil
}

func settingsWarnings(st *fsm.State, who *requester, put *fsm.Put) []warning {
	about := put.Record.Subject()
	switch about.Kind {
	case core.SubjectUser:
		old, exists := st.Access.User(about.ID)
		if next, valid := st.Try(put).(*access.User); valid && exists {
			return loginWarnings(st, who, &old, next)
		}
	case core.SubjectIdentityProvider:
		if next, valid := st.Try(put).(*access.IdentityProvider); valid && who.signedIn != nil && !admits(next, &who.signedIn.user) {
			return lockOut("you sign in through identity provider %q, and it will no longer give you your role", about.ID)
		}
	case core.SubjectAccessNumber:
		if n := st.DIDs.Find(about.ID); st.Record(about) == nil && readiness.Diverts(n, about.ID) {
			return diverted(n, about.ID)
		}
	case core.SubjectDID:
		if next, valid := st.Try(put).(*dids.DID); valid {
			return saleWarnings(st, st.DIDs.Find(about.ID), next)
		}
	case core.SubjectMapping, core.SubjectRouting:
		if old := st.Record(about); st.Directory.StopsDelivering(old, nil) != "" {
			return supplyWarnings(st, old, cmp.Or(st.Try(put), old))
		}
	}
	return nil
}

func supplyWarnings(st *fsm.State, old, next core.Record) []warning {
	if st.DIDs.CutOff(old, next) > 0 { // a reseller must not learn their number
		return warn("no other trunk delivers the calls to some rented DIDs, so these calls may be rejected")
	}
	return nil
}

// saleWarnings finds the harm that a change of a DID does. For a new DID, old is nil.
func saleWarnings(st *fsm.State, old, next *dids.DID) (warnings []warning) {
	_, isAccess := st.Record(core.Subject{Kind: core.SubjectAccessNumber, ID: next.Number}).(*ivr.AccessNumber)
	if isAccess && readiness.Diverts(next, next.Number) && !readiness.Diverts(old, next.Number) {
		warnings = diverted(next, next.Number)
	}
	if account := st.DIDs.Overdrawn(next); account != "" && (old == nil || old.Account != next.Account) {
		warnings = append(warnings, warn("account %q cannot pay the first fees of this DID: the rest becomes arrears, which stop its calls", account)...)
	}
	return warnings
}

func diverted(n *dids.DID, number string) []warning {
	return warn("no caller will reach access number %s, because account %s rents this number as a DID whose calls go elsewhere", number, n.Account)
}

// admits reports whether a provider's settings let a user keep signing in with the present role.
func admits(p *access.IdentityProvider, u *access.User) bool {
	return u.IdentityProvider != p.ID ||
		!p.Disabled && slices.ContainsFunc(p.Groups, func(g access.GroupRole) bool { return g.Role == u.Role && g.CustomRole == u.CustomRole })
}

// loginWarnings finds the loss of the last administrator and of the sender's own access. For a deletion, next is nil.
func loginWarnings(st *fsm.State, who *requester, old, next *access.User) (warnings []warning) {
	if administers(old) && !administers(next) && isLastAdministrator(st, old.ID) {
		warnings = lockOut("user %q is the last administrator, so nobody will be able to sign in and manage users", old.ID)
	}
	if who.signedIn == nil || who.signedIn.user.ID != old.ID {
		return warnings
	}
	var own []warning
	switch {
	case next == nil:
		own = lockOut("this deletes your own login, and you cannot create it again")
	case next.Disabled:
		own = lockOut("this disables your own login, and you cannot enable it again")
	case next.IdentityProvider != old.IdentityProvider:
		own = lockOut("this changes how you sign in and ends your session, and you cannot get your present way of signing in back yourself")
	case next.Password == "" && next.IdentityProvider == "":
		own = lockOut("this removes your own password, so you cannot sign in again")
	case !next.MayComeFrom(who.from):
		own = lockOut("your own address %s is not among the allowed addresses, so you cannot sign in from here again", who.from)
	case next.Role != old.Role || next.CustomRole != old.CustomRole || next.Account != old.Account:
		own = lockOut("this takes away your own role, and you cannot give it back to yourself")
	case next.HideNumbers && !old.HideNumbers:
		own = lockOut("a login with hidden numbers cannot change any settings, so you cannot turn this off again")
	}
	return append(warnings, own...)
}

// administers reports whether a user, which may be nil, can sign in and manage other users.
func administers(u *access.User) bool {
	return u != nil && u.Role == client.RoleAdmin && !u.Disabled && !u.HideNumbers && (u.Password != "" || u.IdentityProvider != "")
}

func isLastAdministrator(st *fsm.State, id string) bool {
	last := true
	st.EachRecord(core.SubjectUser, func(r core.Record) {
		u := r.(*access.User)
		last = last && (u.ID == id || !administers(u))
	})
	return last
}

// nameUsers adds all users of an object that the sender may see to the rejection of its deletion. Apply names only the first.
func (s *server) nameUsers(ctx context.Context, b *fsm.Delete, p *problem.Error) {
	users := readiness.New(s.cfg.State.View, s.cfg.Repair).UsersOf(core.Subject{Kind: b.Entity, ID: b.ID})
	v := s.sightOf(ctx)
	var names []string
	s.cfg.State.View(func(st *fsm.State) {
		for _, user := range users.UsedBy {
			if v.sees(st, user) {
				names = append(names, user.Kind.String()+" "+user.ID)
			}
		}
	})
	if len(names) > 1 {
		p.WithHint("first change or delete the objects that use it: %s", someOf(names))
	}
}
