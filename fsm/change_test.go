package fsm_test

import (
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
)

// books is a state with one record of each kind.
type books struct {
	t     *testing.T
	state *fsm.State
	index uint64
}

func newBooks(t *testing.T) *books {
	b := &books{t: t, state: fsm.New(fsm.Config{})}
	for _, body := range []core.Body{
		&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level},
		&fsm.Put{Record: &rates.RateTable{ID: "sell", Currency: "USD"}},
		&fsm.Put{Record: new(account("acme", ledger.Customer))},
		&fsm.Put{Record: new(account("telco", ledger.Carrier))},
		&fsm.Put{Record: new(mapping())}, &fsm.Put{Record: new(routing())},
		&fsm.Put{Record: new(phone())}, &fsm.Put{Record: new(pack())}, &fsm.Put{Record: new(numbers())}, &fsm.Put{Record: new(token())},
	} {
		b.must(body)
	}
	return b
}

func account(id string, kind ledger.AccountType) ledger.Account {
	return ledger.Account{ID: id, Type: kind, Currency: "USD", Balance: billing.Balance{Credit: 500 * billing.Unit}}
}

func mapping() directory.MappingGateway {
	return directory.MappingGateway{ID: "in", Account: "acme", Addrs: []core.Prefix{{IP: core.AddrFrom4([4]byte{192, 0, 2, 1}, 0).IP, Bits: 128}}}
}

func routing() directory.RoutingGateway {
	return directory.RoutingGateway{ID: "out", Account: "telco", Prefixes: []string{"44"}, Host: "sip.telco.example", Login: directory.Login{User: "us", Password: "sealed"}}
}

func phone() directory.Phone {
	return directory.Phone{Number: "1001", Account: "acme", Secrets: []directory.Secret{{Algorithm: "MD5", HA1: make([]byte, 16)}}}
}

func pack() ledger.Package {
	return ledger.Package{ID: "p100", Currency: "USD", Price: billing.Unit, Time: time.Hour}
}

func numbers() lists.NumberList { return lists.NumberList{Name: "vip", Numbers: []string{"4930123"}} }

func token() access.Token { return access.Token{ID: "t1", Role: "viewer", Hash: [32]byte{1}} }

func (b *books) apply(body core.Body) fsm.Result {
	b.index++
	return b.state.Apply(b.index, fsm.Entry{At: core.Time(b.index * 1000), Commands: []core.Command{{Body: body}}}).Results[0]
}

func (b *books) must(body core.Body) {
	b.t.Helper()
	if r := b.apply(body); r.Code != core.OK {
		b.t.Fatalf("%T: %v %s", body, r.Code, r.Detail)
	}
}

// change returns a Change from an author who last saw the record as it is in base.
func (b *books) change(name string, base, do core.Body) *fsm.Change {
	b.t.Helper()
	if base != nil {
		next := do.(*fsm.Put).Record
		do = fsm.Patch(next.Subject(), schema.Of(next).Unlike(schema.Of(base.(*fsm.Put).Record)))
	}
	encoded, err := fsm.AppendBody(nil, "", do)
	c := &fsm.Change{By: access.Author{Token: "t1", Name: name, From: "192.0.2.9"}, Do: encoded}
	if err != nil {
		b.t.Fatal(err)
	}
	return c
}

