package route_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"tandem/billing"
	"tandem/fsm/route"
)

// fakeSwitch is a route.Switch that gives predefined answers.
type fakeSwitch struct {
	facts   map[string]route.Facts
	refuse  map[string]route.Reason
	scores  map[string][4]int64 // scores for ByCost and the keys after it
	refused []string            // the gateways for which Refuse was called, in order
	index   *route.Index
	quoted  []route.Ref
}

func (b *fakeSwitch) run(x *route.Index, s *route.Selection, q route.Query) {
	b.index, b.quoted = x, nil
	x.Select(s, q, b)
}

func (b *fakeSwitch) Quote(g []route.Ref) { b.quoted = append(b.quoted, g...) }

func (b *fakeSwitch) Facts(g route.Ref, to *route.Facts) { *to = b.facts[b.index.ID(g)] }

func (b *fakeSwitch) Score(tied []route.RankEntry, k route.Key) {
	for i := range tied {
		tied[i].Score = b.scores[b.index.ID(tied[i].Ref())][k-route.ByCost]
	}
}

func (b *fakeSwitch) Refuse(g route.Ref) route.Reason {
	if !slices.Contains(b.quoted, g) {
		panic("offer without a quote")
	}
	b.refused = append(b.refused, b.index.ID(g))
	return b.refuse[b.index.ID(g)]
}

