package deck

import (
	"strings"
	"testing"
	"time"

	"tandem/fsm/core"
)

// A date that is left out lets a price begin at once. So it is read, or the file is refused.
func TestBeginnings(t *testing.T) {
	const plain, titled, dated = "\nCode,Rate\n44,1", "Code,Rate,", "\nCode,Rate,Effective Date\n44,1,2027-01-04"
	zone, err := core.ParseZone("+01:00")
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range [][2]string{
		{"Effective: 4 January 2027" + plain, "2027-01-03 23:00"},
		{"Effective: 4 Sept 2027" + plain, "2027-09-03 23:00"},
		{"Effective:2027-01-04" + plain, "2027-01-03 23:00"},
		{"Effective Date - 2027-01-04,Currency: USD" + plain, "2027-01-03 23:00"},
		{"Effective Date (GMT):,2027-01-04" + plain, "2027-01-04 00:00"},
		{"Effective Date/Time: 2027-01-04 06:00" + plain, "2027-01-04 05:00"},
		{"Effective: 4th of January 2027" + plain, "2027-01-03 23:00"},
		{"Effective: 4 January 2027 at 18:00 GMT" + plain, "2027-01-04 18:00"},
		{"Effective: 4 January 2027 GMT +8" + plain, "2027-01-03 16:00"},
		{"Effective: 4 January 2027\nTime zone: GMT+8" + plain, "2027-01-03 16:00"},
		{"Effective: 00:00 GMT 4 January 2027" + plain, "no date that is known"},
		{"Effective: 31 February 2027" + plain, "no date that is known"},
		{"Effective: 4 January 2027 18:00 CST" + plain, "no time zone"},
		{"Effective: 4 January 2027 from 18:00" + plain, "no time of day"},
		{"Replaces the list effective 1 November 2026\nEffective: 4 January 2027" + plain, "another remark"},
		{"Effective: 4 January 2027\nAll rates are valid from 2027-01-04" + plain, "2027-01-03 23:00"},
		{"Effective: 4 Jan 27,Issued: 2026-12-20 10:15" + plain, "2027-01-03 23:00"},
		{"Effective: 4 January 2027,30 days net,Prices exclude GST" + plain, "2027-01-03 23:00"},
		{"Effective: 4 January 2027,Time zone: GMT" + plain, "2027-01-04 00:00"},
		{"Valid: 2027-01-04 - 2027-01-31" + plain, "2027-01-03 23:00"},
		{"Effective date: 2027-01-04,Effective time: 18:00" + plain, "no time of day"},
		{"Effective: 2027-01-04\nNOC opening times: 9-17 EST\nRates and dates for Asia/Pacific" + plain, "2027-01-03 23:00"},
		{"Effective: 2027-01-04\nTime zone: GMT+5.5" + plain, "is in GMT+5.5"},
		{"Rates are effective upon receipt. (c) 2026" + plain, "at once"},
		{"This offer is valid 30 days from 20 November 2026" + plain, "at once"},
		{"Valid 30 days; effective 4 January 2027" + plain, "2027-01-03 23:00"},
		{"Valid up to 31 December 2027" + plain, "at once"},
		{"Increases are effective 7 days after notice" + plain, "at once"},
		{"Effective immediately (sent 2026-12-20)" + plain, "at once"},
		{"Valid until 31 December 2027" + plain, "at once"},
		{"Effective: 4 January 2027\nCode,Rate,From,To\n44,1,08:00,18:00", "2027-01-03 23:00"},
		{"Effective: 4 January 2027\nCode,Rate,Effective Time\n44,1,18:00", "2027-01-04 17:00"},
		{"Effective: 4 January 2027\nCode,Rate,Effective Date\n44,1,", "2027-01-03 23:00"},
		{"Effective: week 3 of 2027\nCode,Rate,Effective Date\n44,1,2027-01-04", "2027-01-03 23:00"},
		{"Effective: 4 January 2027\nCode,Rate,Effective Date\n44,1,-\n45,1,N/A", "2027-01-03 23:00"},
		{"Effective: 4 January 2027\nCode,Rate,Effective Date\n44,1,immediately", "at once"},
		{"Start Date: 2027-01-04" + plain, "2027-01-03 23:00"},
		{"Activation Date: 2027-01-04" + plain, "2027-01-03 23:00"},
		{"Gültig ab: 04.01.2027" + plain, "2027-01-03 23:00"},
		{"EffectiveDate,2027-01-04" + plain, "2027-01-03 23:00"},
		{"Effective_Date,2027-01-04" + plain, "2027-01-03 23:00"},
		{"Effective starting January 4 2027" + plain, "2027-01-03 23:00"},
		{"Contract start date: 2020-01-01\nEffective: 2027-01-04" + plain, "2027-01-03 23:00"},
		{"Rates are effective for all traffic from 4 January 2027" + plain, "still to come"},
		{"Customer,Effective Date,Currency\nAcme,2027-01-04,USD" + plain, "still to come"},
		{"En vigor: 01/02/2027" + plain, "still to come"},
		{"Issued: 2026-01-04\nExpiry date: Friday 31 December 2027\nNext update: 2027-02-01" + plain, "at once"},
		{"Prices of 4 January 2027" + dated, "2027-01-03 23:00"},
		{"Effective Date: 2027-01-04\nEffective Time: 18:00 GMT" + plain, "time of day in a remark"},
		{"Effective Date: 2027-01-04\nEffective Time: 00:00 GMT" + plain, "2027-01-04 00:00"},
		{"Effective: 4 January 2027 (18:00 GMT)" + plain, "no time of day"},
		{"Effective: 4 January 2027 1800 GMT" + plain, "no time of day"},
		{"Effective: 4 January 2027 00:00 hrs EST" + plain, "2027-01-04 05:00"},
		{"Effective: 4 January 2027 00:00 Eastern Time" + plain, "no time zone"},
		{"Effective: 4 January 2027 00:00 EST" + dated, "2027-01-04 05:00"},
		{"Time zone: -05:00" + dated, "2027-01-04 05:00"},
		{"Time zone - GMT" + dated, "2027-01-04 00:00"},
		{"Time zone: US/Eastern" + dated, "is in US/Eastern"},
		{"Time zone: Eastern Standard Time (EST)" + dated, "2027-01-04 05:00"},
		{"All rates are effective at 00:00 EST on the date shown" + dated, "2027-01-04 05:00"},
		{"All rates are effective at 18:00 GMT on the date shown" + dated, "time of day in a remark"},
		{"Increases are effective 24h after notice" + dated, "2027-01-03 23:00"},
		{dated + "\nAll times are EST", "2027-01-04 05:00"},
		{plain + "\n\nEffective: 4 January 2027", "2027-01-03 23:00"},
		{titled + "Effective Date,Time Zone\n44,1,2027-01-04,EST", "2027-01-04 05:00"},
		{titled + "Effective Date,Effective Time,Time Zone\n44,1,2027-01-04,18:00,GMT+2", "2027-01-04 16:00"},
		{"Effective immediately" + plain + "\nValid from 1 March 2027: our new bank account", "at once"},
		{plain + "\nNew bank details valid from 1 March 2027", "at once"},
		{"Effective: 2027-01-04" + plain + "\nThis list replaces the one effective 2026-11-01", "2027-01-03 23:00"},
		{"Time zone: EST\nOff-peak rates are valid from 20:00 to 08:00" + dated, "2027-01-04 05:00"},
		{"Effective: 2027-01-04\nLow rates valid 20:00-08:00" + plain, "2027-01-03 23:00"},
		{"Periods are based on the time zone of the destination" + dated, "2027-01-03 23:00"},
		{plain + "\nEffective 1 March 2027 our bank details change", "at once"},
		{"All times are Greenwich Mean Time" + dated, "2027-01-04 00:00"},
		{"Time zone: N/A" + dated, "2027-01-03 23:00"},
		{"Time zone:,,Currency: USD" + dated, "2027-01-03 23:00"},
		{"Time zone: Berlin" + dated, "is in Berlin"},
		{"All time zones are GMT" + dated, "2027-01-04 00:00"},
		{"Date: 12/01/2026\nNotice date: 03/12/2026\nEffective immediately" + plain, "at once"},
		{"Date: 11/12/2026" + plain, "at once"},
		{"Validity: 2026-01-01 - 2027-12-31\nValid until (GMT): 31 December 2027\nConfirm no later than 12 January 2027" + plain, "at once"},
		{titled + "Effective Date,Time Zone\n44,1,2027-01-04T00:00:00Z,UTC", "2027-01-04 00:00"},
		{titled + "Effective Date (GMT),Time Zone\n61,1,2027-01-04,GMT+10", "2027-01-04 00:00"},
		{titled + "Effective Date,Time Zone\n44,1,2027-01-04,Europe/London", "is in Europe/London"},
		{titled + "Effective Time\n44,1,18:00", "without a date"},
		{titled + "Effective Date,Effective Time (GMT+8)\n44,1,2027-01-04,06:00", "2027-01-03 22:00"},
		{titled + "Effective Date,Effective Time\n44,1,2027-01-04 00:00:00,18:00", "2027-01-04 17:00"},
		{titled + "Effective Date,Time\n44,1,2027-01-04,18:00", "2027-01-04 17:00"},
		{titled + "Start Date,Start Time\n44,1,2027-01-04,18:00", "2027-01-04 17:00"},
		{titled + "Effective Date (CST)\n44,1,2027-01-04", "is in CST"},
		{titled + "Effective Date [GMT+8]*\n44,1,2027-01-04", "2027-01-03 16:00"},
		{titled + "Effective Date (UTC+08:00) dd/mm/yyyy\n44,1,24/01/2027", "2027-01-23 16:00"},
		{titled + "Effective Date\n44,1,18:00 24/01/2027", "no date that is known"},
		{titled + "effective_date_est\n44,1,2027-01-04", "2027-01-04 05:00"},
		{titled + "Effective Date,Time,CLI Pass Through\n44,1,2027-01-04,00:00-24:00,Yes", "2027-01-03 23:00"},
		{titled + "Effective On\n44,1,2027-01-04", "2027-01-03 23:00"},
		{titled + "Effective To Date\n44,1,2027-01-04", "at once"},
		{titled + "Valid Till Date\n44,1,2027-01-04", "at once"},
		{titled + "Effective Date,End Date,Status\n44,1,2027-01-04,2099-12-31,Deleted", "2027-01-03 23:00"},
		{titled + "Effective Date (GMT),End Date,Status\n44,1,2026-01-04,2027-01-04,Deleted", "2027-01-05 00:00"},
	} {
		d, err := Read([]byte(tt[0]+"\n"), Options{Zone: zone, Now: testNow()})
		if err != nil {
			t.Fatalf("%q: %v", tt[0], err)
		}
		got := "at once"
		if d.Wrong > 0 {
			got = d.Problems[0].Message
		} else if d.Begins != 0 {
			got = time.Unix(int64(d.Begins), 0).UTC().Format(time.DateTime)
		}
		if !strings.Contains(got, tt[1]) {
			t.Errorf("%q: %s, want %s", tt[0], got, tt[1])
		}
	}
}

