package target

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/node/client/cdrfield"
)

// Keeper is a [Target] that can tell which records it holds.
type Keeper interface {
	// Newest returns the stored record with the highest ID in an inclusive range, or the zero Mark.
	Newest(ctx context.Context, from, to uint64) (Mark, error)
}

// Mark tells a stored record from a record of another branch that has the same ID.
type Mark struct {
	ID     uint64
	Booked core.Time // to the second; zero if the target does not know
	Call   string    // empty for a request that never became a call
}

func (r *Record) mark() Mark { return Mark{ID: r.id(), Booked: r.At, Call: cdrfield.CallID(r.Call)} }

// Matches reports whether the mark can belong to a record.
func (m Mark) Matches(r *Record) bool {
	ours := r.mark()
	return m.ID == ours.ID && (m.Booked == 0 || m.Booked.Sub(ours.Booked).Abs() <= time.Second) &&
		(m.Call == ours.Call || m.Call == "" || ours.Call == "")
}

// parseMark parses a row with an ID, a time in seconds since 1970, and an optional call ID. An empty row is the zero Mark.
func parseMark(row string) (m Mark, _ error) {
	if strings.TrimSpace(row) == "" {
		return m, nil
	}
	var seconds int64
	if n, _ := fmt.Sscan(row, &m.ID, &seconds, &m.Call); n < 2 {
		return m, errors.New("the columns id and booked of the table have unexpected types")
	}
	m.Booked = core.Time(time.Unix(seconds, 0).UnixMicro())
	return m, nil
}
