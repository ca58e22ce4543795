package billing

import "strings"

// MinorDigits returns the number of decimals of a currency's minor unit according to ISO 4217: 2 for EUR, 0 for JPY and
// 3 for KWD. It returns 2 for a code that it does not know.
func MinorDigits(currency string) int {
	switch currency {
	case "BIF", "CLP", "DJF", "GNF", "ISK", "JPY", "KMF", "KRW", "PYG", "RWF", "UGX", "UYI", "VND", "VUV", "XAF", "XOF", "XPF":
		return 0
	case "BHD", "IQD", "JOD", "KWD", "LYD", "OMR", "TND":
		return 3
	case "CLF", "UYW":
		return 4
	}
	return 2
}

// MinorUnit returns the smallest amount that can be paid in a currency, such as 0.01 for EUR.
func MinorUnit(currency string) Amount {
	unit := Unit
	for range MinorDigits(currency) {
		unit /= 10
	}
	return unit
}

// Round returns the multiple of unit that is nearest to a. A tie is rounded away from zero, unless the result would be
// out of range.
func (a Amount) Round(unit Amount) Amount {
	half := unit / 2
	if a < 0 {
		half = -half
	}
	return a.Plus(half) / unit * unit
}

// Format formats the amount with the decimals of the currency's minor unit, such as "1200" for JPY and "1.500" for KWD.
// It adds further decimals if the amount is not a multiple of the minor unit.
func (a Amount) Format(currency string) string {
	whole, fraction, _ := strings.Cut(a.String(), ".")
	fraction = strings.TrimRight(fraction, "0")
	fraction += strings.Repeat("0", max(MinorDigits(currency)-len(fraction), 0))
	return strings.TrimSuffix(whole+"."+fraction, ".")
}
