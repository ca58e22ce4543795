package directory

import (
	"time"

	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Prompts is the part of a [Profile] that says which announcements and tones the parties of a call hear.
type Prompts struct {
	Announce     Switch        // tell the caller why its call has failed
	Language     string        // empty means the system default
	AnnounceTime bool          // tell the caller its talk time before dialling
	Warning      time.Duration // how long before the cut-off the caller is warned; 0 means never
	Ringback     time.Duration // how long to wait for early media before playing ringback; 0 means no local ringback
	Ringing      RingingMode
	HoldMusic    string // the sound that the other party hears while this device holds the call; empty means none
}

// RingingMode says whether a callee's 180 and 183 responses are passed to the caller unchanged, or converted from one
// status to the other.
type RingingMode uint8

// The ringing modes determine whether the callee's 180 and 183 responses are passed on unchanged or converted.
const (
	RingingPass RingingMode = iota
	Ringing183              // a 180 with SDP becomes a 183
	Ringing180              // every 183 becomes a 180
)

var ringingMode = schema.Enum[RingingMode]("pass", "183", "180").
	Captioned("Pass on as received", "183 Session Progress", "180 Ringing")

func (p *Prompts) describe(d *schema.Description) {
	d.Group("announcements and tones")
	schema.Add(d, 70, "announce", &p.Announce, switchMode,
		"Tell callers why a call has failed, for example because of a low balance. The announcement is early media and is not charged").
		Label("Announce failed calls").Default("off").Inherit("CALL_ANNOUNCEMENTS").For("mapping phone")
	schema.Add(d, 71, "language", &p.Language, core.NameText,
		"The language of the announcements. Prompts that have not been uploaded in this language are played in English").
		Label("Announcement language").Example("de").Default("en").Inherit("CALL_LANGUAGE")
	schema.Add(d, 72, "announce_time", &p.AnnounceTime, schema.Bool,
		"Tell callers how long they can talk, before the number is dialled. The announcement is not charged").
		Label("Announce talk time").For("mapping phone")
	schema.Add(d, 73, "cutoff_warning", &p.Warning, schema.Duration,
		"Warn the caller this long before the call is cut off because the balance runs out or the maximum "+
			"duration is reached").
		Label("Warning before cut-off").Default("no warning").Within(5, 3600).For("mapping phone")
	schema.Add(d, 74, "ringback", &p.Ringback, schema.Duration,
		"Play a ringback tone to the caller if a call to this device has been ringing for this long and the device has sent no early media").
		Label("Local ringback delay").Default("no local ringback").Within(1, 60).For("routing phone")
	schema.Add(d, 75, "ringing", &p.Ringing, ringingMode,
		"Which SIP response tells the caller that the call is ringing. If you choose 183, a 180 response with SDP"+
			" is sent on as 183. If you choose 180, every 183 response is sent on as 180. If both gateways of a call "+
			"set this, the caller's gateway takes precedence").
		Label("Ringing status (180/183)").Default("pass")
	schema.Add(d, 76, "hold_music", &p.HoldMusic, core.NameText,
		"The sound that the other party hears while this device has put a call on hold. A sound named "+
			"\"hold-music\" is built in").
		Label("Music on hold").Example("hold-music").Default("none")
}
