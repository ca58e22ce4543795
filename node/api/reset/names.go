package reset

import (
	"net/mail"
	"strings"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/api/words"
)

const (
	maxPerAddress = 5   // users with one email address who get a link from one request
	usersPerRead  = 500 // users in one read of the state, during which commits wait
)

// UserNamed returns the ID of the user whom a typed name means. Its case does not matter. If there is
// no such user, the result is the name without the spaces around it.
func UserNamed(st *fsm.State, typed string) string {
	id, _ := IDNamed(st, core.SubjectUser, typed)
	return access.UserID(id)
}

// IDNamed returns the [words.Spelling] of a typed name among the objects of one kind.
func IDNamed(st *fsm.State, kind core.SubjectKind, typed string) (id string, found bool) {
	exists := func(id string) (yes bool) {
		st.VisitRecords(kind, []string{id}, func(core.Record) { yes = true })
		return yes
	}
	return words.Spelling(typed, exists, func(after string) []string { return st.IDs(kind, after, 1) })
}

// usersMeant returns the user with the typed name, or else the users who have it as their email address.
func (m *Mailer) usersMeant(typed string) []string {
	var user access.User
	m.cfg.View(func(st *fsm.State) { user, _ = st.Access.User(UserNamed(st, typed)) })
	if user.ID != "" {
		return []string{user.ID}
	}
	var staff, others []string // a reseller must not crowd out the staff with users that have the same address
	address := bare(typed)
	for after, more := "", strings.Contains(address, "@"); more; {
		var page []access.User
		m.cfg.View(func(st *fsm.State) { page = st.Access.Users(after, usersPerRead) })
		for i := range page {
			after = page[i].ID
			switch {
			case !strings.EqualFold(bare(page[i].Email), address):
			case page[i].Account == "":
				staff = append(staff, after)
			case len(others) < maxPerAddress:
				others = append(others, after)
			}
		}
		more = len(page) == usersPerRead
	}
	ids := append(staff, others...)
	return ids[:min(len(ids), maxPerAddress)]
}

// bare returns an email address without the name that may precede it, or "" if the text is not an address.
func bare(text string) string {
	a, err := mail.ParseAddress(text)
	if err != nil {
		return ""
	}
	return a.Address
}
