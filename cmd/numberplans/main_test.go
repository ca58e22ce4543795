package main

import (
	"bytes"
	"fmt"
	"os"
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
