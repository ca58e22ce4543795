package fsm

import (
	"bytes"
	"slices"

	"tandem/cluster/wire"
)

// MaxResealed is the maximum number of secrets in one [Reseal].
const MaxResealed = 256

// Keeper is the kind of record that holds an encrypted secret.
type Keeper uint8

// The kinds of records that hold secrets.
const (
	KeeperPhone   Keeper = 1 + iota // the digests of a phone
	KeeperMapping                   // the digests of a mapping gateway
	KeeperRouting                   // our password for a routing gateway
	KeeperUser                      // a user's TOTP key
	KeeperRecord                    // the secret of a [SecretRecord]
)

// SecretRecord is a record with one encrypted secret. Its entity must be limited to at most [MaxPage] records.
type SecretRecord interface {
	Record
	// Sealed returns the owner name under which the secret is encrypted, and a pointer to the field that holds the
	// secret.
	Sealed() (owner string, secret *string)
}

// SecretRecords returns copies of all records that implement [SecretRecord].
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

// Resealed is a secret that was decrypted and encrypted again with the cluster's new key.
type Resealed struct {
	Keeper Keeper
	Entity SubjectKind // only for KeeperRecord
	ID     string
	Old    string
	New    string
}

// Reseal replaces encrypted secrets with their re-encrypted values. A secret that no longer equals its Old value was
// changed in the meantime and is left alone. Result.Count is the number of secrets replaced.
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
			p.Secrets = slices.Clone(p.Secrets) // views share the slice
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
