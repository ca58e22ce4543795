package access

import (
	"fmt"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// CheckWaiting returns Forbidden if an update would release an account that waits for its move from VOS3000, by unlocking it
// or by removing the mark from its note. The account could then spend its money on both switches. The check applies
// to all authors except administrators. The argument put is nil if the command changes no settings.
func (s *State) CheckWaiting(put *core.Update) core.Outcome {
	if put == nil {
		return core.Outcome{}
	}
	old, found := s.env.Record(put.Record.Subject()).(*ledger.Account)
	if !found || !old.AwaitsMove() {
		return core.Outcome{}
	}
	r, _ := s.env.Store(core.SubjectAccount).Try(put) // an invalid update is rejected later
	if next, valid := r.(*ledger.Account); !valid || next.AwaitsMove() && (next.Note == old.Note || strings.HasPrefix(next.Note, ledger.NoteWaiting)) {
		return core.Outcome{}
	}
	return core.Reject(core.Forbidden, fmt.Sprintf("%s waits for its move from VOS3000, so only an administrator can unlock it or change its note", old.Subject()))
}
