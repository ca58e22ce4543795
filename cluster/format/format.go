// Package format names the formats in which a cluster writes its log, snapshots, CDRs, backups and messages. There is one
// format for each feature level. The package encodes nothing itself.
//
// Store or send the [Name] of the level in force, and pass a stored name to [Levels.Check].
package format

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// ErrMismatch means that data or a peer has a format that this build cannot use.
var ErrMismatch = errors.New("the two builds of Tandem are incompatible")

// ErrUnreleased means that data comes from a build before version 0.1.0, which did not name its format. It wraps
// [ErrMismatch].
var ErrUnreleased = fmt.Errorf("no release can open the data of a build before version 0.1.0: %w", ErrMismatch)

const (
	// firstName is the name of level 1. Version 0.1.0 accepts no other name.
	firstName = "cf3f5af17268"
	prefix    = "level-"
)

// Name returns the name of a feature level's format.
func Name(level uint16) string {
	if level == 1 {
		return firstName
	}
	return prefix + strconv.Itoa(int(level))
}

// Level is the inverse of [Name]. It returns 0 for a name that no release has written.
func Level(name string) uint16 {
	if name == firstName {
		return 1
	}
	level, err := strconv.ParseUint(strings.TrimPrefix(name, prefix), 10, 16)
	if err != nil || Name(uint16(level)) != name {
		return 0
	}
	return uint16(level)
}

// Release returns the minor release that introduced a feature level. It can also run the level before.
func Release(level uint16) string {
	releases := []string{1: "0.1", 2: "0.2"}
	if level == 0 || int(level) >= len(releases) {
		return fmt.Sprintf("the release with feature level %d", level)
	}
	return "Tandem " + releases[level]
}

// Levels is a range of feature levels, including both ends.
type Levels struct{ Oldest, Newest uint16 }

// Has reports whether a level is in the range.
func (l Levels) Has(level uint16) bool { return level > 0 && l.Oldest <= level && level <= l.Newest }

// Check returns nil if the named format is in the range. Otherwise the error wraps [ErrMismatch], and names the release
// to run first. The argument owner says where the name comes from, such as "the data directory".
func (l Levels) Check(owner, name string) error {
	switch level := Level(name); {
	case l.Has(level):
		return nil
	case name == "":
		return fmt.Errorf("%s names no data format; %w", owner, ErrUnreleased)
	case level == 0:
		return fmt.Errorf("%s uses data format %q, which no release of Tandem has written: %w", owner, name, ErrMismatch)
	case level > l.Newest:
		return fmt.Errorf("%s has feature level %d, but the binary supports at most level %d; run %s or later: %w",
			owner, level, l.Newest, Release(level), ErrMismatch)
	default:
		return fmt.Errorf("%s has feature level %d, but the binary needs at least level %d; run %s first, and finish that upgrade: %w",
			owner, level, l.Oldest, Release(level+1), ErrMismatch)
	}
}
