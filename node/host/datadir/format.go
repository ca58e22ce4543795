package datadir

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"tandem/cluster/format"
	"tandem/fsm"
	"tandem/node/host/durable"
)

// fileFormat names the format of the directory's newest snapshot and of the log after it.
const fileFormat = "format"

// Level returns the feature level of the data in the directory, or the oldest supported level if there is no data. If
// this build cannot replay the directory's log, the error wraps format.ErrMismatch.
func (d Dir) Level() (uint16, error) {
	if used, err := d.Used(); err != nil || used == "" {
		return fsm.MinLevel, err
	}
	name, err := d.format()
	if err != nil {
		return 0, err
	}
	return format.Level(name), format.Levels{Oldest: fsm.MinLevel, Newest: fsm.Level}.Check("the data directory "+d.Root, name)
}

func (d Dir) format() (string, error) {
	b, err := os.ReadFile(d.Path(fileFormat))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(b)), err
}

// ClaimFormat is like [Dir.Level], but also records the level. It must be called before any store is opened. It changes
// nothing if it fails.
func (d Dir) ClaimFormat() (uint16, error) {
	level, err := d.Level()
	if err != nil {
		return 0, err
	}
	return level, d.SetLevel(level)
}

// SetLevel records the feature level of the directory's newest snapshot. Releases without that level then reject the
// directory.
func (d Dir) SetLevel(level uint16) error {
	if name, err := d.format(); err != nil || name == format.Name(level) {
		return err
	}
	return durable.WriteFile(d.Path(fileFormat), []byte(format.Name(level)+"\n"), 0o600)
}
