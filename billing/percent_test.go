package billing_test

import (
	"math/big"
	"testing"

	"pgregory.net/rapid"

	"tandem/billing"
)

func TestPercentIsExact(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := billing.Percent(rapid.Uint32Range(0, uint32(billing.Whole)).Draw(t, "percent"))
		a := billing.Amount(rapid.Int64Range(0, int64(billing.MaxAmount-1)).Draw(t, "amount"))
		exact := new(big.Rat).Mul(big.NewRat(int64(a), 1), big.NewRat(int64(p), int64(billing.Whole)))
		if got := big.NewInt(int64(p.Of(a))).String(); got != exact.FloatString(0) {
			t.Errorf("%s %% of %s is %s, want %s", p, a, got, exact.FloatString(0))
		}
		if net := p.Net(a); p.Gross(net) > a || p.Gross(net+1) <= a {
			t.Errorf("%s is not the most that %s pays for with %s %%", net, a, p)
		}
		if back, err := billing.ParsePercent(p.String() + "%"); err != nil || back != p {
			t.Errorf("%s is read as %s: %v", p, back, err)
		}
	})
	for _, text := range []string{"", "-1", "100.000001", "0.0000001", "x"} {
		if p, err := billing.ParsePercent(text); err == nil {
			t.Errorf("%q is read as %s", text, p)
		}
	}
}
