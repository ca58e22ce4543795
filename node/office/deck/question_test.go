package deck

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tandem/node/client"
)

// outcome returns the rates of a deck, or else its open questions, its first invalid row or its error.
func outcome(file string, o Options) (string, client.DeckLayout) {
	d, err := Read([]byte(file), o)
	var parts []string
	if open, ok := errors.AsType[*QuestionError](err); ok {
		for _, q := range open.Questions {
			parts = append(parts, q.Location)
		}
		return "asks about " + strings.Join(parts, ", "), o.Profile
	}
	if err != nil {
		return err.Error(), o.Profile
	}
	if d.Wrong > 0 {
		return fmt.Sprintf("invalid row %d", d.Problems[0].Row), o.Profile
	}
	for i := range d.Len() {
		parts = append(parts, strings.Replace(show(new(d.Row(i))), ` ""`, "", 1))
	}
	return strings.Join(parts, "; "), d.Profile
}

func layout(t *testing.T, text string) (l client.DeckLayout) {
	t.Helper()
	if err := json.Unmarshal([]byte("{"+text+"}"), &l); err != nil {
		t.Fatal(err)
	}
	return l
}

func TestQuestions(t *testing.T) {
	for _, tt := range []struct{ file, answers, want string }{
		{"Country Code,Area Code,Complete Code,Rate (USD / Min),Rate Change,Pulse,Notes\n93,70,9370,0.12,New,60/1,\n", ``, "9370 0.12/60/1"},
		{"Country Code,Area Code,Complete Code,Rate\n93,70,9371,0.12\n", ``, "invalid row 2"},
		{"Country Code,Code,Rate\n44,20,0.1\n", ``, "invalid row 2"},
		{"Country Code,Code,Rate\n44,20,0.1\n", `"columns":{"area_code":"Code"}`, "4420 0.10/1/1"},
		{"Country Code,Area Code,Rate\n44,4420,0.1\n", ``, "asks about column 2"},
		{"Code,Rate\n685,1.2\nCalls to Samoa are billed 60/60.\n", ``, "asks about row 3"},
		{"Billing increments: 60/60\nCode,Rate\n685,1.2\n", ``, "asks about row 1"},
		{"Billing increments: 60/60\nCode,Rate\n685,1.2\n", `"increments":"60/60","ignore_rows":[1]`, "685 1.20/60/60"},
		{"Code,Rate\n34,1\nTotal: 1 rows\n", `"ignore_notes":["Total: * rows"]`, "34 1.00/1/1"},
		{"Code,Rate\n34,1\nTotal: 1 rows, all 60/60\n", `"ignore_notes":["Total: * rows"]`, "asks about row 3"},
		{"Code,Rate,Price Per Call\n34,0.01,0.15\n", ``, "asks about column 3"},
		{"Code,Rate,Price Per Call\n34,0.01,0.15\n", `"columns":{"connect_fee":"3"}`, "34 0.01/1/1 fee 0.15 minimum 0 free 0"},
		{"Code,Rate,Surcharge per min,Connect fee per min\n34,0.01,0.2,0.2\n", ``, "asks about column 3, column 4"},
		{"Code,Rate,Min Charge,Minimum (min),Rate %\n34,0.01,1,1,1\n", ``, "asks about column 3, column 4, column 5"},
		{"Code,Rate (cents),Connect Fee\n34,1,2\n", ``, "asks about column 3"},
		{"Code,Rate,Connect Fee (cents)\n34,1,2\n", ``, "34 1.00/1/1 fee 0.02 minimum 0 free 0"},
		{"Code,Rate (USD),Connect Fee (€)\n34,1,2\n", ``, "cannot read the file: the file has prices in USD and in EUR"},
		{"Code,Rate,\n34,1,\n35,1,60/60\n", ``, "asks about column 3"},
		{"Code,Rate,Rate\n34,1,2\n", ``, "asks about column 3"},
		{"Code,Old Rate\n34,1\n", ``, "asks about columns, column 2"},
		{"Code,Rate,Status\n34,1,Pending\n", ``, "invalid row 2"},
		{"Code,Rate,Increment\n34,1,1 hour\n", ``, "invalid row 2"},
		{"Code,Rate\n34,1\n", `"columns":{"price":"Rtae"}`, `cannot read the file: column "Rtae" not found; the file has Code, Rate`},
		{"NPANXX,Rate\n201555,0.004\n", ``, "1201555 0.004/1/1"},
		{"NPA,NXX,Rate\n201,555,0.004\n", ``, "1201555 0.004/1/1"},
		{"NPA-NXX,Rate\n1-201-555,0.004\n", ``, "1201555 0.004/1/1"},
		{"Area Code,Rate\n201,0.004\n", ``, "asks about columns, column 1"},
		{"Area Code,Rate\n201,0.004\n", `"country_code":"1"`, "1201 0.004/1/1"},
		{"Prefix,Interstate,Local\n1201555,0.004,0.03\n", `"columns":{"price":"Interstate"}`, "asks about column 3"},
		{"93,0.18,1\n685,1.20,60\n", `"columns":{"prefix":"1","price":"2"}`, "asks about column 3"},
		{"93,0.18,1\n685,1.20,60\n", `"columns":{"prefix":"1","price":"2","increments":"3"}`, "685 1.20/60/60; 93 0.18/1/1"},
		{"Offer\n1907,200,1\n", `"columns":{"country_code":"1","area_code":"2","price":"3"},"ignore_rows":[1]`, "1907200 1.00/1/1"},
		{"93;0,18\n", `"columns":{"prefix":"1","price":"2"}`, "cannot read the file: the separator could be comma or semicolon: say which it is"},
	} {
		if got, _ := outcome(tt.file, Options{Answers: layout(t, tt.answers)}); got != tt.want {
			t.Errorf("%q with {%s}:\n got %s\nwant %s", tt.file, tt.answers, got, tt.want)
		}
	}
}

