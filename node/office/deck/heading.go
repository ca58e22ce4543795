package deck

import (
	"slices"
	"strconv"
	"strings"
	"unicode"

	"tandem/node/client"
)

// field identifies the meaning of a column.
type field uint8

const (
	none field = iota
	code
	country // country code, which precedes the area code
	areaCode
	name
	price
	oldPrice
	connectFee
	increments
	first
	next
	minimum
	free
	from
	until
	days
	period
	change
	peak    // this and the next two fields are prices for time periods
	offPeak //
	weekend //
	clock   // time of day of the effective date (from)
	zone    // time zone of from and until
	caller  // this and the next three fields occur in CDR files
	callee
	duration
	callID
	fields // number of fields
)

// aliases returns, for each field, the column titles that carriers use for it, normalized by removing spaces,
// punctuation and units.
func aliases() [fields]string {
	return [fields]string{
		code: "code codes prefix prefixes dialcode dialcodes dialingcode dialingcodes diallingcode dialledcode dialprefix destinationcode " +
			"numberprefix numberrange phonecode telephonecode digits e164 e164code codelist npanxx dialedprefix callprefix vorwahl indicatif prefijo prefisso",
		country:  "countrycode countrycodes cc countryprefix ctrycode countrydialcode isdcode",
		areaCode: "areacode areacodes citycode citycodes citiescode localcode regioncode networkcode ndc carriercode breakout breakoutcode areaprefix zonecode",
		name: "area destination destinationname areaname name description region zone location country countryname operator network " +
			"destinations countryregion carrier zielname destino ziel",
		price: "price rate rates newrate newprice cost tariff charge priceperminute rateperminute buyrate sellrate voicerate callrate " +
			"futurerate futureprice proposedrate preis tarif prix precio tarifa perminute pricesecond ratesecond termrate terminationrate",
		oldPrice:   "oldrate oldprice currentrate currentprice previousrate previousprice existingrate lastrate",
		connectFee: "connectfee connectionfee setupfee setupcharge connectioncharge connectioncost callsetupfee callsetup surcharge setup connect",
		increments: "billingincrement billingincrements interval intervals increment increments billinginterval billing billingterms billingterm " +
			"rounding charginginterval billingunit billingcycle billingpulse pulse chargingincrement roundingrules billingrule billingscheme taktung",
		first:   "first firstincrement firstinterval initialinterval initialincrement interval1 increment1 1stinterval 1stincrement initialperiod minimumperiod initial",
		next:    "next nextincrement nextinterval subsequentinterval subsequentincrement additionalincrement interval2 increment2 intervaln 2ndinterval 2ndincrement subsequent incrementalperiod",
		minimum: "minimum minimumduration minduration minimumtime mintime",
		free:    "free freeseconds freetime graceperiod",
		from: "from effectivedate effective effectivefrom effectiveon validfrom startdate datefrom fromdate activationdate startingdate dateeffective " +
			"effectivestartdate effdate gueltigab gültigab date effectivedatetime validitydate",
		until:   "until to enddate validto validuntil expirydate expires expirationdate dateto todate effectiveto effectiveenddate expiry discontinueddate",
		clock:   "effectivetime activationtime",
		zone:    "timezone tz",
		days:    "days weekdays day weekday dayofweek daysofweek",
		period:  "period timeperiod timeclass timeband hours",
		change:  "change changes status changetype ratechange action changecode changestatus ratestatus pricechange codestatus changeinrate",
		peak:    "peakrate peakprice peak peakcost",
		offPeak: "offpeakrate offpeakprice offpeak offpeakcost",
		weekend: "weekendrate weekendprice weekend weekendcost",
	}
}

// finder holds the options for finding the heading row.
type finder struct {
	*client.DeckLayout
	codesOnly bool
	calls     *CallOptions // nil if the file is a rate deck
}

// ownColumns is the minimum number of columns in a rate deck that Tandem exported.
const ownColumns = 8

