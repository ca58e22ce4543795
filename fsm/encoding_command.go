package fsm

import "tandem/cluster/wire"

func (b *StartCall) fields(c *wire.Codec) {
	callID(c, &b.Call)
	b.Source.fields(c)
	name(c, &b.SourceVia)
	raw(c, &b.Caller)
	raw(c, &b.Callee)
	raw(c, &b.SIPCallID)
	c.Bytes(&b.Invite, MaxInvite)
	c.Bytes(&b.Offer, MaxSDP)
	b.MediaAddr.fields(c)
	b.Identity.fields(c)
	name(c, &b.ServiceAddr)
	digits(c, &b.Phone)
	x := c.Extra()
	wire.Add(&x, 1, &b.Ingress, name)
	wire.Add(&x, 2, &b.Over, name)
	wire.AddSlice(&x, 10, &b.Answers, maxLookups, each[LookupAnswer])
	x.End()
}

func (b *Progress) fields(c *wire.Codec) {
	callID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	c.U8(&b.Candidate)
	c.U16(&b.Status)
	c.Bytes(&b.DialogA, MaxDialog)
	c.Bytes(&b.DialogB, MaxDialog)
	c.Bytes(&b.Media, MaxMedia)
	wire.Slice(c, &b.Attempts, maxAttempts, each[Attempt])
	c.Extra().End()
}

func (b *AnswerCall) fields(c *wire.Codec) {
	callID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	c.U8(&b.Candidate)
	c.Bytes(&b.DialogA, MaxDialog)
	c.Bytes(&b.DialogB, MaxDialog)
	c.Bytes(&b.Media, MaxMedia)
	name(c, &b.Codec)
	b.PeerMedia.fields(c)
	wire.Slice(c, &b.Attempts, maxAttempts, each[Attempt])
	c.Extra().End()
}

func (b *ExtendCall) fields(c *wire.Codec) {
	callID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	c.U32(&b.QuotaSeq)
	c.Bytes(&b.DialogA, MaxDialog)
	c.Bytes(&b.DialogB, MaxDialog)
	c.Bytes(&b.Media, MaxMedia)
	c.Extra().End()
}

func (b *EndCall) fields(c *wire.Codec) {
	callID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	wire.Enum(c, &b.How, EndVoid)
	wire.Enum(c, &b.Reason, EndTransferred)
	wire.Enum(c, &b.By, ByServer)
	c.U16(&b.SIPStatus)
	c.U8(&b.Q850)
	wire.Slice(c, &b.Attempts, maxAttempts, each[Attempt])
	b.MediaA.fields(c)
	b.MediaB.fields(c)
	wire.Enum(c, &b.Notified, bothLegs)
	x := c.Extra()
	wire.Add(&x, 1, &b.Dated, (*wire.Codec).Bool)
	wire.Add(&x, 2, &b.Detail, memo)
	x.End()
}

func (b *Beat) fields(c *wire.Codec) {
	wire.Slice(c, &b.Silent, maxCallIDs, callID)
	x := c.Extra()
	wire.AddSlice(&x, 1, &b.Unreachable, MaxUnreachable, name)
	x.End()
}

func (b *Refused) fields(c *wire.Codec) {
	b.Source.fields(c)
	wire.Enum(c, &b.Reason, EndTransferred)
	c.U32(&b.Count)
	wire.Int(c, &b.First)
	wire.Int(c, &b.Last)
	raw(c, &b.Caller)
	raw(c, &b.Callee)
	c.U16(&b.Status)
	x := c.Extra()
	wire.Add(&x, 1, &b.Detail, memo)
	x.End()
}

func (b *Registered) fields(c *wire.Codec) {
	name(c, &b.Gateway)
	name(c, &b.ServiceAddr)
	c.U16(&b.Status)
	memo(c, &b.Reason)
	x := c.Extra()
	wire.Add(&x, 1, &b.Mark, name)
	x.End()
}

