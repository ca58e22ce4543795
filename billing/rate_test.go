package billing_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/shopspring/decimal"
	"pgregory.net/rapid"

	"tandem/billing"
)

// price returns a price per minute from text.
func price(t *testing.T, s string) billing.Price {
	t.Helper()
	p, err := billing.ParsePrice(s)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestRate(t *testing.T) {
	perMinute := price(t, "0.0145")
	tests := []struct {
		name   string
		rate   billing.Rate
		talk   string
		billed string
		cost   string
	}{
		{"zero rate", billing.Rate{}, "1h", "1h", "0.00"},
		{"negative time", billing.Rate{Price: perMinute}, "-1s", "0s", "0.00"},
		{"zero increments mean seconds", billing.Rate{Price: perMinute}, "7s", "7s", "0.001692"},
		{"60/60 begun", billing.Rate{Price: perMinute, First: 60, Next: 60}, "1s", "1m", "0.0145"},
		{"60/60 full", billing.Rate{Price: perMinute, First: 60, Next: 60}, "60s", "1m", "0.0145"},
		{"60/60 second minute", billing.Rate{Price: perMinute, First: 60, Next: 60}, "61s", "2m", "0.029"},
		{"30/6 first", billing.Rate{Price: perMinute, First: 30, Next: 6}, "12s", "30s", "0.00725"},
		{"30/6 next", billing.Rate{Price: perMinute, First: 30, Next: 6}, "31s", "36s", "0.0087"},
		{"half up, below", billing.Rate{Price: perMinute, First: 1, Next: 1}, "59.049s", "59s", "0.014258"},
		{"half up, at 50 ms", billing.Rate{Price: perMinute, First: 1, Next: 1}, "59.050s", "1m", "0.0145"},
		{"half up, from 500 ms", billing.Rate{Price: perMinute, Rounding: billing.Rounding{ThresholdMillis: 500}}, "59.499s", "59s", "0.014258"},
		{"zero talk time costs nothing", billing.Rate{Price: perMinute, ConnectFee: 100, Minimum: 30}, "0.049s", "0s", "0.00"},
		{"30/6 of a carrier's list, 32 s", billing.Rate{Price: price(t, "0.006"), First: 30, Next: 6}, "32.3s", "36s", "0.0036"},
		{"30/6, 57 s", billing.Rate{Price: price(t, "0.006"), First: 30, Next: 6}, "57.3s", "1m", "0.006"},
		{"30/6, 75 s", billing.Rate{Price: price(t, "0.006"), First: 30, Next: 6}, "75.3s", "78s", "0.0078"},
		{"a minute costs the price of a minute", billing.Rate{Price: price(t, "0.05"), First: 1, Next: 1}, "60.02s", "1m", "0.05"},
		{"connect fee", billing.Rate{Price: perMinute, ConnectFee: 10_000, First: 60, Next: 60}, "1s", "1m", "0.0245"},
		{"minimum", billing.Rate{Price: perMinute, First: 1, Next: 1, Minimum: 30}, "2s", "30s", "0.00725"},
		{"minimum within increments", billing.Rate{Price: perMinute, First: 20, Next: 20, Minimum: 30}, "2s", "40s", "0.009667"},
		{"free seconds", billing.Rate{Price: perMinute, First: 6, Next: 6, Free: 10}, "10s", "0s", "0.00"},
		{"behind free seconds", billing.Rate{Price: perMinute, First: 6, Next: 6, Free: 10}, "11s", "6s", "0.00145"},
		{"minimum behind free seconds", billing.Rate{Price: perMinute, First: 6, Next: 6, Free: 10, Minimum: 60}, "11s", "1m", "0.0145"},
		{"connect fee of a free call", billing.Rate{Price: perMinute, ConnectFee: 10_000, Free: 10}, "1s", "0s", "0.01"},
		{"4 decimals half up", billing.Rate{Price: perMinute, First: 30, Next: 6, Rounding: billing.Rounding{Drop: 2}}, "1s", "30s", "0.0073"},
		{"4 decimals half even", billing.Rate{Price: perMinute, First: 30, Next: 6, Rounding: billing.Rounding{Drop: 2, Mode: billing.HalfEven}}, "1s", "30s", "0.0072"},
		{"4 decimals half even, odd", billing.Rate{Price: price(t, "0.0147"), First: 30, Next: 6, Rounding: billing.Rounding{Drop: 2, Mode: billing.HalfEven}}, "1s", "30s", "0.0074"},
		{"4 decimals down", billing.Rate{Price: perMinute, First: 30, Next: 6, Rounding: billing.Rounding{Drop: 2, Mode: billing.Down}}, "1s", "30s", "0.0072"},
		{"2 decimals up", billing.Rate{Price: perMinute, First: 30, Next: 6, Rounding: billing.Rounding{Drop: 4, Mode: billing.Up}}, "1s", "30s", "0.01"},
		{"whole units", billing.Rate{Price: price(t, "30"), Rounding: billing.Rounding{Drop: 6}}, "1s", "1s", "1.00"},
		{"rounded once, with the fee", billing.Rate{Price: price(t, "0.003"), ConnectFee: 3_000, First: 60, Next: 60, Rounding: billing.Rounding{Drop: 4}}, "1s", "1m", "0.01"},
		{"other hours begin", billing.Rate{Price: price(t, "0.60"), Changes: []billing.Change{{After: 30 * time.Second, Price: price(t, "0.06")}}}, "1m", "1m", "0.33"},
		{"within an increment", billing.Rate{Price: price(t, "0.60"), First: 60, Next: 60, Changes: []billing.Change{{After: 29500 * time.Millisecond, Price: price(t, "0.06")}}}, "1s", "1m", "0.33"},
		{"during the free seconds", billing.Rate{Price: price(t, "0.60"), Free: 10, Changes: []billing.Change{{After: 10 * time.Second, Price: price(t, "0.06")}}}, "70s", "1m", "0.06"},
		{"never wraps", billing.Rate{Price: billing.Price(billing.MaxAmount), ConnectFee: billing.MaxAmount}, "1h", "1h", billing.MaxAmount.String()},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if err := tt.rate.Validate(); err != nil {
				t.Fatal(err)
			}
			talk, err := time.ParseDuration(tt.talk)
			if err != nil {
				t.Fatal(err)
			}
			billed, err := time.ParseDuration(tt.billed)
			if err != nil {
				t.Fatal(err)
			}
			if got := tt.rate.Billed(talk); got != billed {
				t.Errorf("Billed(%s) = %s, want %s", talk, got, billed)
			}
			if got := tt.rate.Cost(talk).String(); got != tt.cost {
				t.Errorf("Cost(%s) = %s, want %s", talk, got, tt.cost)
			}
		})
	}
}

