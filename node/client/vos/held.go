package vos

import (
	"strings"

	"tandem/fsm/ledger"
)

// The notes with which the import marks an object that must not be used yet. More text may follow.
const (
	NoteWaiting  = ledger.NoteWaiting
	NoteMoving   = ledger.NoteMoving
	NoteDisabled = "Disabled by the VOS3000 import" // a gateway whose settings were not understood

	NoteDisabledAccount = ledger.NoteDisabled
)

// StaysLocked ends the note of an object that also has a lock of its own, which the migration must not remove.
const StaysLocked = ", and stays locked afterwards"

// Held reports whether a note marks its object as not ready for use.
func Held(note string) bool {
	return strings.HasPrefix(note, NoteWaiting) || strings.HasPrefix(note, NoteMoving) || strings.HasPrefix(note, NoteDisabled)
}
