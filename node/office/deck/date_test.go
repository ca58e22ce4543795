package deck

import (
	"testing"
	"time"
)

func TestStamps(t *testing.T) {
	home := time.FixedZone("", 3600)
	for value, want := range map[string]string{
		"2027-01-24":                      "2027-01-23T23:00:00Z",
		"2027-01-24T06:30:15.25Z":         "2027-01-24T06:30:15.25Z",
		"2027-01-24T06:30:00+05:30":       "2027-01-24T01:00:00Z",
		"2027-01-24 06:30:00 -0500":       "2027-01-24T11:30:00Z",
		"2027-01-24 06:30:00 +0000 UTC":   "2027-01-24T06:30:00Z",
		"2027-01-24 06:30:00+02":          "2027-01-24T04:30:00Z",
		"2027-01-24 GMT":                  "2027-01-24T00:00:00Z",
		"2027-01-24 24:00":                "2027-01-24T23:00:00Z",
		"24/01/2027 6:30 (GMT +2)":        "2027-01-24T04:30:00Z",
		"1/24/27 12:00 AM":                "2027-01-23T23:00:00Z",
		"1/24/2027 6:30:00PM EST":         "2027-01-24T23:30:00Z",
		"24.01.2027 06:30":                "2027-01-24T05:30:00Z",
		"24-JAN-27 06:30:00":              "2027-01-24T05:30:00Z",
		"Jan 24 2027":                     "2027-01-23T23:00:00Z",
		"August 1st, 2027":                "2027-07-31T23:00:00Z",
		"Sun, 24 Jan 2027 06:30:00 +0100": "2027-01-24T05:30:00Z",
		"20270124063000":                  "2027-01-24T05:30:00Z",
		"2027-01-24 06:30 CST":            errZone.Error(),
		"2027-01-24 25:00":                errClock.Error(),
		"2027-01-24 13:00 PM":             errClock.Error(),
		"2027-02-30":                      errDate.Error(),
		":":                               errDate.Error(),
		"1/2/2027 06:30":                  errDateOrder.Error(),
	} {
		s, err := new(style).stampOf(value, "")
		got := s.in(home).UTC().Format(time.RFC3339Nano)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q: %s, want %s", value, got, want)
		}
	}
}

func TestZonesInTitles(t *testing.T) {
	for title, want := range map[string]string{
		"Effective Date (GMT + 05:30)": "Effective Date", "valid_from_utc": "valid_from", "Start CET": "Start",
		"Interval -1": "Interval -1", "Dial Codes A-Z": "Dial Codes A-Z", "": "",
	} {
		if zone, rest := zoneIn(title); rest != want || (zone == nil) != (rest == title) {
			t.Errorf("%q: %q and %v", title, rest, zone)
		}
	}
}