func TestAffords(t *testing.T) {
	tests := []struct {
		name   string
		rate   billing.Rate
		amount billing.Amount
		want   time.Duration
		ok     bool
	}{
		{"ten minutes at 1/1", billing.Rate{Price: price(t, "0.60"), First: 1, Next: 1}, 6_000_000, 10 * time.Minute, true},
		{"a millionth less", billing.Rate{Price: price(t, "0.60"), First: 1, Next: 1}, 5_999_999, 10*time.Minute - time.Second, true},
		{"first increment", billing.Rate{Price: price(t, "0.60"), First: 30, Next: 6}, 300_000, 30 * time.Second, true},
		{"not the first increment", billing.Rate{Price: price(t, "0.60"), First: 30, Next: 6}, 299_999, 0, false},
		{"not the minimum", billing.Rate{Price: price(t, "0.60"), Minimum: 31}, 300_000, 0, false},
		{"not the connect fee", billing.Rate{ConnectFee: 2}, 1, 0, false},
		{"connect fee alone", billing.Rate{ConnectFee: 2}, 2, billing.Unlimited, true},
		{"free seconds", billing.Rate{Price: price(t, "0.60"), First: 30, Next: 6, Free: 10}, 420_000, 52 * time.Second, true},
		{"free of charge", billing.Rate{}, 0, billing.Unlimited, true},
		{"no funds", billing.Rate{Price: 1, Rounding: billing.Rounding{Mode: billing.Up}}, 0, 0, false},
		{"debt", billing.Rate{}, -1, 0, false},
		{"cheaper than a millionth", billing.Rate{Price: 1}, 0, 29999 * time.Second, true},
		{"beyond the longest call by free seconds", billing.Rate{Price: 1, Free: 6, Rounding: billing.Rounding{Drop: 2, Mode: billing.Down}}, 0, billing.Unlimited, true},
		{"the longest call's increment ends beyond it", billing.Rate{Price: 827, Next: 86_400, Rounding: billing.Rounding{Drop: 5}}, 0, 3542401 * time.Second, true},
		{"all there is", billing.Rate{Price: 1}, billing.MaxAmount, billing.Unlimited, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, ok := tt.rate.Affords(tt.amount)
			if got != tt.want || ok != tt.ok {
				t.Errorf("Affords(%s) = %s, %t, want %s, %t", tt.amount, got, ok, tt.want, tt.ok)
			}
		})
	}
}

