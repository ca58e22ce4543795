package fsm

import (
	"tandem/billing"
	"tandem/cluster/wire"
)

func (r *Result) fields(c *wire.Codec) {
	wire.Enum(c, &r.Code, lastCode)
	c.Uint(&r.Index)
	wire.Int(c, &r.At)
	detail(c, &r.Detail)
	wire.Optional(c, &r.Plan, each[Plan])
	r.Grant.fields(c)
	c.Uint(&r.CDR)
	wire.Int(c, &r.Fee)
	c.Uint(&r.Count)
	x := c.Extra()
	wire.Add(&x, 30, &r.Call, callID)
	x.End()
}

func (g *Grant) fields(c *wire.Codec) {
	c.U32(&g.QuotaSeq)
	wire.Int(c, &g.For)
	wire.Int(c, &g.Until)
	wire.Int(c, &g.Next)
	c.Bool(&g.Last)
	c.Extra().End()
}

func (p *Plan) fields(c *wire.Codec) {
	callID(c, &p.Call)
	wire.Uint(c, &p.Epoch)
	side(c, &p.Ingress)
	name(c, &p.Account)
	digits(c, &p.Caller)
	digits(c, &p.Callee)
	wire.Slice(c, &p.Candidates, maxCandidates, each[Candidate])
	wire.Slice(c, &p.Skipped, maxSkipped, each[Skip])
	wire.Int(c, &p.MaxDuration)
	wire.Enum(c, &p.Media, MediaMustOn)
	wire.Enum(c, &p.Source, SourceAny)
	c.Bool(&p.NAT)
	p.Profile.fields(c)
	x := c.Extra()
	wire.Add(&x, 1, &p.Ported, porting)
	x.End()
}

func (d *Candidate) fields(c *wire.Codec) {
	if c.Decoding() {
		d.Egress = new(Egress)
	}
	side(c, &d.Gateway)
	name(c, &d.Vendor)
	wire.Slice(c, &d.Addrs, maxAddrs, each[Addr])
	raw(c, &d.Host)
	name(c, &d.Via)
	raw(c, &d.Callee)
	raw(c, &d.Caller)
	digits(c, &d.Prefix)
	rate(c, &d.Cost)
	c.Uint(&d.CostVer)
	digits(c, &d.CostPrefix)
	i32(c, &d.Priority)
	wire.Int(c, &d.Ring)
	wire.Int(c, &d.FirstTry)
	wire.Enum(c, &d.Source, SourceAny)
	c.Bool(&d.NAT)
	wire.Int(c, &d.Limit)
	wire.Enum(c, &d.Media, MediaMustOn)
	d.Profile.fields(c)
	c.String(&d.Contact, maxContact)
	wire.Slice(c, &d.Path, maxPath, raw)
	d.Flow.fields(c)
	x := c.Extra()
	wire.Add(&x, 1, &d.CostPeriod, name)
	wire.AddSlice(&x, 2, &d.Cost.Changes, billing.MaxChanges, priceChange)
	wire.Add(&x, 3, &d.Limited, (*wire.Codec).Bool)
	wire.Add(&x, 4, &d.Pooled, digits)
	x.End()
}

func (s *Skip) fields(c *wire.Codec) {
	name(c, &s.Gateway)
	memo(c, &s.Reason)
	c.Extra().End()
}
