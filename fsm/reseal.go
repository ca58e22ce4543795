package fsm

import (
	"bytes"
	"slices"

	"tandem/cluster/wire"
)

// MaxResealed is how many secrets one [Reseal] replaces.
const MaxResealed = 256

// Keeper is the kind of record that a sealed secret stands in.
type Keeper uint8

// The keepers of secrets.
const (
	KeeperPhone   Keeper = 1 + iota // the digests of a phone
	KeeperMapping                   // those of a mapping gateway
	KeeperRouting                   // our password with a routing gateway
	KeeperUser                      // the key of a user's authenticator
)

// Resealed is a secret that was opened and sealed again, with the cluster's new key.
type Resealed struct {
	Keeper Keeper
	ID     string
	Old    string
	New    string
}

// Reseal replaces sealed secrets that are still the ones that were opened: what
// somebody has changed meanwhile stays. Result.Count says how many.
type Reseal struct{ Secrets []Resealed }

func (s *State) reseal(b *Reseal) Result {
	var n uint64
	for i := range b.Secrets {
		if s.resealOne(&b.Secrets[i]) {
			n++
		}
	}
	return Result{Count: n}
}

func (s *State) resealOne(r *Resealed) (done bool) {
	swap := func(v *string) {
		if r.Old != "" && *v == r.Old {
			*v, done = r.New, true
		}
	}
	switch r.Keeper {
	case KeeperPhone:
		if p := s.phones.edit(r.ID); p != nil {
			p.Secrets = slices.Clone(p.Secrets) // views share it
			for i := range p.Secrets {
				if k := &p.Secrets[i]; bytes.Equal(k.HA1, []byte(r.Old)) {
					k.HA1, done = []byte(r.New), true
				}
			}
		}
	case KeeperMapping:
		if g := s.mappings.edit(r.ID); g != nil {
			swap(&g.Access.SHA256)
			swap(&g.Access.MD5)
		}
	case KeeperUser:
		if u := s.users.edit(r.ID); u != nil {
			swap(&u.TOTP)
		}
	case KeeperRouting:
		if g := s.routings.edit(r.ID); g != nil {
			swap(&g.Login.Password)
		}
	}
	return done
}

func (r *Resealed) fields(c *wire.Codec) {
	wire.Enum(c, &r.Keeper, KeeperUser)
	name(c, &r.ID)
	c.String(&r.Old, maxSealed)
	c.String(&r.New, maxSealed)
	c.Extra().End()
}

func (b *Reseal) fields(c *wire.Codec) {
	wire.Slice(c, &b.Secrets, MaxResealed, each[Resealed])
	c.Extra().End()
}

// Kind returns [KindReseal].
func (*Reseal) Kind() Kind { return KindReseal }
