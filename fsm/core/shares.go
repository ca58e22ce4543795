package core

// Shares counts how many records of a shared table each tenant holds, by the name of the tenant's branch. It is an index,
// so each record must store the branch that it was counted for. The zero value is ready for use.
type Shares struct{ records map[string]int }

// Add adds n, which may be negative, to the records of a branch. The operator's records have no branch and do not count.
func (s *Shares) Add(branch string, n int) {
	if branch == "" {
		return
	}
	if s.records == nil {
		s.records = map[string]int{}
	}
	if s.records[branch] += n; s.records[branch] == 0 {
		delete(s.records, branch)
	}
}

// UsedUp reports whether a branch may add no more records to a table that has the given number of free places. A branch
// may hold as many records as it leaves free. One tenant can thus take half of a table, a second tenant a quarter, and so on.
func (s *Shares) UsedUp(branch string, free int) bool { return s.records[branch] >= free }
