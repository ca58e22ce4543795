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
	KeeperRecord                    // that of a [SecretRecord]
)

// SecretRecord is a record with one sealed secret. Its entity has at most [MaxPage] records.
type SecretRecord interface {
	Record
	// Sealed returns for whom the secret is sealed, and where the record keeps it.
	Sealed() (owner string, secret *string)
}

// SecretRecords returns copies of all of them.
func (s *State) SecretRecords() (out []SecretRecord) {
	for _, e := range entities {
		if _, ok := e.New("").(SecretRecord); ok {
			for _, r := range s.Records(&e, "", MaxPage) {
				out = append(out, r.(SecretRecord))
			}
		}
	}
	return out
}

// Resealed is a secret that was opened and sealed again, with the cluster's new key.
type Resealed struct {
	Keeper Keeper
	Entity SubjectKind // of KeeperRecord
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
	case KeeperRecord:
		if e := r.Entity.Entity(); e != nil {
			if record, ok := e.store.(store).edit(s, r.ID).(SecretRecord); ok {
				_, secret := record.Sealed()
				swap(secret)
			}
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
	wire.Enum(c, &r.Keeper, KeeperRecord)
	name(c, &r.ID)
	c.String(&r.Old, maxSealed)
	c.String(&r.New, maxSealed)
	x := c.Extra()
	wire.Add(&x, 1, &r.Entity, func(c *wire.Codec, k *SubjectKind) { wire.Enum(c, k, subjectKinds-1) })
	x.End()
}

func (b *Reseal) fields(c *wire.Codec) {
	wire.Slice(c, &b.Secrets, MaxResealed, each[Resealed])
	c.Extra().End()
}

// Kind returns [KindReseal].
func (*Reseal) Kind() Kind { return KindReseal }
