package rates

import (
	"slices"
	"sort"
	"strings"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

const maxRows = 4096 // rows per chunk of rates

// PackedRates holds immutable rate table rows without any per-row pointers. With pointers, the garbage collector would
// take a tenth of a second to scan a million rows, which delays calls.
type PackedRates struct {
	texts string
	rows  []packedRate
}

type packedRate struct {
	price                      billing.Price
	connectFee                 billing.Amount
	first, next, minimum, free uint16
	from, until                core.Instant
	prefix, area, period       textRef
}

// textRef locates a string in PackedRates.texts. Its value is the offset times 256, plus the length.
type textRef uint32

func (t textRef) in(texts string) string { return texts[t>>8:][:uint8(t)] }

// usualTexts is the typical size in bytes of a row's packed strings, and usualRow is the typical size of an encoded
// row.
const usualTexts, usualRow = 10, 36

// PackRates packs up to a few thousand rows. Each string in a row must be at most 255 bytes long.
func PackRates(rows []RateRow) PackedRates {
	var k ratePacker
	k.texts.Grow(len(rows) * usualTexts)
	packed := make([]packedRate, len(rows))
	for i := range rows {
		packed[i] = k.pack(&rows[i])
	}
	return PackedRates{k.texts.String(), packed}
}

// ratePacker collects the strings of rows while they are packed.
type ratePacker struct {
	texts strings.Builder
	last  packedRate
}

func (k *ratePacker) pack(r *RateRow) packedRate {
	k.last = packedRate{
		r.Price, r.ConnectFee, r.First, r.Next, r.Minimum, r.Free, r.From, r.Until,
		k.add(r.Prefix, k.last.prefix), k.add(r.Area, k.last.area), k.add(r.Period, k.last.period),
	}
	return k.last
}

func (k *ratePacker) add(text string, before textRef) textRef {
	if before.in(k.texts.String()) == text { // adjacent rows usually have the same area
		return before
	}
	at := k.texts.Len()
	k.texts.WriteString(text)
	return textRef(at<<8 | len(text))
}

// Len returns the number of rows.
func (p *PackedRates) Len() int { return len(p.rows) }

// Prefix returns the prefix of row i.
func (p *PackedRates) Prefix(i int) string { return p.rows[i].prefix.in(p.texts) }

// Row unpacks and returns row i.
func (p *PackedRates) Row(i int) RateRow { return p.rows[i].unpack(p.texts) }

// Equal reports whether p and o have the same rows.
func (p PackedRates) Equal(o PackedRates) bool {
	return p.texts == o.texts && slices.Equal(p.rows, o.rows)
}

func (r *packedRate) unpack(texts string) RateRow {
	return RateRow{
		r.prefix.in(texts), r.area.in(texts), r.price, r.connectFee,
		r.first, r.next, r.minimum, r.free, r.from, r.until, r.period.in(texts),
	}
}

// holds reports whether the rate row is in effect at the given time and applies at all hours of the week.
func (r *packedRate) holds(at core.Instant) bool {
	return r.from <= at && (r.until == 0 || at < r.until) && uint8(r.period) == 0
}

// terms copies the row's price, connection fee and billing increments into the given rate, and sets its rounding. It is
// faster than unpacking the whole row, because it skips the row's strings.
func (r *packedRate) terms(to *billing.Rate, rounding billing.Rounding) {
	to.Price, to.ConnectFee, to.Rounding, to.Changes = r.price, r.connectFee, rounding, nil
	to.First, to.Next = billing.Seconds(r.first), billing.Seconds(r.next)
	to.Minimum, to.Free = billing.Seconds(r.minimum), billing.Seconds(r.free)
}

// appendCode appends the consecutive rows that have the given prefix, starting at index at.
func (p *PackedRates) appendCode(to []RateRow, at int, prefix string) []RateRow {
	for ; at < p.Len() && p.Prefix(at) == prefix; at++ {
		to = append(to, p.Row(at))
	}
	return to
}

// seek returns the position of the first row whose prefix is not less than the given prefix. The chunks must be sorted.
func seek(chunks []PackedRates, prefix string) (chunk, row int) {
	chunk = sort.Search(len(chunks), func(i int) bool { return chunks[i].Prefix(chunks[i].Len()-1) >= prefix })
	if chunk < len(chunks) {
		row = sort.Search(chunks[chunk].Len(), func(i int) bool { return chunks[chunk].Prefix(i) >= prefix })
	}
	return chunk, row
}

// Fields implements [core.Encodable].
func (p *PackedRates) Fields(c *wire.Codec) {
	var row RateRow
	if c.Decoding() {
		var k ratePacker
		wire.Slice(c, &p.rows, maxRows, func(c *wire.Codec, r *packedRate) {
			if room := cap(p.rows) * usualTexts; k.texts.Cap() < room {
				k.texts.Grow(room - k.texts.Len())
			}
			row = RateRow{Area: row.Area}
			row.Fields(c)
			*r = k.pack(&row)
		})
		p.texts = k.texts.String()
		return
	}
	c.Grow(p.Len() * usualRow)
	wire.Slice(c, &p.rows, maxRows, func(c *wire.Codec, r *packedRate) {
		row = r.unpack(p.texts)
		row.Fields(c)
	})
}
