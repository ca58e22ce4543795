package number

import (
	"math/bits"
	"strings"
)

// Type is the kind of service that a numbering plan assigns to a number.
type Type uint8

// The types of numbers. Fixed also stands for a number that may be fixed or mobile, as in the United States, and for the
// services without a type of their own, such as shared-cost and VoIP numbers.
const (
	Fixed Type = iota
	Mobile
	TollFree
	Premium
)

// rangeClass holds, for each [Type], the lengths of the numbers after the country code. It has one bit for each length.
type rangeClass [Premium + 1]uint32

// rangeNode is a node in the tree of a numbering plan's digits. It holds an index into rangeClasses, and then the node for
// each next digit, or 0 if no number continues with that digit. A node without next nodes covers all further digits.
type rangeNode [11]uint16

// numberRange says what a numbering plan knows about the first digits of one number.
type numberRange struct {
	class    rangeClass
	code     int  // the length of the country code
	length   int  // of the digits after the country code
	depth    int  // how many of these digits identify the range
	assigned bool // if not, class describes the neighbouring ranges
}

// rangeOf finds the range of an international number.
func rangeOf(n string) numberRange {
	p, rest := planOf(n)
	r, node := numberRange{code: len(n) - len(rest), length: len(rest)}, rangeNodes[p.ranges]
	for r.depth < len(rest) && rest[r.depth]-'0' <= 9 && node[1+rest[r.depth]-'0'] != 0 {
		node = rangeNodes[node[1+rest[r.depth]-'0']]
		r.depth++
	}
	r.class, r.assigned = rangeClasses[node[0]], p.ranges != 0 && node == rangeNode{node[0]}
	return r
}

func (r numberRange) lengths() uint32 {
	return r.class[Fixed] | r.class[Mobile] | r.class[TollFree] | r.class[Premium]
}

func (r numberRange) has(length int) bool { return r.lengths()>>length&1 != 0 }

// reached returns the greatest length of the range that the number reaches, or -1.
func (r numberRange) reached() int {
	return bits.Len64(uint64(r.lengths())&uint64(between(0, min(r.length, MaxDigits)))) - 1
}

// known reports whether the number lies in an assigned range, or ends where the ranges of longer numbers branch off.
func (r numberRange) known() bool { return r.assigned || r.depth == r.length }

// complete reports whether the number lies in a range and has one of its lengths.
func (r numberRange) complete() bool { return r.known() && r.has(r.length) }

// overlong reports whether the number has an impossible length, and a possible one without its last digits.
func (r numberRange) overlong() bool { return !r.has(r.length) && r.reached() > 0 }

// TypeOf returns the type of an international number, and how many of its first digits identify that type. Extra digits at
// the end do not change the type. A number that is too short or lies in no assigned range has the type Fixed and the length 0.
func TypeOf(n string) (_ Type, length int) {
	r := rangeOf(n)
	if reached := r.reached(); r.known() && reached > 0 && len(n) > LongestExtension {
		for t, lengths := range r.class {
			if lengths>>reached&1 != 0 {
				return Type(t), r.code + r.depth
			}
		}
	}
	return Fixed, 0
}

// shortestTrunked is the length from which a number may be read as a country code, a trunk prefix and a national number.
// Shorter numbers are private or national: 5302345678 is in California, and not 53 0 2345678 in Cuba.
const shortestTrunked = 11

// DropTrunk removes the trunk prefix that a caller has dialled after the country code, as in 44 0 2079460000. It returns n
// itself unless the digits that follow are a number of that country, and also if the 0 belongs to the number, as in Italy.
// The result keeps an international prefix and any * or #. The second result reports whether it has extra digits at its end.
func DropTrunk(n string) (_ string, overlong bool) {
	digits := International(n)
	p, rest := planOf(digits)
	if len(digits) < shortestTrunked || p.lengths == 0 || rest[0] != '0' && (p.trunk == "" || rest[0] != p.trunk[0]) {
		return n, false
	}
	code := digits[:len(digits)-len(rest)]
	trunk := trunkPrefix(code)
	national, found := strings.CutPrefix(rest, trunk)
	if dialled := rangeOf(digits); !found || trunk == "" || national[0] == '0' || dialled.complete() || dialled.assigned && trunk[0] != '0' {
		return n, false
	}
	r := rangeOf(code + national)
	if !r.known() || r.reached() <= 0 {
		return n, false
	}
	// Count the digits from the end, because n may also have an international prefix, * or #.
	short, left := []byte(n), len(rest)
	for i, after := len(n)-1, 0; after < left; i-- {
		if n[i] == '*' || n[i] == '#' {
			continue
		}
		if after++; after > len(national) {
			short = append(short[:i], short[i+1:]...)
		}
	}
	return string(short), r.overlong()
}

// TrunkEnd returns how many digits of n reach up to the first digit after the country code, including that digit.
func TrunkEnd(n string) int {
	_, rest := planOf(International(n))
	return len(Bare(n)) - len(rest) + 1
}
