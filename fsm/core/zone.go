package core

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/cluster/wire"
)

// maxTransitions limits a zone's transition table to 50 years of two changes a year.
const maxTransitions = 100

// Zone is a time zone, stored as a UTC offset and a table of offset changes. The state never consults a time zone
// database, because nodes may have different versions of it. Instead, the node that sets the zone includes the table in
// its command.
type Zone struct {
	Name        string        // display name
	Offset      time.Duration // east of UTC, before the first transition
	Transitions []Transition  // sorted by time
}

// Fields implements [Encodable].
func (z *Zone) Fields(c *wire.Codec) {
	WireName(c, &z.Name)
	wire.Int(c, &z.Offset)
	wire.Slice(c, &z.Transitions, maxTransitions, WireEach)
	c.Extra().End()
}

// Transition is a change of a zone's offset.
type Transition struct {
	At     Time
	Offset time.Duration
}

// Fields implements [Encodable].
func (t *Transition) Fields(c *wire.Codec) {
	wire.Int(c, &t.At)
	wire.Int(c, &t.Offset)
}

// ParseZone parses a time zone. The text consists of a name, a UTC offset in the form [+-]hh:mm, and any number of
// transitions, separated by spaces. Each transition gives a Unix time in seconds and the offset from that time on:
//
//	Europe/Berlin +01:00 1774746000=+02:00 1792890000=+01:00
//
// "UTC" alone or an offset alone is also valid.
func ParseZone(text string) (Zone, error) {
	words := strings.Fields(text)
	switch {
	case len(words) == 0:
		return Zone{}, fmt.Errorf("time zone %q needs a name and an offset such as +02:00", text)
	case len(words) == 1 && strings.EqualFold(words[0], "UTC"):
		return Zone{Name: "UTC"}, nil
	case len(words) == 1:
		offset, err := parseOffset(words[0])
		return Zone{Name: words[0], Offset: offset}, err
	case len(words)-2 > maxTransitions:
		return Zone{}, fmt.Errorf("time zone %s has %d offset changes, but the limit is %d", words[0], len(words)-2, maxTransitions)
	}
	z := Zone{Name: words[0]}
	if len(z.Name) > MaxName {
		return Zone{}, fmt.Errorf("time zone name %.*q is longer than %d bytes", MaxName, z.Name, MaxName)
	}
	var err error
	if z.Offset, err = parseOffset(words[1]); err != nil {
		return Zone{}, err
	}
	last := int64(-1)
	for _, word := range words[2:] {
		at, offset, _ := strings.Cut(word, "=")
		seconds, err := strconv.ParseInt(at, 10, 40)
		if err != nil || seconds <= last {
			return Zone{}, fmt.Errorf("time zone %s: transition %.*q must be in seconds since 1970, and later than the previous transition", z.Name, MaxName, word)
		}
		t := Transition{At: Time(seconds * 1_000_000)}
		if t.Offset, err = parseOffset(offset); err != nil {
			return Zone{}, err
		}
		z.Transitions, last = append(z.Transitions, t), seconds
	}
	return z, nil
}

// longestOffset is the largest accepted UTC offset. It exceeds the offset of every real time zone.
const longestOffset = 15 * time.Hour

func parseOffset(text string) (time.Duration, error) {
	bad := fmt.Errorf("invalid offset %.*q: write +hh:mm or -hh:mm, up to 15:00", MaxName, text)
	if len(text) != len("+00:00") || text[0] != '+' && text[0] != '-' || text[3] != ':' {
		return 0, bad
	}
	hours, err := strconv.ParseUint(text[1:3], 10, 8)
	if err != nil {
		return 0, bad
	}
	minutes, err := strconv.ParseUint(text[4:], 10, 8)
	if err != nil || minutes > 59 {
		return 0, bad
	}
	d := time.Duration(hours)*time.Hour + time.Duration(minutes)*time.Minute
	if d > longestOffset {
		return 0, bad
	}
	if text[0] == '-' {
		d = -d
	}
	return d, nil
}

// String formats the zone in the form that [ParseZone] accepts.
func (z Zone) String() string {
	if len(z.Transitions) == 0 && (z.Offset == 0 && z.Name == "UTC" || z.Name == formatOffset(z.Offset)) {
		return z.Name
	}
	var b strings.Builder
	b.WriteString(z.Name + " " + formatOffset(z.Offset))
	for _, t := range z.Transitions {
		fmt.Fprintf(&b, " %d=%s", int64(t.At)/1_000_000, formatOffset(t.Offset))
	}
	return b.String()
}

func formatOffset(d time.Duration) string {
	sign := '+'
	if d < 0 {
		sign, d = '-', -d
	}
	return fmt.Sprintf("%c%02d:%02d", sign, int(d.Hours()), int(d.Minutes())%60)
}

// At returns the offset from UTC at a time.
func (z *Zone) At(t Time) time.Duration {
	i, found := slices.BinarySearchFunc(z.Transitions, t, func(tr Transition, t Time) int {
		return int(min(max(tr.At-t, -1), 1))
	})
	if found {
		i++
	}
	if i == 0 {
		return z.Offset
	}
	return z.Transitions[i-1].Offset
}

// Time converts a wall-clock time in the zone, expressed as if it were UTC, to log time. A wall-clock time occurs twice
// when the clocks go back. Time then returns the second occurrence in zones east of UTC, and the first occurrence in
// zones west of UTC.
func (z *Zone) Time(local Time) Time {
	return local.Add(-z.At(local.Add(-z.At(local))))
}

// Day returns the local day that contains t, as the number of days since 1970-01-01.
func (z *Zone) Day(t Time) int32 {
	const microseconds = int64(SecondsPerDay) * 1_000_000
	local := int64(t.Add(z.At(t)))
	n := local / microseconds
	if local%microseconds < 0 {
		n--
	}
	return int32(n)
}

// Midnight returns the time at which local day n begins, even if the zone's clocks skip 00:00 on that day.
func (z *Zone) Midnight(n int32) Time {
	local := Time(DateOf(n).UnixMicro())
	t := z.Time(local)
	return max(t, local.Add(-z.At(t)))
}
