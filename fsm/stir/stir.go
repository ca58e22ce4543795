// Package stir owns the replicated part of STIR/SHAKEN: the keys that sign calls, the trusted root certificates, and
// the signatures that calls have used recently. It also defines what a call's record and CDR say about its identity.
//
// The package does no cryptography. The node that receives an INVITE checks the signature and reports [Evidence], and
// [State.Judge] turns that evidence into the call's [Verdict]. For a call that must be signed, the route plan holds a
// [Signing] for each gateway, and the node that sends the INVITE creates the signature.
package stir

import (
	"bytes"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/table"
)

// maxTokens limits the signatures that are remembered to detect replays. It is enough for 4,000 verified calls per
// second with the default STIR_MAX_AGE. While a tenant has used up its share, its further signatures are not remembered.
const maxTokens = 500_000

// State holds the signing keys, the trust lists and the recently used signatures.
type State struct {
	env     *core.Env
	keys    table.Table[string, SigningKey]
	trusted table.Table[string, TrustList]
	tokens  table.Table[Token, use]

	expiring core.Schedule[Token]
	shares   core.Shares // of tokens
}

// use records that a call has used a signature.
type use struct {
	Until  core.Time // the signature counts as used until this time
	Branch string    // the tenant of the call; see [core.Shares]
}

// Fields implements [core.Encodable].
func (u *use) Fields(c *wire.Codec) {
	wire.Int(c, &u.Until)
	core.WireName(c, &u.Branch)
	c.Extra().End()
}

// Token is a digest that identifies one signature.
type Token [16]byte

func (t Token) compare(o Token) int { return bytes.Compare(t[:], o[:]) }

func wireToken(c *wire.Codec, t *Token) { c.Fixed(t[:]) }

// New returns an empty state and adds its tables to env.
func New(env *core.Env) *State {
	s := &State{env: env}
	s.keys = core.AddStore(env, core.RecordSigningKey, SigningKeyEntity, core.StoreRules[SigningKey]{
		Limit: maxKeys, ValidID: core.ValidName, Admit: admitSigningKey,
	})
	s.trusted = core.AddStore(env, core.RecordTrustList, TrustListEntity, core.StoreRules[TrustList]{Limit: maxTrustLists, ValidID: core.ValidName})
	s.tokens = table.Add(&env.Tables, table.Shape[Token, use]{
		Kind: core.RecordUsedSignature, Order: Token.compare,
		Key:   func(t *Token, c *wire.Codec) { wireToken(c, t) },
		Value: (*use).Fields,
	})
	return s
}

// Reindex builds the indexes from the tables. It must be called after the tables have been loaded.
func (s *State) Reindex(_ *core.Tx) {
	s.expiring, s.shares = core.NewSchedule(Token.compare), core.Shares{}
	s.tokens.Each(func(t Token, u *use) {
		s.expiring.Add(u.Until, t)
		s.shares.Add(u.Branch, 1)
	})
}

// Expire forgets the signatures that are too old to be replayed. Each invocation does a bounded amount of work.
func (s *State) Expire(_ *core.Tx) {
	s.expiring.Expire(s.env, s.env.Now, func(due core.Due[Token]) bool {
		u := s.tokens.Get(due.Key)
		return u != nil && u.Until == due.At && s.forget(due.Key)
	})
}

// forget removes a signature, and reports whether it was stored.
func (s *State) forget(t Token) bool {
	if u := s.tokens.Get(t); u != nil {
		s.shares.Add(u.Branch, -1)
	}
	return s.tokens.Remove(t)
}

// Bounds returns each capacity limit of this package with its current usage.
func (s *State) Bounds() []core.Bound {
	return []core.Bound{{Name: "used_signature", Used: s.tokens.Len(), Most: maxTokens}}
}

// Parties holds the numbers of a call that a signature must match. A number may be given in several forms, such as
// before and after a dial plan.
type Parties struct {
	Caller, Callee []string
	To             string // user part of the To header
}

