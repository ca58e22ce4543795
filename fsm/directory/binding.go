package directory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Flow is the connection or NAT mapping over which a phone's REGISTER arrived and through which the phone can be
// reached (RFC 5626 section 3.3).
type Flow struct {
	ServiceAddr string    // service address
	Via         string    // "udp", "tcp", "tls", "ws", "wss"
	Peer        core.Addr // source address of the REGISTER
	// Node and Incarnation identify the process that holds the phone's connection, and ID identifies the connection
	// within that process. The connection ends with the process. An empty ID means UDP, in which case any node that
	// serves ServiceAddr can reach the phone.
	Node        core.NodeID
	Incarnation uint64
	ID          string
	// Epoch is the epoch of ServiceAddr when the connection was accepted, or 0 for UDP. A move ends the connection.
	Epoch core.Epoch
	// Credential is the ID of the [Credential] with which the device has registered, if any.
	Credential string
}

// Fields implements [core.Encodable].
func (f *Flow) Fields(c *wire.Codec) {
	core.WireName(c, &f.ServiceAddr)
	core.WireName(c, &f.Via)
	f.Peer.Fields(c)
	core.WireNode(c, &f.Node)
	c.Uint(&f.Incarnation)
	core.WireName(c, &f.ID)
	x := c.Extra()
	wire.Add(&x, 1, &f.Epoch, wire.Uint)
	wire.Add(&x, 2, &f.Credential, core.WireName)
	x.End()
}

// Contact is one contact of a REGISTER.
type Contact struct {
	URI      string
	Instance string        // +sip.instance (RFC 5626); if empty, the URI identifies the contact
	RegID    uint32        // the reg-id parameter (RFC 5626)
	Q        uint16        // q-value in thousandths
	For      time.Duration // time until it expires; 0: remove the contact
}

// Fields implements [core.Encodable].
func (t *Contact) Fields(c *wire.Codec) {
	c.String(&t.URI, core.MaxContact)
	c.String(&t.Instance, core.MaxContact)
	c.U32(&t.RegID)
	c.U16(&t.Q)
	wire.Int(c, &t.For)
	c.Extra().End()
}

// id returns the string that identifies the contact among its phone's contacts.
func (c *Contact) id() string {
	if c.Instance != "" && c.RegID != 0 {
		return fmt.Sprintf("%s;%d", c.Instance, c.RegID)
	}
	return c.URI
}

// wireBindingID encodes or decodes a binding's ID. The ID is either a URI, or the combination of an instance ID and a
// reg-id.
func wireBindingID(c *wire.Codec, v *string) { c.String(v, core.MaxContact+16) }

const maxBindings = 1_000_000

// Binding is a registered contact at which a phone or a SIP gateway can be reached.
type Binding struct {
	Number    string // the phone's number, or the gateway's [SubscriberName]
	ID        string // unique among the phone's bindings
	Contact   string // URI
	Path      []string
	Flow      Flow
	Q         uint16
	CallID    string // Call-ID of the latest REGISTER
	CSeq      uint32
	UserAgent string
	Since     core.Time // time of the first REGISTER
	Renewed   core.Time // time of the latest REGISTER
	Expires   core.Time
}

// Fields implements [core.Encodable].
func (b *Binding) Fields(c *wire.Codec) {
	wireSubscriber(c, &b.Number)
	wireBindingID(c, &b.ID)
	c.String(&b.Contact, core.MaxContact)
	wire.Slice(c, &b.Path, core.MaxPath, core.WireRaw)
	b.Flow.Fields(c)
	c.U16(&b.Q)
	core.WireRaw(c, &b.CallID)
	c.U32(&b.CSeq)
	core.WireRaw(c, &b.UserAgent)
	wire.Int(c, &b.Since)
	wire.Int(c, &b.Renewed)
	wire.Int(c, &b.Expires)
	c.Extra().End()
}

// bindingKey identifies a binding across the cluster.
type bindingKey struct{ Number, ID string }

// Fields implements [core.Encodable].
func (k *bindingKey) Fields(c *wire.Codec) {
	wireSubscriber(c, &k.Number)
	wireBindingID(c, &k.ID)
}

