package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Package is a product that accounts can buy, such as a bundle of minutes. An account either buys it once as prepaid
// talk time, or pays for it periodically through a [Subscription]. Changing or deleting a package does not affect
// existing purchases.
type Package struct {
	ID        string
	Name      string
	Currency  string
	Price     billing.Amount
	Time      time.Duration // whole seconds
	Prefixes  []string      // callee prefixes that it covers; empty means all
	Validity  time.Duration // counted from the purchase; 0 means until used up
	Priority  int32         // lower values are used first
	Hours     string        // weekly hours in which it can be used; empty means always
	Increment time.Duration // billing increment of Time, in whole seconds; 0 means one second
	Period    RentPeriod
	Gift      billing.Amount
	MinSpend  billing.Amount
	RateTable string
	Created   core.Time
}

var (
	rentPeriod   = schema.Enum[RentPeriod]("once", "day", "month", "year")
	packageHours = core.LongText.Normalised(core.NormalHours)
)

// PackageEntity describes the package as an entity.
var PackageEntity = core.Entity{
	Kind: core.SubjectPackage, Path: "/packages", Key: "id",
	Help: "A package is a bundle of talk time that customers buy once or subscribe to. Changes to a package do not affect earlier purchases",
	New:  func(id string) core.Record { return &Package{ID: id} },
}

// Subject implements [core.Record].
func (p *Package) Subject() core.Subject { return core.Subject{Kind: core.SubjectPackage, ID: p.ID} }

// Describe implements [core.Record].
func (p *Package) Describe(d *schema.Description) {
	d.Group("price and talk time")
	schema.Add(d, 1, "name", &p.Name, core.ShortText,
		"The name of the package that customers see").
		Label("Display name").Basic()
	schema.Add(d, 2, "currency", &p.Currency, core.CurrencyCode,
		"Only accounts in this ISO 4217 currency can buy the package").
		Label("Package currency").Example("USD").Required()
	schema.Add(d, 3, "price", &p.Price, core.MoneyAmount,
		"The price of one purchase, or the fee for one subscription period").
		Label("Package price").Example("9.90").Default("0").Basic()
	schema.Add(d, 4, "time", &p.Time, schema.Duration,
		"The talk time that one purchase or one period includes").
		Label("Included talk time").Basic().Within(1, int64(maxPackageTime/time.Second))
	schema.Add(d, 5, "prefixes", &p.Prefixes, core.PrefixList,
		"The talk time can be used for numbers that start with these prefixes").
		Label("Covered prefixes").Example("44,49").Default("all numbers").Basic()
	schema.Add(d, 6, "validity", &p.Validity, schema.Duration,
		"Unused talk time expires this long after the purchase").
		Label("Valid for").Default("no expiry").Basic()
	schema.Add(d, 7, "priority", &p.Priority, core.PriorityRank,
		"Packages with a lower number are used first. If the numbers are equal, the package that expires first is used, and then the oldest purchase").
		Label("Order of use").Default("0").Basic()
	schema.Add(d, 8, "hours", &p.Hours, packageHours,
		"The talk time can be used only during these hours of the week").
		Label("Usable hours").Example("mon-fri 18:00-08:00; sat,sun").Default("always")
	schema.Add(d, 9, "increment", &p.Increment, schema.Duration,
		"Talk time is deducted from the package in steps of this length. With steps of 60 seconds, every started "+
			"minute counts in full").
		Label("Billing increment").Default("1 s").Within(1, 3600)
	d.Group("subscription terms")
	schema.Add(d, 20, "period", &p.Period, rentPeriod,
		"How often a subscription is charged and receives new talk time and call credit").
		Label("Renewal period").Default("once").Basic()
	schema.Add(d, 21, "gift", &p.Gift, core.MoneyAmount,
		"Money that the subscriber receives in each period and can spend only on calls. Unused credit expires at the end of the period").
		Label("Included call credit").Example("5.00")
	schema.Add(d, 22, "min_spend", &p.MinSpend, core.MoneyAmount,
		"If the calls of a period cost less than this, the shortfall is charged at the end of the period").
		Label("Minimum spend per period").Example("20.00")
	schema.Add(d, 23, "rate_table", &p.RateTable, core.RateTableRef,
		"Subscribers pay the prices in this rate table for the numbers that it covers. Calls to other numbers are"+
			" priced by the subscriber's usual rate table").
		Label("Package rate table")
}

