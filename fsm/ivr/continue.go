package ivr

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/menu"
)

// Continue reports that a caller in a menu has pressed a key, or that the menu has finished waiting.
type Continue struct {
	Call  core.CallID
	Epoch core.Epoch
	Seq   uint32 // the Seq of the dialogue that the input belongs to
	Info  uint32 // for a key that came in a SIP INFO: the CSeq plus 1
	menu.Input
	Answers []directory.LookupAnswer // for the number that the dialogue is about to dial
}

// Kind returns [core.KindContinueMenu].
func (*Continue) Kind() core.Kind { return core.KindContinueMenu }

// Fields implements [core.Encodable].
func (b *Continue) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	wire.Uint(c, &b.Epoch)
	c.U32(&b.Seq)
	c.U32(&b.Info)
	c.U8(&b.Key)
	c.Bool(&b.Answered)
	core.WireName(c, &b.Answer)
	wire.Slice(c, &b.Answers, directory.MaxLookups, core.WireEach[directory.LookupAnswer])
	c.Extra().End()
}

// Continue applies a key press or a timeout to a call's voice menu. It returns Outdated if the menu has already moved
// on, or if it has already handled the same SIP INFO request. An input that is proposed twice therefore counts only
// once.
func (s *State) Continue(tx *core.Tx, b *Continue) calls.Result {
	c, r := s.calls.Conversing(b.Call, b.Epoch)
	if c == nil {
		return r
	}
	d := c.Control.Dialogue
	switch {
	case d.Seq != b.Seq || b.Info != 0 && b.Info == d.Info:
		return calls.Result{Code: core.Outdated}
	case b.Key != 0 && !menu.IsKey(b.Key):
		return calls.ResultOf(core.Invalidf("key", "not a DTMF key"))
	}
	h := s.hostOf(tx, c, b.Answers)
	run := menu.Run{Dialogue: *d, Menu: h.menu, Host: h, Call: b.Call, Now: s.env.Now}
	run.Info = cmp.Or(b.Info, d.Info)
	if h.number != nil {
		run.Language = h.number.Language
	}
	run.Advance(b.Input)
	s.calls.SetDialogue(tx, b.Call, &run.Dialogue)
	return calls.Result{}
}

// Queries lists the requests that a node must send to other servers before it proposes a [Continue].
type Queries struct {
	Menu      string
	URL       string // the HTTP service to ask; may contain secret digits
	Timeout   time.Duration
	Questions []directory.Question
}

// QueriesFor returns the external queries that a voice menu needs before it can process a [Continue] command. These are
// an HTTP request made by the menu, or lookups of the dialled number. Most commands need no queries.
func (s *State) QueriesFor(b *Continue, at core.Time) Queries {
	c, _ := s.calls.Conversing(b.Call, b.Epoch)
	if c == nil || b.Key != 0 || c.Control.Dialogue.Seq != b.Seq {
		return Queries{}
	}
	switch h, d := s.hostOf(nil, c, nil), c.Control.Dialogue; {
	case h.menu == nil:
	case d.Wait == menu.Asking:
		return Queries{Menu: h.menu.ID, URL: d.Target, Timeout: h.menu.AskTimeout(d)}
	case d.Wait == menu.Quoting || d.Wait == menu.Dialling:
		return Queries{Questions: h.outgoing(d).Questions(s.calls, at)}
	}
	return Queries{}
}

// host implements [menu.Host]. It gives a voice menu access to the state while the menu handles one input from a call.
type host struct {
	*State
	tx            *core.Tx
	call          core.CallID
	account       string // the account that pays for the call itself
	source        string // its mapping gateway or phone
	callerTrusted bool   // the caller number cannot have been forged by a customer
	relayed       bool   // a phone or a DID has passed the call on, so its gateway and account do not identify the caller
	inbound       bool   // the call is to a DID, so the paying account is the callee's
	limited       bool   // the party uses a short-lived credential, whose limits would not apply to the menu's calls
	number        *AccessNumber
	menu          *menu.Menu
	answers       []directory.LookupAnswer
}

func (s *State) hostOf(tx *core.Tx, c *calls.Call, answers []directory.LookupAnswer) *host {
	a := s.numbers.Get(c.Control.Dialogue.Access)
	// Trust the caller number if the mapping gateway is marked as trusted and belongs to a direct customer. Ignore the
	// mark on the gateway of a reseller's customer, because the reseller can set the mark itself.
	callerTrusted := c.Profile.Trusted && s.ledger.FindAccount(c.Account).Reseller == "" ||
		c.Kinds&calls.KindPhone != 0 && c.Phone == c.Control.Dialogue.Caller || c.Control.Vacant == calls.LegA // we have dialled the number
	return &host{
		State: s, tx: tx, call: c.ID, account: c.Account, source: c.MappingGateway, callerTrusted: callerTrusted,
		relayed: c.Forwarded != core.CallID{}, inbound: c.DID != "", number: a, menu: s.menuOf(a), answers: answers,
		limited: c.CredentialOf(calls.LegA)+c.CredentialOf(calls.LegB) != "",
	}
}

