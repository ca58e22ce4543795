package billing

import (
	"math"
	"testing"

	"github.com/shopspring/decimal"
	"pgregory.net/rapid"
)

func TestScaleIsExact(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v, by, per := rapid.Int64().Draw(t, "v"), rapid.Int64Min(0).Draw(t, "by"), rapid.Int64Min(1).Draw(t, "per")
		want := decimal.NewFromInt(v).Mul(decimal.NewFromInt(by)).DivRound(decimal.NewFromInt(per), 0)
		fits := want.Abs().LessThanOrEqual(decimal.NewFromInt(math.MaxInt64))
		if got, ok := Scale(Amount(v), Price(by), Price(per)); ok != fits || ok && int64(got) != want.IntPart() {
			t.Fatalf("got %d, %t, want %s", got, ok, want)
		}
	})
}