// heading is the row that names the columns.
type heading struct {
	line    int
	columns [fields]int // column number of each field, from 1; 0 if absent
	titles  []string
	remarks []string // text of the rows above the heading
	score   int      // grows with the number of recognised columns
	own     bool     // the file is our own export, so values are taken literally
	cents   bool
	anyTime bool // ignore cells of the clock column that hold no time of day
	partial bool // the prefix column has an area code title; country codes are separate
	reading client.DeckReading
}

// at returns the cleaned-up cell of field f in a row, or "" if the row has no such cell.
func (h *heading) at(cells []string, f field) string {
	if i := h.columns[f]; i > 0 && i <= len(cells) {
		return tidy(cells[i-1])
	}
	return ""
}

func (h *heading) has(f field) bool { return h.columns[f] > 0 }

// name returns the title of the column of field f, or "" if the file has no such column.
func (h *heading) name(f field) string {
	if i := h.columns[f]; i > 0 {
		return h.titles[i-1]
	}
	return ""
}

// findHeading returns the first row that has titles for a prefix column and a price column, or for the columns of a CDR
// file if l.calls is set.
func findHeading(t table, l finder) (found heading, err error) {
	var remarks []string
	seen, read := 0, readHeading
	if l.calls != nil {
		read = readCallHeading
	}
	failed := t(func(line int, cells []string) bool {
		if l.Heading != 0 && line < l.Heading {
			remarks = withRemark(remarks, cells)
			return true
		}
		h, problem := read(line, cells, l)
		if h.score > found.score || found.titles == nil {
			found, err = h, problem
		}
		if problem == nil {
			found.remarks = remarks
			found.currencyOf(remarks)
			return false
		}
		remarks = withRemark(remarks, cells)
		seen++
		return l.Heading == 0 && seen < maxTitle
	})
	switch {
	case failed != nil:
		return found, failed
	case found.titles == nil:
		return found, unclear("there are no rows")
	}
	return found, err
}

// withRemark appends the text of a row that holds no rate to remarks. It keeps only the first maxTitle remarks.
func withRemark(remarks, cells []string) []string {
	if len(remarks) == maxTitle || blank(cells) {
		return remarks
	}
	text := strings.Join(strings.Fields(strings.Join(cells, " ")), " ")
	return append(remarks, strings.Clone(text[:min(len(text), maxRemark)]))
}

// maxTitleBytes limits the length of a column title, because the title is repeated in the error of each row.
const maxTitleBytes = 256

// titlesOf returns the column titles in a row. A title that is too long is replaced by its column number, because
// truncating it could drop a unit.
func titlesOf(cells []string) (titles []string) {
	for i, cell := range cells {
		title := tidy(cell)
		if len(title) > maxTitleBytes {
			title = "column " + strconv.Itoa(i+1)
		}
		titles = append(titles, title)
	}
	return titles
}

// readHeading tries to read a row as the heading and assigns a field to each title that it recognises.
func readHeading(line int, cells []string, l finder) (heading, error) {
	h := heading{line: line, own: len(cells) >= ownColumns && len(cells) <= len(client.RateColumns) && slices.Equal(cells, client.RateColumns[:len(cells)])}
	var twice field
	names := aliases()
	h.titles = titlesOf(cells)
	for i, title := range h.titles {
		f := fieldOf(&names, title)
		if f == name && h.has(name) && weak(h.name(name)) && !weak(title) {
			h.columns[name] = 0
		}
		if f == none || f == name && h.has(name) {
			continue
		}
		if h.columns[f] > 0 {
			twice = f
			continue
		}
		h.columns[f] = i + 1
		h.score++
	}
	if err := h.choose(l.DeckLayout); err != nil {
		return h, err
	}
	if c := chosenColumns(l.DeckLayout); isNumber(c[code]) && isNumber(c[price]) && decimalOf(h.name(price)) != 0 {
		h.line-- // no heading row: the layout selects the columns by number
		for i := range h.titles {
			h.titles[i] = "column " + strconv.Itoa(i+1)
		}
	}
	if twice != none && !chosen(l.DeckLayout, twice) {
		return h, unclear("row %d has two columns for the same: %q is one; the table's layout has to say which", line, h.name(twice))
	}
	h.guess()
	h.settle()
	if h.has(code) && h.has(areaCode) {
		return h, unclear("row %d has %q and %q: the table's layout has to say which is the code", line, h.name(code), h.name(areaCode))
	}
	if !h.has(code) || !h.has(price) && !h.has(peak) && !l.codesOnly {
		h.score = min(h.score, 1) // a row without prefix and price titles is an unlikely heading
		return h, unclear("no row names a column with codes and one with prices, such as %s; found %s: the table's layout can say which they are",
			strings.Join(client.RateColumns[:3], ", "), clip(strings.Join(h.titles, ", ")))
	}
	h.describe()
	return h, h.units()
}

