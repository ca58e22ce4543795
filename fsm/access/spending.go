package access

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
)

// CheckSpending returns Forbidden if a command affects what customers pay and its author lacks the right to do so. This
// covers every setting whose [Effect] is to charge, and changes to emergency numbers. It also covers placing a call at
// the expense of an account that is not marked for test calls. The argument put holds the new settings if the command
// changes settings, and is nil otherwise.
func (s *State) CheckSpending(by Author, do core.Body, about core.Subject, put *core.Update) core.Outcome {
	if !by.NoSpending {
		return core.Outcome{}
	}
	if do.Kind() == core.KindDelete && s.env.Record(about) != nil { // a deletion resets every setting
		put = &core.Update{Record: s.env.Blank(about)}
	}
	why := ""
	switch _, places := do.(*calls.Originate); {
	case places:
		if a, found := s.env.Record(about).(*ledger.Account); found && !a.TestCalls {
			why = "is not enabled for test calls (setting test_calls)"
		}
	case s.usedForCharging(about):
		why = "affects the prices that customers pay or the numbers that they call"
	case about == core.Subject{Kind: core.SubjectNumberList, ID: lists.EmergencyList},
		emergencyArea(s.env.Record(about)), put != nil && emergencyArea(put.Record):
		why = "names emergency numbers, which can be called without a balance"
	case about.Kind == core.SubjectUser && by.Token == (&User{ID: about.ID}).TokenID(): // all users may change their own passwords
	case put != nil:
		if changed := s.chargingChanges(about, put); len(changed) > 0 {
			why = fmt.Sprintf("can cause charges through its setting %s", changed[0].Name)
		}
	}
	if why == "" {
		return core.Outcome{}
	}
	return core.Reject(core.Forbidden, fmt.Sprintf("%s %s, so this needs the role billing or admin", about, why))
}

// chargingChanges returns the settings that an update changes and that can cause a charge. A password counts as changed
// whenever it is given, because the result would otherwise confirm a guess.
func (s *State) chargingChanges(about core.Subject, put *core.Update) schema.Fields {
	old := cmp.Or(s.env.Record(about), s.env.Blank(about))
	carrier, _ := old.(*directory.RoutingGateway)
	given := schema.Of(put.Record).Where(put.Changes)
	changed := slices.Concat(given.Unlike(schema.Of(old)), given.Where(func(f *schema.Field) bool { return f.Secret }))
	return changed.Where(func(f *schema.Field) bool {
		if carrier != nil && carrier.Login.MappingGateway != "" && listed(carrierSource, f) {
			return true // the customer of that mapping gateway pays for the carrier's incoming calls
		}
		effect := EffectOf(about.Kind, f)
		return effect == Charging || effect == Undeclared
	})
}

// usedForCharging reports whether the effect of a record is [ChargingIfUsed] and a charging setting refers to the record,
// directly or through other such records.
func (s *State) usedForCharging(about core.Subject) bool {
	if !slices.Contains(entityEffects[ChargingIfUsed], about.Kind) {
		return false
	}
	if t, found := s.env.Record(about).(*rates.RateTable); found && t.Reseller != "" {
		return true
	}
	for by := range s.env.ReferrersOf(about) {
		if s.chargesWith(by, about) {
			return true
		}
	}
	return false
}

// chargesWith reports whether the record by refers to another record in a setting that can cause a charge.
func (s *State) chargesWith(by, used core.Subject) (charges bool) {
	r := s.env.Record(by)
	if a, account := r.(*ledger.Account); account && a.Type == ledger.Carrier {
		return false
	}
	for _, f := range schema.Of(r) {
		f.Refs(func(entity, id string) {
			if id == used.ID && core.SubjectKindNamed(entity) == used.Kind {
				effect := EffectOf(by.Kind, f)
				charges = charges || effect != Harmless && (effect != ChargingIfUsed || s.usedForCharging(by))
			}
		})
	}
	return charges
}

func emergencyArea(r core.Record) bool {
	a, area := r.(*lists.Area)
	return area && a.Type == lists.AreaEmergency
}
