package ledger

import (
	"cmp"
	"fmt"
	"strings"

	"tandem/billing"
	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// Transfer is one movement of money or package seconds between two ledger accounts, such as "customer:acme" and
// "house:revenue".
type Transfer struct {
	Seq      uint64 // sequential across the cluster, without gaps
	At       core.Time
	Index    uint64
	Debit    string // the ledger account that pays
	Credit   string // the ledger account that receives
	Amount   billing.Amount
	Currency string
	Kind     TransferKind
	Call     core.CallID
	CDR      uint64
	Memo     string
	Actor    string
	// Reverses names the transfers that this transfer reverses in whole or in part; see [State.Reverse]. For a credit
	// note, these are the invoiced transfers within the range.
	Reverses Span
}

// Fields implements [core.Encodable].
func (t *Transfer) Fields(c *wire.Codec) {
	c.Uint(&t.Seq)
	wire.Int(c, &t.At)
	c.Uint(&t.Index)
	core.WireRaw(c, &t.Debit)
	core.WireRaw(c, &t.Credit)
	wire.Int(c, &t.Amount)
	core.WireName(c, &t.Currency)
	wire.Enum(c, &t.Kind, LastTransferKind)
	core.WireCallID(c, &t.Call)
	c.Uint(&t.CDR)
	core.WireMemo(c, &t.Memo)
	core.WireName(c, &t.Actor)
	x := c.Extra()
	wire.Add(&x, 1, &t.Reverses.First, (*wire.Codec).Uint)
	wire.Add(&x, 2, &t.Reverses.Last, (*wire.Codec).Uint)
	x.End()
}

// TransferKind says why money moved.
type TransferKind uint8

// The kinds of transfers.
const (
	TransferPayment TransferKind = 1 + iota
	TransferAdjustment
	TransferCharge // a call's fee, from the customer to the revenue account
	TransferCost   // a call's cost, from the cost account to the carrier
	TransferLoss
	TransferAmendment // correction when a settled call turns out to have been shorter or longer
	TransferUse       // package seconds used by a call
	TransferPackage   // a package's price, or the crediting of its seconds
	TransferLapse     // package seconds, gift money or calling cards that expired unused
	TransferTax
	TransferCommission
	TransferRent    // recurring fee for a package or a phone
	TransferMinimum // the difference between the minimum spend and the actual spend
	TransferGift
	TransferArrears  // a loan that covers a charge the account could not pay, or its repayment
	TransferRounding // the difference between an invoice and its exact charges
	TransferCreditNote
	TransferNetting // an invoice that is set off against what we owe the same partner as a carrier
	TransferGiftUse // call credit that pays for a call
	TransferCards   // the value of calling cards that were activated

	// LastTransferKind is the newest kind of transfer.
	LastTransferKind TransferKind = iota
)

// String returns the name of the transfer kind, such as "payment".
func (k TransferKind) String() string {
	names := [...]string{
		0: "none", TransferPayment: "payment", TransferAdjustment: "adjustment", TransferCharge: "charge",
		TransferCost: "cost", TransferLoss: "loss", TransferAmendment: "amendment",
		TransferUse: "use", TransferPackage: "package", TransferLapse: "lapse", TransferTax: "tax",
		TransferCommission: "commission", TransferRent: "rent", TransferMinimum: "minimum", TransferGift: "gift", TransferArrears: "arrears",
		TransferRounding: "rounding", TransferCreditNote: "credit-note", TransferNetting: "netting", TransferGiftUse: "gift-use", TransferCards: "cards",
	}
	return core.EnumName(names[:], int(k))
}

// Book is one side of a transfer: a ledger account that is about to be debited or credited. It points to the stored
// balance, so it is valid only during the current command.
type Book struct {
	name    string
	balance *billing.Balance
	account *Account // nil unless the ledger account belongs to a customer or carrier
	owner   *Account // set instead of account for call credit and arrears
	sale    CallSale
}

// Book returns a handle through which a transfer can debit or credit the account. The account must come from
// [State.EditAccount].
func (a *Account) Book() Book { return Book{name: a.ledger(), balance: &a.Balance, account: a} }

// HouseBook returns one of the operator's own ledger accounts, such as house:revenue. If seller is not empty, it
// returns that reseller's equivalent account instead. It creates the account on first use.
func (s *State) HouseBook(_ *core.Tx, seller, house, currency string) Book {
	name := BookName(seller, house)
	return Book{name: name, balance: s.house(name, currency)}
}

// BookName returns the name of a reseller's equivalent of one of the operator's ledger accounts. For example,
// "house:revenue" becomes "reseller:north:revenue" for the reseller "north". If seller is empty, the name is unchanged.
func BookName(seller, house string) string {
	if seller == "" {
		return house
	}
	return "reseller:" + seller + strings.TrimPrefix(house, "house")
}

// Post records a transfer between two ledger accounts and returns its sequence number. A negative amount reverses the
// direction. The charge for a call uses the customer's call credit first. On error, neither balance changes.
func (s *State) Post(tx *core.Tx, t Transfer, debit, credit Book) (uint64, error) {
	if t.Amount < 0 {
		t.Amount, debit, credit = -t.Amount, credit, debit
	}
	t.Debit, t.Credit = debit.name, credit.name
	if a := debit.account; a != nil && t.chargesCall() && (a.Balance.Overdraft || t.Amount <= a.Balance.Available()) {
		if _, fits := credit.balance.Funds.Add(t.Amount); fits {
			s.useGift(tx, a, &t)
		}
	}
	seq, err := s.transfer(t, debit.balance, credit.balance)
	t.Seq = seq
	if seq != 0 {
		s.countFunds(s.ix.operator, t.Currency, debit, -t.Amount)
		s.countFunds(s.ix.operator, t.Currency, credit, t.Amount)
		s.notifyBalance(tx, &t, debit, -t.Amount)
		s.notifyBalance(tx, &t, credit, t.Amount)
		s.reportBooking(tx, &t, &debit, t.Amount)
		s.reportBooking(tx, &t, &credit, -t.Amount)
	}
	return seq, err
}

// ledger returns an account's name in the ledger.
func (a *Account) ledger() string {
	if a.Type == Carrier {
		return "carrier:" + a.ID
	}
	return "customer:" + a.ID
}

// transfer atomically moves t.Amount from the debit balance to the credit balance and records the transfer. It returns
// the transfer's sequence number, or 0 if the amount is zero. On error, neither balance changes.
func (s *State) transfer(t Transfer, debit, credit *billing.Balance) (uint64, error) {
	if t.Amount == 0 {
		return 0, nil
	}
	from, err := debit.Post(-t.Amount)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", t.Debit, err)
	}
	to, err := credit.Post(t.Amount)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", t.Credit, err)
	}
	if plant.On(plant.MoneyLeak) && t.Kind == TransferCost {
		from = *debit
		s.ix.sums.move(t.Currency, t.Debit, t.Amount)
	}
	*debit, *credit = from, to
	s.ix.sums.move(t.Currency, t.Debit, -t.Amount)
	s.ix.sums.move(t.Currency, t.Credit, t.Amount)
	s.env.Head.Transfers++
	if plant.On(plant.SkippedNumber) {
		s.env.Head.Transfers++
	}
	t.Seq, t.At, t.Index = s.env.Head.Transfers, s.env.Now, s.env.Index
	d := s.today()
	d.FirstTransfer, d.LastTransfer = cmp.Or(d.FirstTransfer, t.Seq), t.Seq
	s.transfers = append(s.transfers, t)
	return t.Seq, nil
}