// A saved answer applies to the same column or note in a later file, and never to a different column or note at the
// same position.
func TestProfile(t *testing.T) {
	legal := strings.Repeat("These terms apply. ", 100)
	var profile client.DeckLayout
	for _, step := range []struct{ file, answers, want string }{
		{"Gold\nCode,Buy,Quality\n34,1,A\n" + legal, `"columns":{"price":"2"},"ignore_columns":["3"],"ignore_rows":[1,4]`, "34 1.00/1/1"},
		{legal + "\nQuality,Code,Buy\nA,34,2\nGold", ``, "34 2.00/1/1"},
		{"All calls 60/60\nCode,Buy,Setup\n34,1,2\n" + legal + "60/60", ``, "asks about column 3, row 1, row 4"},
		{"34,x,3\n", `"columns":{"prefix":"1","price":"3"},"ignore_columns":["2"]`, "34 3.00/1/1"},
		{"34,x,4\n", ``, "34 4.00/1/1"},
		{"34,x,4,60\n", ``, "asks about column 4"},
		{"Code,Rate,Connect Fee\n34,5,1\n", ``, "34 5.00/1/1 fee 1.00 minimum 0 free 0"},
	} {
		var got string
		if got, profile = outcome(step.file, Options{Profile: profile, Answers: layout(t, step.answers)}); got != step.want {
			t.Errorf("%.80q:\n got %s\nwant %s\nprofile %+v", step.file, got, step.want, profile)
		}
		if err := CheckProfile(profile); err != nil {
			t.Error(err)
		}
	}
}

// Whatever text is added to a deck, in a cell of a new column or in a row of its own, the deck is either rejected or
// read differently. The text is never dropped.
func TestNothingIsDropped(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	words := strings.Fields("rate fee connect per call min billing increment first next minimum free peak effective " +
		"date surcharge notes block USD cents % 60/60 from time zone")
	phrase := func() string {
		text := words[random.IntN(len(words))]
		for range random.IntN(3) {
			text += " " + words[random.IntN(len(words))]
		}
		return text
	}
	rows := []string{"Destination,Code,Rate", "Spain,34,0.01", "Samoa,685,1.20"}
	original, _ := outcome(strings.Join(rows, "\n"), Options{})
	for range 1000 {
		changed := slices.Clone(rows)
		if random.IntN(2) == 0 {
			changed[0] += "," + phrase()
			changed[1+random.IntN(2)] += ",30"
		} else {
			changed = slices.Insert(changed, random.IntN(4), strings.Repeat(",", random.IntN(4))+phrase())
		}
		if got, _ := outcome(strings.Join(changed, "\n"), Options{}); got == original {
			t.Errorf("imported as if nothing had been added: %q", changed)
		}
	}
}

func TestCallsWithoutHeader(t *testing.T) {
	o := CallOptions{Layout: layout(t, `"columns":{"start":"1","callee":"3","duration":"4","cost":"5"}`)}
	var got []string
	_, err := readCalls([]byte("2027-01-15 08:00:00,x,4930,4,0.5\n2027-01-15 09:00:00,y,4940,60,1\n"), o, func(c Call) {
		got = append(got, fmt.Sprint(c.Row, " ", c.Callee, " ", c.Duration, " ", c.Cost))
	})
	if want := []string{"1 4930 4s 0.50", "2 4940 1m0s 1.00"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// The preview names exactly the saved answers that apply to the file.
func TestInheritedAnswers(t *testing.T) {
	saved := layout(t, `"increments":"60/60","columns":{"connect_fee":"Extra"},"ignore_columns":["Quality"],"ignore_notes":["Gold *"]`)
	for _, tt := range []struct{ file, answers, want string }{
		{"Code,Rate\n34,1\n", ``, `{"increments":"60/60"}`},
		{"Code,Rate\n34,1\n", `"increments":"1/1"`, `null`},
		{"Code,Rate,Extra\n34,1,2\n", `"increments":"1/1","ignore_columns":["3"]`, `null`},
		{
			"Gold route\nCode,Rate,Extra,Quality\n34,1,2,A\n", `"increments":"1/1"`,
			`{"columns":{"connect_fee":"Extra"},"ignore_columns":["Quality"],"ignore_notes":["Gold *"]}`,
		},
	} {
		d, err := Read([]byte(tt.file), Options{Profile: saved, Answers: layout(t, tt.answers)})
		if err != nil {
			t.Fatalf("%q: %v", tt.file, err)
		}
		if got, err := json.Marshal(d.Reading.Profile); err != nil || string(got) != tt.want {
			t.Errorf("%q with %s: got %s, %v; want %s", tt.file, tt.answers, got, err, tt.want)
		}
	}
}