func TestUnrounded(t *testing.T) {
	tests := []struct {
		rate billing.Rate
		want string
	}{
		{billing.Rate{}, "0.00"},
		{billing.Rate{Price: price(t, "0.0145")}, "0.014258333"},
		{billing.Rate{Price: price(t, "0.0145"), ConnectFee: 10_000, Rounding: billing.Rounding{Drop: 4}}, "0.024258333"},
		{billing.Rate{ConnectFee: billing.MaxAmount}, "9223372036.854775807"},
	}
	for _, tt := range tests {
		if got := tt.rate.Unrounded(59 * time.Second); got != tt.want {
			t.Errorf("%+v: %s, want %s", tt.rate, got, tt.want)
		}
	}
	if got := (billing.Rate{ConnectFee: 1}).Unrounded(0); got != "0.00" {
		t.Errorf("zero talk time: %s", got)
	}
}

func TestRoundingModeText(t *testing.T) {
	for mode, name := range map[billing.RoundingMode]string{
		billing.HalfUp: "half-up", billing.Up: "up", billing.Down: "down", billing.HalfEven: "half-even",
	} {
		text, err := mode.MarshalText()
		if err != nil || string(text) != name {
			t.Errorf("mode %d is %q, %v, want %q", mode, text, err, name)
		}
		var back billing.RoundingMode
		if err := back.UnmarshalText(text); err != nil || back != mode {
			t.Errorf("%q is mode %d, %v, want %d", text, back, err, mode)
		}
	}
	var mode billing.RoundingMode
	const want = `unknown rounding mode "bankers": use one of ["half-up" "up" "down" "half-even"]`
	if err := mode.UnmarshalText([]byte("bankers")); err == nil || err.Error() != want {
		t.Errorf("error %v, want %q", err, want)
	}
}

func TestRateValidate(t *testing.T) {
	tests := []struct {
		rate billing.Rate
		err  string
	}{
		{billing.Rate{Price: -1}, "price -0.000000001 must not be negative"},
		{billing.Rate{ConnectFee: -1}, "connect fee -0.000001 must not be negative"},
		{billing.Rate{First: 86_401}, "first increment of 86401 s exceeds the limit of 86400 s"},
		{billing.Rate{Next: 86_401}, "next increment of 86401 s exceeds the limit of 86400 s"},
		{billing.Rate{Minimum: 86_401}, "minimum of 86401 s exceeds the limit of 86400 s"},
		{billing.Rate{Free: 86_401}, "free seconds of 86401 s exceeds the limit of 86400 s"},
		{billing.Rate{Changes: []billing.Change{{}}}, "the price change to 0.00 after 0s is negative or out of order"},
		{billing.Rate{Changes: make([]billing.Change, 9)}, "the price changes 9 times during a call, but the limit is 8"},
		{billing.Rate{Rounding: billing.Rounding{ThresholdMillis: 1000}}, "talk time precision 1000 ms must be between 0 and 999"},
		{billing.Rate{Rounding: billing.Rounding{Drop: 7}}, "invalid fee precision: cannot drop 7 of 6 decimals"},
		{billing.Rate{Rounding: billing.Rounding{Mode: 4}}, "unknown rounding mode mode-4"},
	}
	for _, tt := range tests {
		if err := tt.rate.Validate(); err == nil || err.Error() != tt.err {
			t.Errorf("%+v: error %v, want %q", tt.rate, err, tt.err)
		}
	}
}

