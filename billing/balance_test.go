package billing_test

import (
	"errors"
	"testing"

	"tandem/billing"
)

const unit = billing.Unit

func TestBalance(t *testing.T) {
	type balance = billing.Balance
	customer := balance{Funds: 10 * unit, Credit: 5 * unit, Reserved: 3 * unit}
	tests := []struct {
		name   string
		before balance
		do     func(balance) (balance, error)
		after  balance // expected balance; unchanged if err is set
		err    error
	}{
		{"hold all that is available", customer, func(b balance) (balance, error) { return b.Reserve(12 * unit) },
			balance{Funds: 10 * unit, Credit: 5 * unit, Reserved: 15 * unit}, nil},
		{"hold more", customer, func(b balance) (balance, error) { return b.Reserve(12*unit + 1) }, customer, billing.ErrFunds},
		{"hold more with overdraft", balance{Overdraft: true}, func(b balance) (balance, error) { return b.Reserve(unit) },
			balance{Overdraft: true, Reserved: unit}, nil},
		{"hold less than nothing", customer, func(b balance) (balance, error) { return b.Reserve(-1) }, customer, billing.ErrNegative},
		{"hold beyond all bounds", balance{Reserved: 1, Overdraft: true}, func(b balance) (balance, error) { return b.Reserve(billing.MaxAmount) },
			balance{Reserved: 1, Overdraft: true}, billing.ErrOverflow},

		{"extend", customer, func(b balance) (balance, error) { return b.Extend(3*unit, 15*unit) },
			balance{Funds: 10 * unit, Credit: 5 * unit, Reserved: 15 * unit}, nil},
		{"extend by more than is available", customer, func(b balance) (balance, error) { return b.Extend(3*unit, 15*unit+1) }, customer, billing.ErrFunds},
		{"extend to less", customer, func(b balance) (balance, error) { return b.Extend(3*unit, 2*unit) }, customer, billing.ErrReservation},
		{"extend what is not reserved", customer, func(b balance) (balance, error) { return b.Extend(4*unit, 5*unit) }, customer, billing.ErrReservation},

		{"release", customer, func(b balance) (balance, error) { return b.Release(3 * unit) },
			balance{Funds: 10 * unit, Credit: 5 * unit}, nil},
		{"release what is not reserved", customer, func(b balance) (balance, error) { return b.Release(3*unit + 1) }, customer, billing.ErrReservation},
		{"release less than nothing", customer, func(b balance) (balance, error) { return b.Release(-1) }, customer, billing.ErrReservation},

		{"post", customer, func(b balance) (balance, error) { return b.Post(unit) },
			balance{Funds: 11 * unit, Credit: 5 * unit, Reserved: 3 * unit}, nil},
		{"take what is available", customer, func(b balance) (balance, error) { return b.Post(-12 * unit) },
			balance{Funds: -2 * unit, Credit: 5 * unit, Reserved: 3 * unit}, nil},
		{"take what is reserved", customer, func(b balance) (balance, error) { return b.Post(-12*unit - 1) }, customer, billing.ErrFunds},
		{"take from the house", balance{Overdraft: true}, func(b balance) (balance, error) { return b.Post(-unit) },
			balance{Funds: -unit, Overdraft: true}, nil},
		{"post beyond all bounds", customer, func(b balance) (balance, error) { return b.Post(billing.MaxAmount) }, customer, billing.ErrOverflow},

		{"lower the credit", customer, func(b balance) (balance, error) { return b.Terms(0, false) },
			balance{Funds: 10 * unit, Reserved: 3 * unit}, nil},
		{"lower a credit that is used", balance{Funds: -unit, Credit: unit}, func(b balance) (balance, error) { return b.Terms(unit-1, false) },
			balance{Funds: -unit, Credit: unit}, billing.ErrFunds},
		{"forbid an overdraft that is used", balance{Funds: -unit, Overdraft: true}, func(b balance) (balance, error) { return b.Terms(0, false) },
			balance{Funds: -unit, Overdraft: true}, billing.ErrFunds},
		{"negative credit", customer, func(b balance) (balance, error) { return b.Terms(-1, false) }, customer, billing.ErrNegative},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			after, err := tt.do(tt.before)
			if !errors.Is(err, tt.err) {
				t.Errorf("error %v, want %v", err, tt.err)
			}
			if after != tt.after {
				t.Errorf("%+v, want %+v", after, tt.after)
			}
		})
	}
}

func TestAvailableNeverWraps(t *testing.T) {
	rich := billing.Balance{Funds: billing.MaxAmount, Credit: billing.MaxAmount}
	if got := rich.Available(); got != billing.MaxAmount {
		t.Errorf("%s, want %s", got, billing.MaxAmount)
	}
	poor := billing.Balance{Funds: -billing.MaxAmount, Reserved: billing.MaxAmount, Overdraft: true}
	if got := poor.Available(); got != -billing.MaxAmount {
		t.Errorf("%s, want %s", got, -billing.MaxAmount)
	}
}
