package deck

import (
	"bytes"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/node/client"
	"tandem/node/office/tabular"
)

func mustRead(t *testing.T, file string) *Deck {
	t.Helper()
	d, err := Read([]byte(file), Options{})
	if err != nil || d.Wrong > 0 {
		t.Fatalf("%v %+v", err, d)
	}
	return d
}

func TestOffer(t *testing.T) {
	before := mustRead(t, "code,rate,increment\n1,0.012,1\n33,0.5,1\n44,0.1,1\n49,0.55,1\n")
	bought := mustRead(t, "name,code,rate,increment,effective date\nUS,1,0.01,1,\n=cmd(),44,0.12345,60/1,\nUK,44,0.1,60/1,2033-06-01\nDE,49,0.5,60,\nCN,86,0,1,\n")
	rows, err := (Markup{Percent: 10 * billing.Par, Margin: billing.Par / 500, Decimals: 3}).Apply(slices.Values(rowsOf(bought)))
	if err != nil {
		t.Fatal(err)
	}
	const want = `Destination,Code,Rate (EUR),Connect Fee,Increment,Minimum,Free Seconds,Period,Effective Date,End Date,Change
US,1,0.012,0.00,1/1,0,0,,,,Unchanged
'=cmd(),44,0.136,0.00,60/1,0,0,,2033-05-18T03:33:20Z,2033-06-01T00:00:00Z,Increase
UK,44,0.11,0.00,60/1,0,0,,2033-06-01T00:00:00Z,,Decrease
DE,49,0.55,0.00,60/60,0,0,,2033-05-18T03:33:20Z,,Changed
CN,86,0.002,0.00,1/1,0,0,,2033-05-18T03:33:20Z,,New
,33,0.50,0.00,1/1,0,0,,2033-05-18T03:33:20Z,,Deleted
`
	for format, write := range map[string]func(io.Writer, iter.Seq[[]any]) error{"csv": tabular.WriteCSV, "xlsx": tabular.WriteXLSX} {
		var file bytes.Buffer
		if err := write(&file, Offer(rows, before, "EUR", 2e9)); err != nil || format == "csv" && file.String() != want {
			t.Fatalf("%s: %v\n%s", format, err, &file)
		}
		if back := mustRead(t, file.String()); back.Len() != 6 || !back.Row(1).Close || back.Row(2).Price != 136_000_000 || back.Row(2).From != 2e9 {
			t.Errorf("%s is read back as %+v", format, back)
		}
	}
}

func TestReadCalls(t *testing.T) {
	zone := time.FixedZone("", 3600)
	want := time.Date(2026, 2, 1, 10, 0, 0, 0, zone)
	for file, readable := range map[string]bool{
		"Calls\n\nDate;Time;B-Number;Duration;Amount EUR\n01.02.2026;10:00;4420;1:30;0,015\nTotal;;;1:30;0,015\n":                  true,
		"Start Time,Destination,Called Number,Minutes,Cost\n2/1/2026 10:00:00,UK,4420,1.5,0.015\n2/13/2026 10:00:00,UK,4420,1,1\n": true,
		"connect_time|cld|billsec|charge\n2026-02-01T09:00:00Z|4420|90|0.0149996\n":                                                true,
		"start,callee,duration,cost\n2/1/2026 10:00:00,4420,90,0.015\n":                                                            false,
		"start,callee,duration,cost\n2026-02-01 10:00:00,4420,NaN,0.015\n":                                                         false,
		"start,callee,duration,cost USD\n2026-02-01 10:00:00,4420,90,0.015\n":                                                      false,
		"callee,duration,cost\n4420,90,0.015\n":                                                                                    false,
	} {
		var calls []Call
		_, err := readCalls([]byte(file), CallOptions{Zone: zone, Currency: "EUR"}, func(c Call) { calls = append(calls, c) })
		if (err == nil) != readable {
			t.Errorf("%q: %v", file, err)
		} else if readable && (!calls[0].At.Equal(want) || calls[0].Callee != "4420" || calls[0].Duration != 90*time.Second || calls[0].Cost != 15_000) {
			t.Errorf("%q: %+v", file, calls)
		}
	}
}

// Small malicious files must not consume gigabytes of memory or hours of CPU time.
func TestBombs(t *testing.T) {
	ranges := strings.Repeat("10000-19999;", 50_000)
	for name, rows := range map[string]string{
		"rows of ranges": strings.Repeat("10000-19999,1\n", sampleRows-1),
		"wrong rows":     strings.Repeat("10000-19999;x,1\n", sampleRows-1),
		"cell of ranges": ranges + ",1\n",
		"separators":     strings.Repeat(",", 2*tabular.MaxRowBytes),
	} {
		if _, err := Read([]byte("code,rate\n"+rows), Options{MaxRows: 50_000}); !errors.Is(err, tabular.ErrTooLarge) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func readCalls(file []byte, o CallOptions, each func(Call)) (client.DeckReading, error) {
	return ReadCalls(io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))), o, func(c Call) error {
		each(c)
		return nil
	})
}
