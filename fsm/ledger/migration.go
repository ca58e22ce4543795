package ledger

import "strings"

// The notes with which the import from VOS3000 marks an account that must not be used yet. More text may follow.
const (
	NoteWaiting  = "Waiting to move from VOS3000"               // its balance is still in VOS3000
	NoteMoving   = "Moving from VOS3000"                        // its balance is being transferred
	NoteDisabled = NoteWaiting + ", but disabled by the import" // its settings were not understood
)

// AwaitsMove reports whether the account is locked until it has moved from VOS3000. A carrier serves both switches while it
// waits, so its lock has that reason only if the import has disabled it.
func (a *Account) AwaitsMove() bool {
	waits := strings.HasPrefix(a.Note, NoteWaiting) || strings.HasPrefix(a.Note, NoteMoving)
	return a.Locked && (waits && a.Type == Customer || strings.HasPrefix(a.Note, NoteDisabled))
}
