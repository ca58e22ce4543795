package api

import (
	"crypto/subtle"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// A session has two credentials. The cookie cannot be read by scripts, survives a page reload, and can only be used to
// get a ticket. The ticket is the bearer token for all other requests. Unlike the cookie, the ticket is accepted by
// every node, so the console keeps working if its node fails. A ticket is bound to one IP address, so a stolen ticket
// cannot be used elsewhere.
const (
	cookieName   = "tandem_session"
	ticketPrefix = "ticket_"
)

// sessionName returns the ID of a session as shown in the API.
func sessionName(user, id string) string { return user + ":" + id }

// cookie returns the session cookie. An empty value makes the browser delete the cookie.
func (a requester) cookie(value string) http.Cookie {
	c := http.Cookie{Name: cookieName, Value: value, Path: client.Prefix + "/session", HttpOnly: true, Secure: a.request.TLS != nil, SameSite: http.SameSiteStrictMode}
	if value == "" {
		c.MaxAge = -1
	}
	return c
}

// proofOf returns the secret string with which a client proves that it owns a session. The session cookie contains this
// string, and the session ticket contains an encrypted copy.
func proofOf(user string, c client.Credential) string {
	return c.Secret + ":" + sessionName(user, c.ID)
}

func (s *server) ticket(proof, from string) string {
	return ticketPrefix + s.sealText("ticket "+from, proof)
}

// openTicket decrypts a session ticket and returns the secret inside, which proves ownership of a login session. It
// returns "" if the ticket is invalid or was issued to a different IP address.
func (s *server) openTicket(text, from string) string { return s.openText("ticket "+from, text) }

// sealText encrypts a secret that a browser keeps for the cluster. The owner names its purpose.
func (s *server) sealText(owner, secret string) string {
	return base64.RawURLEncoding.EncodeToString([]byte(s.cfg.Vault.Seal(owner, secret)))
}

// openText reverses sealText. It returns "" if the text is invalid or has another owner.
func (s *server) openText(owner, text string) string {
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return ""
	}
	secret, err := s.cfg.Vault.Open(owner, string(sealed))
	if err != nil {
		return ""
	}
	return secret
}

// bySession verifies a session proof (see proofOf) and stores the session's user in *who. The user's role and allowed
// networks are read on every request, so changes to them apply immediately.
func (s *server) bySession(who *requester, proof string) *problem.Error {
	secret, name, _ := strings.Cut(proof, ":")
	id, session, _ := strings.Cut(name, ":")
	var user access.User
	var revision uint64
	var live []access.Session
	s.cfg.State.View(func(st *fsm.State) {
		user, _ = st.Access.User(id)
		who.rights = st.Access.Rights(user.CustomRole)
		live, revision = user.LiveSessions(st.At()), st.Access.Revision(user.Subject())
	})
	hash := client.Credential{Secret: secret}.Hash()
	i := slices.IndexFunc(live, func(one access.Session) bool {
		return one.ID == session && subtle.ConstantTimeCompare(one.Hash[:], hash[:]) == 1
	})
	switch {
	case i < 0 && s.ready() != nil:
		return problem.New(http.StatusServiceUnavailable, client.CodeNoLeader, "this node cannot verify the session yet: %v", s.ready()).WithHint("use another node")
	case i < 0 || !user.MayComeFrom(who.from):
		return problem.New(http.StatusUnauthorized, client.CodeUnauthorized, "the session has expired, or was started from another IP address").WithHint("sign in again")
	}
	who.token = access.Token{ID: user.TokenID(), Name: user.ID, Role: user.Role, MayListen: user.MayListen, MayCall: user.MayCall, HideNumbers: user.HideNumbers}
	if user.Role == access.RoleReseller {
		who.token.Reseller = user.Account
	} else {
		who.token.Account = user.Account
	}
	who.signedIn = &signedIn{user: user, revision: revision, session: live[i], proof: proof}
	return nil
}

// signedIn describes the signed-in user who makes a request.
type signedIn struct {
	user     access.User
	revision uint64 // revision of the user object
	session  access.Session
	proof    string
}