// A date in a cell of a sheet is a number, and so is much else.
func TestSerialAboveHeading(t *testing.T) {
	for remark, want := range map[string]string{"Effective Date: 46391": "46391", "Valid 30 days": ""} {
		r := reader{head: heading{remarks: []string{remark}}, style: style{sheet: true}}
		if r.readCalendar(); r.calendar.announced != want || r.calendar.unread != nil {
			t.Errorf("%q: %+v", remark, r.calendar)
		}
	}
}

// Below its label, a number of a sheet is a date, too.
func TestSerialBelowLabel(t *testing.T) {
	r := reader{o: Options{Now: testNow()}, style: style{sheet: true}}
	if c := r.remarked([]string{"Customer Effective Date", "Acme 46391"}); c.unread == nil {
		t.Errorf("it is left out: %+v", c)
	}
	if c := r.remarked([]string{"Customer Account", "Acme 46391"}); c != (calendar{}) {
		t.Errorf("a number is taken for a date: %+v", c)
	}
}

// A layout that says where the heading is leaves nothing out that stands above it.
func TestRemarksAboveAChosenHeading(t *testing.T) {
	var o Options
	o.Layout.Heading = 2
	d, err := Read([]byte("Effective: 2027-01-04,EUR\nCode,Rate\n44,1\n"), o)
	if want := time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC); err != nil || int64(d.Begins) != want.Unix() || d.Reading.Currency != "EUR" {
		t.Errorf("%+v, %v, want %v", d, err, want)
	}
}

