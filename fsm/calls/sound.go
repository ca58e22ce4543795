package calls

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Sound is a recording that can be played into calls. It is part of the replicated state, so that a failover target can
// continue playing it.
type Sound struct {
	ID    string
	Audio string // G.711 A-law, 8,000 samples per second
}

const (
	// LongestSound is the maximum length of a sound. It ensures that a sound fits in one command.
	LongestSound = time.Minute
	// SoundTone is the ID of a built-in one-second test tone, which has no record.
	SoundTone = "tone"

	maxSounds  = 100 // 48 MB at most
	sampleTime = time.Second / 8000
)

// SoundEntity describes the sound as an entity.
var SoundEntity = core.Entity{
	Kind: core.SubjectSound, Key: "id",
	Help: "A recording that can be played into calls",
	New:  func(id string) core.Record { return &Sound{ID: id} },
}

// soundAudio is the setting type for audio samples. Audio has no text form, so it is declared as a secret to keep it
// out of the audit trail.
var soundAudio = schema.Secret(
	func(c *wire.Codec, v *string) { c.String(v, int(LongestSound/sampleTime)) },
	func(v *string) bool { return *v != "" })

// Subject implements [core.Record].
func (n *Sound) Subject() core.Subject { return core.Subject{Kind: core.SubjectSound, ID: n.ID} }

// Describe implements [core.Record].
func (n *Sound) Describe(d *schema.Description) {
	schema.Add(d, 1, "audio", &n.Audio, soundAudio, "The samples")
}

// Length returns how long the sound plays.
func (n *Sound) Length() time.Duration { return time.Duration(len(n.Audio)) * sampleTime }

// Fields implements [core.Encodable].
func (n *Sound) Fields(c *wire.Codec) {
	core.WireName(c, &n.ID)
	schema.Wire(c, n)
	c.Extra().End()
}

func (s *State) admitSound(_ *core.Tx, n, _ *Sound) core.Outcome {
	switch {
	case n.ID == SoundTone:
		return core.Invalidf("id", "%q is the built-in test tone", n.ID)
	case n.Audio == "":
		return core.Invalidf("audio", "no samples")
	}
	return core.Outcome{}
}

// Sound returns the sound with the given ID and reports whether it exists.
func (s *State) Sound(id string) (Sound, bool) { return table.Copy(s.sounds, id) }

// Sounds returns up to limit sounds whose IDs sort after the given ID, in ID order.
func (s *State) Sounds(after string, limit int) []Sound { return table.Page(s.sounds, after, limit) }
