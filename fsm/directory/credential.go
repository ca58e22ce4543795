package directory

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
)

// Credential is a short-lived login for a phone, which a web page can use instead of the phone's password. Its password is
// not stored, because every node derives it from the user name and the cluster's secret.
type Credential struct {
	ID           string
	Expires      core.Time
	Destinations []string      // numbers, and prefixes that end in *; the entry * allows every number
	Calls        uint32        // how many more calls it may start
	MaxLength    time.Duration // the longest talk time of each call
}

// Limits on credentials.
const (
	MaxCredentials    = 100 // unexpired, per phone
	MaxDestinations   = 20  // per credential
	LongestCredential = 24 * time.Hour
)

// credentialMark separates the phone's number from the credential's ID in a user name. No other user name can contain it.
const credentialMark = "~"

// CredentialUser returns the SIP user name of a phone's credential.
func CredentialUser(phone, id string) string { return phone + credentialMark + id }

// Fields implements [core.Encodable].
func (k *Credential) Fields(c *wire.Codec) {
	core.WireName(c, &k.ID)
	wire.Int(c, &k.Expires)
	wire.Slice(c, &k.Destinations, MaxDestinations, core.WireName)
	c.U32(&k.Calls)
	wire.Int(c, &k.MaxLength)
	c.Extra().End()
}

// Allows reports whether a number is among the credential's destinations.
func (k *Credential) Allows(callee string) bool {
	return slices.ContainsFunc(k.Destinations, func(d string) bool {
		prefix, open := strings.CutSuffix(d, "*")
		return d == callee || open && strings.HasPrefix(callee, prefix)
	})
}

// Credential returns the phone's credential with an ID, or nil if it has expired or was revoked. It must not be modified.
func (p *Phone) Credential(id string, now core.Time) *Credential {
	if i := slices.IndexFunc(p.Credentials, func(k Credential) bool { return k.ID == id && now < k.Expires }); i >= 0 {
		return &p.Credentials[i]
	}
	return nil
}

// CredentialOf returns the phone and the valid credential that a [LoginName] stands for, or nil for both. The results must not
// be modified.
func (s *State) CredentialOf(login string) (*Phone, *Credential) {
	user, domain, _ := strings.Cut(login, "@")
	phone, id, marked := strings.Cut(user, credentialMark)
	if p := s.phones.Get(phone); marked && p != nil && p.Domain == domain {
		if k := p.Credential(id, s.env.Head.At); k != nil {
			return p, k
		}
	}
	return nil, nil
}

// UseCredential counts a call that a phone's credential has started.
func (s *State) UseCredential(_ *core.Tx, phone, id string) {
	p := s.phones.Edit(phone)
	p.Credentials = slices.Clone(p.Credentials) // a snapshot may share the slice
	p.Credential(id, s.env.Now).Calls--
}

// SetCredential gives a phone a new credential. If ID is empty, it revokes all credentials of the phone instead.
type SetCredential struct {
	Phone        string
	ID           string
	For          time.Duration // the lifetime
	Destinations []string
	Calls        uint32
	MaxLength    time.Duration
	Account      string // if set, the phone must belong to this account
}

// Kind returns [core.KindSetCredential].
func (*SetCredential) Kind() core.Kind { return core.KindSetCredential }

// Fields implements [core.Encodable].
func (b *SetCredential) Fields(c *wire.Codec) {
	core.WireName(c, &b.Phone)
	core.WireName(c, &b.ID)
	wire.Int(c, &b.For)
	wire.Slice(c, &b.Destinations, MaxDestinations, core.WireName)
	c.U32(&b.Calls)
	wire.Int(c, &b.MaxLength)
	core.WireName(c, &b.Account)
	c.Extra().End()
}

// SetCredential creates a credential, and removes the phone's expired credentials.
func (s *State) SetCredential(tx *core.Tx, b *SetCredential) core.Outcome {
	p := s.phones.Get(b.Phone)
	if p == nil || b.Account != "" && b.Account != p.Account {
		return core.Reject(core.NotFound, fmt.Sprintf("phone %q not found", b.Phone))
	}
	if b.ID == "" {
		s.revokeCredentials(tx, s.phones.Edit(b.Phone))
		return core.Outcome{}
	}
	valid := slices.DeleteFunc(slices.Clone(p.Credentials), func(k Credential) bool { return k.Expires <= s.env.Now })
	switch o := b.check(); {
	case o.Code != core.OK:
		return o
	case p.Credential(b.ID, s.env.Now) != nil:
		return core.Reject(core.Exists, fmt.Sprintf("credential %q already exists", b.ID))
	case len(valid) >= MaxCredentials:
		return core.Reject(core.Full, fmt.Sprintf("phone %s already has %d credentials: use shorter lifetimes, or more phones", b.Phone, MaxCredentials))
	}
	k := Credential{ID: b.ID, Expires: s.env.Now.Add(b.For), Destinations: b.Destinations, Calls: b.Calls, MaxLength: b.MaxLength}
	s.phones.Edit(b.Phone).Credentials = append(valid, k)
	return core.Outcome{}
}

func (b *SetCredential) check() core.Outcome {
	for _, d := range b.Destinations {
		if digits := strings.TrimSuffix(d, "*"); d == "" || digits != "" && number.Valid(digits) != nil {
			return core.Invalidf("destinations", "%q is neither a number nor a prefix that ends in *", d)
		}
	}
	switch {
	case !core.IsName(b.ID):
		return core.Invalidf("id", "%v", core.ValidName(b.ID))
	case b.For < time.Second || b.For > LongestCredential:
		return core.Invalidf("expires", "must be between 1 second and 24 hours")
	case b.MaxLength < time.Second || b.MaxLength > LongestCredential:
		return core.Invalidf("max_duration", "must be between 1 second and 24 hours")
	}
	return core.Outcome{}
}

// revokeCredentials removes the credentials of a phone, and the contacts that were registered with them.
func (s *State) revokeCredentials(tx *core.Tx, p *Phone) {
	if len(p.Credentials) == 0 {
		return
	}
	p.Credentials = nil
	for _, id := range slices.Clone(s.ix.bound[p.Number]) {
		if k := (bindingKey{p.Number, id}); s.bindings.Get(k).Flow.Credential != "" {
			s.unbind(tx, k)
		}
	}
	tx.Emit(core.Event{Kind: core.EventBinding, ID: p.Number})
}

// bindingEnd returns when a contact expires that is registered for a given time. It does not outlast its credential.
func (s *State) bindingEnd(b *PutBinding, at core.Time, lifetime time.Duration) core.Time {
	end := at.Add(min(lifetime, s.env.Params.LongestBinding))
	if p := s.phones.Get(b.Number); p != nil && b.Flow.Credential != "" {
		end = min(end, p.Credential(b.Flow.Credential, s.env.Now).Expires) // admitSubscriber has found it
	}
	return end
}