// index builds an index from lines of the form "id: prefix prefix ...". A "!" after the ID sets Terminate.
func index(t testing.TB, lines ...string) *route.Index {
	t.Helper()
	var gateways []route.Gateway
	for _, line := range lines {
		id, prefixes, _ := strings.Cut(line, ":")
		id, terminate := strings.CutSuffix(id, "!")
		g := route.Gateway{ID: id, Prefixes: strings.Fields(prefixes), Terminate: terminate}
		for i, p := range g.Prefixes {
			if p == "-" {
				g.Prefixes[i] = ""
			}
		}
		gateways = append(gateways, g)
	}
	x, err := route.NewIndex(gateways)
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func query(callee, order string) route.Query {
	o, err := route.ParseOrder(order)
	if err != nil {
		panic(err)
	}
	return route.Query{Callee: callee, Order: o, Explain: true}
}

// show prints a selection: the candidates with their prefixes, and then the skipped gateways.
func show(s *route.Selection) string {
	var words []string
	for _, c := range s.Candidates {
		words = append(words, c.ID+"/"+c.Prefix)
	}
	for _, k := range s.Skipped {
		words = append(words, fmt.Sprintf("-%s(%s)", k.ID, k.Reason))
	}
	return strings.Join(words, " ")
}

func TestSelect(t *testing.T) {
	tests := []struct {
		name   string
		index  []string
		facts  map[string]route.Facts
		refuse map[string]route.Reason
		callee string
		want   string
	}{
		// This is the example from the VOS3000 documentation, a call to 90080001.
		{"continue", []string{"a: 90080", "b: 900", "c: 9"}, nil, nil, "90080001", "a/90080 b/900 c/9"},
		{"terminate", []string{"a: 90080", "b!: 900", "c: 9"}, nil, nil, "90080001", "a/90080 b/900"},
		{"terminate at the longest", []string{"a!: 90080", "b: 900", "c: 9"}, nil, nil, "90080001", "a/90080"},
		{"one of several terminates", []string{"a: 900", "b!: 900", "c: 9"}, nil, nil, "90080001", "a/900 b/900"},
		{"busy terminates too", []string{"a!: 900", "c: 9"}, map[string]route.Facts{"a": {Skip: route.LinesBusy}}, nil,
			"90080001", "-a(all lines busy)"},
		{"out terminates too", []string{"a!: 900", "c: 9"}, map[string]route.Facts{"a": {Skip: route.Out}}, nil,
			"90080001", "a/900"},
		{"one last resort", []string{"a: 9", "b: 9"}, map[string]route.Facts{"a": {Skip: route.Out}, "b": {Skip: route.Unreachable}}, nil,
			"90080001", "a/9 -b(does not answer OPTIONS)"},
		{"no overflow to a suspended gateway", []string{"a: 9", "b: 9"}, map[string]route.Facts{"a": {Skip: route.Out}, "b": {Skip: route.LinesBusy}}, nil,
			"90080001", "-b(all lines busy) -a(out of service)"},
		{"demoted behind shorter prefixes", []string{"a: 900", "b: 9"}, map[string]route.Facts{"a": {Demoted: true}}, nil, "90080001", "b/9 a/900"},
		{"disabled terminates nothing", []string{"a!: 900", "c: 9"}, map[string]route.Facts{"a": {Skip: route.Disabled}}, nil,
			"90080001", "c/9 -a(disabled)"},
		{"not allowed terminates nothing", []string{"a!: 900", "c: 9"}, map[string]route.Facts{"a": {Skip: route.NotAllowed}}, nil,
			"90080001", "c/9 -a(not allowed for this mapping gateway)"},

		{"nothing", []string{"a: 44"}, nil, nil, "90080001", ""},
		{"every callee", []string{"a: -", "b: 44"}, nil, nil, "4420", "b/44 a/"},
		{"empty callee", []string{"a: -", "b: 44"}, nil, nil, "", "a/"},
		{"whole number", []string{"a: 4420"}, nil, nil, "4420", "a/4420"},
		{"longer than the number", []string{"a: 44201"}, nil, nil, "4420", ""},
		{"found once", []string{"a: 44 4420 4"}, nil, nil, "4420", "a/4420"},

		{"priority", []string{"a: 44", "b: 44", "c: 44"}, map[string]route.Facts{"a": {Priority: 2}, "b": {Priority: -1}}, nil,
			"4420", "b/44 c/44 a/44"},
		{"load", []string{"a: 44", "b: 44", "c: 44"},
			map[string]route.Facts{"a": {Live: 2, Lines: 3}, "b": {Live: 6, Lines: 10}, "c": {Live: 7, Lines: 0}}, nil,
			"4420", "c/44 b/44 a/44"},
		{"then id", []string{"b: 44", "a: 44"}, nil, nil, "4420", "a/44 b/44"},
		{"longer prefix before priority", []string{"a: 44", "b: 4"}, map[string]route.Facts{"a": {Priority: 9}}, nil,
			"4420", "a/44 b/4"},

		{"refused", []string{"a: 44", "b: 44", "c: 4"}, nil,
			map[string]route.Reason{"a": route.NoCarrierRate, "c": route.CalleeForbidden},
			"4420", "b/44 -a(no carrier rate) -c(callee forbidden)"},
		{"nine", []string{"a: 4", "b: 4", "c: 4", "d: 4", "e: 4", "f: 4", "g: 4", "h: 4", "i: 4", "j: -"}, nil, nil,
			"4420", "a/4 b/4 c/4 d/4 e/4 f/4 g/4 h/4 -i(enough routes ranked higher) -j(enough routes ranked higher)"},
	}
	var s route.Selection // reused, to check that one search does not affect the next
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b := &fakeSwitch{facts: tt.facts, refuse: tt.refuse}
			b.run(index(t, tt.index...), &s, query(tt.callee, "prefix,priority,load"))
			if got := show(&s); got != tt.want {
				t.Errorf("%s: %q, want %q", tt.callee, got, tt.want)
			}
		})
	}
}

func TestSelectAsksInOrder(t *testing.T) {
	b := &fakeSwitch{facts: map[string]route.Facts{"a": {Priority: 1}, "d": {Skip: route.Disabled}}}
	var s route.Selection
	b.run(index(t, "a: 44", "b: 44", "c: 4", "d: 4"), &s, query("4420", ""))
	if diff := gocmp.Diff([]string{"b", "a", "c"}, b.refused); diff != "" {
		t.Error(diff)
	}
}

