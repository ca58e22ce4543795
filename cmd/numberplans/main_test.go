package main

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/nyaruka/phonenumbers"

	"tandem/fsm/number"
)

func TestTableIsCurrent(t *testing.T) {
	want, err := generate()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile("../../fsm/number/country_table.go"); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the table is out of date (%v): run go generate ./fsm/number", err)
	}
}

// TestPossibleAgreesWithTheLibrary tries the library's example numbers, and the same numbers with every other length.
func TestPossibleAgreesWithTheLibrary(t *testing.T) {
	impossible, accepted := 0, 0
	for region := range phonenumbers.GetSupportedRegions() {
		for _, kind := range []phonenumbers.PhoneNumberType{phonenumbers.FIXED_LINE, phonenumbers.MOBILE, phonenumbers.TOLL_FREE} {
			example := phonenumbers.GetExampleNumberForType(region, kind)
			if example == nil {
				continue
			}
			code, national := example.GetCountryCode(), phonenumbers.GetNationalSignificantNumber(example)
			if n := fmt.Sprint(code, national); !number.Possible(n) {
				t.Errorf("%s: the valid number %s is rejected", region, n)
			}
			if len(phonenumbers.GetRegionCodesForCountryCode(int(code))) > 1 || kind != phonenumbers.FIXED_LINE {
				continue // the library checks only the lengths of a shared code's main region
			}
			for digits := uint64(2222); digits < 1e13; digits = 10*digits + 2 {
				other := &phonenumbers.PhoneNumber{CountryCode: &code, NationalNumber: &digits}
				if phonenumbers.IsPossibleNumberWithReason(other) != phonenumbers.IS_POSSIBLE {
					if impossible++; number.Possible(fmt.Sprintf("%d%d", code, digits)) {
						accepted++
					}
				}
			}
		}
	}
	if accepted > 0 || impossible == 0 {
		t.Errorf("%d of %d impossible numbers are accepted", accepted, impossible)
	}
}

// TestTypesAgreeWithTheLibrary changes the digits of every example number at random, and compares the valid results.
func TestTypesAgreeWithTheLibrary(t *testing.T) {
	types := map[phonenumbers.PhoneNumberType]number.Type{
		phonenumbers.MOBILE: number.Mobile, phonenumbers.TOLL_FREE: number.TollFree, phonenumbers.PREMIUM_RATE: number.Premium,
	}
	rng, compared := rand.New(rand.NewPCG(1, 2)), 0
	for _, region := range slices.Sorted(maps.Keys(phonenumbers.GetSupportedRegions())) {
		for kind := phonenumbers.FIXED_LINE; kind < phonenumbers.UNKNOWN; kind++ {
			example := phonenumbers.GetExampleNumberForType(region, kind)
			for i := 0; example != nil && i < 20; i++ {
				digits := []byte(phonenumbers.GetNationalSignificantNumber(example))
				for range min(i, 3) {
					digits[rng.IntN(len(digits))] = byte('0' + rng.IntN(10))
				}
				n := fmt.Sprintf("%d%s", example.GetCountryCode(), digits)
				parsed, err := phonenumbers.Parse("+"+n, "")
				if err != nil || !phonenumbers.IsValidNumber(parsed) || phonenumbers.Format(parsed, phonenumbers.E164) != "+"+n || len(n) <= number.LongestExtension {
					continue
				}
				compared++
				if got, length := number.TypeOf(n); got != types[phonenumbers.GetNumberType(parsed)] || length == 0 {
					t.Errorf("%s: type %d by %d digits, but the library says %d", n, got, length, phonenumbers.GetNumberType(parsed))
				}
				if short, _ := number.DropTrunk(n); short != n {
					t.Errorf("the valid number %s is changed to %s", n, short)
				}
			}
		}
	}
	if compared < 10_000 {
		t.Errorf("only %d numbers were compared", compared)
	}
}