// CollectTransfers supplies the empty list whose memory the next [State.TakeTransfers] returns.
func (s *State) CollectTransfers(_ *core.Tx, room []Transfer) {
	s.transfers = append(room, s.transfers...)
}

// TakeTransfers returns the transfers that were posted since TakeTransfers was last called.
func (s *State) TakeTransfers(_ *core.Tx) (booked []Transfer) {
	booked, s.transfers = s.transfers, nil
	return booked
}

// notifyBalance emits a notice for one side of a transfer if that side is a customer or carrier account.
func (s *State) notifyBalance(tx *core.Tx, t *Transfer, side Book, change billing.Amount) {
	role, account, _ := strings.Cut(side.name, ":")
	if role != "customer" && role != "carrier" {
		return
	}
	n := core.Notice{
		Type: core.NoticeBalance, Account: account, Reason: t.Kind.String(), Call: t.Call, CDR: s.env.Head.Serials().CDR(t.CDR),
		Amount: change, Balance: side.balance.Funds, Currency: t.Currency,
	}
	if t.CDR != 0 {
		n.Type = core.NoticeCharge
	}
	tx.Notify(n)
}

// The house accounts, which are the operator's own ledger accounts.
const (
	houseCash    = "house:cash"
	HouseRevenue = "house:revenue"
	HouseCost    = "house:cost"
	HouseLoss    = "house:loss"
	HouseTax     = "house:tax"    // tax collected from customers, less tax owed to carriers
	HouseGifts   = "house:gifts"  // the source of call credit
	HouseCards   = "house:cards"  // the value of calling cards that are sold but unused
	houseIssued  = "house:issued" // source of the package seconds that are credited to accounts
	houseUsed    = "house:used"   // receives the package seconds that calls have used
)

// Beside its balance, each customer has two more ledger accounts. Their names are a prefix and the account's ID.
const (
	GiftPrefix    = "gift:"    // unused call credit
	ArrearsPrefix = "arrears:" // charges that the customer could not pay; never positive
)

// houseKey identifies a house account, such as "house:cash", in one currency.
type houseKey struct{ Name, Currency string }

// Fields implements [core.Encodable].
func (k *houseKey) Fields(c *wire.Codec) {
	core.WireRaw(c, &k.Name)
	core.WireName(c, &k.Currency)
}

func wireBalance(c *wire.Codec, b *billing.Balance) {
	wire.Int(c, &b.Funds)
	wire.Int(c, &b.Credit)
	wire.Int(c, &b.Gift)
	wire.Int(c, &b.Reserved)
	c.Bool(&b.Overdraft)
}

// house returns the balance of a house account for modification, creating it on first use. House accounts may always be
// overdrawn.
func (s *State) house(name, currency string) *billing.Balance {
	k := houseKey{name, currency}
	if b := s.houses.Edit(k); b != nil {
		return b
	}
	return s.houses.Put(k, billing.Balance{Overdraft: true})
}

// House returns the balance of a house account, such as house:revenue, in the given currency.
func (s *State) House(name, currency string) billing.Amount {
	b, _ := table.Copy(s.houses, houseKey{name, currency})
	return b.Funds
}

// HouseBalance is the balance of one house account.
type HouseBalance struct {
	Name     string
	Currency string
	Amount   billing.Amount
}

// Houses returns the balances of all house accounts, sorted by name and currency.
func (s *State) Houses() []HouseBalance {
	var out []HouseBalance
	for _, k := range s.houses.Keys() {
		out = append(out, HouseBalance{k.Name, k.Currency, s.houses.Get(k).Funds})
	}
	return out
}