// Fields implements [core.Encodable].
func (p *Package) Fields(c *wire.Codec) {
	core.WireName(c, &p.ID)
	schema.Wire(c, p)
	wire.Int(c, &p.Created)
	c.Extra().End()
}

func (s *State) admitPackage(_ *core.Tx, p, old *Package) core.Outcome {
	t := s.rates.FindRateTable(p.RateTable)
	switch {
	case len(p.ID) > maxPackageID:
		return core.Invalidf("id", "%q is too long: use at most %d characters", p.ID, maxPackageID)
	case p.Time%time.Second != 0:
		return core.Invalidf("time", "%s must be a whole number of seconds", p.Time)
	case p.Increment%time.Second != 0:
		return core.Invalidf("increment", "%s must be a whole number of seconds", p.Increment)
	case p.Time == 0 && !p.rented():
		return core.Invalidf("time", "must be between 1 and %d seconds", maxPackageTime/time.Second)
	case p.Validity != 0 && p.Period != RentOnce:
		return core.Invalidf("validity", "does not apply to a subscription package, whose talk time expires at the end of each period")
	case t != nil && t.Currency != p.Currency:
		return core.Invalidf("rate_table", "%q is in %s, but the package is in %s", t.ID, t.Currency, p.Currency)
	case t != nil && t.Reseller != "":
		return core.Invalidf("rate_table", "%q belongs to reseller %q and cannot be used in a package", t.ID, t.Reseller)
	case old == nil:
		p.Created = s.env.Now
	case old.Currency != p.Currency || old.Period != p.Period:
		if user := s.env.FirstReferrer(p.Subject(), nil); user != "" {
			return core.Reject(core.Conflict, fmt.Sprintf("package %q is used by %s, so its currency and period cannot be changed", p.ID, user))
		}
	}
	return core.Outcome{}
}

// rented reports whether the package can be bought only through a subscription. This is the case if it has a billing
// period, promotional credit (gift money), a minimum spend or a rate table.
func (p *Package) rented() bool {
	return p.Period != RentOnce || p.Gift != 0 || p.MinSpend != 0 || p.RateTable != ""
}

// validUntil returns the expiry time of a purchase made at the given time, or 0 if it does not expire.
func (p *Package) validUntil(bought core.Time) core.Time {
	if p.Validity == 0 {
		return 0
	}
	return bought.Add(p.Validity)
}

// Purchase holds the remaining talk time of a package that an account bought. The seconds are a ledger balance in the
// package's own unit. Calls reserve and spend them like money, so no two calls can use the same second.
type Purchase struct {
	ID        uint64 // sequence number of the transfer that issued the seconds
	Account   string
	Package   string
	Prefixes  []string
	Priority  int32
	Bought    core.Time
	Until     core.Time // expiry time; 0 means never
	Used      core.Time // when a call last used the purchase
	Balance   billing.Balance
	Hours     string
	Increment time.Duration
}

// Fields implements [core.Encodable].
func (p *Purchase) Fields(c *wire.Codec) {
	c.Uint(&p.ID)
	core.WireName(c, &p.Account)
	core.WireName(c, &p.Package)
	wirePrefixes(c, &p.Prefixes)
	core.WireInt32(c, &p.Priority)
	wire.Int(c, &p.Bought)
	wire.Int(c, &p.Until)
	wire.Int(c, &p.Used)
	wireBalance(c, &p.Balance)
	x := c.Extra()
	wire.Add(&x, 1, &p.Hours, core.WireMemo)
	wire.Add(&x, 2, &p.Increment, wire.Int)
	x.End()
}

