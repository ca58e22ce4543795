package deck

import (
	"strings"
	"unicode"
)

// field identifies the meaning of a column.
type field uint8

const (
	none     field = iota
	code           // the complete prefix
	country        // country code, which precedes the area code
	areaCode       // the prefix without its country code
	npaNxx         // this and the next two fields hold prefixes of the North American Numbering Plan
	npa
	nxx
	name
	countryName // used as the name if the file has no other name
	price
	oldPrice // the price that the deck replaces; it is not imported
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
	peak // this and the next two fields are prices for time periods
	offPeak
	weekend
	clock   // time of day of the effective date (from)
	zone    // time zone of from and until
	class   // the origin group or built-in class that the row applies to
	origins // the caller prefixes that the row applies to
	kind
	surcharge
	interstate
	intrastate
	indeterminate
	sections
	ratePrefix // this and the next six fields occur in the rate sheets of VOS3000
	cycleRate
	cycle
	rateType
	lock
	promptRate
	promptCycle
	caller // this and the next three fields occur in CDR files
	callee
	duration
	callID
	classColumn                                 // the first of the fields that hold the price or the surcharge of one class
	fields      = classColumn + maxClassColumns // number of fields
)

// term lists the column titles by which one field, such as the price, is recognised in a rate deck.
type term struct {
	field  field
	name   string // how users refer to the field
	units  string // the words that may follow a title; "usd" stands for every currency and "gmt" for a time zone
	titles string // in lower case, without spaces and punctuation
}

const (
	moneyUnits  = "in usd $ € £ cent cents ct "
	priceUnits  = moneyUnits + "per min mins minute"
	secondUnits = "in s sec secs seconds"
	dateUnits   = "gmt dd mm yy yyyy hh ss"

	classTitles = "rateclass origin origins origination origingroup originationgroup originname originzone originregion " +
		"originset callergroup anumbergroup jurisdiction"
	originTitles = "originprefix originprefixes originationprefix originationprefixes origincode origincodes originationcode " +
		"originationcodes origindialcode origindialcodes callerprefix callerprefixes anumberprefix anumberprefixes cliprefix cliprefixes"
)

// deckTerms lists the column titles that are understood without asking the user. A title belongs here only if it has
// the same meaning in every carrier's deck. For example, "Date" is ambiguous and is left out.
var deckTerms = []term{
	{code, "prefix", "", "code codes prefix prefixes dialcode dialcodes dialingcode dialingcodes diallingcode " +
		"dialledcode dialprefix destinationcode destinationcodes destinationprefix destinationprefixes " +
		"numberprefix numberrange phonecode telephonecode e164 e164code " +
		"codelist dialedprefix callprefix completecode fullcode vorwahl indicatif prefijo prefisso"},
	{country, "country_code", "", "countrycode countrycodes cc countryprefix ctrycode countrydialcode isdcode"},
	{areaCode, "area_code", "", "areacode areacodes citycode citycodes citiescode localcode ndc areaprefix"},
	{npaNxx, "npa_nxx", "", "npanxx npanxxx lrn"},
	{npa, "npa", "", "npa"},
	{nxx, "nxx", "", "nxx"},
	{name, "name", "", "area destination destinations destinationname areaname name description location zielname " +
		"destino ziel"},
	{countryName, "country", "", "country countryname"},
	{price, "price", priceUnits, "price rate rates newrate newprice cost tariff buyrate sellrate voicerate callrate " +
		"preis tarif prix precio tarifa perminute termrate terminationrate minutecost"},
	{oldPrice, "old_price", priceUnits, "oldrate oldprice currentrate currentprice previousrate previousprice " +
		"existingrate lastrate"},
	{connectFee, "connect_fee", moneyUnits + "per call", "connectfee connectionfee setupfee setupcharge " +
		"connectioncharge connectioncost callsetupfee"},
	{increments, "increments", secondUnits, "billingincrement billingincrements interval intervals increment " +
		"increments billinginterval charginginterval billingpulse pulse chargingincrement taktung"},
	{first, "first", secondUnits, "first firstincrement firstinterval initialinterval initialincrement interval1 " +
		"increment1 1stinterval 1stincrement initialperiod"},
	{next, "next", secondUnits, "next nextincrement nextinterval subsequentinterval subsequentincrement " +
		"additionalincrement interval2 increment2 intervaln 2ndinterval 2ndincrement incrementalperiod"},
	{minimum, "minimum", secondUnits, "minimum minimumduration minduration minimumtime mintime"},
	{free, "free", secondUnits, "free freeseconds freetime"},
	{from, "from", dateUnits, "from effectivedate effective effectivefrom effectiveon validfrom startdate datefrom " +
		"fromdate activationdate startingdate dateeffective effectivestartdate effdate gueltigab gültigab " +
		"effectivedatetime timeoftimingreplace"},
	{until, "until", dateUnits, "until to enddate validto validuntil expirydate expires expirationdate dateto todate " +
		"effectiveto effectiveenddate expiry"},
	{clock, "time", dateUnits, "effectivetime activationtime"},
	{zone, "time_zone", "", "timezone tz"},
	{days, "days", "", "days weekdays dayofweek daysofweek"},
	{period, "period", "", "period timeperiod timeclass timeband hours"},
	{change, "change", "", "change changes status changetype ratechange action changestatus ratestatus pricechange " +
		"codestatus changeinrate modeoftimingreplace"},
	{peak, "peak", priceUnits, "peakrate peakprice peak peakcost"},
	{offPeak, "off_peak", priceUnits, "offpeakrate offpeakprice offpeak offpeakcost"},
	{weekend, "weekend", priceUnits, "weekendrate weekendprice weekend weekendcost"},
	{class, "class", "", classTitles},
	{origins, "origins", "", originTitles},
	{kind, "kind", "", "ratekind"},
	{surcharge, "surcharge", priceUnits, "surcharge originsurcharge surchargerate"},
	{interstate, "interstate", priceUnits, "interstate interstaterate interstateprice interstatecost inter interrate"},
	{intrastate, "intrastate", priceUnits, "intrastate intrastaterate intrastateprice intrastatecost intra intrarate"},
	{indeterminate, "indeterminate", priceUnits, "indeterminate indeterminaterate indeterminateprice indeterminatecost indet " +
		"indetrate ij ijrate nonjurisdictional nonjurisdictionalrate undetermined undeterminedrate"},
	{sections, "sections", "", "sections sectionrate"},
	{ratePrefix, "rate_prefix", "", "rateprefix"},
	{cycleRate, "cycle_price", "", "billingrate"},
	{cycle, "cycle", secondUnits, "billingcycle"},
	{rateType, "rate_type", "", "ratetype"},
	{lock, "lock", "", "locktype"},
	{promptRate, "prompt_price", "", "billingrateforcallingcardprompt"},
	{promptCycle, "prompt_cycle", "", "billingcycleforcallingcardprompt"},
}

