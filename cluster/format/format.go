// Package format identifies the formats in which this build writes its log, snapshots, CDRs, backups and messages to other
// nodes. It encodes nothing itself. Store or send [Fingerprint], and pass another build's fingerprint to [Compatible].
//
// The fingerprint is generated from the source code, and a test fails while it is out of date.
package format

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

//go:generate go test . -count=1 -run TestFingerprintIsCurrent -update

// ErrMismatch means that data or a peer comes from a build with different formats.
var ErrMismatch = errors.New("the two builds of Tandem are incompatible")

// Compatible reports whether two builds can work together. A fingerprint has one hash for each feature level, separated by
// dots. The builds must agree on all levels that both of them know.
func Compatible(a, b string) bool {
	return strings.HasPrefix(a+".", b+".") || strings.HasPrefix(b+".", a+".")
}

// Mismatch returns the error for an incompatible fingerprint. The argument owner says where that fingerprint comes from,
// such as "node n2". The error wraps ErrMismatch.
func Mismatch(owner, other string) error {
	return fmt.Errorf("%s uses data format %q, but this binary uses format %q: %w", owner, cmp.Or(other, "unknown"), Fingerprint, ErrMismatch)
}
