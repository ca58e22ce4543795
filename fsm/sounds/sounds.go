// Package sounds owns the recordings that operators upload to be played into calls. It never decodes audio. Package
// calls adds the table of sounds to the state with [NewTable].
package sounds

import (
	"fmt"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Sound is a recording that can be played into calls. It is part of the replicated state, so that a node that takes
// over a call can continue playing it.
type Sound struct {
	ID    string
	Audio string // G.711 A-law, 8,000 samples per second
}

const (
	// Longest is the maximum length of a sound. It ensures that a sound fits in one command.
	Longest = time.Minute
	// Tone is the ID of a built-in one-second test tone, which has no record.
	Tone = "tone"

	// MaxBytes limits the total size of all stored sounds, because every node keeps them in memory. The limit
	// corresponds to 100 minutes of audio.
	MaxBytes = 48_000_000

	maxSounds  = 5000 // a language needs about 100 prompts
	sampleTime = time.Second / 8000
)

// Entity describes the sound as an entity.
var Entity = core.Entity{
	Kind: core.SubjectSound, Key: "id",
	Help: "A sound is a recording that can be played into calls",
	New:  func(id string) core.Record { return &Sound{ID: id} },
}

// soundAudio is the setting type for audio samples. Audio has no text form, so it is declared as a secret to keep it
// out of the audit trail.
var soundAudio = schema.Secret(
	func(c *wire.Codec, v *string) { c.String(v, int(Longest/sampleTime)) },
	func(v *string) bool { return *v != "" })

// Subject implements [core.Record].
func (n *Sound) Subject() core.Subject { return core.Subject{Kind: core.SubjectSound, ID: n.ID} }

// Describe implements [core.Record].
func (n *Sound) Describe(d *schema.Description) {
	schema.Add(d, 1, "audio", &n.Audio, soundAudio,
		"The audio samples of the recording").
		Label("Audio data")
}

// Length returns how long the sound plays.
func (n *Sound) Length() time.Duration { return time.Duration(len(n.Audio)) * sampleTime }

// Fields implements [core.Encodable].
func (n *Sound) Fields(c *wire.Codec) {
	core.WireName(c, &n.ID)
	schema.Wire(c, n)
	c.Extra().End()
}

// NewTable adds the table of sounds to env.
func NewTable(env *core.Env) (all table.Table[string, Sound]) {
	all = core.AddStore(env, core.RecordSound, Entity, core.StoreRules[Sound]{
		Limit: maxSounds, ValidID: core.ValidName, Admit: func(_ *core.Tx, n, _ *Sound) core.Outcome { return admit(all, n) },
	})
	return all
}

func admit(all table.Table[string, Sound], n *Sound) core.Outcome {
	size := len(n.Audio)
	all.Each(func(id string, other *Sound) {
		if id != n.ID {
			size += len(other.Audio)
		}
	})
	switch {
	case size > MaxBytes:
		return core.Reject(core.Full, fmt.Sprintf("%.0f minutes of sounds", (MaxBytes*sampleTime).Minutes()))
	case n.ID == Tone:
		return core.Invalidf("id", "the name %q is reserved for the built-in test tone", n.ID)
	case n.Audio == "":
		return core.Invalidf("audio", "the file contains no audio")
	}
	return core.Outcome{}
}
