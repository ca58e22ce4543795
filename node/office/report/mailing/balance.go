package mailing

import (
	"context"
	"fmt"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/node/notify/channel"
	"tandem/node/notify/mail"
	"tandem/node/office/report"
)

// balancePages is the number of pages of accounts that one round examines. A million accounts take about three minutes.
const balancePages = 50

// balanceChange is an account whose balance is at another level than its last mail said.
type balanceChange struct {
	account ledger.Account
	level   ledger.BalanceLevel
	seller  exports.Letterhead
}

// SendBalanceAlarms mails the accounts whose balances have crossed a threshold, if this node is responsible for sending
// mail. Each call continues with the accounts at which the previous call stopped.
func (s *Sender) SendBalanceAlarms(ctx context.Context) {
	down := map[string]bool{} // a mail server that does not answer gets one attempt per round
	for page := 0; page < balancePages && (page == 0 || s.afterAccount != "") && s.InCharge(); page++ {
		var changes []balanceChange
		s.Reports.State.View(func(st *fsm.State) {
			s.afterAccount = st.Ledger.BalanceLevels(s.afterAccount, func(a *ledger.Account, level ledger.BalanceLevel) {
				if len(a.AlarmEmail) > 0 && level != a.Mailed.Level && a.Mailed.Wait <= st.At() {
					changes = append(changes, balanceChange{*a, level, st.Exports.LetterheadFor(a)})
				}
			})
		})
		for i := range changes {
			if c := &changes[i]; c.seller.Channel != "" && !down[c.seller.Channel] && ctx.Err() == nil && s.InCharge() {
				err := s.sendBalanceAlarm(ctx, c)
				down[c.seller.Channel] = serverDown(err)
			}
		}
	}
}

// sendBalanceAlarm claims a mail, sends it and commits the outcome. A balance that has improved is recorded without a
// mail.
func (s *Sender) sendBalanceAlarm(ctx context.Context, c *balanceChange) error {
	a := &c.account
	improved := c.level == ledger.BalanceNormal || c.level == ledger.BalanceLow && a.Mailed.Level == ledger.BalanceCritical
	step := ledger.MailBalance{Account: a.ID, Serial: a.Mailed.Serial, Level: c.level, Done: improved}
	deadline := time.Now().Add(exports.MailingLease / 2) // set before the claim, so that sending ends before the claim does
	if claim, err := s.Proposer.Propose(ctx, cluster.PriorityStart, "", new(step)); err != nil || claim.Code != core.OK || improved {
		return err
	}
	ctx, cancel := withGrace(ctx)
	defer cancel()
	m := mail.Message{To: a.AlarmEmail, ID: fmt.Sprintf("balance.%s.%d.%d.%d", a.ID, a.Created, step.Serial, c.level)}
	m.Subject, m.Text = report.BalanceMail(a, c.level, c.seller.Name)
	err := s.send(ctx, deadline, c.seller.Channel, m)
	step.Done = err == nil || isPermanent(err)
	if err != nil {
		s.Log.Warn("mailing a balance alarm failed", "account", a.ID, "err", err)
		step.Error = channel.Reason(err)
	}
	s.conclude(ctx, &step)
	return err
}