func (k bindingKey) compare(l bindingKey) int {
	return cmp.Or(strings.Compare(k.Number, l.Number), strings.Compare(k.ID, l.ID))
}

// PutBinding reports a REGISTER from an authenticated phone. Either all contacts in the REGISTER are accepted or none.
// A registrar proposes this command when the registration has changed or half of the binding's lifetime has passed.
// Result.Count is the number of contacts that the phone now has.
type PutBinding struct {
	Number    string
	CallID    string
	CSeq      uint32
	Flow      Flow
	Path      []string
	UserAgent string
	Contacts  []Contact
}

// Kind returns [core.KindPutBinding].
func (*PutBinding) Kind() core.Kind { return core.KindPutBinding }

// Fields implements [core.Encodable].
func (b *PutBinding) Fields(c *wire.Codec) {
	wireSubscriber(c, &b.Number)
	core.WireRaw(c, &b.CallID)
	c.U32(&b.CSeq)
	b.Flow.Fields(c)
	wire.Slice(c, &b.Path, core.MaxPath, core.WireRaw)
	core.WireRaw(c, &b.UserAgent)
	wire.Slice(c, &b.Contacts, maxContacts, core.WireEach[Contact])
	c.Extra().End()
}

// PutBinding applies a REGISTER, accepting either all of its contacts or none (RFC 3261 section 10.3). A duplicate,
// whether retransmitted or received by another node at the same time, changes nothing. Result.Count is the phone's
// number of bindings.
func (s *State) PutBinding(tx *core.Tx, cmd *core.Command, b *PutBinding) core.Outcome {
	if r := s.admitSubscriber(b); r.Code != core.OK {
		return r
	}
	if r := s.outdated(b); r.Code != core.OK {
		return r
	}
	s.unbindDead(tx, b)
	if r := s.admitContacts(tx, cmd.Origin.Node, b); r.Code != core.OK {
		return r
	}
	at := s.env.EventTime(cmd, 0)
	for i := range b.Contacts {
		c := &b.Contacts[i]
		k := bindingKey{b.Number, c.id()}
		if c.For <= 0 {
			s.unbind(tx, k)
			continue
		}
		n := Binding{
			Number: b.Number, ID: k.ID, Contact: c.URI, Path: b.Path, Flow: b.Flow, Q: c.Q, CallID: b.CallID, CSeq: b.CSeq,
			UserAgent: b.UserAgent, Since: at, Renewed: at, Expires: s.bindingEnd(b, at, c.For),
		}
		if old := s.bindings.Get(k); old != nil {
			if old.CallID == b.CallID && old.CSeq == b.CSeq {
				continue // duplicate REGISTER
			}
			n.Since = old.Since
			if old.Flow.Peer.IP != b.Flow.Peer.IP {
				s.env.Head.ReplacedBindings++
			}
		}
		s.bind(tx, k, n)
	}
	tx.Emit(core.Event{Kind: core.EventBinding, ID: b.Number})
	return core.Outcome{Count: uint64(len(s.ix.bound[b.Number]))}
}

// Reconnects reports whether the REGISTER comes from the device of an existing binding, over a new connection to the same
// service address. A device without an instance ID is recognised by its Contact or by its Call-ID (RFC 3261 section 10.2.4).
func (b *PutBinding) Reconnects(old *Binding) bool {
	sameWay := old.Flow.ServiceAddr == b.Flow.ServiceAddr && old.Flow.Via == b.Flow.Via
	sameDevice := b.renews(old) || old.ID == old.Contact && old.CallID == b.CallID && old.CSeq < b.CSeq
	return old.Flow.ID != b.Flow.ID && sameWay && sameDevice
}

// renews reports whether the REGISTER lists the contact of an existing binding.
func (b *PutBinding) renews(old *Binding) bool {
	return slices.ContainsFunc(b.Contacts, func(c Contact) bool { return c.id() == old.ID })
}

