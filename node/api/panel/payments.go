package panel

import (
	"cmp"
	"context"
	"errors"
	"time"

	"tandem/node/client"
	"tandem/node/client/vos"
)

// balanceWait is how long Pay waits for the new balance. A panel that times out might repeat the payment.
const balanceWait = 2 * time.Second

// errCarrierPayment rejects payments whose direction is unknown: Tandem deducts each payment to a carrier, whatever its
// sign, while a panel expects the balance to change by the amount.
var errCarrierPayment = errors.New("a panel cannot change a carrier's balance: book the payment in Tandem's console")

func (x *exchange) pay(ctx context.Context) error {
	x.in.require("ownerName", "ownerType", "money")
	read(x.in, "ownerType", coded(vos.Codes[string]{2: "account"}))
	id := read(x.in, "ownerName", parseName)
	payment := client.Payment{Amount: read(x.in, "money", parseMoney), Memo: x.in.text("memo")}
	if err := x.in.done(); err != nil {
		return err
	}
	a, _, err := x.api.Account(ctx, id)
	if err := cmp.Or(err, checkReleased(a.Note)); err != nil {
		return err
	}
	if a.Type == client.AccountCarrier {
		return invalid.errorf("%v", errCarrierPayment)
	}
	if err := x.book(ctx, id, payment); err != nil {
		return err
	}
	// The payment is booked, so the response must report success even if the new balance cannot be read.
	info := object{"account": vos.Name(a.ID, a.Note), "payMoney": money(payment.Amount), "validTime": validTime(a)}
	ctx, cancel := context.WithTimeout(ctx, balanceWait)
	defer cancel()
	if a, _, err := x.api.Account(ctx, id); err == nil {
		info["money"] = money(a.Balance)
	}
	x.out.set("infoPay", info)
	return nil
}

// book books a payment under a new reference. An account accepts each reference once, so the operator can safely repeat
// an unconfirmed payment with its reference.
func (x *exchange) book(ctx context.Context, account string, p client.Payment) error {
	p.Reference = "panel-" + client.NewKey()
	_, err := x.api.TopUp(ctx, account, p, p.Reference)
	if resultOf(err) == unconfirmed {
		return unconfirmed.errorf("payment of %s to %s with the reference %s: %s", p.Amount, account, p.Reference, explain(err))
	}
	return err
}

func (x *exchange) getPayHistory(ctx context.Context) error {
	x.in.require("account")
	name := x.in.text("account")
	from, to := x.in.period(x.cfg.Zone)
	if err := x.in.done(); err != nil {
		return err
	}
	x.out.list("infoPayHistorys")
	q := client.PaymentQuery{Page: firstPage(), Account: vos.ID(name)}
	return each(ctx, q, x.api.Payments, func(p client.PaymentRecord) error {
		if p.At.Before(from.Time) || !p.At.Before(to.Time) {
			return nil
		}
		const credit, debit, otherMethod = 0, 1, 5
		direction := int64(credit)
		if p.Amount < 0 {
			direction = debit
		}
		return x.out.add(object{
			"account": name,
			"fee":     money(p.Amount),
			"type":    vos.Codes[string]{2: "opening", 3: "zeroing"}.Code(p.Type, direction),
			"payType": vos.Codes[string]{0: "cash"}.Code(p.Method, otherMethod),
			"payTime": millis(p.At),
			"memo":    p.Memo,
		})
	})
}
