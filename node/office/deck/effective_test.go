package deck

import (
	"errors"
	"strings"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/node/office/tabular"
)

// Every effective date is either read or raised as a question. An overlooked date would make prices apply at once.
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
		{"Effective: 4th of January 2027" + plain, "2027-01-03 23:00"},
		{"Effective: 4 January 2027 GMT +8" + plain, "2027-01-03 16:00"},
		{"Effective: 4 January 2027\nTime zone: GMT+8" + plain, "2027-01-03 16:00"},
		{"Effective: 4 January 2027\nCode,Rate,From,To\n44,1,08:00,18:00", "2027-01-03 23:00"},
		{"Effective: 4 January 2027\nCode,Rate,Effective Time\n44,1,18:00", "2027-01-04 17:00"},
		{"Effective: 4 January 2027\nCode,Rate,Effective Date\n44,1,", "2027-01-03 23:00"},
		{"Effective: 4 January 2027\nCode,Rate,Effective Date\n44,1,-\n45,1,N/A", "2027-01-03 23:00"},
		{"Effective: 4 January 2027\nCode,Rate,Effective Date\n44,1,immediately", "at once"},
		{"Gültig ab: 04.01.2027" + plain, "2027-01-03 23:00"},
		{"Effective: 4 January 2027 00:00 EST" + dated, "2027-01-04 05:00"},
		{"Time zone: -05:00" + dated, "2027-01-04 05:00"},
		{titled + "Effective Date,Time Zone\n44,1,2027-01-04,EST", "2027-01-04 05:00"},
		{titled + "Effective Date,Effective Time,Time Zone\n44,1,2027-01-04,18:00,GMT+2", "2027-01-04 16:00"},
		{titled + "Effective Date,Time Zone\n44,1,2027-01-04T00:00:00Z,UTC", "2027-01-04 00:00"},
		{titled + "Effective Date (GMT),Time Zone\n61,1,2027-01-04,GMT+10", "2027-01-04 00:00"},
		{titled + "Effective Date,Time Zone\n44,1,2027-01-04,Europe/London", "is in Europe/London"},
		{titled + "Effective Date,Effective Time (GMT+8)\n44,1,2027-01-04,06:00", "2027-01-03 22:00"},
		{titled + "Effective Date,Effective Time\n44,1,2027-01-04 00:00:00,18:00", "2027-01-04 17:00"},
		{titled + "Effective Date\n44,1,18:00 24/01/2027", "not a recognized date"},
		{titled + "effective_date_est\n44,1,2027-01-04", "2027-01-04 05:00"},
		{titled + "Effective On\n44,1,2027-01-04", "2027-01-03 23:00"},
		{titled + "Effective Date,End Date,Status\n44,1,2027-01-04,2099-12-31,Deleted", "2027-01-03 23:00"},
		{titled + "Effective Date (GMT),End Date,Status\n44,1,2026-01-04,2027-01-04,Deleted", "2027-01-05 00:00"},
		{"Effective Date - 2027-01-04,Currency: USD" + plain, "asks"},
		{"Effective Date (GMT):,2027-01-04" + plain, "asks"},
		{"Effective Date/Time: 2027-01-04 06:00" + plain, "asks"},
		{"Effective: 4 January 2027 at 18:00 GMT" + plain, "asks"},
		{"Effective: 00:00 GMT 4 January 2027" + plain, "asks"},
		{"Effective: 31 February 2027" + plain, "asks"},
		{"Effective: 4 January 2027 18:00 CST" + plain, "asks"},
		{"Effective: 4 January 2027 from 18:00" + plain, "asks"},
		{"Replaces the list effective 1 November 2026\nEffective: 4 January 2027" + plain, "asks"},
		{"Effective: 4 January 2027\nAll rates are valid from 2027-01-04" + plain, "asks"},
		{"Effective: 4 Jan 27,Issued: 2026-12-20 10:15" + plain, "asks"},
		{"Effective: 4 January 2027,30 days net,Prices exclude GST" + plain, "asks"},
		{"Effective: 4 January 2027,Time zone: GMT" + plain, "asks"},
		{"Valid: 2027-01-04 - 2027-01-31" + plain, "asks"},
		{"Effective date: 2027-01-04,Effective time: 18:00" + plain, "asks"},
		{"Effective: 2027-01-04\nNOC opening times: 9-17 EST\nRates and dates for Asia/Pacific" + plain, "asks"},
		{"Effective: 2027-01-04\nTime zone: GMT+5.5" + plain, "asks"},
		{"Rates are effective upon receipt. (c) 2026" + plain, "asks"},
		{"This offer is valid 30 days from 20 November 2026" + plain, "asks"},
		{"Valid 30 days; effective 4 January 2027" + plain, "asks"},
		{"Valid up to 31 December 2027" + plain, "asks"},
		{"Increases are effective 7 days after notice" + plain, "asks"},
		{"Effective immediately (sent 2026-12-20)" + plain, "asks"},
		{"Valid until 31 December 2027" + plain, "asks"},
		{"Effective: week 3 of 2027\nCode,Rate,Effective Date\n44,1,2027-01-04", "asks"},
		{"Start Date: 2027-01-04" + plain, "asks"},
		{"Activation Date: 2027-01-04" + plain, "asks"},
		{"EffectiveDate,2027-01-04" + plain, "asks"},
		{"Effective_Date,2027-01-04" + plain, "asks"},
		{"Effective starting January 4 2027" + plain, "asks"},
		{"Contract start date: 2020-01-01\nEffective: 2027-01-04" + plain, "asks"},
		{"Rates are effective for all traffic from 4 January 2027" + plain, "asks"},
		{"Customer,Effective Date,Currency\nAcme,2027-01-04,USD" + plain, "asks"},
		{"En vigor: 01/02/2027" + plain, "asks"},
		{"Issued: 2026-01-04\nExpiry date: Friday 31 December 2027\nNext update: 2027-02-01" + plain, "asks"},
		{"Prices of 4 January 2027" + dated, "asks"},
		{"Effective Date: 2027-01-04\nEffective Time: 18:00 GMT" + plain, "asks"},
		{"Effective Date: 2027-01-04\nEffective Time: 00:00 GMT" + plain, "asks"},
		{"Effective: 4 January 2027 (18:00 GMT)" + plain, "asks"},
		{"Effective: 4 January 2027 1800 GMT" + plain, "asks"},
		{"Effective: 4 January 2027 00:00 hrs EST" + plain, "asks"},
		{"Effective: 4 January 2027 00:00 Eastern Time" + plain, "asks"},
		{"Time zone - GMT" + dated, "asks"},
		{"Time zone: US/Eastern" + dated, "asks"},
		{"Time zone: Eastern Standard Time (EST)" + dated, "asks"},
		{"All rates are effective at 00:00 EST on the date shown" + dated, "asks"},
		{"All rates are effective at 18:00 GMT on the date shown" + dated, "asks"},
		{"Increases are effective 24h after notice" + dated, "asks"},
		{dated + "\nAll times are EST", "asks"},
		{plain + "\n\nEffective: 4 January 2027", "asks"},
		{"Effective immediately" + plain + "\nValid from 1 March 2027: our new bank account", "asks"},
		{plain + "\nNew bank details valid from 1 March 2027", "asks"},
		{"Effective: 2027-01-04" + plain + "\nThis list replaces the one effective 2026-11-01", "asks"},
		{"Time zone: EST\nOff-peak rates are valid from 20:00 to 08:00" + dated, "asks"},
		{"Effective: 2027-01-04\nLow rates valid 20:00-08:00" + plain, "asks"},
		{"Periods are based on the time zone of the destination" + dated, "asks"},
		{plain + "\nEffective 1 March 2027 our bank details change", "asks"},
		{"All times are Greenwich Mean Time" + dated, "asks"},
		{"Time zone: N/A" + dated, "asks"},
		{"Time zone:,,Currency: USD" + dated, "asks"},
		{"Time zone: Berlin" + dated, "asks"},
		{"All time zones are GMT" + dated, "asks"},
		{"Date: 12/01/2026\nNotice date: 03/12/2026\nEffective immediately" + plain, "asks"},
		{"Date: 11/12/2026" + plain, "asks"},
		{"Validity: 2026-01-01 - 2027-12-31\nValid until (GMT): 31 December 2027\nConfirm no later than 12 January 2027" + plain, "asks"},
		{titled + "Effective Time\n44,1,18:00", "asks"},
		{titled + "Effective Date,Time\n44,1,2027-01-04,18:00", "asks"},
		{titled + "Start Date,Start Time\n44,1,2027-01-04,18:00", "asks"},
		{titled + "Effective Date (CST)\n44,1,2027-01-04", "asks"},
		{titled + "Effective Date [GMT+8]*\n44,1,2027-01-04", "asks"},
		{titled + "Effective Date (UTC+08:00) dd/mm/yyyy\n44,1,24/01/2027", "asks"},
		{titled + "Effective Date,Time,CLI Pass Through\n44,1,2027-01-04,00:00-24:00,Yes", "asks"},
		{titled + "Effective To Date\n44,1,2027-01-04", "asks"},
		{titled + "Valid Till Date\n44,1,2027-01-04", "asks"},
	} {
		d, err := Read([]byte(tt[0]+"\n"), Options{Zone: zone})
		got := "at once"
		if _, open := errors.AsType[*QuestionError](err); open {
			got = "asks"
		} else if err != nil {
			t.Fatalf("%q: %v", tt[0], err)
		} else if d.Wrong > 0 {
			got = d.Problems[0].Message
		} else if d.Begins != 0 {
			got = time.Unix(int64(d.Begins), 0).UTC().Format(time.DateTime)
		}
		if !strings.Contains(got, tt[1]) {
			t.Errorf("%q: %s, want %s", tt[0], got, tt[1])
		}
	}
}

