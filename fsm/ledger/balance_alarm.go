package ledger

import (
	"cmp"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// BalanceLevel says which alarm threshold an account's money has crossed.
type BalanceLevel uint8

// The levels of a balance.
const (
	BalanceNormal BalanceLevel = iota
	BalanceHigh
	BalanceLow
	BalanceCritical
)

// Left returns the amount that the alarm thresholds are compared with. For a customer, this is the balance and the call
// credit, less arrears. For a carrier with a limit it is the [Account.Headroom], and otherwise the amount that we owe.
func (a *Account) Left() billing.Amount {
	if left, capped := a.Headroom(); capped {
		return left
	}
	return a.Balance.Funds.Plus(a.Balance.Gift).Plus(-a.Arrears)
}

// LevelOf returns the level of an account's balance. A customer without its own lower threshold uses the system's
// threshold. A locked account is always normal, and a carrier without a limit is never low.
func (s *State) LevelOf(a *Account) BalanceLevel {
	left, low := a.Left(), a.LowBalance
	if a.Type == Customer {
		low = cmp.Or(low, s.env.Params.LowBalance)
	}
	switch {
	case a.Locked:
	case a.HighBalance != 0 && left > a.HighBalance:
		return BalanceHigh
	case a.Type != Customer && !a.capped():
	case a.CriticalBalance != 0 && left < a.CriticalBalance:
		return BalanceCritical
	case low != 0 && left < low, a.capped() && left <= 0:
		return BalanceLow
	}
	return BalanceNormal
}

// checkThresholds rejects alarm thresholds that are in the wrong order.
func (a *Account) checkThresholds() core.Outcome {
	switch lower := cmp.Or(a.LowBalance, a.CriticalBalance); {
	case a.CriticalBalance != 0 && a.CriticalBalance > lower:
		return core.Invalidf("critical_balance", "must not be above low_balance")
	case a.HighBalance != 0 && lower != 0 && a.HighBalance < lower:
		return core.Invalidf("high_balance", "must not be below low_balance or critical_balance")
	}
	return core.Outcome{}
}

// BalanceLevels calls f for up to [table.MaxPage] accounts whose IDs sort after the given ID. It returns the ID to
// continue after, or "" at the end.
func (s *State) BalanceLevels(after string, f func(*Account, BalanceLevel)) (next string) {
	seen := 0
	table.Ranked(s.accounts).Above(&after, func(id string) bool {
		a := s.accounts.Get(id)
		f(a, s.LevelOf(a))
		if seen++; seen == table.MaxPage {
			next = id
		}
		return next == ""
	})
	return next
}

// BalanceMailPause is how long a claim on a balance mail lasts. It is also the pause after a failed attempt, and after a
// balance has returned to normal, so that a balance near a threshold cannot cause a flood of mail.
const BalanceMailPause = 5 * time.Minute

// BalanceMail records what has been mailed to [Account.AlarmEmail].
type BalanceMail struct {
	Level  BalanceLevel // the level that was last mailed or skipped
	Serial uint32       // counts the changes of Level
	Wait   core.Time    // no node may claim the next mail before this time
	Error  string       // why the last attempt failed
}

// Fields implements [core.Encodable].
func (m *BalanceMail) Fields(c *wire.Codec) {
	wire.Enum(c, &m.Level, BalanceCritical)
	c.U32(&m.Serial)
	wire.Int(c, &m.Wait)
	core.WireMemo(c, &m.Error)
	c.Extra().End()
}

// MailBalance records a step in mailing a balance alarm. Without Done and Error, it claims the mail, so that no other
// node sends it.
type MailBalance struct {
	Account string
	Serial  uint32 // the account's BalanceMail.Serial
	Level   BalanceLevel
	Done    bool   // the mail was sent, was given up, or is not needed
	Error   string // why sending failed
}

// Kind returns [core.KindMailBalance].
func (*MailBalance) Kind() core.Kind { return core.KindMailBalance }

// Fields implements [core.Encodable].
func (b *MailBalance) Fields(c *wire.Codec) {
	core.WireName(c, &b.Account)
	c.U32(&b.Serial)
	wire.Enum(c, &b.Level, BalanceCritical)
	c.Bool(&b.Done)
	core.WireMemo(c, &b.Error)
	c.Extra().End()
}

// MailBalance applies a step in mailing a balance alarm. It returns [core.LostRace] if the mail is finished. It also does
// so for a claim if another claim is in force or the balance is no longer at that level.
func (s *State) MailBalance(_ *core.Tx, b *MailBalance) core.Outcome {
	a, claims := s.accounts.Get(b.Account), !b.Done && b.Error == ""
	if a == nil || a.Mailed.Serial != b.Serial || claims && (s.env.Now < a.Mailed.Wait || s.LevelOf(a) != b.Level) {
		return core.Outcome{Code: core.LostRace}
	}
	m := &s.accounts.Edit(b.Account).Mailed
	m.Wait, m.Error = s.env.Now.Add(BalanceMailPause), b.Error
	if b.Done {
		if b.Level > m.Level { // a critical balance is mailed at once
			m.Wait = 0
		}
		m.Level, m.Serial = b.Level, m.Serial+1
	}
	return core.Outcome{}
}