// maxTitleWords limits the work done for one column title. No known title has more words than this.
const maxTitleWords = 10

// titleWords splits a column title into words. If the title names a time zone, that name is removed and the word "gmt"
// is appended.
func titleWords(title string) []string {
	zone, title := zoneIn(title)
	words := wordsOf(title)
	if zone != nil {
		words = append(words, "gmt")
	}
	if len(words) > maxTitleWords {
		return nil
	}
	return words
}

// rank looks up a rate deck's column title in the list of known titles for the term t, such as the price. It returns
// the position in that list, or -1 if the title is not found. The whole title must match, apart from trailing units:
// "Rate (USD/min)" is a price, but "Rate per call" is not.
func (t *term) rank(words []string) int {
	for n := len(words); n > 0; n-- {
		if i := indexOfWord(t.titles, strings.Join(words[:n], "")); i >= 0 {
			return i
		}
		last := words[n-1]
		if currencyOf(last) != "" {
			last = "usd"
		}
		if indexOfWord(t.units, last) < 0 {
			break
		}
	}
	return -1
}

func indexOfWord(list, word string) int { return strings.Index(" "+list+" ", " "+word+" ") }

// wordsOf splits a text into lower-case words. A symbol such as € or % is a word of its own.
func wordsOf(text string) []string {
	var b strings.Builder
	for _, c := range strings.ToLower(text) {
		switch {
		case unicode.IsLetter(c), unicode.IsDigit(c):
			b.WriteRune(c)
		case unicode.Is(unicode.Sc, c), c == '%':
			b.WriteString(" " + string(c) + " ")
		default:
			b.WriteByte(' ')
		}
	}
	return strings.Fields(b.String())
}

// plain returns a text in lower case, without spaces and punctuation.
func plain(text string) string { return strings.Join(wordsOf(text), "") }

// currencyOf returns the ISO 4217 code of the currency that a word names, or "". Many currencies use the sign "$", so
// that sign does not identify a currency.
func currencyOf(word string) string {
	switch word = strings.ToUpper(word); word {
	case "€":
		return "EUR"
	case "£":
		return "GBP"
	case "USD", "EUR", "GBP", "CHF", "CAD", "AUD", "JPY", "CNY", "INR", "AED", "RUB", "TRY", "BRL", "ZAR", "SEK", "NOK",
		"DKK", "PLN", "CZK", "HKD", "SGD", "MXN":
		return word
	}
	return ""
}