// Two authors who have read the same record change different fields of it. Both changes must take effect, and all other
// fields must stay the same.
func TestChangesOfOneRecord(t *testing.T) {
	type pair struct {
		about             core.Subject
		base, first, next core.Body
		both              func(s *fsm.State) bool
	}
	putList := func(change func(*lists.NumberList)) core.Body {
		l := numbers()
		change(&l)
		return &fsm.Put{Record: &l}
	}
	a, a2, m, m2, r, r2 := account("acme", ledger.Customer), account("acme", ledger.Customer), mapping(), mapping(), routing(), routing()
	a.Locked, a2.MaxCPS = true, 403
	m.Profile.Trusted, m2.Rules.DenyCallee = true, []string{"900"}
	r.Login.Password, r2.Login.Password = "", ""
	seen := r
	r.MaxCalls, r2.Profile.NoFax = 7, true
	p, p2, k, k2 := phone(), phone(), pack(), pack()
	p.Secrets, p2.Secrets = nil, nil
	unseen := p
	p.LockOut, p2.MaxIn = true, 2
	k.Price, k2.Priority = 2*billing.Unit, 3
	v, v2 := rates.RateTable{ID: "sell", Currency: "USD"}, rates.RateTable{ID: "sell", Currency: "USD"}
	v.Split, v2.Rounding.ThresholdMillis = true, 900
	for _, c := range []pair{
		{core.Subject{Kind: core.SubjectAccount, ID: "acme"}, &fsm.Put{Record: new(account("acme", ledger.Customer))}, &fsm.Put{Record: &a}, &fsm.Put{Record: &a2},
			func(s *fsm.State) bool {
				a, _ := s.Ledger.Account("acme")
				return a.Locked && a.MaxCPS == 403 && a.Balance.Credit == 500*billing.Unit
			}},
		{core.Subject{Kind: core.SubjectMapping, ID: "in"}, &fsm.Put{Record: new(mapping())}, &fsm.Put{Record: &m}, &fsm.Put{Record: &m2},
			func(s *fsm.State) bool {
				g, _ := s.Directory.MappingGateway("in")
				return g.Profile.Trusted && len(g.Rules.DenyCallee) == 1 && len(g.Addrs) == 1
			}},
		{core.Subject{Kind: core.SubjectRouting, ID: "out"}, &fsm.Put{Record: &seen}, &fsm.Put{Record: &r}, &fsm.Put{Record: &r2},
			func(s *fsm.State) bool {
				g, _ := s.Directory.RoutingGateway("out")
				return g.MaxCalls == 7 && g.Profile.NoFax && g.Login.Password == "sealed"
			}},
		{core.Subject{Kind: core.SubjectPhone, ID: "1001"}, &fsm.Put{Record: &unseen}, &fsm.Put{Record: &p}, &fsm.Put{Record: &p2},
			func(s *fsm.State) bool {
				p, _ := s.Directory.Phone("1001")
				return p.LockOut && p.MaxIn == 2 && len(p.Secrets) == 1
			}},
		{core.Subject{Kind: core.SubjectPackage, ID: "p100"}, &fsm.Put{Record: new(pack())}, &fsm.Put{Record: &k}, &fsm.Put{Record: &k2},
			func(s *fsm.State) bool {
				p, _ := s.Ledger.Package("p100")
				return p.Price == 2*billing.Unit && p.Priority == 3
			}},
		{core.Subject{Kind: core.SubjectNumberList, ID: "vip"}, &fsm.Put{Record: new(numbers())}, putList(func(l *lists.NumberList) { l.Memo = "m" }),
			putList(func(l *lists.NumberList) { l.Numbers = []string{"44", "4930123"} }),
			func(s *fsm.State) bool {
				l, _ := s.Lists.NumberList("vip")
				return l.Memo == "m" && len(l.Numbers) == 2
			}},
		{core.Subject{Kind: core.SubjectRateTable, ID: "sell"}, &fsm.Put{Record: &rates.RateTable{ID: "sell", Currency: "USD"}}, &fsm.Put{Record: &v}, &fsm.Put{Record: &v2},
			func(s *fsm.State) bool {
				t, _ := s.Rates.RateTable("sell")
				return t.Split && t.Rounding.ThresholdMillis == 900
			}},
	} {
		t.Run(c.about.String(), func(t *testing.T) {
			b := newBooks(t)
			was := b.state.Access.Revision(c.about)
			first, next := b.change("anna", c.base, c.first), b.change("bert", c.base, c.next)
			b.must(first)
			b.must(next)
			if !c.both(b.state) {
				t.Error("one of the changes is lost")
			}
			late := *first
			late.If, late.Revision = fsm.IfCurrent, was
			if r := b.apply(&late); r.Code != core.Outdated {
				t.Errorf("who has seen revision %d gets %v", was, r.Code)
			}
			trail := b.state.Access.Trail(0, 2, nil)
			if len(trail) != 2 || trail[0].By.Name != "bert" || trail[1].By.Name != "anna" || trail[0].Seq != b.state.Access.Revision(c.about) || trail[0].About != c.about {
				t.Errorf("trail %+v", trail)
			}
			if before, after := fsm.AuditedRecords(&trail[0]); before == nil || after == nil {
				t.Error("the trail has no records")
			}
			if again := copyOf(t, b.state); again.Hash() != b.state.Hash() || again.Access.Revision(c.about) != trail[0].Seq {
				t.Error("a restored state differs")
			}
		})
	}
}

