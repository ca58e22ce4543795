package billing

import "testing"

func TestMinorUnits(t *testing.T) {
	for _, c := range []struct{ amount, currency, exact, rounded string }{
		{"1.127053", "EUR", "1.127053", "1.13"},
		{"0.005", "USD", "0.005", "0.01"},
		{"-0.005", "USD", "-0.005", "-0.01"},
		{"0.004999", "ABC", "0.004999", "0.00"},
		{"1199.5", "JPY", "1199.5", "1200"},
		{"1.4996", "KWD", "1.4996", "1.500"},
		{"9223372036854.775807", "EUR", "9223372036854.775807", "9223372036854.77"},
	} {
		a, err := ParseAmount(c.amount)
		if err != nil {
			t.Fatal(err)
		}
		if exact, rounded := a.Format(c.currency), a.Round(MinorUnit(c.currency)).Format(c.currency); exact != c.exact || rounded != c.rounded {
			t.Errorf("%s %s is formatted as %s and rounded to %s, want %s and %s", c.amount, c.currency, exact, rounded, c.exact, c.rounded)
		}
	}
}
