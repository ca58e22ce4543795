package billing

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
)

// Sections is a list of time spans at the start of a call that each have their own fee. A section's fee is charged in
// full as soon as the section begins. The rate's price and billing increments apply after the last section.
//
// The list is packed into a string, so that it is immutable and comparable. Each section takes 4 bytes for its seconds
// and 8 bytes for its fee, in 60ths of a billionth of a currency unit. The empty string has no sections.
type Sections string

// Limits on the sections of one rate.
const (
	MaxSections     = 8
	MaxSectionBytes = MaxSections * sectionBytes

	sectionBytes  = 12
	maxSectionFee = 1_000_000 * uint64(Par) * 60 // one million currency units
)

// ParseSections parses a list of SECONDS=FEE items that are separated by commas. For example, "60=0.05,30=0.02" charges
// 0.05 for the first 60 seconds and 0.02 for the next 30 seconds. An empty text has no sections.
func ParseSections(text string) (s Sections, _ error) {
	for item := range strings.FieldsFuncSeq(text, func(c rune) bool { return c == ',' || c == ' ' }) {
		length, amount, _ := strings.Cut(item, "=")
		seconds, err := strconv.ParseUint(length, 10, 32)
		fee, errFee := ParsePrice(amount)
		if err != nil || errFee != nil || fee < 0 {
			return "", fmt.Errorf("invalid section %.40q: write SECONDS=FEE, such as 60=0.05", item)
		}
		s = s.with(uint32(seconds), min(uint64(fee), maxSectionFee/60+1)*60)
		if err := s.validate(); err != nil {
			return "", err
		}
	}
	return s, nil
}

// String formats the sections in the syntax of [ParseSections], with fees rounded to nine decimals.
func (s Sections) String() string {
	var items []string
	for seconds, fee := range s.all() {
		items = append(items, fmt.Sprintf("%d=%s", seconds, Price((fee+30)/60)))
	}
	return strings.Join(items, ",")
}

// Plus returns the sections with a price per minute added to the fee of each. The price must not be negative.
func (s Sections) Plus(perMinute Price) (out Sections) {
	for seconds, fee := range s.all() {
		out = out.with(uint32(seconds), capped(mul(uint64(perMinute), uint64(seconds)).add(wide{lo: fee})))
	}
	return out
}

// Marked returns the sections with a markup: a percentage plus a fixed price per minute, or the given margin per minute
// if that is more. The arguments must not be negative. The fees are rounded up to nine decimals.
func (s Sections) Marked(percent, fixed, margin Price) (out Sections) {
	for seconds, fee := range s.all() {
		share, ok := Scale(Price(fee), percent, 100*Par)
		more := max(capped(mul(uint64(fixed), uint64(seconds)).add(wide{lo: uint64(share)})), capped(mul(uint64(margin), uint64(seconds))))
		if !ok {
			more = maxSectionFee
		}
		out = out.with(uint32(seconds), min((fee+more+59)/60*60, maxSectionFee))
	}
	return out
}

func capped(fee wide) uint64 {
	if fee.hi > 0 {
		return maxSectionFee
	}
	return min(fee.lo, maxSectionFee)
}

// Fees returns the fees of the sections that begin within the given number of billed seconds, in billionths of a
// currency unit. It also returns the number of billed seconds after the last section.
func (s Sections) Fees(billed int64) (fees Price, rest int64) {
	end, sum := s.through(billed)
	return Price(sum / 60), max(billed-end, 0)
}

// Exceeds reports whether a call costs more at rate r than at rate o, if it ends within the sections of either rate or
// just after them.
func (r Rate) Exceeds(o Rate) bool {
	costsMore := func(talk int64) bool { return o.exact(uint64(o.round(talk))).less(r.exact(uint64(r.round(talk)))) }
	for _, s := range [...]Sections{r.Sections, o.Sections} {
		end := int64(0)
		for seconds := range s.all() {
			if costsMore(end+1) || costsMore(end+seconds) || costsMore(end+seconds+1) {
				return true
			}
			end += seconds
		}
	}
	return false
}

// through adds up the sections that begin within the given number of seconds. It returns the second at which the last
// of these sections ends, and the sum of their fees.
func (s Sections) through(talk int64) (end int64, fees uint64) {
	for seconds, fee := range s.all() {
		if end >= talk {
			break
		}
		end, fees = end+seconds, fees+fee
	}
	return end, fees
}

// paid returns the end, in seconds, of the last section that the given sum of money pays for.
func (s Sections) paid(sum wide) (end int64) {
	for seconds, fee := range s.all() {
		if sum.less(wide{lo: fee}) {
			break
		}
		end, sum = end+seconds, sum.sub(wide{lo: fee})
	}
	return end
}

func (s Sections) with(seconds uint32, fee uint64) Sections {
	return s + Sections(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(nil, seconds), fee))
}

// all yields the seconds and the fee of each section.
func (s Sections) all() iter.Seq2[int64, uint64] {
	return func(yield func(int64, uint64) bool) {
		for rest := s; len(rest) >= sectionBytes; rest = rest[sectionBytes:] {
			if !yield(int64(binary.BigEndian.Uint32([]byte(rest[:4]))), binary.BigEndian.Uint64([]byte(rest[4:sectionBytes]))) {
				return
			}
		}
	}
}

func (s Sections) validate() error {
	if len(s) > MaxSectionBytes || len(s)%sectionBytes != 0 {
		return fmt.Errorf("a rate can have at most %d sections", MaxSections)
	}
	for seconds, fee := range s.all() {
		if seconds < 1 || seconds > int64(maxSeconds) {
			return fmt.Errorf("a section must last from 1 to %d seconds, not %d", maxSeconds, seconds)
		}
		if fee > maxSectionFee {
			return errors.New("the fee of a section must not exceed one million")
		}
	}
	return nil
}
