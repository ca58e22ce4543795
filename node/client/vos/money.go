package vos

import (
	"fmt"
	"math"
	"strconv"

	"tandem/billing"
)

// MaxMoney is the largest amount that is accepted. Up to this value, a double is exact to six decimals.
const MaxMoney = 4e9

// Amount rounds a VOS3000 amount to six decimals. It rejects NaN and amounts beyond ±[MaxMoney].
func Amount(money float64) (billing.Amount, error) {
	if math.IsNaN(money) || math.Abs(money) > MaxMoney {
		return 0, fmt.Errorf("the amount %v is not between -%.0f and %.0[2]f", money, MaxMoney)
	}
	return billing.ParseAmount(strconv.FormatFloat(money, 'f', 6, 64))
}

// Price converts the fee for one period of seconds to a price per minute, and then rounds it to nine decimals. It rejects
// a negative fee, a period below one second, and a price that is out of range.
func Price(fee float64, period int64) (billing.Price, error) {
	if fee < 0 || period < 1 {
		return 0, fmt.Errorf("invalid fee of %v for %d s: the fee must be 0 or more, and the period 1 s or more", fee, period)
	}
	return billing.ParsePrice(strconv.FormatFloat(fee*60/float64(period), 'f', 9, 64))
}