// guess recognises the remaining date and increment columns by keywords in their titles. Ignoring such a column would
// silently change what calls cost.
func (h *heading) guess() {
	for i, title := range h.titles {
		word := plain(title)
		has := func(parts ...string) bool {
			return slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(word, p) })
		}
		f := none
		switch {
		case slices.Contains(h.columns[:], i+1), has("old", "previous", "last", "current"):
		case has("enddate", "until", "expir", "validto"), has("till", "todate", "through", "thru") && has("valid", "effective"):
			f = until
		case has("effective", "valid", "start") && has("date", "from"):
			f = from
		case (word == "time" || word == "starttime") && h.has(from) && !slices.ContainsFunc(h.titles, func(t string) bool { return plain(t) == "endtime" }):
			f, h.anyTime = clock, !h.has(clock)
		case has("increment", "interval") && has("first", "initial") == has("next", "subsequent") && !h.has(first) && !h.has(next):
			f = increments
		}
		if f != none && !h.has(f) {
			h.columns[f] = i + 1
		}
	}
}

// settle reassigns ambiguous columns to fields that are still missing. For example, the area code column becomes the
// prefix column if the file has no prefix column.
func (h *heading) settle() {
	move := func(to, from field) {
		if !h.has(to) && h.has(from) {
			h.columns[to], h.columns[from] = h.columns[from], 0
		}
	}
	h.partial = !h.has(code) && h.has(areaCode) && h.has(country)
	move(code, areaCode)
	move(code, country)
	move(price, oldPrice)
	move(from, clock)
	if h.has(offPeak) && !h.has(peak) {
		move(price, offPeak)
	}
}

// weak reports whether a title, such as "Country" or "Operator", describes something broader than the destination of a
// prefix.
func weak(title string) bool {
	switch plain(title) {
	case "country", "countryname", "region", "operator", "network", "carrier", "location":
		return true
	}
	return false
}

// fieldOf returns the field that a column title stands for, or the constant none if the title is not a known alias.
func fieldOf(names *[fields]string, title string) field {
	word := plain(title)
	if word == "" {
		return none
	}
	for f := code; f < fields; f++ {
		for alias := range strings.FieldsSeq(names[f]) {
			if alias == word {
				return f
			}
		}
	}
	return none
}

// plain returns a title's letters and digits, without units, currencies and time zones.
func plain(title string) string {
	_, title = zoneIn(title)
	words := strings.FieldsFunc(strings.ToLower(title), func(c rune) bool { return !unicode.IsLetter(c) && !unicode.IsDigit(c) })
	left := slices.DeleteFunc(slices.Clone(words), func(w string) bool {
		switch w {
		case "per", "min", "mins", "minute", "in", "the", "of", "s", "sec", "secs", "seconds", "cent", "cents", "dd", "mm", "yyyy", "yy", "hh", "ss", "gmt", "utc":
			return true
		}
		return len(w) == 3 && isCurrency(strings.ToUpper(w))
	})
	if len(left) == 0 {
		left = words
	}
	return strings.Join(left, "")
}

