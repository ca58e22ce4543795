// Package sounds owns the recordings that operators upload to be played into calls. It never decodes audio. Package
// calls adds the table of sounds to the state with [NewTable].
package sounds

import (
	"fmt"
	"hash/crc32"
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

	// These fields are set only in the commands that upload a long sound; see [Sound.Parts].
	Follows   uint32 // if not 0, Audio is appended to the stored audio, which must have this checksum
	Remaining uint32 // number of samples in the later parts
}

const (
	// Longest is the maximum length of a sound.
	Longest = 5 * time.Minute
	// Tone is the ID of a built-in one-second test tone, which has no record.
	Tone = "tone"

	// MaxBytes limits the total size of all stored sounds, because every node keeps them in memory. The limit
	// corresponds to 100 minutes of audio.
	MaxBytes = 48_000_000

	partBytes  = 480_000 // one minute, which fits in one command
	maxSounds  = 5000    // a language needs about 100 prompts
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

// partNumber is the setting type for the numbers that link the parts of an upload. Like the audio, they have no text form.
var partNumber = schema.Secret((*wire.Codec).U32, func(v *uint32) bool { return *v != 0 })

// Subject implements [core.Record].
func (n *Sound) Subject() core.Subject { return core.Subject{Kind: core.SubjectSound, ID: n.ID} }

// Describe implements [core.Record].
func (n *Sound) Describe(d *schema.Description) {
	schema.Add(d, 1, "audio", &n.Audio, soundAudio,
		"The audio samples of the recording").
		Label("Audio data")
	schema.Add(d, 2, "follows", &n.Follows, partNumber,
		"The checksum of the audio that this part of an upload continues").
		Label("Previous audio checksum")
	schema.Add(d, 3, "remaining", &n.Remaining, partNumber,
		"The number of samples in the later parts of an upload").
		Label("Remaining samples")
}

// Parts splits the sound into records that each fit in one command. Storing them in order stores the sound. The first
// part is rejected if the whole sound would not fit, and a later part is rejected if another upload has come between.
func (n *Sound) Parts() (parts []*Sound) {
	for start := 0; start < len(n.Audio); start += partBytes {
		end := min(start+partBytes, len(n.Audio))
		part := &Sound{ID: n.ID, Audio: n.Audio[start:end], Remaining: uint32(len(n.Audio) - end)}
		if start > 0 {
			part.Follows = checksum(n.Audio[:start])
		}
		parts = append(parts, part)
	}
	return parts
}

// checksum never returns 0.
func checksum(audio string) uint32 { return crc32.ChecksumIEEE([]byte(audio)) | 1 }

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
		Limit: maxSounds, ValidID: core.ValidName, Admit: func(_ *core.Tx, n, old *Sound) core.Outcome { return admit(all, n, old) },
	})
	return all
}

func admit(all table.Table[string, Sound], n, old *Sound) core.Outcome {
	if n.Follows != 0 {
		if old == nil || checksum(old.Audio) != n.Follows {
			return core.Reject(core.Conflict, fmt.Sprintf("sound %q was changed during the upload; upload the file again", n.ID))
		}
		n.Audio = old.Audio + n.Audio
	}
	size := len(n.Audio) + int(n.Remaining)
	if length := time.Duration(size) * sampleTime; length > Longest {
		return core.Invalidf("audio", "the sound is %s long, but the limit is %s", length, Longest)
	}
	n.Follows, n.Remaining = 0, 0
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