// What a file leaves open of its dates, the layout says.
func TestDatesByLayout(t *testing.T) {
	var o Options
	o.Layout.Dates, o.Layout.Columns.From = "month-day-year", "Start (CST)"
	d, err := Read([]byte("Code,Rate,Start (CST)\n44,1,02.01.2027\n"), o)
	if want := time.Date(2027, 2, 1, 0, 0, 0, 0, time.UTC); err != nil || int64(d.Begins) != want.Unix() {
		t.Errorf("%+v, %v, want %v", d, err, want)
	}
}

func TestTimesOfCalls(t *testing.T) {
	for _, file := range []string{
		"dst,start,answer,billsec,cost\n4930,2027-01-14 23:59:50,2027-01-15 00:00:00,60,0.01\n4930,2027-01-15 09:00:00,,0,0\n",
		"dst,Start Time,Answer Time,billsec,cost\n4930,2027-01-14 23:59:50,2027-01-15 00:00:00,60,0.01\n",
		"Date,Time (GMT+8),dst,billsec,cost\n2027-01-15,08:00:00,4930,60,0.01\n",
	} {
		var got []string
		_, err := ReadCalls([]byte(file), CallOptions{}, func(c Call) { got = append(got, c.At.UTC().Format(time.DateTime)) })
		if err != nil || len(got) != 1 || got[0] != "2027-01-15 00:00:00" {
			t.Errorf("%q: %v, %v", file, got, err)
		}
	}
}
