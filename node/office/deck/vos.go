package deck

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"tandem/billing"
	"tandem/fsm/rates"
	"tandem/node/office/tabular"
)

// vos reports whether a file has the columns of a VOS3000 rate sheet. The area prefix of such a sheet includes the
// country code, and its prices are for one billing cycle.
func (h *heading) vos() bool { return h.has(ratePrefix) || h.has(cycleRate) && h.has(cycle) }

// vosPrefix returns the prefix of a row in a VOS3000 sheet: the rate prefix, followed by the area prefix. Both are taken
// literally, because a rate prefix is a tech prefix that may start with 00.
func (h *heading) vosPrefix(cells []string) (string, *failure) {
	tech, area := h.at(cells, ratePrefix), h.at(cells, areaCode)
	err := CheckPrefix(tech + area)
	switch {
	case err == nil && tech == area:
		err = errors.New("equals the rate prefix: if the two are not meant to be joined, read one of the columns as code and ignore the other")
	case len(tech+area) > billing.MaxPrefix:
		err = fmt.Errorf("has more than %d digits together with the rate prefix", billing.MaxPrefix)
	}
	if err != nil {
		return "", &failure{areaCode, area, err}
	}
	return tech + area, nil
}

// vosTerms reads the sections and the lock of a row, and checks the columns of a VOS3000 sheet that have no counterpart.
func (r *reader) vosTerms(row *Row, cells []string) *failure {
	h := &r.head
	if text := h.at(cells, sections); text != "" {
		var err error
		if row.Sections, err = sectionsOf(text); err != nil {
			return &failure{sections, text, err}
		}
	}
	if text := h.at(cells, lock); text != "" {
		switch word := plain(text); {
		case indexOfWord("nolock unlocked 0 no n false", word) >= 0:
		case indexOfWord("lock 1 yes y true", word) >= 0 || notServed(text):
			row.Kind = rates.KindLocked
		default:
			return &failure{lock, text, errors.New("unknown lock type: use No Lock or Locked")}
		}
	}
	if text := h.at(cells, rateType); text != "" && indexOfWord("international domestic local net", plain(text)) < 0 {
		return &failure{rateType, text, errors.New("unknown rate type: use International, Domestic, Local or Net")}
	}
	for _, f := range [...]field{promptRate, promptCycle} {
		if text := h.at(cells, f); strings.Trim(text, "0.") != "" {
			return &failure{f, text, errors.New("is not supported, because calling cards announce the real price: ignore this column to accept that")}
		}
	}
	return nil
}

// sectionsOf parses sections in the syntax of [billing.ParseSections], or as VOS3000 writes them: POSITION,FEE,SECONDS,
// with semicolons between sections.
func sectionsOf(text string) (billing.Sections, error) {
	if strings.Contains(text, "=") {
		return billing.ParseSections(text)
	}
	var items []string
	start := 0
	for item := range strings.SplitSeq(strings.TrimSuffix(strings.ReplaceAll(text, " ", ""), ";"), ";") {
		parts := strings.Split(item, ",")
		if len(parts) != 3 || len(items) == billing.MaxSections || parts[0] != strconv.Itoa(len(items)) && parts[0] != strconv.Itoa(start) {
			return "", fmt.Errorf("must be up to %d sections of POSITION,FEE,SECONDS in order, such as 0,0.05,60;1,0.02,30", billing.MaxSections)
		}
		seconds, _ := strconv.Atoi(parts[2]) // ParseSections rejects an invalid number
		items, start = append(items, parts[2]+"="+parts[1]), start+seconds
	}
	return billing.ParseSections(strings.Join(items, ","))
}

// cyclePrice converts the price of one billing cycle to a price per minute, rounded to nine decimals. If the row also has
// a price per minute, the two must agree, apart from the rounding of one of them.
func (r *reader) cyclePrice(row *Row, cells []string) (billing.Price, *failure) {
	const leastCycleDecimals, leastMinuteDecimals = 6, 4
	h := &r.head
	value := h.at(cells, cycleRate)
	fee, decimals, err := r.style.fraction(value)
	if err == nil && (h.at(cells, cycle) == "" || row.First != row.Next) {
		err = errors.New("needs a billing cycle in seconds")
	}
	if err != nil {
		return 0, &failure{cycleRate, value, err}
	}
	cycles := big.NewRat(60, int64(row.Next))
	perMinute := new(big.Rat).Mul(fee, cycles)
	if text := h.at(cells, price); text != "" {
		stated, statedDecimals, err := r.style.fraction(text)
		switch {
		case err != nil:
			return 0, &failure{price, text, err}
		case roundsTo(new(big.Rat).Quo(stated, cycles), fee, max(decimals, leastCycleDecimals)):
			perMinute = stated
		case !roundsTo(perMinute, stated, min(max(statedDecimals, leastMinuteDecimals), 9)):
			return 0, &failure{price, text, fmt.Errorf("does not match %s per %d s, which is %s per minute: ignore the column that is wrong",
				clip(value), row.Next, clip(perMinute.FloatString(6)))}
		}
	}
	p, err := billing.ParsePrice(perMinute.FloatString(9))
	if err != nil || p > maxPrice {
		return 0, &failure{cycleRate, value, fmt.Errorf("more than %s per minute", maxPrice)}
	}
	return p, nil
}

func roundsTo(exact, written *big.Rat, decimals int) bool {
	return exact.FloatString(decimals) == written.FloatString(decimals)
}

// fraction parses a non-negative number with any precision, and also returns its number of decimals. VOS3000 stores
// prices as floating-point numbers, and writes small ones in scientific notation.
func (s *style) fraction(value string) (_ *big.Rat, decimals int, err error) {
	const longest = 40
	if tabular.Scientific(value) {
		var f float64
		f, err = strconv.ParseFloat(value, 64)
		value = strconv.FormatFloat(f, 'f', -1, 64)
	} else {
		value, err = s.decimals.Plain(value)
	}
	if err != nil || !plainNumber(value) || len(value) > longest {
		return nil, 0, errors.New("must be a number that is not negative")
	}
	n, ok := new(big.Rat).SetString(value)
	if !ok {
		return nil, 0, errors.New("must be a number")
	}
	_, after, _ := strings.Cut(value, ".")
	return n, len(after), nil
}