// mayRegister checks whether an account allows its phone or gateway to register from the given address. It returns OK,
// UnknownAccount, Locked, Expired or WrongAddress.
func (s *State) mayRegister(account string, from core.Addr) core.Code {
	a := s.ledger.FindAccount(account)
	switch {
	case a == nil:
		return core.UnknownAccount
	case a.Locked:
		return core.Locked
	case a.Expired(s.env.Head.At):
		return core.Expired
	case s.ledger.ExcludesSource(a, from), s.lists.BlockingNetworkList(a.ID, from) != "":
		return core.WrongAddress
	}
	return core.OK
}

// outdated rejects a REGISTER that is older than the stored binding of one of its contacts, meaning that it has the
// same Call-ID and a lower CSeq.
func (s *State) outdated(b *PutBinding) core.Outcome {
	for i := range b.Contacts {
		id := b.Contacts[i].id()
		if id == "" {
			return core.Invalidf("contacts", "a contact has an empty URI")
		}
		old := s.bindings.Get(bindingKey{b.Number, id})
		if old != nil && old.CallID == b.CallID && b.CSeq < old.CSeq {
			return core.Reject(core.Conflict, fmt.Sprintf("CSeq %d of Call-ID %s is lower than the previous CSeq %d", b.CSeq, b.CallID, old.CSeq))
		}
	}
	return core.Outcome{}
}

// admitContacts makes room for the contacts of a REGISTER. If the phone would exceed its limit of contacts,
// SS_ENDPOINT_REGISTER_REPLACE selects one of two outcomes. Either the least recently renewed bindings are removed,
// which ends the calls of their devices, or the REGISTER is rejected with Full. For a gateway, the oldest bindings are
// always removed, and its calls continue.
func (s *State) admitContacts(tx *core.Tx, by core.NodeID, b *PutBinding) core.Outcome {
	p, replace := s.phones.Get(b.Number), s.env.Params.ReplaceBindings
	if p == nil {
		p, replace = &Phone{Number: b.Number, MaxContacts: gatewayContacts}, core.EvictDevice
	}
	after := map[string]bool{}
	for _, id := range s.ix.bound[p.Number] {
		after[id] = true
	}
	for i := range b.Contacts {
		if c := &b.Contacts[i]; c.For > 0 {
			after[c.id()] = true
		} else {
			delete(after, c.id())
		}
	}
	most := int(cmp.Or(p.MaxContacts, 1))
	if replace == core.SeveralDevices {
		most = int(cmp.Or(p.MaxContacts, defaultContacts))
	}
	excess := len(after) - most
	switch {
	case excess <= 0 && s.bindings.Len()+len(after)-len(s.ix.bound[p.Number]) > maxBindings:
		return core.Reject(core.Full, fmt.Sprintf("at most %d contacts can be registered in the cluster", maxBindings))
	case excess <= 0:
		return core.Outcome{}
	case replace != core.EvictDevice || len(b.Contacts) > most:
		return core.Reject(core.Full, fmt.Sprintf("phone %s may register at most %d contacts", p.Number, most))
	}
	for i := range b.Contacts { // never evict a contact that is being renewed
		delete(after, b.Contacts[i].id())
	}
	busy := p.LiveIn+p.LiveOut > 0
	var oldest []Binding
	for id := range after {
		oldest = append(oldest, *s.bindings.Get(bindingKey{p.Number, id}))
	}
	slices.SortFunc(oldest, func(x, y Binding) int { return cmp.Or(cmp.Compare(x.Renewed, y.Renewed), cmp.Compare(x.ID, y.ID)) })
	for _, old := range oldest[:min(excess, len(oldest))] {
		s.unbind(tx, bindingKey{b.Number, old.ID})
		s.env.Head.ReplacedBindings++
		if busy && old.Flow.Peer != b.Flow.Peer {
			s.calls.EndDeviceCalls(tx, core.PhoneID(b.Number), old.Flow.Peer, by)
		}
	}
	return core.Outcome{}
}

