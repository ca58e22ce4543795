package fsm

import "tandem/fsm/schema"

// setParameter changes a system parameter with immediate effect.
func (s *State) setParameter(b *SetParameter) Result {
	key, value, err := ParseParameter(b.Name, b.Value)
	if err != nil {
		return refuse(Invalid, clip(err.Error()))
	}
	s.params.put(key, parameter{value})
	s.resolve()
	s.reindexFraud() // the parameter may change how fraud counters are grouped
	s.event(Event{Kind: EventConfig, ID: key})
	return Result{}
}

// resolve rebuilds the parsed parameters from the stored parameter records.
func (s *State) resolve() {
	p, err := ParamsOf(func(yield func(string, string) bool) {
		for _, k := range s.params.keys() {
			if !yield(k, s.params.get(k).Value) {
				return
			}
		}
	})
	if err != nil {
		panic("fsm: stored parameters: " + err.Error())
	}
	s.set, s.rounding = p, p.Rounding()
}

// Subject implements [Record]. It identifies the parameter by its canonical name, even if the command uses an alias.
func (b *SetParameter) Subject() Subject {
	if p, err := LookupParameter(b.Name); err == nil {
		return Subject{SubjectParameter, p.Name}
	}
	return Subject{SubjectParameter, b.Name}
}

var parameterValue = schema.Text(maxDetail)

// Describe implements [Record], for the audit trail.
func (b *SetParameter) Describe(d *schema.Description) {
	schema.Add(d, 1, "value", &b.Value, parameterValue, "Value of the parameter")
}
