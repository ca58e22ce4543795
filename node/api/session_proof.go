package api

import (
	"crypto/subtle"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/ledger"
	"tandem/node/api/problem"
	"tandem/node/client"
)

// A session is proven in two ways. Its cookie, which no script can read, survives a reload
// and is good for one thing: to get a ticket. The ticket is the bearer token of all other
// requests. Unlike a cookie it can be shown to any node, so the page outlives the node that
// served it; and it is sealed for one IP address, so it is worthless when carried off.
const (
	cookieName   = "tandem_session"
	ticketPrefix = "ticket_"
)

// sessionName is how the API names a session.
func sessionName(user, id string) string { return user + ":" + id }

// cookie returns the session's cookie; an empty value removes it.
func (a asker) cookie(value string) http.Cookie {
	c := http.Cookie{Name: cookieName, Value: value, Path: client.Prefix + "/session", HttpOnly: true, Secure: a.request.TLS != nil, SameSite: http.SameSiteStrictMode}
	if value == "" {
		c.MaxAge = -1
	}
	return c
}

// proofOf is the value of a cookie, and what a ticket has sealed.
func proofOf(user string, c client.Credential) string {
	return c.Secret + ":" + sessionName(user, c.ID)
}

func (s *server) ticket(proof, from string) string {
	return ticketPrefix + base64.RawURLEncoding.EncodeToString([]byte(s.cfg.Vault.Seal("ticket "+from, proof)))
}

// openTicket returns the proof in a ticket, or "" if it was not made for this address.
func (s *server) openTicket(text, from string) string {
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return ""
	}
	proof, err := s.cfg.Vault.Open("ticket "+from, string(sealed))
	if err != nil {
		return ""
	}
	return proof
}

// bySession makes the asker the user whose session a proof is for. Role and networks are
// read anew with each request, so a change of them counts at once.
func (s *server) bySession(who *asker, proof string) *problem.Error {
	secret, name, _ := strings.Cut(proof, ":")
	id, session, _ := strings.Cut(name, ":")
	var user access.User
	var account ledger.Account
	var revision uint64
	var live []access.Session
	s.cfg.State.View(func(st *fsm.State) {
		user, _ = st.Access.User(id)
		account, _ = st.Ledger.Account(user.Account)
		live, revision = user.LiveSessions(st.At()), st.Access.Revision(user.Subject())
	})
	hash := client.Credential{Secret: secret}.Hash()
	i := slices.IndexFunc(live, func(one access.Session) bool {
		return one.ID == session && subtle.ConstantTimeCompare(one.Hash[:], hash[:]) == 1
	})
	switch {
	case i < 0 && s.ready() != nil:
		return problem.New(http.StatusServiceUnavailable, client.CodeNoLeader, "this node cannot know the session yet: %v", s.ready()).WithHint("ask another node")
	case i < 0 || !user.MayComeFrom(who.from):
		return problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "the session has ended, or is not for this address").WithHint("sign in again")
	}
	who.token = access.Token{ID: user.TokenID(), Name: user.ID, Role: user.Role}
	if user.Role == access.RoleAgent {
		who.token.Agent = user.Account
	}
	who.signedIn = &signedIn{user: user, revision: revision, account: account, session: live[i], proof: proof}
	return nil
}

// signedIn is a user who asks.
type signedIn struct {
	user     access.User
	revision uint64         // of the user
	account  ledger.Account // of a portal user
	session  access.Session
	proof    string
}