// DropBinding removes contacts of a phone: all of them (for "Contact: *" or at an operator's request), the contact with
// a given ID, or the contacts of a failed flow. Result.Count is the number removed.
type DropBinding struct {
	Number string
	ID     string // empty: all
	Flow   Flow   // zero: any flow
	CallID string // Call-ID of the REGISTER that asks for the removal, if any
	CSeq   uint32
	Reason string
}

// Kind returns [core.KindDropBinding].
func (*DropBinding) Kind() core.Kind { return core.KindDropBinding }

// Fields implements [core.Encodable].
func (b *DropBinding) Fields(c *wire.Codec) {
	wireSubscriber(c, &b.Number)
	wireBindingID(c, &b.ID)
	b.Flow.Fields(c)
	core.WireRaw(c, &b.CallID)
	c.U32(&b.CSeq)
	core.WireMemo(c, &b.Reason)
	c.Extra().End()
}

// DropBinding removes the matching bindings of a phone. Result.Count is the number removed.
func (s *State) DropBinding(tx *core.Tx, b *DropBinding) core.Outcome {
	if !s.subscribed(b.Number) {
		return core.Reject(core.NotFound, fmt.Sprintf("phone %q not found", b.Number))
	}
	var drop []bindingKey
	for _, id := range s.ix.bound[b.Number] {
		k := bindingKey{b.Number, id}
		old := s.bindings.Get(k)
		switch {
		case b.ID != "" && b.ID != id, b.Flow != Flow{} && b.Flow != old.Flow:
			continue
		case b.CallID != "" && b.CallID == old.CallID && b.CSeq < old.CSeq:
			return core.Reject(core.Conflict, fmt.Sprintf("CSeq %d of Call-ID %s is lower than the previous CSeq %d", b.CSeq, b.CallID, old.CSeq))
		}
		drop = append(drop, k)
	}
	for _, k := range drop {
		s.unbind(tx, k)
	}
	if len(drop) > 0 {
		tx.Emit(core.Event{Kind: core.EventBinding, ID: b.Number})
	}
	return core.Outcome{Count: uint64(len(drop))}
}

// bind adds or replaces a binding.
func (s *State) bind(tx *core.Tx, k bindingKey, b Binding) {
	if len(s.ix.bound[k.Number]) == 0 {
		s.notifyPhone(tx, core.NoticePhoneOnline, k.Number)
	}
	if s.bindings.Get(k) == nil {
		s.ix.bind(k)
	}
	s.bindings.Put(k, b)
	s.ix.expiring.Add(b.Expires, k)
}

// unbind removes a binding if it exists.
func (s *State) unbind(tx *core.Tx, k bindingKey) {
	if s.bindings.Remove(k) {
		s.ix.unbind(k)
		if len(s.ix.bound[k.Number]) == 0 {
			s.notifyPhone(tx, core.NoticePhoneOffline, k.Number)
		}
	}
}

// unbindDead removes a phone's bindings that have expired or whose connection has ended. Otherwise a device that
// reconnects with a new Contact would count as a second device, and could be rejected or lose its calls.
func (s *State) unbindDead(tx *core.Tx, put *PutBinding) {
	for _, id := range slices.Clone(s.ix.bound[put.Number]) {
		k := bindingKey{put.Number, id}
		if b := s.bindings.Get(k); b.Expires <= s.env.Now || b.Flow.ID != "" && s.flowOwner(&b.Flow) == "" || put.Reconnects(b) && !put.renews(b) {
			s.unbind(tx, k)
		}
	}
}

// PostponeBindings extends all registrations by d. It is called when log time jumps forward by d, because phones and
// gateways renew their registrations by their own clocks.
func (s *State) PostponeBindings(tx *core.Tx, d time.Duration) {
	for _, gateway := range s.registeredGateways() {
		b := s.bindingOf(gateway)
		b.Expires = b.Expires.Add(d)
		s.setBinding(tx, gateway, b)
	}
	for _, k := range s.bindings.Keys() {
		b := s.bindings.Edit(k)
		b.Renewed, b.Expires = b.Renewed.Add(d), b.Expires.Add(d)
		s.ix.expiring.Add(b.Expires, k)
	}
}