func TestNewRounding(t *testing.T) {
	tests := []struct {
		reserved, decimals int64
		want               billing.Rounding
		err                string
	}{
		{50, 6, billing.Rounding{ThresholdMillis: 50}, ""},
		{0, 4, billing.Rounding{ThresholdMillis: 1, Drop: 2}, ""},
		{999, 0, billing.Rounding{ThresholdMillis: 999, Drop: 6}, ""},
		{1000, 6, billing.Rounding{}, "talk time precision 1000 ms must be between 0 and 999"},
		{50, 7, billing.Rounding{}, "fee precision 7 must be between 0 and 6 decimals"},
		{50, -1, billing.Rounding{}, "fee precision -1 must be between 0 and 6 decimals"},
	}
	for _, tt := range tests {
		got, err := billing.NewRounding(tt.reserved, tt.decimals, billing.HalfUp)
		if got != tt.want || tt.err != "" && (err == nil || err.Error() != tt.err) || tt.err == "" && err != nil {
			t.Errorf("NewRounding(%d, %d) = %+v, %v, want %+v, %q", tt.reserved, tt.decimals, got, err, tt.want, tt.err)
		}
		if err == nil && got.Decimals() != int(tt.decimals) {
			t.Errorf("%d decimals, want %d", got.Decimals(), tt.decimals)
		}
	}
}

// drawRate returns a random valid rate, either ordinary or extreme.
func drawRate(t *rapid.T) billing.Rate {
	seconds := func(label string) billing.Seconds {
		return billing.Seconds(rapid.OneOf(
			rapid.SampledFrom([]uint32{0, 1, 6, 10, 30, 60}),
			rapid.Uint32Range(0, 86_400),
		).Draw(t, label))
	}
	money := func(label string) int64 {
		return rapid.OneOf(
			rapid.Int64Range(0, 100),
			// prices that cause ties in rounding
			rapid.Map(rapid.Int64Range(0, 100), func(n int64) int64 { return n * 500_000 }),
			rapid.Int64Range(0, 2_000_000_000),
			rapid.Int64Range(0, int64(billing.MaxAmount)),
		).Draw(t, label)
	}
	rate := billing.Rate{
		Price:      billing.Price(money("price")),
		ConnectFee: billing.Amount(money("connect fee")),
		First:      seconds("first"),
		Next:       seconds("next"),
		Minimum:    seconds("minimum"),
		Free:       seconds("free"),
		Rounding: billing.Rounding{
			ThresholdMillis: rapid.Uint16Range(0, 999).Draw(t, "hold ms"),
			Drop:            rapid.Uint8Range(0, 6).Draw(t, "drop"),
			Mode:            billing.RoundingMode(rapid.Uint8Range(0, 3).Draw(t, "mode")),
		},
	}
	after := time.Duration(0)
	for range rapid.IntRange(0, 3).Draw(t, "changes") {
		after += time.Duration(rapid.Int64Range(1, 2*3600*1000).Draw(t, "ms to the change")) * time.Millisecond
		rate.Changes = append(rate.Changes, billing.Change{After: after, Price: billing.Price(money("price then"))})
	}
	if rapid.Bool().Draw(t, "with sections") {
		for range rapid.IntRange(1, billing.MaxSections).Draw(t, "sections") {
			one, err := billing.ParseSections(fmt.Sprintf("%d=%s", max(seconds("section"), 1), billing.Price(money("section fee")%1e15)))
			if rate.Sections += one; err != nil {
				t.Fatal(err)
			}
		}
	}
	rate.Rounding.Unit = rapid.SampledFrom([]billing.Amount{0, 0, 0, 3, 50_000, billing.MaxFeeUnit}).Draw(t, "fee unit")
	if err := rate.Validate(); err != nil {
		t.Fatal(err)
	}
	return rate
}

