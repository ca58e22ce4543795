package prompt

import (
	"slices"
	"strconv"
	"strings"
)

// scale is a power of ten that has a name.
type scale struct {
	size uint64
	word string
}

// number returns the words of a number. Numbers are composed as in English: 321 is "3", "hundred", "20", "1". A
// language departs from that rule with additional uploads:
//
//   - A sound that is named after a number, such as "de.21" or "es.500", is used wherever that number occurs.
//   - With "ten-thousand" and "hundred-million", large numbers are said in groups of four digits, as in Chinese.
//   - "skipped-zero" is said where a number skips a digit, as in the Chinese for 105.
func (v *voice) number(n uint64) []string {
	word := strconv.FormatUint(n, 10)
	if n < 20 || n < 100 && n%10 == 0 || v.has(word) {
		return []string{word}
	}
	if n < 100 {
		return append(v.number(n-n%10), v.number(n%10)...)
	}
	scales := []scale{{1e9, "billion"}, {1e6, "million"}, {1000, "thousand"}, {100, "hundred"}}
	if v.has("ten-thousand") && v.has("hundred-million") {
		scales[0], scales[1] = scale{1e8, "hundred-million"}, scale{1e4, "ten-thousand"}
	}
	s := scales[slices.IndexFunc(scales, func(s scale) bool { return n >= s.size })]
	rest := n % s.size
	if rest == 0 {
		return append(v.number(n/s.size), s.word)
	}
	words := v.number(n - rest)
	if rest < s.size/10 && v.has("skipped-zero") {
		words = append(words, "skipped-zero")
	}
	return append(words, v.number(rest)...)
}

// unit is the singular and the plural of a word that follows a number.
type unit struct{ one, many string }

func (v *voice) count(n uint64, u unit) []string {
	if n == 1 {
		return append(v.number(n), u.one)
	}
	return append(v.number(n), u.many)
}

// duration returns the words for a number of seconds. Parts that are zero are left out.
func (v *voice) duration(seconds uint64) []string {
	var words []string
	if hours := seconds / 3600; hours > 0 {
		words = v.count(hours, unit{"hour", "hours"})
	}
	if minutes := seconds / 60 % 60; minutes > 0 {
		words = append(words, v.count(minutes, unit{"minute", "minutes"})...)
	}
	if seconds%60 > 0 || seconds == 0 {
		words = append(words, v.count(seconds%60, unit{"second", "seconds"})...)
	}
	return words
}

// amount returns the words for a text such as "12.50:USD", or nil if the text is malformed. If there is no word for the
// currency's cents, the amount is said as a decimal number. An uploaded sound that is named after the currency code
// serves as the name of the currency.
func (v *voice) amount(text string) []string {
	text, currency, _ := strings.Cut(text, ":")
	text, negative := strings.CutPrefix(text, "-")
	text, decimals, _ := strings.Cut(text, ".")
	whole, err := strconv.ParseUint(text, 10, 64)
	if err != nil || len(currency) != 3 || strings.Trim(decimals, "0123456789") != "" {
		return nil
	}
	decimals = (decimals + "00")[:2]
	cents, _ := strconv.ParseUint(decimals, 10, 64) // two digits
	var words []string
	if negative && (whole > 0 || cents > 0) {
		words = []string{"minus"}
	}
	major, minor := unitsOf(currency)
	if v.has(currency) || major.one == "" && v.sound(currency) != "" {
		major, minor = unit{currency, currency}, unit{}
	}
	switch {
	case cents == 0 && major.one != "":
		return append(words, v.count(whole, major)...)
	case minor.one != "" && whole == 0:
		return append(words, v.count(cents, minor)...)
	case minor.one != "":
		return slices.Concat(words, v.count(whole, major), []string{"and"}, v.count(cents, minor))
	}
	words = append(words, v.number(whole)...)
	if cents > 0 {
		words = slices.Concat(words, []string{"point"}, keys(strings.TrimSuffix(decimals, "0")))
	}
	if major.many != "" {
		words = append(words, major.many)
	}
	return words
}

// unitsOf returns the spoken words for the major and minor units of a currency, such as "dollar" and "cent". A result
// is empty if there is no built-in word for that unit.
func unitsOf(currency string) (major, minor unit) {
	cent := unit{"cent", "cents"}
	switch currency {
	case "USD", "CAD", "AUD", "NZD", "SGD", "HKD":
		return unit{"dollar", "dollars"}, cent
	case "EUR":
		return unit{"euro", "euros"}, cent
	case "GBP":
		return unit{"pound", "pounds"}, unit{"penny", "pence"}
	case "INR", "PKR", "LKR", "NPR":
		major = unit{"rupee", "rupees"}
	case "MXN", "PHP", "COP", "ARS", "CLP":
		major = unit{"peso", "pesos"}
	case "CHF", "XOF", "XAF":
		major = unit{"franc", "francs"}
	case "CNY":
		major = unit{"yuan", "yuan"}
	case "JPY":
		major = unit{"yen", "yen"}
	}
	return major, unit{}
}

// keys returns the words for the keys of a phone, or nil if the text has another character.
func keys(text string) []string {
	var words []string
	for _, key := range text {
		switch {
		case key >= '0' && key <= '9':
			words = append(words, string(key))
		case key == '*':
			words = append(words, "star")
		case key == '#':
			words = append(words, "hash")
		case key == '+':
			words = append(words, "plus")
		default:
			return nil
		}
	}
	return words
}
