package privacy

import (
	"net/netip"
	"strings"
	"time"
)

const (
	maxShown     = 6 // characters at the start of a number that can stay visible
	minHidden    = 4 // characters at the end of a number that are always hidden
	maxShortCode = 3 // numbers of up to this length, such as 112, identify nobody
)

// Number masks a telephone number or a SIP user name: "442071234567" becomes "442071xxxxxx". It counts the visible
// characters from the start, so that digits dialled after the number do not uncover more of it.
func Number(number string) string {
	masked := []rune(number)
	if len(masked) <= maxShortCode {
		return number
	}
	length := len(masked)
	if suffix := strings.IndexAny(number, "#*,;@"); suffix >= minHidden {
		length = min(length, suffix)
	}
	for i := min(maxShown, length-minHidden); i < len(masked); i++ {
		masked[i] = 'x'
	}
	return string(masked)
}

// Text masks the numbers in free text. A number has at least seven digits, which may be grouped as in
// "+44 (20) 7123-4567". Dates, IPv4 addresses and amounts such as 12.345678 stay readable.
func Text(text string) string {
	var masked []byte
	for at := 0; at < len(text); at++ {
		if !isDigit(text[at]) {
			continue
		}
		if n := harmless(text[at:]); n > 0 {
			at += n - 1
			continue
		}
		digits := append(make([]int, 0, 16), at) // positions in text
		length := len(text[at:]) - len(strings.TrimLeft(text[at:], "0123456789"))
		for next := at + 1; next < len(text) && next-at <= len(") -1"); next++ {
			if isDigit(text[next]) {
				digits, at = append(digits, next), next
			} else if !strings.Contains(" -.()/", text[next:next+1]) {
				break
			}
		}
		if len(digits) > maxShown {
			if masked == nil {
				masked = []byte(text)
			}
			if length <= maxShown { // otherwise, the first group may be a whole number
				length = len(digits)
			}
			for _, i := range digits[min(maxShown, length-minHidden):] {
				masked[i] = 'x'
			}
		}
	}
	if masked == nil {
		return text
	}
	return string(masked)
}

// harmless returns the length of the date, IPv4 address or amount at the start of text, or 0.
func harmless(text string) int {
	text = text[:min(len(text), 32)]
	word := strings.TrimRight(text[:len(text)-len(strings.TrimLeft(text, "0123456789.-"))], ".-")
	whole, fraction, _ := strings.Cut(word, ".")
	switch dots, dashes := strings.Count(word, "."), strings.Count(word, "-"); {
	case dots == 0 && dashes == 2:
		if _, err := time.Parse(time.DateOnly, word); err == nil {
			return len(word)
		}
	case dots == 3:
		if _, err := netip.ParseAddr(word); err == nil {
			return len(word)
		}
	case dots == 1 && dashes == 0 && len(whole) <= maxShown && len(fraction) <= maxShown:
		return len(word)
	}
	return 0
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
