package fsm

import "tandem/cluster/wire"

func (k *Secret) fields(c *wire.Codec) {
	name(c, &k.Algorithm)
	raw(c, &k.Realm)
	c.Bytes(&k.HA1, maxSealed)
	c.Extra().End()
}

func (f *Flow) fields(c *wire.Codec) {
	name(c, &f.ServiceAddr)
	name(c, &f.Via)
	f.Peer.fields(c)
	node(c, &f.Node)
	c.Uint(&f.Incarnation)
	name(c, &f.ID)
	c.Extra().End()
}

func (t *Contact) fields(c *wire.Codec) {
	c.String(&t.URI, maxContact)
	c.String(&t.Instance, maxContact)
	c.U32(&t.RegID)
	c.U16(&t.Q)
	wire.Int(c, &t.For)
	c.Extra().End()
}

func (b *Binding) fields(c *wire.Codec) {
	digits(c, &b.Number)
	bindingID(c, &b.ID)
	c.String(&b.Contact, maxContact)
	wire.Slice(c, &b.Path, maxPath, raw)
	b.Flow.fields(c)
	c.U16(&b.Q)
	raw(c, &b.CallID)
	c.U32(&b.CSeq)
	raw(c, &b.UserAgent)
	wire.Int(c, &b.Since)
	wire.Int(c, &b.Renewed)
	wire.Int(c, &b.Expires)
	c.Extra().End()
}

func (k *bindingKey) fields(c *wire.Codec) {
	digits(c, &k.Number)
	bindingID(c, &k.ID)
}

// bindingID encodes or decodes a binding's ID, which is a URI or an instance ID followed by a reg-id.
func bindingID(c *wire.Codec, v *string) { c.String(v, maxContact+16) }

func (b *PutBinding) fields(c *wire.Codec) {
	digits(c, &b.Number)
	raw(c, &b.CallID)
	c.U32(&b.CSeq)
	b.Flow.fields(c)
	wire.Slice(c, &b.Path, maxPath, raw)
	raw(c, &b.UserAgent)
	wire.Slice(c, &b.Contacts, maxContacts, each[Contact])
	c.Extra().End()
}

func (b *DropBinding) fields(c *wire.Codec) {
	digits(c, &b.Number)
	bindingID(c, &b.ID)
	b.Flow.fields(c)
	raw(c, &b.CallID)
	c.U32(&b.CSeq)
	memo(c, &b.Reason)
	c.Extra().End()
}

// Kind returns [KindPutBinding].
func (*PutBinding) Kind() Kind { return KindPutBinding }

// Kind returns [KindDropBinding].
func (*DropBinding) Kind() Kind { return KindDropBinding }
