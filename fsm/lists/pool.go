package lists

import (
	"fmt"
	"slices"
	"strconv"

	"tandem/fsm/core"
	"tandem/fsm/number"
)

// Pool is a sequence of numbers from which caller IDs are drawn. It holds the numbers of one number list, including the
// list's number groups.
type Pool struct {
	Size   uint64
	sets   [][]string
	ranges [][]number.Range
}

const (
	maxPoolRanges = 64 // per group, because every call iterates over the ranges
	maxPoolDigits = 15 // digits of a number in a range; the E.164 maximum
)

// PoolOf returns the pool of a number list. It returns an error if the list is empty, or if it has members that cannot
// be enumerated.
func PoolOf(list string, find core.Finder) (p Pool, err error) {
	l := find(core.Subject{Kind: core.SubjectNumberList, ID: list}).(*NumberList)
	if i := slices.IndexFunc(l.Numbers, func(n string) bool { return number.Valid(n) != nil }); i >= 0 {
		return Pool{}, fmt.Errorf("the range %s cannot be used in a caller ID pool: put it into a number group", l.Numbers[i])
	}
	p.Size, p.sets = uint64(len(l.Numbers)), [][]string{l.Numbers}
	for _, id := range l.Groups {
		g := find(core.Subject{Kind: core.SubjectNumberGroup, ID: id}).(*NumberGroup)
		if len(g.Prefixes) > 0 || g.Table != "" || len(g.Ranges) > maxPoolRanges {
			return Pool{}, fmt.Errorf("number group %q cannot be used in a caller ID pool: a pool allows only complete "+
				"numbers and up to %d ranges, but no prefixes or number table", id, maxPoolRanges)
		}
		p.Size, p.sets, p.ranges = p.Size+uint64(len(g.Numbers)), append(p.sets, g.Numbers), append(p.ranges, g.Ranges)
		for _, r := range g.Ranges {
			if len(r.First) > maxPoolDigits {
				return Pool{}, fmt.Errorf("range %s of number group %q has more than %d digits", r, id, maxPoolDigits)
			}
			_, size := span(r)
			p.Size += size
		}
	}
	if p.Size == 0 {
		return Pool{}, fmt.Errorf("number list %q has no numbers: add some first", list)
	}
	return p, nil
}

// At returns the number at position i, which must be less than p.Size.
func (p *Pool) At(i uint64) string {
	for _, set := range p.sets {
		if i < uint64(len(set)) {
			return set[i]
		}
		i -= uint64(len(set))
	}
	for _, ranges := range p.ranges {
		for _, r := range ranges {
			first, size := span(r)
			if i < size {
				return fmt.Sprintf("%0*d", len(r.First), first+i)
			}
			i -= size
		}
	}
	panic("fsm: position beyond the caller pool")
}

// span returns the first number of a range and how many numbers the range contains. The numbers must have at most
// maxPoolDigits digits.
func span(r number.Range) (first, size uint64) {
	first, _ = strconv.ParseUint(r.First, 10, 64)
	last, _ := strconv.ParseUint(r.Last, 10, 64)
	return first, last - first + 1
}