// exactTalk returns 60 times the cost of the given number of billed seconds. Each second is charged at the price in
// effect when it begins.
func exactTalk(r billing.Rate, billed int64) decimal.Decimal {
	price, from, sum := r.Price, int64(0), decimal.Zero
	add := func(to int64) {
		sum = sum.Add(decimal.New(int64(price), -9).Mul(decimal.NewFromInt(to - from)))
		from = to
	}
	for _, c := range r.Changes {
		at := c.After.Milliseconds() / 1000 // seconds since the answer; the free seconds are subtracted below
		if c.After%time.Second > 0 {
			at++
		}
		add(min(max(at-int64(r.Free), 0), billed))
		price = c.Price
	}
	add(billed)
	return sum
}

// exactCost computes a cost in exact decimals, following the wording of the VOS3000 manual.
func exactCost(r billing.Rate, talk time.Duration) decimal.Decimal {
	threshold := int64(r.Rounding.ThresholdMillis)
	if threshold == 0 {
		threshold = 50
	}
	seconds := talk.Milliseconds() / 1000
	if talk.Milliseconds()%1000 >= threshold {
		seconds++
	}
	if seconds == 0 {
		return decimal.Zero
	}
	billed, inSections, fees := int64(0), int64(0), decimal.Zero
	if rest := seconds - int64(r.Free); rest > 0 {
		rest = max(rest, int64(r.Minimum))
		for item := range strings.SplitSeq(r.Sections.String(), ",") {
			if length, fee, ok := strings.Cut(item, "="); ok && billed < rest {
				billed, fees = billed+decimal.RequireFromString(length).IntPart(), fees.Add(decimal.RequireFromString(fee))
			}
		}
		first, next := max(int64(r.First), 1), max(int64(r.Next), 1)
		if inSections = billed; billed < rest {
			billed += first
		}
		for ; billed < rest; billed += next * max((rest-billed)/next, 1) {
		}
	}
	// Sixty times the fee has a finite number of decimals.
	sixty := decimal.NewFromInt(60)
	fee := exactTalk(r, billed).Sub(exactTalk(r, inSections)).Add(decimal.New(int64(r.ConnectFee), -6).Add(fees).Mul(sixty))
	places := int32(6 - r.Rounding.Drop)
	step := decimal.New(1, -places)
	if r.Rounding.Unit != 0 {
		step = decimal.New(int64(r.Rounding.Unit), -6)
	}
	n, rest := fee.QuoRem(step.Mul(sixty), 0)
	half := rest.Add(rest).Cmp(step.Mul(sixty))
	up := false
	switch r.Rounding.Mode {
	case billing.HalfUp:
		up = half >= 0
	case billing.Up:
		up = !rest.IsZero()
	case billing.HalfEven:
		up = half > 0 || half == 0 && n.IntPart()%2 == 1
	}
	if up {
		n = n.Add(decimal.NewFromInt(1))
	}
	return n.Mul(step)
}

// TestCostIsExact compares Cost with exact decimals.
func TestCostIsExact(t *testing.T) {
	limit := decimal.New(int64(billing.MaxAmount), -6)
	rapid.Check(t, func(t *rapid.T) {
		rate := drawRate(t)
		talk := time.Duration(rapid.Int64Range(0, 4*3600*1000).Draw(t, "ms")) * time.Millisecond
		want := decimal.Min(exactCost(rate, talk), limit)
		if got := decimal.New(int64(rate.Cost(talk)), -6); !got.Equal(want) {
			t.Fatalf("%+v: Cost(%s) = %s, want %s", rate, talk, got, want)
		}
	})
}

// TestAffordsIsExact checks that Cost(Affords(a)) <= a < Cost(Affords(a) + 1 s).
func TestAffordsIsExact(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := drawRate(t)
		a := billing.Amount(rapid.OneOf(
			rapid.Int64Range(0, 100),
			rapid.Int64Range(0, 1_000_000_000),
			rapid.Int64Range(0, int64(billing.MaxAmount)-1),
		).Draw(t, "amount"))
		// The interesting amounts are the exact cost of some duration, and amounts just below that cost.
		if rapid.Bool().Draw(t, "at a step") {
			talk := time.Duration(rapid.IntRange(0, 7200).Draw(t, "talk")) * time.Second
			a = min(rate.Cost(talk), billing.MaxAmount-1)
			a = max(a-billing.Amount(rapid.IntRange(0, 1).Draw(t, "less")), 0)
		}
		checkAffords(t, rate, a)
	})
}

