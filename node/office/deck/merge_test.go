package deck

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/office/tabular"
)

const before = `prefix,area,price,connect_fee,first,next,minimum,free,from,until,period
1,USA,0.005,0.00,1,1,0,0,,,
33,France,0.01,0.00,1,1,0,0,,,
44,UK,0.01,0.00,60,60,0,0,,,
44,UK,0.02,0.00,60,60,0,0,2027-06-01T00:00:00Z,,
49,Germany,0.02,0.00,1,1,0,0,,,
49,Germany,0.01,0.00,1,1,0,0,,,"sat,sun"
53,Cuba,0.60,0.00,1,1,0,0,,,
`

func read(t *testing.T, text string) *Deck {
	t.Helper()
	d, err := Read([]byte(text), Options{})
	if err != nil || d.Wrong > 0 {
		t.Fatal(err, d)
	}
	return d
}

func rowsOf(d *Deck) (rows []*rates.RateRow) {
	for i := range d.Len() {
		rows = append(rows, new(d.Row(i).RateRow))
	}
	return rows
}

// Prefixes are sorted as text, whether they differ within their sort keys or after them.
func TestOrderOfPrefixes(t *testing.T) {
	var got []string
	for _, row := range rowsOf(read(t, "prefix,price\n5,0.1\n493012342,0.1\n493012341,0.1\n49301234,0.1\n490,0.1\n49,0.1\n")) {
		got = append(got, row.Prefix)
	}
	if len(got) != 6 || !slices.IsSorted(got) {
		t.Errorf("the order is %v", got)
	}
}

// A prefix keeps its old rates until its first date in the deck, and has the deck's rates from then on.
func TestMerge(t *testing.T) {
	for _, tt := range []struct {
		name string
		mode Mode
		deck string
		rows string
		says string // added, removed, raised, lowered, altered, unchanged, later
	}{
		{"the same", Replace, before, "", "0 0 0 0 0 5 0"},
		{
			"replace", Replace, "code,rate,effective date\n1,0.006,2027-01-01\n33,0.009,2026-01-01\n44,0.01,\n55,0.1,2027-01-01\n",
			`1 0.005/1/1 "USA" until 2027-01-01T00:00:00Z|1 0.006/1/1 "USA" from 2027-01-01T00:00:00Z|33 0.009/1/1 "France"|44 0.01/1/1 "UK"|55 0.10/1/1 "" from 2027-01-01T00:00:00Z`,
			"1 2 1 1 1 0 2",
		},
		{
			"update", Update, "code,rate,status\n49,0.03,increase\n53,,deleted\n",
			`1 0.005/1/1 "USA"|33 0.01/1/1 "France"|44 0.01/60/60 "UK" until 2027-06-01T00:00:00Z|44 0.02/60/60 "UK" from 2027-06-01T00:00:00Z|49 0.03/1/1 "Germany"`,
			"0 1 1 0 0 3 0",
		},
		{
			"deleted later", Update, "code,rate,effective date,status\n44,0.01,2027-01-01,deleted\n",
			`1 0.005/1/1 "USA"|33 0.01/1/1 "France"|44 0.01/60/60 "UK" until 2027-01-01T00:00:00Z|49 0.02/1/1 "Germany"|49 0.01/1/1 "Germany" at sat,sun|53 0.60/1/1 "Cuba"`,
			"0 1 0 0 0 4 1",
		},
		{
			"the same terms from a later date", Update, "code,rate,effective date\n1,0.005,2027-01-01\n33,0.01,2026-01-01\n", "", "0 0 0 0 0 5 0",
		},
		{
			"imported late", Replace, "code,rate,effective date\n1,0.004,2026-01-01\n1,0.006,2026-11-01\n1,0.007,2027-01-01\n",
			`1 0.006/1/1 "USA" until 2027-01-01T00:00:00Z|1 0.007/1/1 "USA" from 2027-01-01T00:00:00Z`, "0 4 1 0 0 0 1",
		},
		{"close", Close, "code,rate\n1,0\n33,0\n44,0\n49,0\n", `53 0.60/1/1 "Cuba"`, "0 4 0 0 0 1 0"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			old := read(t, before)
			if tt.rows == "" {
				var same []string
				for i := range old.Len() {
					same = append(same, show(new(old.Row(i))))
				}
				tt.rows = strings.Join(same, "|")
			}
			chunks, out, _ := Merge(slices.Values(rowsOf(old)), read(t, tt.deck), tt.mode, core.InstantOf(testNow()), 0)
			var rows []rates.RateRow
			for _, chunk := range chunks {
				for i := range chunk.Len() {
					rows = append(rows, chunk.Row(i))
				}
			}
			var got []string
			for _, r := range rows {
				got = append(got, show(&Row{RateRow: r}))
			}
			if text := strings.Join(got, "|"); text != tt.rows {
				t.Errorf("rows\n%s\nwant\n%s", text, tt.rows)
			}
			if says := fmt.Sprint(out.Added, out.Removed, out.Raised, out.Lowered, out.Altered, out.Unchanged, out.Later); says != tt.says {
				t.Errorf("%s, want %s", says, tt.says)
			}
			if len(out.New) != out.Added {
				t.Errorf("%d prefixes are added, but the summary lists %v", out.Added, out.New)
			}
		})
	}
}