// A workbook stores the date of a note as a serial number.
func TestSerialAboveHeading(t *testing.T) {
	for note, want := range map[string]string{"Effective Date: 46391": "46391", "Valid 30 days": "", "Valid 30": ""} {
		r := reader{style: style{decimals: tabular.Decimals{Sheet: true}}}
		if r.understand(note); r.calendar.announced != want {
			t.Errorf("%q: %+v", note, r.calendar)
		}
	}
}

// Notes above the header row are still read when the user specifies the position of that row.
func TestRemarksAboveAChosenHeading(t *testing.T) {
	var o Options
	o.Answers.Heading = 3
	d, err := Read([]byte("Effective: 2027-01-04\nCurrency:,EUR\nCode,Rate\n44,1\n"), o)
	if want := time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC); err != nil || int64(d.Begins) != want.Unix() || d.Reading.Currency != "EUR" {
		t.Errorf("%+v, %v, want %v", d, err, want)
	}
}

// The user's layout resolves dates that are ambiguous in the file.
func TestDatesByLayout(t *testing.T) {
	var o Options
	o.Answers.Dates, o.Answers.Zone, o.Answers.Columns = "month-day-year", "-06:00", map[string]string{"from": "Start (CST)"}
	d, err := Read([]byte("Code,Rate,Start (CST)\n44,1,02.01.2027\n"), o)
	if want := time.Date(2027, 2, 1, 6, 0, 0, 0, time.UTC); err != nil || int64(d.Begins) != want.Unix() {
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
		_, err := readCalls([]byte(file), CallOptions{}, func(c Call) { got = append(got, c.At.UTC().Format(time.DateTime)) })
		if err != nil || len(got) != 1 || got[0] != "2027-01-15 00:00:00" {
			t.Errorf("%q: %v, %v", file, got, err)
		}
	}
}