func TestBounds(t *testing.T) {
	gateways := make([]route.Gateway, 300)
	facts := map[string]route.Facts{}
	for i := range gateways {
		gateways[i] = route.Gateway{ID: fmt.Sprintf("g%04d", i), Prefixes: []string{"4"}}
		facts[gateways[i].ID] = route.Facts{Skip: route.LinesBusy}
	}
	x, err := route.NewIndex(gateways)
	if err != nil {
		t.Fatal(err)
	}
	var s route.Selection
	b := &fakeSwitch{facts: facts}
	b.run(x, &s, query("44", ""))
	if len(s.Candidates) != 0 || len(s.Skipped) != route.MaxSkipped {
		t.Errorf("%d candidates, %d skipped", len(s.Candidates), len(s.Skipped))
	}
}

func TestNewIndexErrors(t *testing.T) {
	for want, gateways := range map[string][]route.Gateway{
		`gateway "a" is listed twice`: {{ID: "a"}, {ID: "b"}, {ID: "a"}},
		`gateway "a": prefix "4x" contains 'x', but only 0-9, * and # are allowed: not a number`: {{ID: "a", Prefixes: []string{"4x"}}},
	} {
		if _, err := route.NewIndex(gateways); err == nil || err.Error() != want {
			t.Errorf("error %v, want %s", err, want)
		}
	}
}

// TestSelectAgainstModel compares with a search that looks at every gateway, after some were added and removed.
func TestSelectAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		digits := rapid.StringMatching("[12]{0,4}")
		b := &fakeSwitch{facts: map[string]route.Facts{}, refuse: map[string]route.Reason{}, scores: map[string][4]int64{}}
		var gateways []route.Gateway
		for i := range rapid.IntRange(0, 12).Draw(t, "gateways") {
			id := string(rune('a' + i))
			gateways = append(gateways, route.Gateway{
				ID: id, Prefixes: rapid.SliceOfN(digits, 0, 3).Draw(t, "prefixes"), Terminate: rapid.Bool().Draw(t, "terminate"),
			})
			b.facts[id] = route.Facts{
				Priority: rapid.Int32Range(0, 1).Draw(t, "priority"), Live: rapid.Uint32Range(0, 3).Draw(t, "live"),
				Lines: rapid.Uint32Range(0, 4).Draw(t, "lines"), Demoted: rapid.Bool().Draw(t, "demoted"),
				Skip: rapid.SampledFrom([]route.Reason{0, 0, 0, route.Disabled, route.LinesBusy}).Draw(t, "skip"),
			}
			if rapid.Bool().Draw(t, "fixed") {
				gateways[i].Fixed, gateways[i].Priority = true, b.facts[id].Priority
			}
			b.scores[id] = [4]int64(rapid.SliceOfN(rapid.Int64Range(0, 1), 4, 4).Draw(t, "scores"))
			b.refuse[id] = rapid.SampledFrom([]route.Reason{0, 0, route.NoCarrierRate}).Draw(t, "refuse")
		}
		callee := digits.Draw(t, "callee")
		built := rapid.IntRange(0, len(gateways)).Draw(t, "built")
		x, err := route.NewIndex(gateways[built:])
		for _, g := range gateways[:built] {
			err = errors.Join(err, x.Add(g))
		}
		if err != nil {
			t.Fatal(err)
		}
		for range rapid.IntRange(0, len(gateways)/2).Draw(t, "removed") {
			ref := route.Ref(rapid.IntRange(0, len(gateways)-1).Draw(t, "ref"))
			gateways = slices.DeleteFunc(gateways, func(g route.Gateway) bool { return g.ID == x.ID(ref) })
			x.Remove(ref)
		}
		var s route.Selection
		keys := rapid.Permutation(route.KeyNames()[1:]).Draw(t, "order")
		q := query(callee, strings.Join(keys, ","))
		q.Explain = rapid.Bool().Draw(t, "explain")
		b.run(x, &s, q)
		var got []string
		for _, c := range s.Candidates {
			got = append(got, c.ID)
		}
		if diff := gocmp.Diff(model(gateways, b, callee, keys), got); diff != "" {
			t.Errorf("callee %q: %s", callee, diff)
		}
	})
}

