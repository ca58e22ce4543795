package core

import (
	"strings"

	"tandem/fsm/schema"
)

// Recording holds the recording settings of an account, a gateway, a phone or the whole cluster.
type Recording struct {
	Percent  uint32 // share of the calls that are recorded, from 0 to 100
	Announce Audience
	// CopyTo is the routing gateway that receives a copy of the audio of every answered call. In the result of
	// [Recording.Or], it can hold several names, separated by spaces.
	CopyTo string
}

// RoleReceiver is the role of the routing gateways that receive copies of calls.
const RoleReceiver = "receiver"

var receiverRef = schema.Ref("routing gateway")

// CopiedRecord is a record with the setting copy_to.
type CopiedRecord interface {
	// CopiesTo returns the value of the setting.
	CopiesTo() string
}

// NeedsLevel returns the gate that must be open for the settings, or 0.
func (r *Recording) NeedsLevel() Gate {
	if r.CopyTo != "" {
		return LevelStreams
	}
	return 0
}

// Audience is a set of the parties of a call. Bit 0 stands for the caller, and bit 1 for the callee.
type Audience uint8

var audience = schema.Enum[Audience]("nobody", "caller", "callee", "both").
	Captioned("No announcement", "To the caller", "To the callee", "To both parties")

// Describe adds the three call recording settings to a record's schema. They are numbered consecutively, starting at the
// given number. Only records with one of the given roles show them (see [schema.Setting.For]).
func (r *Recording) Describe(d *schema.Description, first uint16, roles string) {
	d.Group("call recording")
	schema.Add(d, first, "record", &r.Percent, Percentage,
		"Record this percentage of the answered calls. Enter 100 to record every call. The media of a recorded call is always relayed").
		Label("Calls to record").Example("100").Default("0").For(roles)
	schema.Add(d, first+1, "record_announcement", &r.Announce, audience,
		"Tell these parties at the start of a recorded call that the call is recorded").
		Label("Recording announcement").Default("nobody").For(roles)
	schema.Add(d, first+2, "copy_to", &r.CopyTo, receiverRef,
		"Send the audio of every answered call live to this SIPREC recorder or WebSocket server. The recording announcement applies. "+
			"You need the permission to listen to calls to change this setting").
		Label("Copy audio to").Naming(RoleReceiver).For(roles)
}

// Or combines two sets of recording settings that apply to the same call. The result has the higher percentage, and
// has the announcements and the copies of both sets.
func (r Recording) Or(o Recording) Recording {
	if o.CopyTo != "" {
		r.CopyTo = strings.TrimSpace(r.CopyTo + " " + o.CopyTo)
	}
	return Recording{Percent: max(r.Percent, o.Percent), Announce: r.Announce | o.Announce, CopyTo: r.CopyTo}
}

func recordingParameters() []Parameter {
	return group("calls",
		Parameter{
			Name: "RECORDING_PERCENT", Kind: ParameterCount, Unit: "percent", Max: 100, Default: "0",
			Label: "Calls to record",
			About: "Record this percentage of all answered calls. Accounts, gateways and phones can set a higher percentage",
			field: func(p *Params) any { return &p.Recording.Percent },
		},
		Parameter{
			Name: "RECORDING_ANNOUNCEMENT", Kind: ParameterChoice, Default: "nobody", Choices: audience.Values,
			Label: "Recording announcement",
			About: "Tell these parties at the start of a recorded call that the call is recorded",
			field: func(p *Params) any { return &p.Recording.Announce },
		},
		Parameter{
			Name: "RECORDING_DAYS_KEPT", Kind: ParameterCount, Unit: "days", Min: 1, Max: 10_000, Default: "90",
			Label: "Recording retention",
			About: "Delete recordings after this many days, on the nodes and in S3 storage",
			field: func(p *Params) any { return &p.RecordingDays },
		},
		Parameter{
			Name: "RECORDING_DISK_LIMIT", Kind: ParameterCount, Unit: "MB", Min: 1, Max: 1_000_000_000, Default: "20000",
			Label: "Disk space for recordings",
			About: "A node stops recording while its recordings take up this much disk space. The calls continue",
			field: func(p *Params) any { return &p.RecordingMB },
		},
		Parameter{
			Name: "RECORDING_COPIES_DISK_LIMIT", Kind: ParameterCount, Unit: "MB", Max: 1_000_000_000, Default: "40000",
			Label: "Disk space for copies", Since: LevelRecordingCopies,
			About: "A node accepts no more copies of other nodes' recordings while its copies take up this much disk space",
			field: func(p *Params) any { return &p.CopiesMB },
		},
		Parameter{
			Name: "RECORDING_BACKUP", Kind: ParameterFlag, Default: "1",
			Label: "Back up recordings", Since: LevelRecordingCopies,
			About: "Include finished recordings in the continuous backup",
			field: func(p *Params) any { return &p.BackUpAudio },
		},
	)
}