// expireBindings removes bindings that were not renewed.
func (s *State) expireBindings(tx *core.Tx) {
	s.ix.expiring.Expire(s.env, s.env.Now, func(due core.Due[bindingKey]) bool {
		b := s.bindings.Get(due.Key)
		if b == nil || b.Expires != due.At {
			return false
		}
		s.unbind(tx, due.Key)
		tx.Emit(core.Event{Kind: core.EventBinding, ID: due.Key.Number})
		return true
	})
}

// flowOwner returns the node that can send over a phone's connection or NAT mapping, or "" if no node can.
func (s *State) flowOwner(f *Flow) core.NodeID {
	n, incarnation := f.Node, f.Incarnation
	if a := s.members.FindAddress(f.ServiceAddr); a != nil && f.ID == "" {
		n, incarnation = a.Owner, a.Incarnation
	} else if a != nil && f.Epoch != 0 && f.Epoch != a.Epoch {
		return ""
	}
	if m := s.members.FindMember(n); m != nil && m.Up && m.Incarnation == incarnation {
		return n
	}
	return ""
}

// Reachable returns the bindings at which a phone can be called now, best first.
func (s *State) Reachable(n string) []*Binding {
	var out []*Binding
	for _, id := range s.ix.bound[n] {
		if b := s.bindings.Get(bindingKey{n, id}); s.env.Head.At < b.Expires && s.flowOwner(&b.Flow) != "" {
			out = append(out, b)
		}
	}
	slices.SortStableFunc(out, func(x, y *Binding) int { return cmp.Or(cmp.Compare(y.Q, x.Q), cmp.Compare(y.Renewed, x.Renewed)) })
	return out
}

// bind records a binding (a registered contact) in the index that lists the bindings of each phone.
func (x *indexes) bind(k bindingKey) {
	i, _ := slices.BinarySearch(x.bound[k.Number], k.ID)
	x.bound[k.Number] = slices.Insert(x.bound[k.Number], i, k.ID)
}

func (x *indexes) unbind(k bindingKey) {
	if i, ok := slices.BinarySearch(x.bound[k.Number], k.ID); ok {
		x.bound[k.Number] = slices.Delete(x.bound[k.Number], i, i+1)
	}
	if len(x.bound[k.Number]) == 0 {
		delete(x.bound, k.Number)
	}
}

// Bindings returns all unexpired bindings of a phone. The reachable bindings come first, in order of preference.
func (s *State) Bindings(n string) []Binding {
	var out []Binding
	there := map[string]bool{}
	for _, b := range s.Reachable(n) {
		there[b.ID] = true
		out = append(out, *b)
	}
	for _, id := range s.ix.bound[n] {
		if b := s.bindings.Get(bindingKey{n, id}); !there[id] && s.env.Head.At < b.Expires {
			out = append(out, *b)
		}
	}
	return out
}

// CountBindings returns the number of registered contacts.
func (s *State) CountBindings() int { return s.bindings.Len() }

// ReplacedBindings returns how many SIP registrations a REGISTER has evicted, or has moved to another IP address.
func (s *State) ReplacedBindings() uint64 { return s.env.Head.ReplacedBindings }

// FlowOwner returns the node that can currently send over a phone's connection or NAT mapping. It reports false if no
// node can.
func (s *State) FlowOwner(f Flow) (core.NodeID, bool) {
	n := s.flowOwner(&f)
	return n, n != ""
}

// notifyPhone emits a notice when a phone gains its first contact or loses its last contact.
func (s *State) notifyPhone(tx *core.Tx, t core.NoticeType, number string) {
	if strings.HasPrefix(number, gatewayPrefix) {
		return
	}
	if last := len(tx.Notices) - 1; last >= 0 && tx.Notices[last].Type == core.NoticePhoneOffline && tx.Notices[last].Subject == number {
		tx.Notices = tx.Notices[:last] // a contact was only replaced, so withdraw the "offline" notice
		return
	}
	n := core.Notice{Type: t, Subject: number}
	if p := s.phones.Get(number); p != nil {
		n.Account = p.Account
	}
	tx.Notify(n)
}