func TestPreconditions(t *testing.T) {
	b := newBooks(t)
	for _, tt := range []struct {
		id   string
		cond fsm.Precondition
		want core.Code
	}{
		{"acme", fsm.IfNew, core.Exists}, {"other", fsm.IfThere, core.NotFound}, {"other", fsm.IfCurrent, core.NotFound},
		{"other", fsm.IfNew, core.OK}, {"acme", fsm.IfThere, core.OK}, {"acme", fsm.Anyway, core.OK},
	} {
		c := b.change("anna", nil, &fsm.Put{Record: new(account(tt.id, ledger.Customer))})
		if c.If = tt.cond; b.apply(c).Code != tt.want {
			t.Errorf("%s, precondition %d: want %v", tt.id, tt.cond, tt.want)
		}
	}
}

// A record that is created again under the same name must get a different revision than before.
func TestRevisionsAreNeverUsedAgain(t *testing.T) {
	b := newBooks(t)
	about := core.Subject{Kind: core.SubjectPackage, ID: "p100"}
	was := b.state.Access.Revision(about)
	b.must(&fsm.Delete{Entity: core.SubjectPackage, ID: "p100"})
	b.must(&fsm.Put{Record: new(pack())})
	if now := b.state.Access.Revision(about); was == 0 || now == was {
		t.Errorf("revision %d, then %d", was, now)
	}
}

// The audit trail must record that a password has changed, but not the password itself.
func TestTrailHasNoSecrets(t *testing.T) {
	b := newBooks(t)
	g := routing()
	g.Login.Password = "another"
	b.must(&fsm.Put{Record: &g})
	last := b.state.Access.Trail(0, 1, nil)[0]
	before, after := fsm.AuditedRecords(&last)
	if len(last.Withheld) != 1 || before.(*directory.RoutingGateway).Login.Password != "" || after.(*directory.RoutingGateway).Login.Password != "" {
		t.Errorf("%+v: %+v, %+v", last, before, after)
	}
}

func TestTrailIsBounded(t *testing.T) {
	b := newBooks(t)
	a := account("acme", ledger.Customer)
	for range 20_100 {
		a.MaxCalls++
		b.must(&fsm.Put{Record: &a})
	}
	n, last := 0, uint64(0)
	for page := b.state.Access.Trail(0, 1000, nil); len(page) > 0; page = b.state.Access.Trail(last, 1000, nil) {
		n, last = n+len(page), page[len(page)-1].Seq
	}
	if n != 20_000 {
		t.Errorf("%d changes are kept", n)
	}
}

// A Compare command must create a checkpoint at once, without waiting for the next regular checkpoint.
func TestCompareTakesHashes(t *testing.T) {
	b := newBooks(t)
	b.must(&fsm.Compare{})
	if all := b.state.Checkpoints(); len(all) != 1 || all[0].Index != b.index {
		t.Errorf("checkpoints %+v at index %d", all, b.index)
	}
}

// A retry with the same idempotency key must be recognized, even if its author has since seen a newer version of the
// record.
func TestKeyOfAChange(t *testing.T) {
	b := newBooks(t)
	a := account("acme", ledger.Customer)
	a.Locked = true
	ask := func(from string, base core.Body, request core.Hash) core.Code {
		c := b.change("anna", base, &fsm.Put{Record: &a})
		c.By.From, c.Request = from, request
		b.index++
		return b.state.Apply(b.index, fsm.Entry{At: core.Time(b.index), Commands: []core.Command{{Key: "t1/k", Body: c}}}).Results[0].Code
	}
	if code := ask("192.0.2.1", &fsm.Put{Record: new(account("acme", ledger.Customer))}, core.Hash{1}); code != core.OK {
		t.Fatal(code)
	}
	if code := ask("192.0.2.2", &fsm.Put{Record: &a}, core.Hash{1}); code != core.OK {
		t.Errorf("a repetition gets %v", code)
	}
	if code := ask("192.0.2.2", &fsm.Put{Record: &a}, core.Hash{2}); code != core.KeyReused {
		t.Errorf("another request gets %v", code)
	}
}
