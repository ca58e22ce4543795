package alarms

import (
	"slices"

	"tandem/fsm/core"
)

// RollbackAlarm is the kind of the alarm about a rollback. No check can tell when the loss has been repaired, so the
// alarm remains until [SetAlarm] closes it.
const RollbackAlarm = "rollback"

// RaiseRollback opens the alarm about the rollback that has begun a branch.
func (s *State) RaiseRollback(tx *core.Tx, branch core.BranchID, text, meaning string) {
	y := Symptom{
		SymptomKey: SymptomKey{RollbackAlarm, "branch " + branch.String()}, Group: RollbackAlarm + " " + branch.String(), Severity: core.Critical,
		Text: SymptomText(text), Meaning: SymptomText(meaning), Next: "repeat what was lost, and then close this alarm: tandem help backup",
	}
	if s.putSymptom(y) {
		s.confirmSymptom(tx, *s.symptoms.Get(y.SymptomKey), nil)
	}
}

// RolledBack reports whether an alarm about a rollback is waiting to be closed.
func (s *State) RolledBack() bool {
	return slices.ContainsFunc(s.symptoms.Keys(), func(k SymptomKey) bool { return k.Kind == RollbackAlarm })
}

// closedByHand reports whether only an operator can end a symptom.
func (s *State) closedByHand(y *Symptom) bool {
	return y.Kind == ExternalAlarm || y.Kind == RollbackAlarm && s.env.Since(core.LevelRollback)
}
