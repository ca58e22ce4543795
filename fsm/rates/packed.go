package rates

import (
	"encoding/binary"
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
	texts string // the prefixes of all rows, followed by their other strings
	rows  []packedRate
}

type packedRate struct {
	price        billing.Price
	prefix, area textRef
	packedTerms
}

// packedTerms holds the fields that [RateRow.termFields] encodes.
type packedTerms struct {
	connectFee                 billing.Amount
	first, next, minimum, free uint16
	from, until                core.Instant
	period                     textRef
	// rare holds the terms that most rows lack: one byte each for the Kind and the length of the class, then the class,
	// and then the sections. It is empty if the row has none of these terms.
	rare textRef
}

// textRef locates a string in PackedRates.texts. Its value is the offset times 256, plus the length.
type textRef uint32

func (t textRef) in(texts string) string { return texts[t>>8:][:uint8(t)] }

// usualTexts is the typical size in bytes of a row's packed strings.
const usualTexts = 10

// PackRates packs up to a few thousand rows. Each string in a row must be at most 255 bytes long, and its
// class at most 64 bytes. The rows' Origins are not packed.
func PackRates(rows []RateRow) PackedRates {
	var k ratePacker
	k.texts.Grow(len(rows) * usualTexts)
	packed := make([]packedRate, len(rows))
	for i := range rows {
		k.texts.WriteString(rows[i].Prefix)
	}
	for i := range rows {
		r := &rows[i]
		k.area = k.add(r.Area, k.area)
		k.setTerms(r)
		k.pack(&packed[i], len(r.Prefix), r.Price)
	}
	return PackedRates{k.texts.String(), packed}
}

// ratePacker collects the strings of rows while they are packed.
type ratePacker struct {
	texts        strings.Builder
	nextPrefix   int     // offset in texts
	prefix, area textRef // of the previous row
	terms        packedTerms
	periods      map[string]textRef
	rare         []textRef // the most recently stored rare terms, which later rows usually repeat
	decoded      RateRow   // reused by decodeChanges
}

// setTerms sets the terms of the rows that are packed next.
func (k *ratePacker) setTerms(r *RateRow) {
	k.terms = packedTerms{r.ConnectFee, r.First, r.Next, r.Minimum, r.Free, r.From, r.Until, k.addPeriod(r.Period), k.addRare(r)}
}

// pack packs the next row, whose prefix must already be in k.texts. Rows with the same prefix get the same reference.
func (k *ratePacker) pack(to *packedRate, prefixLen int, price billing.Price) {
	if prefix, texts := textRef(k.nextPrefix<<8|prefixLen), k.texts.String(); prefix.in(texts) != k.prefix.in(texts) {
		k.prefix = prefix
	}
	k.nextPrefix += prefixLen
	to.price, to.prefix, to.area, to.packedTerms = price, k.prefix, k.area, k.terms
}

// addPeriod stores the text of a period, followed by the length of its parsed hours and by those hours.
func (k *ratePacker) addPeriod(period string) textRef {
	ref, known := k.periods[period]
	if known || period == "" {
		return ref
	}
	if k.periods == nil {
		k.periods = map[string]textRef{}
	}
	hours, _ := core.ParseHours(period) // empty for the name of a calendar period
	k.periods[period] = k.add(period, 0)
	k.texts.WriteByte(byte(len(hours)))
	k.texts.WriteString(string(hours))
	return k.periods[period]
}

// hoursOf returns the weekly schedule of a row that has a period.
func (c clock) hoursOf(r *packedRate, texts string) core.Hours {
	period := r.period.in(texts)
	if c.calendar != nil && c.calendar.hours(period) != "" {
		return c.hours(period)
	}
	parsed := texts[int(r.period>>8)+len(period):]
	return core.Hours(parsed[1:][:parsed[0]])
}

func (k *ratePacker) addRare(r *RateRow) textRef {
	const remembered = 16
	if r.Class == "" && r.Kind == KindPrice && r.Sections == "" {
		return 0
	}
	texts := k.texts.String()
	for _, ref := range k.rare {
		if p := (packedTerms{rare: ref}); p.class(texts) == r.Class && p.kind(texts) == r.Kind && p.sections(texts) == r.Sections {
			return ref
		}
	}
	ref := k.add(string([]byte{byte(r.Kind), byte(len(r.Class))})+r.Class+string(r.Sections), 0)
	k.rare = append(k.rare[max(len(k.rare)+1-remembered, 0):], ref)
	return ref
}

