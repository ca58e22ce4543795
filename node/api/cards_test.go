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

func TestCardPages(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	w.business()
	if _, _, err := w.admin.PutCardBatch(ctx, "b", client.CardBatchSettings{Value: billing.Unit, Currency: "USD", RateTable: "retail"}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.admin.GenerateCards(ctx, "b", 1001); err != nil {
		t.Fatal(err)
	}
	if _, body := w.request("GET", client.Prefix+"/card-batches/b/cards?limit=2", w.token(client.RoleAdmin), ""); strings.Count(body, "serial") != 2 {
		t.Errorf("a page of two cards: %.500s", body)
	}
	if all, err := w.admin.Cards(ctx, "b"); err != nil || len(all.Items) != 1001 || all.Items[1000].Serial != 1001 {
		t.Errorf("%d cards, %v", len(all.Items), err)
	}
}
