package core

// Gap is something that an object lacks, together with the place where an operator can supply it.
type Gap struct {
	Blocks       bool   // the object cannot work until the gap is closed; false for a warning
	Problem, Fix string // whole sentences
	// At is the object that must be changed or created. Its ID is empty if the operator chooses the object.
	At      Subject
	Setting string // the setting of At that must be changed, if there is one
	Owner   string // if set, the fix is to create an object for this account
}

// Blocker returns a gap that keeps an object from working.
func Blocker(at Subject, setting, problem, fix string) Gap {
	return Gap{Blocks: true, Problem: problem, Fix: fix, At: at, Setting: setting}
}

// Caution returns a gap with which an object works, but probably not as intended.
func Caution(at Subject, setting, problem, fix string) Gap {
	return Gap{Problem: problem, Fix: fix, At: at, Setting: setting}
}

// RejectBlocked rejects a command with [Conflict] because of the first gap that blocks. Without such a gap, it returns
// the zero outcome.
func RejectBlocked(gaps []Gap) Outcome {
	for _, g := range gaps {
		if g.Blocks {
			return Reject(Conflict, g.Problem)
		}
	}
	return Outcome{}
}