func (r *packedTerms) kind(texts string) Kind {
	if r.rare == 0 {
		return KindPrice
	}
	return Kind(texts[r.rare>>8])
}

func (r *packedTerms) class(texts string) string {
	if r.rare == 0 {
		return ""
	}
	rare := texts[r.rare>>8:]
	return rare[2:][:rare[1]]
}

func (r *packedTerms) sections(texts string) billing.Sections {
	if r.rare == 0 {
		return ""
	}
	rare := r.rare.in(texts)
	return billing.Sections(rare[2+rare[1]:])
}

// Class returns the class of row i.
func (p *PackedRates) Class(i int) string { return p.rows[i].class(p.texts) }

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
func (p *PackedRates) Row(i int) (r RateRow) {
	p.rows[i].unpack(&r, p.texts)
	return r
}

// repeats reports whether row i differs from the previous row only in its prefix and its price.
func (p *PackedRates) repeats(i int) bool {
	return i > 0 && p.rows[i].changesFrom(&p.rows[i-1]) == 0
}

// Equal reports whether p and o have the same rows.
func (p PackedRates) Equal(o PackedRates) bool {
	return p.texts == o.texts && slices.Equal(p.rows, o.rows)
}

func (r *packedRate) unpack(to *RateRow, texts string) {
	to.Prefix, to.Area, to.Period, to.Origins = r.prefix.in(texts), r.area.in(texts), r.period.in(texts), ""
	to.Price, to.ConnectFee, to.From, to.Until = r.price, r.connectFee, r.from, r.until
	to.First, to.Next, to.Minimum, to.Free = r.first, r.next, r.minimum, r.free
	to.Class, to.Kind, to.Sections = r.class(texts), r.kind(texts), r.sections(texts)
}

// validAt reports whether an instant lies within the row's effective dates.
func (r *packedRate) validAt(at core.Instant) bool {
	return r.from <= at && (r.until == 0 || at < r.until)
}

// holds reports whether the rate row is in effect at the given time, applies to all callers at all hours of the week,
// and has no sections.
func (r *packedRate) holds(at core.Instant) bool {
	return r.validAt(at) && uint8(r.period) == 0 && r.rare == 0
}

// terms copies the row's price, connection fee and billing increments into the given rate, and sets its rounding. It is
// faster than unpacking the whole row, because it skips the row's strings.
func (r *packedRate) terms(to *billing.Rate, rounding billing.Rounding) {
	to.Price = r.price
	to.ConnectFee = r.connectFee
	to.Rounding = rounding
	to.Changes = nil
	to.Sections = ""
	to.Class = ""
	to.First, to.Next = billing.Seconds(r.first), billing.Seconds(r.next)
	to.Minimum, to.Free = billing.Seconds(r.minimum), billing.Seconds(r.free)
}

// code returns the consecutive rows that have the same prefix as the row at the given index, starting with that row.
func (p *PackedRates) code(at int) PackedRates {
	end := at + 1
	for end < len(p.rows) && p.rows[end].prefix == p.rows[at].prefix {
		end++
	}
	return PackedRates{p.texts, p.rows[at:end]}
}

// all unpacks all rows.
func (p *PackedRates) all() []RateRow {
	rows := make([]RateRow, p.Len())
	for i := range rows {
		p.rows[i].unpack(&rows[i], p.texts)
	}
	return rows
}

// seek returns the position of the first row whose prefix is not less than the given prefix. The chunks must be sorted.
func seek(chunks []PackedRates, prefix string) (chunk, row int) {
	chunk = sort.Search(len(chunks), func(i int) bool { return chunks[i].Prefix(chunks[i].Len()-1) >= prefix })
	if chunk < len(chunks) {
		row = sort.Search(chunks[chunk].Len(), func(i int) bool { return chunks[chunk].Prefix(i) >= prefix })
	}
	return chunk, row
}

// rowChanges is a bit set of the parts in which a row differs from the previous row, besides its prefix and price.
type rowChanges uint8

const (
	changedArea rowChanges = 1 << iota
	changedTerms
)