func checkAffords(t *rapid.T, rate billing.Rate, a billing.Amount) {
	const next = time.Second
	d, ok := rate.Affords(a)
	switch {
	case !ok:
		if d != 0 {
			t.Fatalf("%+v: Affords(%d) = %s, false", rate, a, d)
		}
		if least := rate.Cost(rate.Free.Duration() + time.Second); least <= a {
			t.Fatalf("%+v: Affords(%d) is false, the shortest billed call costs %d", rate, a, least)
		}
	case rate.Cost(d) > a:
		t.Fatalf("%+v: Affords(%d) = %s costs %d", rate, a, d, rate.Cost(d))
	case d == billing.Unlimited:
	case rate.Cost(d+next) <= a:
		t.Fatalf("%+v: Affords(%d) = %s, but %s costs %d", rate, a, d, d+next, rate.Cost(d+next))
	case rate.Through(d) != d:
		t.Fatalf("%+v: Affords(%d) = %s is within an increment that ends at %s", rate, a, d, rate.Through(d))
	}
}

// Quotas never reserve more than the account has, and each reservation is exactly the cost of the granted time.
func TestQuotasCoverSections(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := drawRate(t)
		money := min(rate.Cost(time.Duration(rapid.IntRange(0, 1000).Draw(t, "talk"))*time.Second), billing.MaxAmount-1)
		var q billing.Quota
		for !q.Last {
			next, ok := q.Next(rate, money-q.Reserved, true, 0, time.Hour)
			if !ok {
				break
			}
			if q = next; q.Reserved > money || q.Reserved != rate.Cost(q.Granted) {
				t.Fatalf("%+v with %s: quota %+v", rate, money, q)
			}
		}
		if q.Granted < time.Hour && rate.Cost(max(q.Granted, rate.Free.Duration())+time.Second) <= money {
			t.Fatalf("%+v with %s: the call ends after %s although it could continue", rate, money, q.Granted)
		}
	})
}

func TestParseSections(t *testing.T) {
	for _, text := range []string{"60", "0=1", "86401=1", "60=-1", "60=1000000.1", "60=9000000000", "x=1", strings.Repeat("1=1,", billing.MaxSections+1)} {
		if s, err := billing.ParseSections(text); err == nil {
			t.Errorf("%q is read as %s", text, s)
		}
	}
	s, err := billing.ParseSections("60=0.05, 7=0")
	if got := s.Plus(price(t, "0.6")).String(); err != nil || got != "60=0.65,7=0.07" {
		t.Errorf("with a surcharge: %s, %v", got, err)
	}
}

// TestCostNeverFalls checks that a longer call never costs less, which Affords relies on. It also checks that the cost
// stays the same until the end of a billing increment.
func TestCostNeverFalls(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := drawRate(t)
		d := time.Duration(rapid.Int64Range(0, int64(5*time.Hour)).Draw(t, "duration"))
		more := time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(t, "more"))
		if rate.Cost(d) > rate.Cost(d+more) {
			t.Fatalf("%+v: %s costs %d, %s costs %d", rate, d, rate.Cost(d), d+more, rate.Cost(d+more))
		}
		through := rate.Through(d)
		if rate.Cost(d) != 0 && rate.Cost(through) != rate.Cost(d) {
			t.Fatalf("%+v: %s costs %d, but its increment costs %d", rate, d, rate.Cost(d), rate.Cost(through))
		}
	})
}

func BenchmarkCost(b *testing.B) {
	rate := billing.Rate{Price: 14_500_000, ConnectFee: 10_000, First: 30, Next: 6}
	for b.Loop() {
		rate.Cost(187 * time.Second)
	}
}

func BenchmarkAffords(b *testing.B) {
	rate := billing.Rate{Price: 14_500_000, ConnectFee: 10_000, First: 30, Next: 6}
	for b.Loop() {
		rate.Affords(12_345_678)
	}
}
