package exports

import (
	"cmp"
	"fmt"
	"time"

	"tandem/fsm/core"
)

// The retention of a continuous backup, in days. It is short, because the log holds personal data that cannot be erased.
const (
	defaultBackupDays = 7
	maxBackupDays     = 30
)

// Retention returns how far back a backup sink can be restored.
func (k *Sink) Retention() time.Duration {
	return time.Duration(cmp.Or(k.KeepDays, defaultBackupDays)) * 24 * time.Hour
}

// checkBackup rejects a backup sink that mixes the settings of a bucket and of a directory.
func (k *Sink) checkBackup() core.Outcome {
	switch {
	case k.URL != "" && k.Username == "":
		return core.Invalidf("username", "is required for a bucket: enter the access key ID")
	case k.URL != "" && k.Password == "":
		return core.Invalidf("password", "is required for a bucket: enter the secret access key")
	case k.URL == "" && k.Username+k.Password+k.Region != "":
		return core.Invalidf("url", "is required for a bucket; a backup to a directory has no username, password or region")
	}
	return core.Outcome{}
}

// newProgress returns the progress of a sink that has delivered nothing. For a backup sink, it begins a timeline.
func (s *State) newProgress(k *Sink) SinkProgress {
	return SinkProgress{Epoch: s.env.Now, Cursor: s.firstCursor(k), Restores: uint64(len(s.env.Head.Generations))}
}

// hasTimelines reports whether the names of the sink's objects include its epoch, so that two clusters that were
// restored from one backup never overwrite each other.
func (k *Sink) hasTimelines() bool { return k.Type == SinkBackup || k.Type == SinkHistory }

// NeedsTimeline reports whether the progress of a backup or history sink dates from before a restore or rollback. The
// next [AdvanceSink] then begins a new timeline, and nothing may be written until it has done so.
func (s *State) NeedsTimeline(k *Sink) bool {
	return k.hasTimelines() && k.Progress.Restores != uint64(len(s.env.Head.Generations))
}

// Restorable returns the newest moment that a continuous backup can restore, or 0 if there is none. It also reports
// whether a backup sink is active.
func (s *State) Restorable() (newest core.Time, active bool) {
	s.sinks.Each(func(_ string, k *Sink) {
		if k.Type == SinkBackup {
			newest, active = max(newest, k.Progress.Restorable), active || !k.Paused
		}
	})
	return newest, active
}

// LevelChanges lists the backup sinks, because they begin to receive recordings.
func (s *State) LevelChanges() (changes []core.LevelChange) {
	for _, k := range s.Sinks() {
		if k.Type == SinkBackup {
			changes = append(changes, core.LevelChange{
				Gate: core.LevelRecordingCopies, Object: fmt.Sprintf("sink %q", k.ID),
				Change: "the backup also receives all stored and new recordings of calls",
				Keep:   "pause the sink, raise the level, run tandem param set RECORDING_BACKUP 0, and resume the sink",
			})
		}
	}
	return changes
}
