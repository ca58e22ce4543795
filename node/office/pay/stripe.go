package pay

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/node/host/outbound"
	"tandem/node/host/retry"
)

const (
	stripeAPI       = "https://api.stripe.com"
	stripeVersion   = "2025-08-27.basil" // the version of the API in which our requests are written
	stripeTimeout   = 10 * time.Second
	stripeTolerance = 5 * time.Minute // the maximum age of a signature, which limits replay attacks
	maxStripeAnswer = 1 << 20

	// checkoutKey is the key in a session's metadata that holds Payment.Checkout. The field client_reference_id would not
	// be safe, because anyone can set it in the URL of a payment link.
	checkoutKey = "tandem_checkout"
)

// stripeSession creates a Checkout Session and returns its URL.
func (v *Provider) stripeSession(ctx context.Context, p *checkout.Payment) (string, error) {
	unit, title := checkout.StripeUnit(p.Currency), "Top-up of account "+p.Account
	if p.Invoice != "" {
		title = "Invoice " + p.Invoice
	}
	form := url.Values{
		"mode": {"payment"}, "success_url": {v.ReturnURL}, "cancel_url": {v.ReturnURL},
		"metadata[" + checkoutKey + "]":                 {p.Checkout},
		"adaptive_pricing[enabled]":                     {"false"}, // the customer must pay in the account's currency
		"payment_intent_data[description]":              {title},
		"line_items[0][quantity]":                       {"1"},
		"line_items[0][price_data][currency]":           {strings.ToLower(p.Currency)},
		"line_items[0][price_data][unit_amount]":        {strconv.FormatInt(int64(p.Amount/unit), 10)},
		"line_items[0][price_data][product_data][name]": {title},
	}
	ctx, cancel := context.WithTimeout(ctx, stripeTimeout)
	defer cancel()
	address := strings.TrimSuffix(cmp.Or(v.URL, stripeAPI), "/") + "/v1/checkout/sessions"
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, strings.NewReader(form.Encode()))
	if err != nil {
		return "", err
	}
	req.Header.Set("Authorization", "Bearer "+v.apiKey)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Idempotency-Key", p.Checkout)
	req.Header.Set("Stripe-Version", stripeVersion)
	// The idempotency key makes a repeated request harmless.
	resp, err := outbound.Patient{Next: outbound.Transport(outbound.Config{Proxy: true}), Plan: retry.ForPerson(), MaxBody: maxStripeAnswer}.RoundTrip(req)
	if err != nil {
		return "", fmt.Errorf("connect to Stripe: %w", err)
	}
	defer resp.Body.Close()
	var answer struct {
		URL   string
		Error struct{ Code, Message string }
	}
	err = json.NewDecoder(resp.Body).Decode(&answer)
	if answer.Error.Code == "amount_too_small" {
		return "", ErrTooSmall
	}
	if err != nil || resp.StatusCode != http.StatusOK || !strings.HasPrefix(answer.URL, "https://") {
		return "", fmt.Errorf("no payment page in Stripe's response (status %d): %.200q", resp.StatusCode, answer.Error.Message)
	}
	return answer.URL, nil
}

// verifyStripe checks the header Stripe-Signature, which has the form "t=TIME,v1=HMAC". The header has several v1
// values while the endpoint's secret is being replaced.
func verifyStripe(secret, header string, body []byte, now time.Time) error {
	values := map[string][]string{}
	for pair := range strings.SplitSeq(header, ",") {
		name, value, _ := strings.Cut(pair, "=")
		values[name] = append(values[name], value)
	}
	sent, err := strconv.ParseInt(strings.Join(values["t"], ","), 10, 64)
	if err != nil || now.Sub(time.Unix(sent, 0)).Abs() > stripeTolerance {
		return fmt.Errorf("%w: its timestamp is missing or more than %s off", ErrSignature, stripeTolerance)
	}
	mac := hmac.New(sha256.New, []byte(secret))
	fmt.Fprintf(mac, "%d.%s", sent, body)
	want := hex.EncodeToString(mac.Sum(nil))
	for _, given := range values["v1"] {
		if hmac.Equal([]byte(given), []byte(want)) {
			return nil
		}
	}
	return ErrSignature
}

// stripeEvents maps the types of Stripe's events to ours. All other types are ignored.
var stripeEvents = map[string]checkout.Event{
	"checkout.session.completed":               checkout.Paid,
	"checkout.session.async_payment_succeeded": checkout.Paid,
	"checkout.session.async_payment_failed":    checkout.Declined,
	"checkout.session.expired":                 checkout.Declined,
	"charge.refunded":                          checkout.Refunded,
	"refund.created":                           checkout.Refunded,
	"refund.updated":                           checkout.Refunded,
	"refund.failed":                            checkout.RefundFailed,
	"charge.dispute.funds_withdrawn":           checkout.Disputed,
	"charge.dispute.funds_reinstated":          checkout.Reinstated,
}

// stripeObject holds the fields that we read from a Checkout Session, a charge, a refund or a dispute.
type stripeObject struct {
	ID, Status     string
	PaymentIntent  string `json:"payment_intent"`
	PaymentStatus  string `json:"payment_status"`
	Currency       string
	Amount         int64
	AmountTotal    int64 `json:"amount_total"`
	AmountRefunded int64 `json:"amount_refunded"`
	Metadata       map[string]string
}

func (v *Provider) readStripe(h http.Header, body []byte, now time.Time) (*checkout.Notice, error) {
	if err := verifyStripe(v.secret, h.Get("Stripe-Signature"), body, now); err != nil {
		return nil, err
	}
	var e struct {
		Type     string
		Livemode bool
		Created  int64
		Data     struct{ Object json.RawMessage }
	}
	if err := json.Unmarshal(body, &e); err != nil || stripeEvents[e.Type] == 0 {
		return nil, err
	}
	if e.Livemode == strings.Contains(v.apiKey, "_test_") {
		return nil, errors.New("the event and the provider's API key are not both in test mode or both in live mode")
	}
	var o stripeObject
	if err := json.Unmarshal(e.Data.Object, &o); err != nil {
		return nil, err
	}
	n := &checkout.Notice{Event: stripeEvents[e.Type], ID: o.PaymentIntent, Currency: strings.ToUpper(o.Currency)}
	units, ours := o.Amount, o.PaymentIntent != ""
	switch n.Event {
	case checkout.Paid, checkout.Declined:
		n.Checkout, units = o.Metadata[checkoutKey], o.AmountTotal
		// The session of a direct debit is completed days before the money arrives.
		ours = n.Checkout != "" && (n.Event == checkout.Declined || o.PaymentStatus == "paid")
	case checkout.Disputed, checkout.Reinstated:
		n.Return = o.ID
	default:
		n.At = core.Time(time.Unix(e.Created, 0).UnixMicro())
		if n.Return = o.ID; e.Type == "charge.refunded" {
			n.Return, units = "", o.AmountRefunded
		} else if o.Status == "failed" || o.Status == "canceled" {
			n.Event = checkout.RefundFailed
		}
	}
	if !ours {
		return nil, nil
	}
	unit := checkout.StripeUnit(n.Currency)
	if n.Amount = billing.Amount(units) * unit; int64(n.Amount/unit) != units {
		return nil, fmt.Errorf("the amount %d is out of range", units)
	}
	return n, nil
}
