package pay

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stripe/stripe-go/v82"
	"github.com/stripe/stripe-go/v82/form"
	"github.com/stripe/stripe-go/v82/webhook"

	"tandem/billing"
	"tandem/fsm/checkout"
)

const secret = "whsec_0123456789abcdef"

func stripeProvider() *Provider {
	return &Provider{checkout.Provider{ID: "card", Type: checkout.Stripe, ReturnURL: "https://portal.example.com/"}, secret, "sk_live_1"}
}

func signedByStripe(body []byte, secret string, at time.Time) string {
	return webhook.GenerateTestSignedPayload(&webhook.UnsignedPayload{Payload: body, Secret: secret, Timestamp: at}).Header
}

// We accept exactly the signatures that Stripe's own library accepts.
func TestStripeSignatures(t *testing.T) {
	now, body := time.Now(), []byte(`{"id":"evt_1"}`)
	good, other := signedByStripe(body, secret, now), signedByStripe(body, "whsec_old", now)
	_, mac, _ := strings.Cut(good, ",")
	for header, valid := range map[string]bool{
		good: true, other + "," + mac: true, good + ",v0=00": true, signedByStripe(body, secret, now.Add(-4*time.Minute)): true,
		"": false, other: false, mac: false, good[:len(good)-2]: false, strings.Replace(good, "v1=", "v0=", 1): false,
		signedByStripe([]byte(`{"id":"evt_2"}`), secret, now): false,
		signedByStripe(body, secret, now.Add(-6*time.Minute)): false,
		fmt.Sprintf("t=%d,%s", now.Unix()+1, mac):             false,
	} {
		ours, theirs := verifyStripe(secret, header, body, now), webhook.ValidatePayload(body, header, secret)
		if (ours == nil) != valid || (theirs == nil) != valid || !valid && !errors.Is(ours, ErrSignature) {
			t.Errorf("%q: we say %v and Stripe says %v, want valid = %t", header, ours, theirs, valid)
		}
	}
}

// The events are built from the types of Stripe's library, so a misspelt field or event type fails the test.
func TestStripeEvents(t *testing.T) {
	session := func(status stripe.CheckoutSessionPaymentStatus, currency stripe.Currency, key string) any {
		return &stripe.CheckoutSession{PaymentStatus: status, AmountTotal: 1200, Currency: currency, Metadata: map[string]string{key: "7-ab"}}
	}
	notice := func(e checkout.Event, id string, amount billing.Amount, currency string) *checkout.Notice {
		return &checkout.Notice{Provider: "card", Event: e, ID: "pi_1", Checkout: id, Amount: amount * billing.Unit / 100, Currency: currency}
	}
	single := func(e checkout.Event, id string) *checkout.Notice {
		n := notice(e, "", 900, "USD")
		n.Return = id
		return n
	}
	refund := func(status stripe.RefundStatus) any {
		return &stripe.Refund{ID: "re_1", Status: status, Amount: 900, Currency: "usd"}
	}
	paid, unpaid := stripe.CheckoutSessionPaymentStatusPaid, stripe.CheckoutSessionPaymentStatusUnpaid
	for _, c := range []struct {
		kind   stripe.EventType
		object any
		want   *checkout.Notice
	}{
		{stripe.EventTypeCheckoutSessionCompleted, session(paid, "usd", checkoutKey), notice(checkout.Paid, "7-ab", 1200, "USD")},
		{stripe.EventTypeCheckoutSessionCompleted, session(paid, "jpy", checkoutKey), notice(checkout.Paid, "7-ab", 120000, "JPY")},
		{stripe.EventTypeCheckoutSessionCompleted, session(paid, "isk", checkoutKey), notice(checkout.Paid, "7-ab", 1200, "ISK")},
		{stripe.EventTypeCheckoutSessionCompleted, session(paid, "kwd", checkoutKey), notice(checkout.Paid, "7-ab", 120, "KWD")},
		{stripe.EventTypeCheckoutSessionCompleted, session(unpaid, "eur", checkoutKey), nil},
		{stripe.EventTypeCheckoutSessionCompleted, session(paid, "eur", "another_shop"), nil},
		{stripe.EventTypeCheckoutSessionAsyncPaymentSucceeded, session(paid, "eur", checkoutKey), notice(checkout.Paid, "7-ab", 1200, "EUR")},
		{stripe.EventTypeCheckoutSessionAsyncPaymentFailed, session(unpaid, "eur", checkoutKey), notice(checkout.Declined, "7-ab", 1200, "EUR")},
		{stripe.EventTypeCheckoutSessionExpired, session(unpaid, "eur", checkoutKey), notice(checkout.Declined, "7-ab", 1200, "EUR")},
		{stripe.EventTypeChargeRefunded, &stripe.Charge{ID: "ch_1", Amount: 1200, AmountRefunded: 300, Currency: "usd"}, notice(checkout.Refunded, "", 300, "USD")},
		{stripe.EventTypeChargeDisputeFundsWithdrawn, &stripe.Dispute{ID: "du_1", Amount: 900, Currency: "usd"}, single(checkout.Disputed, "du_1")},
		{stripe.EventTypeChargeDisputeFundsReinstated, &stripe.Dispute{ID: "du_1", Amount: 900, Currency: "usd"}, single(checkout.Reinstated, "du_1")},
		{stripe.EventTypeRefundCreated, refund(stripe.RefundStatusPending), single(checkout.Refunded, "re_1")},
		{stripe.EventTypeRefundUpdated, refund(stripe.RefundStatusCanceled), single(checkout.RefundFailed, "re_1")},
		{stripe.EventTypeRefundFailed, refund(stripe.RefundStatusFailed), single(checkout.RefundFailed, "re_1")},
		{stripe.EventTypePaymentIntentSucceeded, &stripe.PaymentIntent{Amount: 1200, Currency: "usd"}, nil},
	} {
		object, _ := json.Marshal(c.object)
		object = []byte(strings.Replace(string(object), `"payment_intent":null`, `"payment_intent":"pi_1"`, 1)) // events do not expand objects
		for _, live := range []bool{true, false} {
			body, _ := json.Marshal(stripe.Event{Type: c.kind, Livemode: live, Data: &stripe.EventData{Raw: object}})
			got, err := stripeProvider().Read(http.Header{"Stripe-Signature": {signedByStripe(body, secret, time.Now())}}, body, time.Now())
			if live && (err != nil || !cmp.Equal(got, c.want)) || !live && got != nil {
				t.Errorf("%s, live %t: %+v, %v; want %+v", c.kind, live, got, err, c.want)
			}
		}
	}
}

