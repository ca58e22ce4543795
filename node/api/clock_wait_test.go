package api

import (
	"testing"

	"tandem/node/client"
)

func TestCallsAndMoneyWaitForTheClock(t *testing.T) {
	w := newWorld(t)
	w.resale()
	admin := w.token(client.RoleAdmin)
	w.awaitsClock.Store(true)
	w.script(admin, `503 POST /accounts/bakery/topups {"amount":"5"}`)
	w.script(admin, `503 POST /accounts/bakery/invoices {}`)
	w.script(admin, `503 POST /calls {"first":{"account":"acme","callee":"4930123"},"second":{"account":"acme","callee":"4930124"}}`)
	w.script(admin, `200 PATCH /accounts/north {"locked":true}`)
}
