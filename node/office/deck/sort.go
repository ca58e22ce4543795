package deck

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
)

// sortKey returns the first eight bytes of a prefix as a number. Prefixes with different keys have the order of
// their keys, so most comparisons need not fetch the rows from memory.
func sortKey(prefix string) uint64 {
	var first [8]byte
	copy(first[:], prefix)
	return binary.BigEndian.Uint64(first[:])
}

// bucket returns the first five bytes of the entry's prefix as a number.
func (e entry) bucket() uint64 { return e.key >> 24 }

// sorted returns the entries of all blocks in the order of [Deck.Row]. It distributes them to buckets first. That keeps
// the order of the file within a bucket, and carriers usually list the prefixes of one destination in ascending order.
// Many buckets are therefore already sorted, which takes linear time to find out.
func (d *Deck) sorted(blocks [][]entry) []entry {
	const lookupCost = 5 * comparisonCost
	var buckets []uint64
	sizes := map[uint64]int{}
	total := 0
	for _, block := range blocks {
		for _, e := range block {
			if sizes[e.bucket()]++; len(sizes) > len(buckets) {
				buckets = append(buckets, e.bucket())
			}
		}
		total += len(block)
		d.worked(len(block) * lookupCost)
	}
	slices.SortFunc(buckets, func(x, y uint64) int {
		d.worked(comparisonCost)
		return cmp.Compare(x, y)
	})
	next, start := make(map[uint64]int, len(sizes)), 0 // the next free position of each bucket
	for _, b := range buckets {
		next[b], start = start, start+sizes[b]
		d.worked(lookupCost)
	}
	order := make([]entry, total)
	for _, block := range blocks {
		for _, e := range block {
			order[next[e.bucket()]] = e
			next[e.bucket()]++
		}
		d.worked(len(block) * lookupCost)
	}
	for _, b := range buckets {
		slices.SortFunc(order[next[b]-sizes[b]:next[b]], d.compare)
		d.worked(lookupCost)
	}
	return order
}

func (d *Deck) compare(x, y entry) int {
	d.worked(comparisonCost)
	if x.key != y.key {
		return cmp.Compare(x.key, y.key)
	}
	if order := strings.Compare(d.code(x), d.code(y)); order != 0 {
		return order
	}
	if order := strings.Compare(d.class(x), d.class(y)); order != 0 {
		return order
	}
	a, b := d.unpack(x), d.unpack(y)
	return cmp.Or(a.Compare(&b.RateRow), cmp.Compare(x.place, y.place))
}
