package fsm

import (
	"fmt"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// Access is how a mapping gateway proves itself by a password instead of by its
// address. Its addresses, if it has any, bound where that counts.
type Access struct {
	User string // digest username; if empty, the source address identifies the gateway
	Digests
}

// Digests holds a user's HA1 hashes, one per algorithm, for verifying digest responses (RFC 7616 section 3.4.2). The
// node that received the password encrypts the hashes, so Apply stores them but cannot read them.
type Digests struct{ Realm, SHA256, MD5 string }

var sealedDigests = schema.Secret(each[Digests], func(d *Digests) bool { return *d != Digests{} })

func (d *Digests) fields(c *wire.Codec) {
	raw(c, &d.Realm)
	c.String(&d.SHA256, maxSealed)
	c.String(&d.MD5, maxSealed)
	c.Extra().End()
}

// Secret returns the gateway's encrypted HA1 hash for the algorithm "SHA-256" or "MD5". It reports false if the gateway
// has no username, the realm differs or the algorithm is unknown.
func (a *Access) Secret(algorithm, realm string) (sealed string, ok bool) {
	switch {
	case a.User == "" || a.Realm != realm:
	case algorithm == "SHA-256":
		return a.SHA256, true
	case algorithm == "MD5":
		return a.MD5, true
	}
	return "", false
}

// checkAccess rejects a mapping gateway whose calls could not be distinguished from the calls of another gateway or
// phone.
func (s *State) checkAccess(g *MappingGateway) Result {
	switch other := s.ix.sources.tie(g); {
	case g.Access.User != "":
		return s.checkUsername(g.Access.User, g.Subject())
	case len(g.Addrs) == 0:
		return invalid("addrs", "at least one signalling address")
	case other != "":
		return refuse(Conflict, fmt.Sprintf("gateway %q has the same address, port and tech prefix", other))
	}
	return Result{}
}

// checkUsername returns Conflict if another gateway or phone already authenticates with the username.
func (s *State) checkUsername(user string, of Subject) Result {
	for _, other := range []Subject{{SubjectMapping, s.ix.logins[user]}, {SubjectPhone, s.ix.users[user]}} {
		if other.ID != "" && other != of {
			return refuse(Conflict, fmt.Sprintf("%s authenticates as %q, too", other, user))
		}
	}
	return Result{}
}

// known indexes a mapping gateway by its username or, if it has none, by its source addresses.
func (x *indexes) known(g *MappingGateway) {
	if g.Access.User != "" {
		x.logins[g.Access.User] = g.ID
		return
	}
	x.sources.add(g)
}

func (x *indexes) unknown(g *MappingGateway) {
	if g.Access.User != "" {
		delete(x.logins, g.Access.User)
		return
	}
	x.sources.remove(g)
}

// proven looks up the mapping gateway of a call that was identified by something other than its source address. It
// rejects the call with UnknownSource if the gateway does not exist, and with WrongAddress if the gateway may not call
// from that source.
func (s *State) proven(d *decision, b *StartCall) {
	d.ingress = s.mappings.get(b.Ingress)
	switch g := d.ingress; {
	case g == nil:
		d.refuse(UnknownSource, "mapping gateway %q is not there", b.Ingress)
	case g.Access.User != "" && len(g.Addrs) > 0 && !contains(g.Addrs, b.Source):
		d.refuse(WrongAddress, "gateway %q may not call from there", g.ID)
	}
}

// GatewayOf returns the mapping gateway that authenticates with the given username.
func (s *State) GatewayOf(user string) (MappingGateway, bool) {
	return one(s.mappings, s.ix.logins[user])
}