func (b *GatewayHealth) fields(c *wire.Codec) {
	name(c, &b.Gateway)
	wire.Int(c, &b.Out)
	memo(c, &b.Reason)
	c.Extra().End()
}

func (b *TopUp) fields(c *wire.Codec) {
	name(c, &b.Account)
	wire.Int(c, &b.Amount)
	c.Bool(&b.Adjust)
	memo(c, &b.Memo)
	name(c, &b.Actor)
	x := c.Extra()
	wire.Add(&x, 1, &b.Type, paymentType)
	wire.Add(&x, 2, &b.Method, name)
	wire.Add(&x, 3, &b.Reference, name)
	wire.Add(&x, 4, &b.Undoes, (*wire.Codec).Uint)
	x.End()
}

func (b *ImportRates) fields(c *wire.Codec) {
	name(c, &b.Table)
	c.Uint(&b.Version)
	c.U32(&b.Chunk)
	b.Rows.fields(c)
	c.Extra().End()
}

func (b *ActivateRates) fields(c *wire.Codec) {
	name(c, &b.Table)
	c.Uint(&b.Version)
	c.U32(&b.Rows)
	x := c.Extra()
	wire.Add(&x, 1, &b.From, wire.Int)
	wire.Add(&x, 2, &b.Since, (*wire.Codec).Uint)
	wire.Add(&x, 3, &b.Memo, memo)
	x.End()
}

func (b *SetRate) fields(c *wire.Codec) {
	name(c, &b.Table)
	b.Row.fields(c)
	wire.Enum(c, &b.Given, GivenArea|GivenConnectFee|GivenIncrements|GivenMinimum|GivenFree)
	c.Bool(&b.Close)
	c.Extra().End()
}

func (b *RollbackRates) fields(c *wire.Codec) {
	name(c, &b.Table)
	c.Uint(&b.Version)
	c.Extra().End()
}

func (b *SetParameter) fields(c *wire.Codec) {
	name(c, &b.Name)
	detail(c, &b.Value)
	c.Extra().End()
}

func (b *PutBlacklistEntry) fields(c *wire.Codec) {
	b.BlacklistEntry.fields(c)
	wire.Int(c, &b.For)
	c.Bool(&b.Forever)
	c.Extra().End()
}

func (b *DeleteBlacklistEntry) fields(c *wire.Codec) {
	digits(c, &b.Number)
	wire.Enum(c, &b.List, Addresses)
	name(c, &b.Scope)
	c.Extra().End()
}

func (b *BuyPackage) fields(c *wire.Codec) {
	name(c, &b.Account)
	name(c, &b.Package)
	memo(c, &b.Memo)
	name(c, &b.Actor)
	c.Extra().End()
}

func (b *NodeUp) fields(c *wire.Codec) {
	node(c, &b.Node)
	c.Uint(&b.Incarnation)
	c.U16(&b.Level)
	name(c, &b.Version)
	wire.Slice(c, &b.Addresses, maxAddrs, each[ServiceAddress])
	c.Bool(&b.Witness)
	c.Extra().End()
}

func (b *NodeDown) fields(c *wire.Codec) {
	node(c, &b.Node)
	c.Uint(&b.Incarnation)
	wire.Slice(c, &b.FencingVotes, maxMembers, each[FencingVote])
	c.Bool(&b.Exited)
	c.Extra().End()
}

func (b *RaiseFeatureLevel) fields(c *wire.Codec) {
	c.U16(&b.Level)
	c.Extra().End()
}

func (b *Tick) fields(c *wire.Codec) { c.Extra().End() }

func (b *Compare) fields(c *wire.Codec) { c.Extra().End() }

func (i *Identity) fields(c *wire.Codec) {
	set := *i != Identity{}
	if c.Bool(&set); !set {
		return
	}
	raw(c, &i.Display)
	raw(c, &i.RemoteParty)
	raw(c, &i.Asserted)
	raw(c, &i.Preferred)
	raw(c, &i.To)
	raw(c, &i.Diversion)
	c.Extra().End()
}