func (r *packedRate) changesFrom(previous *packedRate) (changes rowChanges) {
	if r.area != previous.area {
		changes |= changedArea
	}
	if r.packedTerms != previous.packedTerms {
		changes |= changedTerms
	}
	return changes
}

// rateColumns holds the encoded fields that have the same size in every row.
type rateColumns struct {
	changes    []byte // one rowChanges per row; the first row is compared with the zero row
	prefixLens []byte
	prices     []byte // little-endian
}

const priceSize = 8 // bytes

// Fields implements [core.Encodable]. The encoding consists of the number of rows, the rateColumns, all prefixes, and
// the areas and terms that have changed. Calls wait while a chunk is applied, and whole columns are read several
// times faster than single fields.
func (p *PackedRates) Fields(c *wire.Codec) {
	n := uint32(p.Len())
	if c.U32(&n); n > maxRows {
		c.Fail("%d rates, at most %d: %w", n, maxRows, wire.ErrTooLong)
	}
	block := c.Block(int(n) * (2 + priceSize))
	if c.Err() != nil {
		return
	}
	columns := rateColumns{changes: block[:n], prefixLens: block[n : 2*n], prices: block[2*n:]}
	if c.Decoding() {
		p.decode(c, columns)
	} else {
		p.encode(c, columns)
	}
}

// prefixes returns the next block of c, which holds the prefixes of all rows.
func (columns rateColumns) prefixes(c *wire.Codec) []byte {
	size := 0
	for _, n := range columns.prefixLens {
		if n > core.MaxNumber {
			c.Fail("prefix of %d bytes, at most %d: %w", n, core.MaxNumber, wire.ErrTooLong)
		}
		size += int(n)
	}
	return c.Block(size)
}

func (p *PackedRates) encode(c *wire.Codec, columns rateColumns) {
	previous := new(packedRate)
	for i := range p.rows {
		r := &p.rows[i]
		columns.changes[i], columns.prefixLens[i] = byte(r.changesFrom(previous)), uint8(r.prefix)
		binary.LittleEndian.PutUint64(columns.prices[i*priceSize:], uint64(r.price))
		previous = r
	}
	prefixes := columns.prefixes(c)
	for i := range p.rows {
		prefixes = prefixes[copy(prefixes, p.Prefix(i)):]
	}
	var row RateRow
	for i, changes := range columns.changes {
		if changes != 0 {
			p.rows[i].unpack(&row, p.texts)
			row.changedFields(c, rowChanges(changes))
		}
	}
}

func (p *PackedRates) decode(c *wire.Codec, columns rateColumns) {
	*p = PackedRates{}
	prefixes := columns.prefixes(c)
	if c.Err() != nil || len(columns.changes) == 0 {
		return
	}
	rows := make([]packedRate, len(columns.changes))
	var k ratePacker
	k.texts.Grow(len(prefixes) + len(rows)) // a byte per row usually suffices for the areas
	k.texts.Write(prefixes)
	previous := new(packedRate)
	for i := range rows {
		r, changes := &rows[i], rowChanges(columns.changes[i])
		if changes != 0 {
			k.decodeChanges(c, changes)
		}
		k.pack(r, int(columns.prefixLens[i]), billing.Price(binary.LittleEndian.Uint64(columns.prices[i*priceSize:])))
		if changes != 0 && changes != r.changesFrom(previous) {
			c.Fail("invalid change flags in a rate: %w", wire.ErrMalformed)
			return
		}
		previous = r
	}
	*p = PackedRates{k.texts.String(), rows}
}

// decodeChanges reads the area or the terms of the rows that are packed next.
func (k *ratePacker) decodeChanges(c *wire.Codec, changes rowChanges) {
	r := &k.decoded
	*r = RateRow{}
	if r.changedFields(c, changes); r.Origins != "" {
		c.Fail("a stored rate has its own origins: %w", wire.ErrMalformed)
	}
	if changes&changedArea != 0 {
		k.area = k.add(r.Area, k.area)
	}
	if changes&changedTerms != 0 {
		k.setTerms(r)
	}
}

func (r *RateRow) changedFields(c *wire.Codec, changes rowChanges) {
	if changes&changedArea != 0 {
		core.WireName(c, &r.Area)
	}
	if changes&changedTerms != 0 {
		r.termFields(c)
	}
}