// Our request for a payment page equals the request that Stripe's library would send.
func TestStripeSession(t *testing.T) {
	v, title := stripeProvider(), new("Invoice 2026-7")
	want := &form.Values{}
	form.AppendTo(want, &stripe.CheckoutSessionParams{
		Mode: new("payment"), SuccessURL: &v.ReturnURL, CancelURL: &v.ReturnURL, Metadata: map[string]string{checkoutKey: "7-ab"},
		AdaptivePricing:   &stripe.CheckoutSessionAdaptivePricingParams{Enabled: new(false)},
		PaymentIntentData: &stripe.CheckoutSessionPaymentIntentDataParams{Description: title},
		LineItems: []*stripe.CheckoutSessionLineItemParams{{Quantity: new(int64(1)), PriceData: &stripe.CheckoutSessionLineItemPriceDataParams{
			Currency: new("eur"), UnitAmount: new(int64(134)), ProductData: &stripe.CheckoutSessionLineItemPriceDataProductDataParams{Name: title},
		}}},
	})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got, _ := url.ParseQuery(string(body))
		if diff := cmp.Diff(want.ToValues(), got); diff != "" || r.Header.Get("Stripe-Version") != stripe.APIVersion || r.Header.Get("Idempotency-Key") != "7-ab" {
			t.Errorf("headers %v, form (-want +got):\n%s", r.Header, diff)
		}
		if r.URL.Path != "/v1/checkout/sessions" || r.Header.Get("Authorization") != "Bearer sk_live_1" {
			http.Error(w, `{"error":{"message":"Invalid API Key"}}`, http.StatusUnauthorized)
			return
		}
		io.WriteString(w, `{"url":"https://checkout.example.com/cs_1"}`)
	}))
	defer server.Close()
	v.URL = server.URL
	p := &checkout.Payment{Checkout: "7-ab", Invoice: "2026-7", Amount: 1_340_000, Currency: "EUR"}
	if page, err := v.Page(t.Context(), p); err != nil || page != "https://checkout.example.com/cs_1" {
		t.Errorf("page %q, %v", page, err)
	}
	v.apiKey = "sk_live_revoked"
	if _, err := v.Page(t.Context(), p); err == nil || !strings.Contains(err.Error(), "Invalid API Key") {
		t.Errorf("with a wrong key: %v", err)
	}
}

func TestStripeFindsTheAmountTooSmall(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, fmt.Sprintf(`{"error":{"code":%q}}`, stripe.ErrorCodeAmountTooSmall), http.StatusBadRequest)
	}))
	defer server.Close()
	v := stripeProvider()
	v.URL = server.URL
	if _, err := v.Page(t.Context(), &checkout.Payment{Amount: billing.Unit, Currency: "INR"}); !errors.Is(err, ErrTooSmall) {
		t.Error(err)
	}
}

func TestStripeIsAskedAgain(t *testing.T) {
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Idempotency-Key") != "7-ab" || r.FormValue("mode") != "payment" || asked.Add(1) == 1 {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		io.WriteString(w, `{"url":"https://checkout.example.com/cs_1"}`)
	}))
	defer server.Close()
	v := stripeProvider()
	v.URL = server.URL
	if page, err := v.Page(t.Context(), &checkout.Payment{Checkout: "7-ab", Amount: billing.Unit, Currency: "EUR"}); page != "https://checkout.example.com/cs_1" {
		t.Errorf("page %q, %v", page, err)
	}
}