// model is a naive implementation of Select that uses no index.
func model(gateways []route.Gateway, b *fakeSwitch, callee string, keys []string) (ids []string) {
	depth := map[string]int{} // length of the longest matching prefix
	floor := 0
	for _, g := range gateways {
		for _, p := range g.Prefixes {
			if old, ok := depth[g.ID]; strings.HasPrefix(callee, p) && (!ok || len(p) > old) {
				depth[g.ID] = len(p)
			}
		}
	}
	for _, g := range gateways {
		if n, ok := depth[g.ID]; ok && g.Terminate && b.facts[g.ID].Skip != route.Disabled {
			floor = max(floor, n)
		}
	}
	for id, n := range depth {
		f := b.facts[id]
		if n >= floor && f.Skip == route.Usable && b.refuse[id] == route.Usable {
			ids = append(ids, id)
		}
	}
	load := func(f route.Facts) float64 {
		if f.Lines == 0 {
			return 0
		}
		return float64(f.Live) / float64(f.Lines)
	}
	rank := func(id string) []float64 {
		f, s := b.facts[id], b.scores[id]
		by := map[string]float64{
			"prefix": -float64(depth[id]), "priority": float64(f.Priority), "load": load(f),
			"cost": float64(s[0]), "asr": float64(s[1]), "acd": float64(s[2]), "pdd": float64(s[3]),
		}
		all := []float64{map[bool]float64{true: 1}[f.Demoted]}
		for _, k := range keys {
			all = append(all, by[k])
		}
		return all
	}
	slices.SortFunc(ids, func(x, y string) int { return cmp.Or(slices.Compare(rank(x), rank(y)), cmp.Compare(x, y)) })
	return ids[:min(len(ids), route.MaxCandidates)]
}

func TestPrice(t *testing.T) {
	const cent = billing.Price(10_000_000)
	tests := []struct {
		name          string
		price         route.Price
		revenue, cost billing.Price
		rated         bool
		want          route.Reason
	}{
		{"loss allowed", route.Price{AllowLoss: true}, cent, 9 * cent, true, route.Usable},
		{"at the margin", route.Price{MinMargin: 20}, 10 * cent, 8 * cent, true, route.Usable},
		{"below the margin", route.Price{MinMargin: 20}, 10 * cent, 8*cent + 1, true, route.ProfitTooLow},
		{"negative margin", route.Price{MinMargin: -10}, 10 * cent, 11 * cent, true, route.Usable},
		{"no rate, no check", route.Price{Max: cent}, cent, 0, false, route.Usable},
		{"no rate, a profit is wanted", route.Price{MinProfit: cent}, cent, 0, false, route.NoCarrierRate},
		{"a profit without a check", route.Price{MinProfit: cent}, 2 * cent, 2 * cent, true, route.ProfitTooLow},
		{"no rate", route.Price{Check: true}, cent, 0, false, route.NoCarrierRate},
		{"loss", route.Price{}, cent, cent + 1, true, route.Loss},
		{"no profit, none wanted", route.Price{Check: true}, cent, cent, true, route.Usable},
		{"small loss allowed", route.Price{Check: true, MinProfit: -cent}, cent, 2 * cent, true, route.Usable},
		{"larger loss", route.Price{Check: true, MinProfit: -cent}, cent, 2*cent + 1, true, route.ProfitTooLow},
		{"at the cap", route.Price{Max: cent}, cent, cent, true, route.Usable},
		{"above the cap", route.Price{Max: cent}, 0, cent + 1, true, route.RateTooHigh},
	}
	for _, tt := range tests {
		cost := route.Cost{Carrier: tt.cost, Caller: tt.cost}
		if !tt.rated {
			cost.Unknown = route.NoCarrierRate
		}
		if got := tt.price.Refuse(tt.revenue, cost); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestPerMinute(t *testing.T) {
	rate := billing.Rate{Price: 10_000_000, ConnectFee: 5 * billing.Unit, First: 30, Next: 6}
	for expected, want := range map[time.Duration]string{time.Minute: "5.01", 15 * time.Second: "20.02", 10 * time.Minute: "0.51"} {
		if got := route.PerMinute(rate, expected); got.String() != want {
			t.Errorf("a call of %s: %s a minute, want %s", expected, got, want)
		}
	}
}

// TestShares checks that any hundred consecutive calls are shared by weight, and that the calls of a rejected gateway
// are shared by weight too.
func TestShares(t *testing.T) {
	x := index(t, "a: 4", "b: 4", "c: 4", "d: 4")
	b := &fakeSwitch{
		facts:  map[string]route.Facts{"a": {Weight: 6}, "b": {Weight: 5}, "c": {Weight: 3}},
		refuse: map[string]route.Reason{"b": route.NoCarrierRate},
	}
	var s route.Selection
	q := query("44", "")
	for range 100 {
		first := map[string]int{}
		for range 100 {
			b.run(x, &s, q)
			first[s.Candidates[0].ID]++
			q.Serial++
		}
		for id, want := range map[string]int{"a": 60, "c": 30, "d": 10} {
			if first[id] < want-3 || first[id] > want+3 {
				t.Fatalf("the hundred calls before %d: %v", q.Serial, first)
			}
		}
	}
}

func TestParseOrder(t *testing.T) {
	for text, want := range map[string]string{
		"": "prefix,priority,share", "Cost, asr": "cost,asr,prefix,priority,share", "cost,share": "cost,share",
		"cost,cost": "cost is listed twice", "share,asr": `the sort key asr has no effect because it comes after "share": move "share" to the end of the route order`,
		"price": `unknown sort key "price": use one of share, prefix, priority, cost, asr, acd, pdd, load`,
	} {
		o, err := route.ParseOrder(text)
		if err == nil && o.String() != want || err != nil && err.Error() != want {
			t.Errorf("%q: %s, %v; want %s", text, o, err, want)
		}
	}
}

// TestMeterAgainstModel compares a meter with the list of all events.
func TestMeterAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		segments := rapid.Int64Range(2, route.MaxSegments).Draw(t, "segments")
		w := route.Window{Length: time.Duration(segments) * 10 * time.Microsecond, Segments: uint32(segments)}
		var m route.Meter
		var events []int64
		var now int64
		for _, step := range rapid.SliceOf(rapid.Int64Range(0, 150)).Draw(t, "steps") {
			now += step
			events = slices.DeleteFunc(events, func(at int64) bool { return now/10-at/10 >= segments })
			if got := m.Sum(w, now).Ended; int(got) != len(events) {
				t.Fatalf("at %d: %d, want %v", now, got, events)
			}
			m.Add(w, now, &route.Counts{Ended: 1})
			events = append(events, now)
		}
	})
}

