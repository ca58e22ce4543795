// Package core holds the types that all domains (subpackages) of the replicated state machine share: log time,
// identifiers, result codes, events, system parameters, the encoding of common fields, and the generic handling of
// configuration records.
//
// A domain reads the current log time and the parameters from an [Env], and changes the state only inside a [Tx]. It
// stores the records of each [Entity] with [AddStore]. This package makes no decision about calls or money.
package core

import (
	"errors"
	"fmt"

	"tandem/billing"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Env is the environment that all domains share: the log position, the system parameters and the tables.
type Env struct {
	Head          Header           // replicated counters and keys that belong to no table
	Index         uint64           // log index of the entry being applied, or of the last entry
	Now           Time             // log time of the entry being applied, or of the last entry
	Params        Params           // parsed values of the system parameters
	Rounding      billing.Rounding // the result of Params.Rounding
	Hasher        table.Hasher     // scratch space that only Apply may use
	Tables        table.Set        // the tables of all domains
	ConfigChanges uint64           // counts changes of settings and rates on this replica, for invalidating caches
	Step          Step

	failures       table.Table[string, Failure]
	suspendedUntil Time // no suspension lasts longer
	params         table.Table[string, parameter]
	stores         [SubjectKinds]Store
	referrers      referrers
	// loadedRefs lists the referrers of each record while a snapshot is loaded. Reindex turns the lists into sets of the
	// right size, which is much faster than letting the sets grow.
	loadedRefs map[Subject][]Subject
}

// NewEnv returns the environment of an empty state. The key is used for all hashes of the state.
func NewEnv(hashKey [16]byte) *Env {
	s := &Env{loadedRefs: map[Subject][]Subject{}, Head: Header{HashKey: hashKey, Level: Level}, Hasher: table.NewHasher(hashKey)}
	s.params = table.Add(&s.Tables, ByName(recordParameter, (*parameter).Fields))
	s.failures = addFailures(&s.Tables)
	return s
}

// At returns a copy of the environment with its clock set to the given time, but never earlier than the current log
// time. Queries use it to see the time rules and prices that apply right now, because log time may lag behind real time
// in an idle cluster.
func (s *Env) At(t Time) *Env {
	r := *s
	r.Now = max(s.Head.At, t)
	return &r
}

// Reindex builds the indexes from the tables. It must be called after the tables have been loaded.
func (s *Env) Reindex(_ *Tx) {
	s.referrers = make(referrers, len(s.loadedRefs))
	for to, list := range s.loadedRefs {
		set := make(map[Subject]struct{}, len(list))
		for _, by := range list {
			set[by] = struct{}{}
		}
		s.referrers[to] = set
	}
	s.loadedRefs = nil
	s.failures.Each(func(_ string, f *Failure) { s.suspendedUntil = max(s.suspendedUntil, f.Until) })
	s.ResolveParameters()
}

// Verify checks that the loaded system parameters are valid, and that the loaded records refer only to existing records.
func (s *Env) Verify() error {
	var errs []error
	for _, k := range s.params.Keys() {
		if name, _, err := ParseParameter(k, s.params.Get(k).Value); err != nil || name != k {
			errs = append(errs, fmt.Errorf("parameter %s is invalid", k))
		}
	}
	for to, by := range s.loadedRefs {
		if s.Record(to) == nil {
			errs = append(errs, fmt.Errorf("%s: %s not found", by[0], to))
		}
	}
	return errors.Join(errs...)
}

// Check verifies that every record of an entity is stored under its own ID and refers only to existing records. Unlike
// [Env.Verify], it also covers the records that have changed since the state was loaded.
func (s *Env) Check() error {
	var errs []error
	s.eachRecord(func(id string, r Record) {
		if err := checkID(id, r); err != nil {
			errs = append(errs, err)
		}
		schema.Refs(r, func(entity, id string) {
			if s.Record(Subject{SubjectKindNamed(entity), id}) == nil {
				errs = append(errs, fmt.Errorf("%s: %s %q not found", r.Subject(), entity, id))
			}
		})
	})
	return errors.Join(errs...)
}

func checkID(id string, r Record) error {
	if r.Subject().ID != id {
		return fmt.Errorf("the stored data is inconsistent: %s is stored under the ID %q, which is not its own", r.Subject(), id)
	}
	return nil
}

// ParameterValue returns the value of a system parameter by its canonical name, or false if it was never set.
func (s *Env) ParameterValue(name string) (string, bool) {
	p, ok := table.Copy(s.params, name)
	return p.Value, ok
}