// Judge completes the verification of a call. The node has checked the signature and the certificate. Judge adds the
// checks that need the state: that the signature is fresh, is for the call's numbers, and has not been used before.
func (s *State) Judge(e *Evidence, p Parties) Verdict {
	if e == nil {
		return Verdict{Result: Unsigned}
	}
	v := e.Verdict
	switch used := s.tokens.Get(e.Token); {
	case v.Result != Passed:
	case !s.fresh(e):
		v.Result = Stale
	case !slices.ContainsFunc(p.Caller, func(n string) bool { return signsCaller(v.Orig, n) }),
		!among(e.Dest, p.Callee...) && !among(e.Dest, p.To):
		v.Result = Mismatched
	case !among(e.Dest, p.Callee...):
		v.Result = Retargeted
	case used != nil && used.Until > s.env.Now:
		v.Result = Replayed
	}
	return v
}

// Note stores the signature of a call and its result in the call's record. The evidence is nil for an unsigned call.
//
// It also decides whether we may add a div signature. Such a signature says that the signed callee has just forwarded
// the call, and it makes the caller's signature fresh again (RFC 8946 section 4.2). Without this check, anybody could
// have a copied signature made valid for any callee.
func (s *State) Note(r *Record, e *Evidence, result Result, callee ...string) {
	r.Result = result
	if e == nil {
		return
	}
	r.Verdict = e.Verdict
	r.Result = result
	if result == Passed {
		r.Token = e.Token
	}
	r.Forwardable = r.Grade() != GradeFailed && s.fresh(e) && among(e.Dest, callee...)
}

func (s *State) fresh(e *Evidence) bool {
	return e.Age <= s.env.Params.Stir.MaxAge && e.Age >= -s.env.Params.Stir.MaxAge
}

// among reports whether one of the forms of a number spells one of the signed numbers.
func among(signed []string, forms ...string) bool {
	return slices.ContainsFunc(forms, func(n string) bool {
		return slices.ContainsFunc(signed, func(tn string) bool { return number.Spells(n, tn) })
	})
}

// signsCaller reports whether the signed number orig is the caller n. A national form does not count if it can be read
// as another international number. Otherwise the holder of +86 131 2555 0100 could call as +1 312 555 0100. The ten
// digits of a North American number always count, because many trunks there send no country code.
func signsCaller(orig, n string) bool {
	return number.Spells(n, orig) && (n == orig || !number.Possible(n) || orig[0] == '1')
}

// Use remembers the signature of a call that has started, so that another call with the same signature counts as a
// replay. It does nothing unless the signature has passed verification. The record may be nil.
// The signature counts towards the share of the given branch.
func (s *State) Use(_ *core.Tx, r *Record, branch string) {
	if r == nil || r.Token == (Token{}) || s.shares.UsedUp(branch, maxTokens-s.tokens.Len()) {
		return
	}
	// A signature that is dated in the future stays fresh for twice the maximum age.
	until := s.env.Now.Add(2*s.env.Params.Stir.MaxAge + time.Second)
	s.forget(r.Token)
	s.tokens.Put(r.Token, use{until, branch})
	s.shares.Add(branch, 1)
	s.expiring.Add(until, r.Token)
}

// Release allows the signature of a call to be used again. It is for calls that never reached the callee, because the
// sender's route failover may bring such a call back through another trunk. The record may be nil.
func (s *State) Release(_ *core.Tx, r *Record) {
	if r != nil && r.Token != (Token{}) {
		s.forget(r.Token)
	}
}

// HasKeys reports whether any signing key exists.
func (s *State) HasKeys() bool { return s.keys.Len() > 0 }

// SigningKey returns the signing key with the given ID and reports whether it exists.
func (s *State) SigningKey(id string) (SigningKey, bool) { return table.Copy(s.keys, id) }

// SigningKeys returns all signing keys in the order of their IDs.
func (s *State) SigningKeys() []SigningKey { return table.Page(s.keys, "", maxKeys) }

// TrustLists returns all trust lists in the order of their IDs.
func (s *State) TrustLists() []TrustList { return table.Page(s.trusted, "", maxTrustLists) }