func wirePrefixes(c *wire.Codec, v *[]string) { wire.Slice(c, v, core.MaxPrefixes, core.WireDigits) }

// Prepaid is talk time from a purchased package. For a live call it is the time reserved, and for an ended call it is
// the time used.
type Prepaid struct {
	Package  string
	Purchase uint64
	Time     time.Duration // whole seconds
}

// Fields implements [core.Encodable].
func (p *Prepaid) Fields(c *wire.Codec) {
	core.WireName(c, &p.Package)
	c.Uint(&p.Purchase)
	wire.Int(c, &p.Time)
	c.Extra().End()
}

// PackageUnit returns the ledger unit for the seconds of a package. Transfers and totals use it in place of a currency.
// An amount of 1.00 is one second.
func PackageUnit(id string) string { return packageUnit + id }

// IsMoney reports whether a ledger unit is a currency, and not the seconds of a package; see [PackageUnit].
func IsMoney(unit string) bool { return !strings.HasPrefix(unit, packageUnit) }

const packageUnit = "sec:"

// Limits on packages and purchases.
const (
	maxPackages      = 10_000
	maxPurchases     = 2_000_000
	MaxPurchasesEach = 64 // per account, because a call checks all of them
	maxPackageTime   = 100_000 * time.Hour
	maxPackageID     = core.MaxName - len(packageUnit)
)

// PurchaseKey identifies a purchase.
type PurchaseKey struct {
	Account string
	ID      uint64
}

func (k PurchaseKey) compare(o PurchaseKey) int {
	return cmp.Or(strings.Compare(k.Account, o.Account), cmp.Compare(k.ID, o.ID))
}

// Fields implements [core.Encodable].
func (k *PurchaseKey) Fields(c *wire.Codec) {
	core.WireName(c, &k.Account)
	c.Uint(&k.ID)
}

// Package returns the package with the given ID and reports whether it exists.
func (s *State) Package(id string) (Package, bool) { return table.Copy(s.packages, id) }

// Purchases returns the packages that an account has bought, in the order in which calls use them. Purchases that are
// used up or expired remain in the list for a while.
func (s *State) Purchases(account string) []Purchase {
	var out []Purchase
	for _, id := range s.ix.purchases[account] {
		out = append(out, *s.purchases.Get(PurchaseKey{account, id}))
	}
	return out
}

// BuyPackage charges a package's price to an account and credits the package's seconds to it. Result.Count is the ID of
// the purchase.
type BuyPackage struct {
	Account string
	Package string
	Memo    string
	Actor   string
}

// Kind returns [core.KindBuyPackage].
func (*BuyPackage) Kind() core.Kind { return core.KindBuyPackage }

// Fields implements [core.Encodable].
func (b *BuyPackage) Fields(c *wire.Codec) {
	core.WireName(c, &b.Account)
	core.WireName(c, &b.Package)
	core.WireMemo(c, &b.Memo)
	core.WireName(c, &b.Actor)
	c.Extra().End()
}

