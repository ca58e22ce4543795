package fsm

import "tandem/cluster/wire"

func (r *Registration) fields(c *wire.Codec) {
	c.U16(&r.Status)
	memo(c, &r.Reason)
	name(c, &r.ServiceAddr)
	node(c, &r.Node)
	wire.Int(c, &r.Since)
	x := c.Extra()
	wire.Add(&x, 1, &r.Mark, name)
	wire.Add(&x, 2, &r.Former, name)
	wire.Add(&x, 3, &r.Marked, wire.Int)
	x.End()
}

func (p *PendingRates) fields(c *wire.Codec) {
	c.Uint(&p.Version)
	wire.Int(c, &p.From)
	c.Extra().End()
}

func (r *RateRow) fields(c *wire.Codec) {
	digits(c, &r.Prefix)
	name(c, &r.Area)
	wire.Int(c, &r.Price)
	wire.Int(c, &r.ConnectFee)
	c.U16(&r.First)
	c.U16(&r.Next)
	c.U16(&r.Minimum)
	c.U16(&r.Free)
	x := c.Extra()
	wire.Add(&x, 1, &r.From, wire.U32)
	wire.Add(&x, 2, &r.Until, wire.U32)
	wire.Add(&x, 3, &r.Period, name)
	x.End()
}

func (b *BlacklistEntry) fields(c *wire.Codec) {
	digits(c, &b.Number)
	wire.Enum(c, &b.List, Addresses)
	name(c, &b.Scope)
	name(c, &b.Account)
	wire.Int(c, &b.Since)
	wire.Int(c, &b.Until)
	wire.Int(c, &b.LastCall)
	node(c, &b.Node)
	c.Bool(&b.Manual)
	c.U32(&b.Limit)
	c.U32(&b.Count)
	wire.Int(c, &b.Window)
	wire.Int(c, &b.First)
	digits(c, &b.Sample)
	c.Uint(&b.Hits)
	memo(c, &b.Memo)
	c.Extra().End()
}

func (t *Transfer) fields(c *wire.Codec) {
	c.Uint(&t.Seq)
	wire.Int(c, &t.At)
	c.Uint(&t.Index)
	raw(c, &t.Debit)
	raw(c, &t.Credit)
	wire.Int(c, &t.Amount)
	name(c, &t.Currency)
	wire.Enum(c, &t.Kind, TransferArrears)
	callID(c, &t.Call)
	c.Uint(&t.CDR)
	memo(c, &t.Memo)
	name(c, &t.Actor)
	c.Extra().End()
}

// i32 encodes a signed 32-bit integer as Codec.Int does.
func i32(c *wire.Codec, v *int32) {
	i := int64(*v)
	c.Int(&i)
	if int64(int32(i)) != i {
		c.Fail("integer %d beyond 32 bits: %w", i, wire.ErrMalformed)
		return
	}
	if c.Decoding() {
		*v = int32(i)
	}
}