func isCurrency(text string) bool {
	switch text {
	case "USD", "EUR", "GBP", "CHF", "CAD", "AUD", "JPY", "CNY", "INR", "AED", "RUB", "TRY", "BRL", "ZAR", "SEK", "NOK", "DKK", "PLN", "CZK", "HKD", "SGD", "MXN":
		return true
	}
	return false
}

// choose applies the column assignments of the layout, which identifies each column by title or by number.
func (h *heading) choose(l *client.DeckLayout) error {
	for f, title := range chosenColumns(l) {
		if title == "" {
			continue
		}
		i := slices.IndexFunc(h.titles, func(t string) bool { return strings.EqualFold(t, strings.TrimSpace(title)) })
		if n, err := strconv.Atoi(title); i < 0 && err == nil && n > 0 && n <= len(h.titles) {
			i = n - 1
		}
		if i < 0 {
			return unclear("the layout wants the column %q, which row %d has not", title, h.line)
		}
		for other := range h.columns {
			if h.columns[other] == i+1 {
				h.columns[other] = 0
			}
		}
		h.columns[f] = i + 1
		h.score += 2
	}
	return nil
}

func isNumber(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

func chosen(l *client.DeckLayout, f field) bool { return chosenColumns(l)[f] != "" }

func chosenColumns(l *client.DeckLayout) [fields]string {
	c := &l.Columns
	return [fields]string{
		code: c.Code, country: c.CountryCode, areaCode: c.AreaCode, name: c.Name, price: c.Price, connectFee: c.ConnectFee,
		increments: c.Increments, first: c.First, next: c.Next, minimum: c.Minimum, free: c.Free, from: c.From, until: c.Until,
		period: c.Period, change: c.Change,
	}
}

// describe records in h.reading which column was used for each field and which columns were ignored.
func (h *heading) describe() {
	h.reading.Heading = h.line
	for f, label := range [...]string{
		code: "code", country: "country code", areaCode: "area code", name: "name", price: "price", connectFee: "connect fee", increments: "increments",
		first: "first increment", next: "next increment", minimum: "minimum", free: "free seconds", from: "from", until: "until",
		clock: "time", zone: "time zone", days: "days", period: "period", change: "change", peak: "price of peak", offPeak: "price of off-peak", weekend: "price of weekend",
	} {
		if label != "" && h.has(field(f)) {
			h.reading.Columns = append(h.reading.Columns, client.DeckColumn{Field: label, Title: h.name(field(f))})
		}
	}
	for i, title := range h.titles {
		if title != "" && !slices.Contains(h.columns[:], i+1) {
			h.reading.Ignored = append(h.reading.Ignored, title)
		}
	}
}

// units detects from the title of the price column whether prices are in cents, and their currency. It returns an error
// for prices per second.
func (h *heading) units() error {
	title := strings.ToLower(h.name(price))
	words := strings.FieldsFunc(title, func(c rune) bool { return !unicode.IsLetter(c) })
	for _, w := range words {
		switch w {
		case "cent", "cents", "ct", "cts", "pence":
			h.cents = true
		case "sec", "second", "seconds":
			return unclear("prices by the second (%q): those by the minute are needed", h.name(price))
		}
	}
	h.currencyOf([]string{h.name(price)})
	return nil
}

// currencyOf records the currency named in titles, if they name exactly one and no currency is known yet.
func (h *heading) currencyOf(titles []string) {
	found := map[string]bool{}
	for _, title := range titles {
		for _, w := range strings.FieldsFunc(title, func(c rune) bool { return !unicode.IsLetter(c) }) {
			if isCurrency(w) {
				found[w] = true
			}
		}
	}
	if len(found) == 1 && h.reading.Currency == "" {
		for c := range found {
			h.reading.Currency = c
		}
	}
}
