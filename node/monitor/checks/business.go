package checks

import (
	"fmt"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/node/notify/alarm"
)

// balanceScan is the progress of a scan for low balances. The scan reads one page of accounts at a time, because Apply
// is blocked while it reads.
type balanceScan struct {
	after string
	found []alarm.Alarm
}

// lookAtBusiness reports alarms for fraud, for gateways with poor quality or unknown costs, for unmatched online
// payments and for accounts that are running out of money.
func (c *Checker) lookAtBusiness(scan *balanceScan) {
	var incidents, poor, unmatched, emergencies, unpriced, ratings []alarm.Alarm
	now := c.Node.LogTime()
	current := c.viewCurrent(func(s *fsm.State) {
		if run, _ := s.Rating.Run(s.Rating.Started()); run.Problem != "" {
			ratings = []alarm.Alarm{{Subject: fmt.Sprint(run.ID), Text: run.Problem}}
		}
		incidents, poor, unmatched = fraudAlarms(s.Fraud.Incidents(now)), qualityAlarms(s), paymentAlarms(s)
		unpriced = unpricedAlarms(s, now)
		incidents = shortened(s, alarm.Fraud, incidents, alarm.MaxOfKind)
		emergencies = shortened(s, alarm.Emergency, emergencyAlarms(s), alarm.MaxOfKind)
		scan.after = s.Ledger.BalanceLevels(scan.after, func(a *ledger.Account, level ledger.BalanceLevel) {
			if level != ledger.BalanceNormal {
				scan.found = append(scan.found, balanceAlarm(s, a, level))
			}
		})
		scan.found = shortened(s, alarm.Balance, scan.found, min(int(s.Params().LowBalances), alarm.MaxOfKind))
	})
	if !current {
		*scan = balanceScan{}
	}
	c.Alarms.Report(alarm.Fraud, incidents...)
	c.Alarms.Report(alarm.Emergency, emergencies...)
	c.Alarms.Report(alarm.Quality, poor...)
	c.Alarms.Report(alarm.Unpriced, unpriced...)
	c.Alarms.Report(alarm.Payment, unmatched...)
	c.Alarms.Report(alarm.Rating, ratings...)
	if scan.after == "" {
		c.Alarms.Report(alarm.Balance, scan.found...)
		scan.found = nil
	}
}

// balanceAlarm returns the alarm for a balance that is not normal. Its text also says if the mail could not be sent.
func balanceAlarm(s *fsm.State, a *ledger.Account, level ledger.BalanceLevel) alarm.Alarm {
	found := lowBalanceAlarm(a)
	found.Severity = alarm.Minor
	switch {
	case level == ledger.BalanceHigh:
		found = alarm.Alarm{
			Subject: a.ID, Severity: alarm.Warning, Text: fmt.Sprintf("has %s %s, which is above its upper threshold", a.Left(), a.Currency),
			Meaning: "a payment may have been booked with a wrong amount", Next: "check the payments: tandem account payment list --account " + a.ID,
		}
	case level == ledger.BalanceCritical && s.Ledger.SellerOf(a) == "": // a reseller must not be able to raise critical alarms
		found.Severity = alarm.Critical
	}
	switch {
	case len(a.AlarmEmail) == 0:
	case s.Exports.LetterheadFor(a).Channel == "":
		found.Text = fmt.Sprintf("%s; no mail was sent, because the seller's letterhead has no mail channel", found.Text)
	case a.Mailed.Error != "":
		found.Text = fmt.Sprintf("%s; the mail to the account failed: %s", found.Text, a.Mailed.Error)
	}
	return found
}

func lowBalanceAlarm(a *ledger.Account) alarm.Alarm {
	if left, capped := a.Headroom(); capped {
		return alarm.Alarm{
			Subject: a.ID, Text: fmt.Sprintf("has %s %s of credit left for our calls", max(left, 0), a.Currency),
			Meaning: "the carrier's gateways are skipped when the credit is used up", Next: "pay the carrier and book the payment: tandem account debit " + a.ID + " AMOUNT",
		}
	}
	return alarm.Alarm{Subject: a.ID, Text: fmt.Sprintf("has %s %s left", a.Left(), a.Currency), Next: "ask the customer to " +
		"pay, and book the payment: tandem account topup " + a.ID + " AMOUNT"}
}

func paymentAlarms(s *fsm.State) (out []alarm.Alarm) {
	for _, v := range s.Checkout.Providers() {
		if n := s.Checkout.Unmatched(v.ID); n > 0 {
			out = append(out, alarm.Alarm{Subject: v.ID, Text: fmt.Sprintf("has unmatched payments (%d)", n)})
		}
	}
	return out
}

// emergencyAlarms reports each account that uses more than half of its allowance of emergency calls.
func emergencyAlarms(s *fsm.State) (out []alarm.Alarm) {
	for account, n := range s.Calls.EmergencyCalls() {
		if 2*n > int(s.Params().EmergencyCalls) {
			out = append(out, alarm.Alarm{Subject: account, Text: fmt.Sprintf("has %d emergency calls at once", n)})
		}
	}
	slices.SortFunc(out, func(a, b alarm.Alarm) int { return strings.Compare(a.Subject, b.Subject) })
	return out
}

func fraudAlarms(incidents []fraud.Incident) (out []alarm.Alarm) {
	for _, i := range incidents {
		text := fmt.Sprintf("%s, for example to %s (action: %s)", i.Evidence, i.Callee, i.Action)
		subject := i.Account + "/" + i.Rule
		if i.Outside {
			subject += "/outside"
		}
		out = append(out, alarm.Alarm{Subject: subject, Text: text, Next: "check the calls with the " +
			"customer, then clear the incident: tandem fraud clear " + i.Account})
	}
	return out
}

func qualityAlarms(s *fsm.State) (out []alarm.Alarm) {
	for _, g := range s.Directory.TroubledGateways() {
		if g.Poor() != "" && !g.Disabled {
			out = append(out, alarm.Alarm{Subject: g.ID, Text: g.Poor(), Next: "review the gateway's quality: tandem route quality " + g.ID})
		}
	}
	return out
}