// BuyPackage atomically charges the price of a package and issues its seconds. Result.Count is the ID of the purchase.
func (s *State) BuyPackage(tx *core.Tx, b *BuyPackage) core.Outcome {
	a, p := s.accounts.Edit(b.Account), s.packages.Get(b.Package)
	switch {
	case a == nil:
		return core.Reject(core.NotFound, fmt.Sprintf("account %q not found", b.Account))
	case p == nil:
		return core.Reject(core.NotFound, fmt.Sprintf("package %q not found", b.Package))
	case a.Type != Customer:
		return core.Reject(core.Conflict, fmt.Sprintf("account %q is a carrier, and only customers can buy packages", a.ID))
	case a.Currency != p.Currency:
		return core.Reject(core.Conflict, fmt.Sprintf("package %q is priced in %s, but account %q is in %s", p.ID, p.Currency, a.ID, a.Currency))
	case p.rented():
		return core.Reject(core.Conflict, fmt.Sprintf("package %q is available only by subscription, because it has a "+
			"period, call credit, a minimum spend or its own rates", p.ID))
	}
	gross := a.chargeTax().Gross(p.Price)
	if a.Covers(gross) && !a.coversFee(gross) {
		return core.Reject(core.Conflict, fmt.Sprintf("account %q cannot pay %s, because its included call credit can pay only for calls", a.ID, gross))
	}
	if gross > p.Price && !a.Covers(gross) {
		return core.Reject(core.Conflict, fmt.Sprintf("account %q cannot pay the price of %s including tax", a.ID, gross))
	}
	if _, err := a.Balance.Post(-p.Price); err != nil { // check the funds first, so that a failure changes nothing
		return core.Reject(core.Conflict, a.ledger()+": "+err.Error())
	}
	if r := s.capacityFor(a, p); r.Code != core.OK {
		return r
	}
	price := Transfer{Kind: TransferPackage, Amount: p.Price, Currency: a.Currency, Memo: b.Memo, Actor: b.Actor}
	if _, err := s.Post(tx, price, a.Book(), s.HouseBook(tx, s.SellerOf(a), HouseRevenue, a.Currency)); err != nil {
		return core.Reject(core.Conflict, err.Error())
	}
	s.billTax(tx, a, price)
	id := s.issue(p, Purchase{Account: a.ID, Priority: p.Priority, Until: p.validUntil(s.env.Now)}, b.Memo, b.Actor)
	s.calls.Funded(tx, a.ID)
	return core.Outcome{Count: id}
}

// capacityFor returns Full if the state cannot hold another purchase of package p by account a.
func (s *State) capacityFor(a *Account, p *Package) core.Outcome {
	s.dropUsed(a.ID)
	if s.purchases.Len() >= maxPurchases || len(s.ix.purchases[a.ID]) >= MaxPurchasesEach {
		return core.Reject(core.Full, fmt.Sprintf("account %q already has %d packages and cannot buy more", a.ID, len(s.ix.purchases[a.ID])))
	}
	if s.soldOut(p) {
		return core.Reject(core.Full, fmt.Sprintf("package %q has reached the limit on unused talk time across all "+
			"accounts, so it cannot be sold until some is used", p.ID))
	}
	return core.Outcome{}
}

// issue records that an account has acquired the package p, and credits the package's talk time to the new purchase. It
// returns the ID of the purchase.
func (s *State) issue(p *Package, bought Purchase, memo, actor string) uint64 {
	bought.Package, bought.Prefixes, bought.Hours, bought.Increment = p.ID, p.Prefixes, p.Hours, p.Increment
	bought.Bought, bought.Used = s.env.Now, s.env.Now
	t := bought.seconds(TransferPackage, billing.AmountOf(p.Time))
	t.Debit, t.Credit, t.Memo, t.Actor = houseIssued, t.Debit, memo, actor
	var err error
	if bought.ID, err = s.transfer(t, s.house(houseIssued, t.Currency), &bought.Balance); err != nil {
		panic("fsm: an empty balance cannot take a package: " + err.Error())
	}
	s.ix.addPurchase(s.purchases.Put(PurchaseKey{bought.Account, bought.ID}, bought), s.purchases)
	return bought.ID
}

// soldOut reports whether selling package p once more would overflow the ledger account from which its seconds are
// issued.
func (s *State) soldOut(p *Package) bool {
	owed := s.houses.Get(houseKey{houseIssued, PackageUnit(p.ID)})
	if owed == nil {
		return false
	}
	_, err := owed.Post(-billing.AmountOf(p.Time))
	return err != nil
}

// seconds builds a ledger transfer that deducts talk time from a purchased package. It fills in only the debit side.
// The calling function must set the credit side to one of the operator's own ledger accounts.
func (p *Purchase) seconds(kind TransferKind, a billing.Amount) Transfer {
	return Transfer{Kind: kind, Debit: "customer:" + p.Account, Amount: a, Currency: PackageUnit(p.Package)}
}

