package api

import (
	"fmt"
	"strings"
	"testing"

	"tandem/billing"
	"tandem/node/client"
)

func TestCards(t *testing.T) {
	w := newWorld(t)
	w.business()
	ctx, c := t.Context(), w.admin
	acme, _, err := c.Account(ctx, "acme")
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.PutCardBatch(ctx, "b", client.CardBatchSettings{Value: billing.Unit, Currency: acme.Currency, RateTable: acme.RateTable}); err != nil {
		t.Fatal(err)
	}
	made, err := c.GenerateCards(ctx, "b", 2)
	if err != nil || len(made.Items) != 2 || len(made.Items[1].PIN) != 14 || made.Items[1].ID != "b-00002" {
		t.Fatalf("%+v, %v", made, err)
	}
	pin := made.Items[1].PIN
	if _, err := c.RedeemCard(ctx, "acme", pin); !strings.Contains(fmt.Sprint(err), "is inactive") {
		t.Errorf("redeeming an inactive card: %v", err)
	}
	if done, err := c.SetCardStatus(ctx, "b", client.CardStatus{Status: "active", First: 2}); err != nil || done.Count != 1 {
		t.Fatalf("%+v, %v", done, err)
	}
	if _, err := c.RedeemCard(ctx, "acme", pin); err != nil {
		t.Fatal(err)
	}
	cards, err := c.Cards(ctx, "b")
	if err != nil || cards.Items[0].Status != "inactive" || cards.Items[1].Status != "redeemed" {
		t.Errorf("%+v, %v", cards, err)
	}
	if b, _, err := c.CardBatch(ctx, "b"); err != nil || *b.Income != (client.CardIncome{Balance: billing.Unit, Redeemed: billing.Unit}) {
		t.Errorf("%+v, %v", b.Income, err)
	}
}

func TestMenuNeedsItsSounds(t *testing.T) {
	w := newWorld(t)
	for say, want := range map[string]string{"welcome digits:{caller}": "<nil>", "welcome nothing": `sound "nothing" not found`} {
		_, _, err := w.admin.PutMenu(t.Context(), "m", client.MenuSettings{Steps: []client.MenuStep{{Name: "a", Action: "play", Say: say}}})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", say, err, want)
		}
	}
}