// Partial decks with past and future dates are merged, and the result is compared with a model of one price per day.
func TestMergeAgainstDays(t *testing.T) {
	const codes, days = 3, 30
	rng := rand.New(rand.NewPCG(1, 2))
	day := func(d int) core.Instant { return core.Instant(time.Date(2027, 1, d, 0, 0, 0, 0, time.UTC).Unix()) }
	for range 50 {
		var rows []*rates.RateRow
		var want [codes][days]billing.Price // 0 means that the prefix has no rate
		for now := 1; now < 12; now += 1 + rng.IntN(3) {
			from, file := max(now, rng.IntN(2)*rng.IntN(25)), "code,rate,effective date,status\n"
			for c := range codes {
				for d := 1 + rng.IntN(20); d < days; d += 1 + rng.IntN(20) {
					p := rng.IntN(4)
					file += fmt.Sprintf("%d,%d,2027-01-%02d,%s\n", c+1, p, d, [4]string{"deleted"}[p])
					for later := max(d, from); later < days; later++ {
						want[c][later] = billing.Price(p) * billing.Par
					}
				}
			}
			chunks, _, _ := Merge(slices.Values(rows), read(t, file), Update, day(now), day(from))
			var got [codes][days]billing.Price
			rows = nil
			for _, chunk := range chunks {
				for i := range chunk.Len() {
					r := chunk.Row(i)
					for d := now; d < days; d++ {
						if r.From <= day(d) && (r.Until == 0 || r.Until > day(d)) {
							got[r.Prefix[0]-'1'][d] += r.Price
						}
					}
					rows = append(rows, &r)
				}
			}
			for c := range codes {
				if !slices.Equal(got[c][now:], want[c][now:]) {
					t.Fatalf("code %d from day %d:\n got %v\nwant %v\nafter %s", c+1, now, got[c][now:], want[c][now:], file)
				}
			}
		}
	}
}

func TestMoves(t *testing.T) {
	var old, deck strings.Builder
	old.WriteString("code,rate\n")
	deck.WriteString("code,rate\n")
	for i := 10; i < 40; i++ {
		fmt.Fprintf(&old, "%d,0.1\n", i)
		fmt.Fprintf(&deck, "%d,0.%d\n", i, i)
	}
	deck.WriteString("7,1\n")
	old.WriteString("7,0.1\n")
	_, out, _ := Merge(slices.Values(rowsOf(read(t, old.String()))), read(t, deck.String()), Replace, core.InstantOf(testNow()), 0)
	if len(out.Moves) != 10 || out.Moves[0].Prefix != "7" || out.Moves[0].Row != 32 || out.Moves[1].Prefix != "39" || len(out.Tenfold) != 1 || out.Raised != 30 {
		t.Errorf("%+v", out)
	}
}

// A million prefixes are read and merged in a few seconds.
func BenchmarkMillion(b *testing.B) {
	var text strings.Builder
	text.WriteString("Dial Code,Destination,Rate,Interval,Effective Date\n")
	for i := range 1_000_000 {
		fmt.Fprintf(&text, "%d,Area %d,0.%04d,60/%d,2026-01-01\n", 10_000_000+i*7, i/100, i%9000+1, 1+i%60)
	}
	file := []byte(text.String())
	for b.Loop() {
		start := time.Now()
		d, err := Read(file, Options{})
		if err != nil || d.Wrong > 0 || d.Len() != 1_000_000 {
			b.Fatal(err, d.Len())
		}
		b.ReportMetric(time.Since(start).Seconds(), "s/read")
		Merge(slices.Values(rowsOf(d)), d, Replace, core.InstantOf(testNow()), 0)
	}
}

// testNow is the time at which the test decks are imported.
func testNow() core.Time { return core.Time(time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC).UnixMicro()) }

// BenchmarkWorkbook reads 100,000 rates that are sorted by destination name, as carriers send them.
func BenchmarkWorkbook(b *testing.B) {
	const count = 100_000
	rows := [][]any{{"Dial Code", "Destination", "Rate", "Interval"}}
	for i := range count {
		area := i / 200 * 7919 % (count / 200)
		rows = append(rows, []any{fmt.Sprint(49_000_000 + 1000*area + i%200), fmt.Sprint("Area ", area), tabular.Number(fmt.Sprintf("0.%d", 1000+i%8999)), "60/1"})
	}
	var file bytes.Buffer
	if err := tabular.WriteXLSX(&file, slices.Values(rows)); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if d, err := Read(file.Bytes(), Options{}); err != nil || d.Len() != count {
			b.Fatal("the workbook was not read completely:", err)
		}
	}
}

// The preview of an update must not show a default in place of a term that stays.
func TestPreviewNamesKeptTerms(t *testing.T) {
	d := read(t, "code,rate\n44,0.02\n")
	for mode, want := range map[Mode][]string{Update: {"connect_fee", "increments"}, Replace: nil} {
		if _, out, _ := Merge(slices.Values(rowsOf(d)), d, mode, core.InstantOf(testNow()), 0); !slices.Equal(out.Reading.Rates[0].Kept, want) {
			t.Errorf("%s keeps %q", mode, out.Reading.Rates[0].Kept)
		}
	}
}

func TestNewDestinationKeepsNoTerms(t *testing.T) {
	old, d := read(t, "code,rate\n44,0.02\n"), read(t, "code,rate\n447,0.03\n337,0.05\n")
	_, out, _ := Merge(slices.Values(rowsOf(old)), d, Update, core.InstantOf(testNow()), 0)
	if below, apart := out.Reading.Rates[0], out.Reading.Rates[1]; len(below.Kept) != 2 || apart.Kept != nil {
		t.Errorf("%s keeps %q, and %s keeps %q", below.Prefixes, below.Kept, apart.Prefixes, apart.Kept)
	}
}
