package vos

import "strings"

// The notes with which the import marks an object that must not be used yet. More text may follow.
const (
	NoteWaiting  = "Waiting to move from VOS3000"   // an account whose balance is still in VOS3000
	NoteMoving   = "Moving from VOS3000"            // an account whose balance is being transferred
	NoteDisabled = "Disabled by the VOS3000 import" // a gateway whose settings were not understood

	NoteDisabledAccount = NoteWaiting + ", but disabled by the import" // an account whose settings were not understood
)

// StaysLocked ends the note of an object that also has a lock of its own, which the migration must not remove.
const StaysLocked = ", and stays locked afterwards"

// Held reports whether a note marks its object as not ready for use.
func Held(note string) bool {
	return strings.HasPrefix(note, NoteWaiting) || strings.HasPrefix(note, NoteMoving) || strings.HasPrefix(note, NoteDisabled)
}