func TestReasons(t *testing.T) {
	seen := map[string]bool{}
	for r := route.Usable; r <= route.PlanFull; r++ {
		if seen[r.String()] || r.String() == "" {
			t.Errorf("reason %d: %q", r, r)
		}
		seen[r.String()] = true
	}
}

// BenchmarkSelect is one search among 50 gateways with 20 prefixes each.
func BenchmarkSelect(b *testing.B) {
	gateways := make([]route.Gateway, 50)
	facts := make([]route.Facts, len(gateways))
	for i := range gateways {
		g := &gateways[i]
		g.ID = fmt.Sprintf("gw-%02d", i)
		for p := range 20 {
			g.Prefixes = append(g.Prefixes, fmt.Sprintf("4%d", (i+p)%100))
		}
		facts[i] = route.Facts{Priority: int32(i % 3), Live: uint32(i), Lines: 100}
	}
	x, err := route.NewIndex(gateways)
	if err != nil {
		b.Fatal(err)
	}
	sw := &fixed{facts}
	var s route.Selection
	q := query("442079460000", "")
	b.ReportAllocs()
	for b.Loop() {
		x.Select(&s, q, sw)
	}
	if len(s.Candidates) != route.MaxCandidates {
		b.Errorf("%d candidates", len(s.Candidates))
	}
}

// fixed is a route.Switch that accepts every gateway.
type fixed struct{ facts []route.Facts }

func (f *fixed) Quote([]route.Ref)                  {}
func (f *fixed) Facts(g route.Ref, to *route.Facts) { *to = f.facts[g] }
func (f *fixed) Score([]route.RankEntry, route.Key) {}
func (f *fixed) Refuse(route.Ref) route.Reason      { return route.Usable }
