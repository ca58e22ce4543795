package fsm

import (
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/certificates"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// MaxResealed is the maximum number of secrets in one [Reseal].
const MaxResealed = 256

// SecretOwner is the kind of record that holds an encrypted secret.
type SecretOwner uint8

// The kinds of records that hold secrets.
const (
	SecretOfPhone     SecretOwner = 1 + iota // a phone's password digests
	SecretOfMapping                          // a mapping gateway's password digests
	SecretOfRouting                          // our password for a routing gateway
	SecretOfUser                             // a user's TOTP key
	SecretOfRecord                           // the secret of a [core.SecretRecord]
	SecretOfVoicemail                        // a key of a voice message; the ID is the call's ID in hexadecimal
)

// SecretRecords returns copies of all records that implement [core.SecretRecord].
func (s *State) SecretRecords() (out []core.SecretRecord) {
	for _, e := range entities {
		if _, ok := e.New("").(core.SecretRecord); ok {
			for _, r := range s.Records(&e, "", table.MaxPage) {
				out = append(out, r.(core.SecretRecord))
			}
		}
	}
	return out
}

// Resealed is a secret that was decrypted and encrypted again with the cluster's new key.
type Resealed struct {
	SecretOwner SecretOwner
	Entity      core.SubjectKind // only for SecretOfRecord
	ID          string
	Old         string
	New         string
}

// Fields implements [core.Encodable].
func (r *Resealed) Fields(c *wire.Codec) {
	wire.Enum(c, &r.SecretOwner, SecretOfVoicemail)
	core.WireName(c, &r.ID)
	c.String(&r.Old, certificates.MaxKey) // the longest kind of secret
	c.String(&r.New, certificates.MaxKey)
	x := c.Extra()
	wire.Add(&x, 1, &r.Entity, func(c *wire.Codec, k *core.SubjectKind) { wire.Enum(c, k, core.SubjectKinds-1) })
	x.End()
}

// Reseal replaces encrypted secrets with their re-encrypted values. A secret that no longer equals its Old value was
// changed in the meantime and is left alone. Result.Count is the number of secrets replaced.
type Reseal struct{ Secrets []Resealed }

// Kind returns [core.KindReseal].
func (*Reseal) Kind() core.Kind { return core.KindReseal }

// Fields implements [core.Encodable].
func (b *Reseal) Fields(c *wire.Codec) {
	wire.Slice(c, &b.Secrets, MaxResealed, core.WireEach[Resealed])
	c.Extra().End()
}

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
	fits := func(record core.Encodable) bool { // the limit of a secret depends on its record
		c := wire.Encoder(nil)
		record.Fields(c)
		return c.Err() == nil
	}
	swap := func(record core.Encodable, v *string) {
		if r.Old == "" || *v != r.Old {
			return
		}
		if *v = r.New; fits(record) {
			done = true
		} else {
			*v = r.Old
		}
	}
	switch r.SecretOwner {
	case SecretOfPhone:
		if p := s.Directory.EditPhone(s.tx, r.ID); p != nil {
			p.Secrets = slices.Clone(p.Secrets) // copy first, because snapshots share the slice
			for i := range p.Secrets {
				if k := &p.Secrets[i]; string(k.HA1) == r.Old {
					k.HA1 = []byte(r.New)
					if done = fits(p); !done {
						k.HA1 = []byte(r.Old)
					}
				}
			}
		}
	case SecretOfMapping:
		if g := s.Directory.EditMappingGateway(s.tx, r.ID); g != nil {
			swap(g, &g.Access.SHA256)
			swap(g, &g.Access.MD5)
			swap(g, &g.Access.Password)
		}
	case SecretOfRecord:
		if records := s.env.Store(r.Entity); records != nil {
			if record, ok := records.Edit(s.tx, r.ID).(core.SecretRecord); ok {
				_, secrets := core.SecretsOf(record)
				for _, secret := range secrets {
					swap(record.(core.Encodable), secret)
				}
			}
		}
	case SecretOfVoicemail:
		done = s.Voicemail.Reseal(s.tx, r.ID, r.Old, r.New)
	case SecretOfUser:
		if u := s.Access.EditUser(s.tx, r.ID); u != nil {
			swap(u, &u.TOTP)
		}
	case SecretOfRouting:
		if g := s.Directory.EditRoutingGateway(s.tx, r.ID); g != nil {
			swap(g, &g.Login.Password)
		}
	}
	return done
}