// over reports whether the purchase has expired, so that calls can no longer reserve time from it.
func (p *Purchase) over(now core.Time) bool { return p.Until != 0 && now >= p.Until }

// lapse removes the unused seconds from an expired package purchase, and deletes the purchase once it is empty. Seconds
// that a live call has reserved are kept, so lapse is called again when that call ends. It reports whether anything
// changed.
func (s *State) lapse(p *Purchase) bool {
	if !p.over(s.env.Now) {
		return false
	}
	left := p.Balance.Available()
	back := p.seconds(TransferLapse, left)
	back.Credit = houseIssued
	if _, err := s.transfer(back, &p.Balance, s.house(houseIssued, back.Currency)); err != nil {
		panic("fsm: what is available can be moved: " + err.Error())
	}
	if p.empty() {
		s.dropPurchase(PurchaseKey{p.Account, p.ID})
	}
	return left > 0 || p.empty()
}

func (p *Purchase) empty() bool { return p.Balance.Funds == 0 && p.Balance.Reserved == 0 }

// lapsePurchase handles the scheduled expiry of a purchase and reports whether anything changed.
func (s *State) lapsePurchase(due core.Due[PurchaseKey]) bool {
	p := s.purchases.Get(due.Key)
	if p == nil || p.Balance.Available() == 0 && !p.empty() { // a restore schedules a purchase again, even if it has lapsed
		return false
	}
	return s.lapse(s.purchases.Edit(due.Key))
}

// dropUsed deletes the used-up purchases of an account. It keeps a purchase for [core.EstimateLifetime] after its last
// use, because an amendment may still refund seconds to the purchase, or must see that other calls have taken them.
func (s *State) dropUsed(account string) {
	for _, id := range slices.Clone(s.ix.purchases[account]) {
		k := PurchaseKey{account, id}
		if p := s.purchases.Get(k); p.empty() && s.env.Now.Sub(p.Used) > core.EstimateLifetime {
			s.dropPurchase(k)
		}
	}
}

func (s *State) dropPurchase(k PurchaseKey) {
	s.ix.removePurchase(k)
	s.purchases.Remove(k)
}

// dropPurchases ends all purchases of an account that is being deleted. The account must have no live calls.
func (s *State) dropPurchases(account string) {
	for _, id := range slices.Clone(s.ix.purchases[account]) {
		s.endPurchase(s.purchases.Edit(PurchaseKey{account, id}))
	}
}

// endPurchase expires a purchase immediately, unless it has already expired.
func (s *State) endPurchase(p *Purchase) {
	p.Until = min(p.end(), s.env.Now)
	s.lapse(p)
}

// addPurchase adds a purchase to the account's index, which is sorted in order of use: by priority, then earliest
// expiry, then oldest first.
func (x *indexes) addPurchase(p *Purchase, all table.Table[PurchaseKey, Purchase]) {
	of := func(id uint64) *Purchase { return all.Get(PurchaseKey{p.Account, id}) }
	ids := append(slices.Clip(x.purchases[p.Account]), p.ID)
	slices.SortFunc(ids, func(a, b uint64) int { return of(a).before(of(b)) })
	x.purchases[p.Account] = ids
	if p.Until != 0 {
		x.lapses.Add(p.Until, PurchaseKey{p.Account, p.ID})
	}
}

func (x *indexes) removePurchase(k PurchaseKey) {
	ids := slices.DeleteFunc(slices.Clone(x.purchases[k.Account]), func(id uint64) bool { return id == k.ID })
	x.purchases[k.Account] = ids
	if len(ids) == 0 {
		delete(x.purchases, k.Account)
	}
}

func (p *Purchase) before(o *Purchase) int {
	return cmp.Or(cmp.Compare(p.Priority, o.Priority), cmp.Compare(p.end(), o.end()), cmp.Compare(p.ID, o.ID))
}

// end returns Until as a sort key. A purchase that never expires sorts after all others.
func (p *Purchase) end() core.Time {
	if p.Until == 0 {
		return core.LatestTime + 1
	}
	return p.Until
}
