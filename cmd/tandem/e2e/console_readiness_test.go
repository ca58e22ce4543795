//go:build e2e

package e2e_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"golang.org/x/image/font/gofont/goitalic"

	"tandem/cmd/tandem/lab/load"
)

// createPartners creates the carrier telco and the customer acme with the guided forms, and opens the customer's page.
func (d *consoleUser) createPartners(carrierAddr, customerAddr string) {
	d.click("New carrier")
	d.fill("ID", "telco", "Server address", carrierAddr, "Price per minute", "6")
	d.click("Create carrier", "Use least-cost routing", "Confirm")
	d.sees("Route order: cost")
	d.click("Back to the overview", "New customer")
	d.fill("ID", "acme", "IP addresses", customerAddr, "Price per minute", "60", "Credit limit", "100")
	d.click("Create customer", "Open acme")
}

// The trunks of the guided forms have one direction each. Selling a DID adds the others, and its fee is then invoiced.
func TestConsoleSellsAndInvoicesADID(t *testing.T) {
	const supplier, pbx, number = newCustomer, carrierIP, "44207900000" // the lab answers calls at carrierIP
	d := newOperator(t)
	d.createPartners(supplier, pbx)
	d.click("Trunks", "Add trunk")
	d.fill("Direction of calls", "both")
	d.sees("Server address")
	d.inspect("new trunk")
	d.fill("ID", "telco", "IP addresses", "127.0.9.1") // the carrier's routing gateway has this ID
	d.click("Create")
	d.until("the trunk is rejected", `return !!top.querySelector("form [role=alert]")`)
	if gateways := d.lab.must("gateway", "list"); strings.Contains(gateways, "127.0.9.1") {
		t.Fatalf("half of the rejected trunk remains:\n%s", gateways)
	}
	d.click("Close", "Discard changes")

	d.run(`location.hash = "/customers?open=acme&tab=dids"`)
	d.click("Sell a number")
	d.fill("Number", number, "Last number of range", "44207900009", "Supplier account", "telco", "Set-up fee", "900000")
	d.sees("Supplier's IP addresses", "Customer's server address")
	d.inspect("sell a DID")
	before := d.lab.must("config", "export", "--kind", "did,mapping_gateway,routing_gateway")
	d.click("Save")
	d.sees("cannot pay the first fees")
	if asking := d.lab.must("config", "export", "--kind", "did,mapping_gateway,routing_gateway"); asking != before {
		t.Fatalf("the sale has made changes before its question:\n%s", asking)
	}
	d.click("Do not make the change")
	d.fill("Set-up fee", "5")
	d.click("Save")
	d.sees("Path of a call", "Gateway acme")
	stop := d.dial(supplier, number[:6], load.CallersConfig{CPS: 10, Calls: 1, Talk: time.Second})
	d.run(`location.hash = "/"`)
	d.sees("The first call was billed")
	stop()

	d.lab.must("gateway", "set", "telco", "--role", "mapping", "--disabled")
	d.run(`location.hash = "/dids?open=" + args[0]`, number)
	d.sees("Cannot receive calls", "Add an inbound trunk for the supplier.", "Missing")
	d.inspect("DID without a trunk")

	const invoices = `location.hash = "/customers?open=acme&tab=invoices"`
	d.run(invoices)
	d.click("Issue an invoice now")
	d.sees("the seller has no company name")
	d.until("the invoice cannot be confirmed", `return !!find("button:disabled", "Confirm")`)
	d.inspect("invoice without a seller")
	d.click("Enter the seller's company details.")
	d.fill("Company name", "Example Telecom")
	d.click("Save")
	d.sees("Invoices lack the seller's address")
	d.click("Upload a font")
	d.sees("TrueType")
	d.lab.file("italic.ttf", "%s", goitalic.TTF)
	d.do(chromedp.SetUploadFiles(chromedp.CSS("dialog input[type=file]"), []string{filepath.Join(d.lab.dir, "italic.ttf")}))
	d.click("Confirm")
	d.seesNo("TrueType")
	d.sees("italic")
	d.inspect("company with a font")
	d.run(invoices)
	d.click("Issue an invoice now")
	d.sees("Example Telecom")
	d.click("Confirm")
	d.sees("-000001")
}

// The customer's page sells a monthly package, and a CDR explains why a carrier has not taken a call.
func TestConsoleSubscribesAndExplains(t *testing.T) {
	d := newOperator(t)
	d.createPartners(otherCarrier, newCustomer)

	_, _, err := d.lab.api.Raw(t.Context(), "PUT", "/packages/monthly", "", []byte(`{"currency": "USD", "price": "5", "time": 600, "period": "month"}`))
	succeeds(t, err)
	d.run(`location.hash = "/customers?open=acme&tab=packages"`)
	d.click("Buy")
	d.fill("Package", "monthly")
	d.sees("pays 5.00 USD for each period")
	d.click("Confirm")
	d.sees("Next charge")
	d.inspect("subscription")

	d.lab.must("gateway", "set", "telco", "--role", "routing", "--protocol", "h323", "--addrs", otherCarrier+":1720", "--no-health-check")
	d.callAndOpenCDR("1")
	d.sees("could not connect: connection refused", "Test the gateway")
	d.inspect("refused connection")

	_, _, err = d.lab.api.Raw(t.Context(), "PUT", "/rate-tables/unpriced", "", []byte(`{"currency": "USD"}`))
	succeeds(t, err)
	d.lab.must("account", "set", "telco", "--rate-table", "unpriced")
	d.callAndOpenCDR("2")
	d.sees("no carrier rate", "Rates of the carrier telco")
	d.seesNo("Customer's rates")
	d.inspect("no carrier rate")
	d.click("Rates of the carrier telco")
	d.sees("Carrier telco", "Import a rate deck")
}

// callAndOpenCDR places a call from the address newCustomer, and opens its CDR, which must get the given number.
func (d *consoleUser) callAndOpenCDR(number string) {
	defer d.dial(newCustomer, "442079", load.CallersConfig{CPS: 10, Calls: 1, Talk: time.Second})()
	within(d.t, stepTimeout, "the call has a CDR", func() (bool, string) {
		_, why, code := d.lab.command("cdr", "show", number)
		return code == 0, why
	})
	d.run(`location.hash = "/cdrs?open=" + args[0]`, number)
}