// Recognise implements [menu.Host]. Caller numbers can be forged. A caller whose number is bound to a card or an
// account is therefore signed in without a PIN only if the number is trusted (see host.vouched), or if the call comes
// from the account that would pay.
func (h *host) Recognise(d *menu.Dialogue) bool {
	payer, card := h.cards.PayerOf(d.Caller)
	if payer == "" || h.relayed || h.limited || !h.callerTrusted && (h.inbound || payer != h.account) {
		return false
	}
	d.Payer, d.Card, d.Bound = payer, card, true
	return true
}

// Hash adds one digit to the running hash of a PIN. It implements [menu.Host].
func (h *host) Hash(pin core.Hash, digit byte) core.Hash { return h.cards.HashDigit(pin, digit) }

// SignIn implements [menu.Host].
func (h *host) SignIn(d *menu.Dialogue) string {
	c, failure := h.findCard(d, h.source, h.ledger.TenantOf(h.account).Branch)
	if c == nil {
		return failure
	}
	if failure = h.use(c.ID(), d.Caller); failure == "" {
		d.Payer, d.Card, d.Bound = c.Account(), c.ID(), false
	}
	return failure
}

// use checks that a calling card can pay for calls. If it cannot, use returns the name of the error prompt to play.
func (h *host) use(card, caller string) (failure string) {
	switch h.cards.Use(h.tx, card, caller).Code {
	case core.OK:
		return ""
	case core.Expired:
		return "card-expired"
	}
	return "invalid-pin"
}

// TopUp implements [menu.Host].
func (h *host) TopUp(d *menu.Dialogue) string {
	c, failure := h.findCard(d, h.source, h.ledger.TenantOf(h.account).Branch)
	if c != nil && h.cards.Apply(h.tx, &cards.Redeem{PIN: d.PIN, Account: d.Payer}).Code != core.OK {
		return "invalid-pin"
	}
	return failure
}

// Balance implements [menu.Host].
func (h *host) Balance(d *menu.Dialogue) string {
	a := h.ledger.FindAccount(d.Payer)
	if a == nil {
		return "number:0"
	}
	return fmt.Sprintf("amount:%s:%s", a.Balance.Funds.Plus(a.Balance.Gift), a.Currency)
}

// outgoing returns the call to the number that the menu is dialling.
func (h *host) outgoing(d *menu.Dialogue) *calls.MenuCall {
	kind := calls.KindMenu
	if d.Bound {
		kind = calls.KindBoundNumber
	} else if d.Card != "" {
		kind = calls.KindCard
	}
	return &calls.MenuCall{
		Call: h.call, Kind: kind, Account: cmp.Or(d.Payer, h.number.SecondPayer, h.menu.Account),
		Callee: strings.TrimPrefix(d.Target, h.number.ExitPrefix), Answers: h.answers,
	}
}

// Quote implements [menu.Host].
func (h *host) Quote(d *menu.Dialogue) time.Duration {
	if d.Card != "" && h.use(d.Card, "") != "" {
		return 0
	}
	return h.calls.QuoteFromMenu(h.outgoing(d))
}

// Dial implements [menu.Host].
func (h *host) Dial(d *menu.Dialogue) string {
	order := h.outgoing(d)
	if order.Account == "" { // the menu was edited during the call; the caller's own account must not pay instead
		return "not-connected"
	}
	if h.limited && d.Bound { // a callback has signed the party in
		return "blocked"
	}
	if d.Card != "" {
		if failure := h.use(d.Card, ""); failure != "" {
			return failure
		}
	}
	switch h.calls.DialFromMenu(h.tx, order).Code {
	case core.OK:
		return ""
	case core.NoMoney, core.DailySpend:
		return "no-balance"
	case core.BadNumber, core.NoRate:
		return "unknown-number"
	case core.Locked, core.Expired, core.CallerForbidden, core.CalleeForbidden, core.CallerBlocked, core.CalleeBlocked, core.FraudSuspected,
		core.DoNotOriginate:
		return "blocked"
	case core.AccountLimit, core.GatewayLimit, core.CallerLimit, core.CPSLimit:
		return "lines-busy"
	case core.CalleeBusy:
		return "busy"
	}
	return "not-connected"
}

// Release implements [menu.Host].
func (h *host) Release() { h.calls.ReleasePeer(h.tx, h.call) }

// Pressed implements [menu.Host].
func (h *host) Pressed(d *menu.Dialogue, key byte) {
	h.tx.Notify(core.Notice{
		Type: core.NoticeDTMF, Account: h.account, Call: h.call, Caller: d.Caller, Callee: d.Access, MappingGateway: h.source,
		Subject: d.Step, Key: string(rune(key)),
	})
}
