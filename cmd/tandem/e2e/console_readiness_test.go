//go:build e2e

package e2e_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"golang.org/x/image/font/gofont/goitalic"

	"tandem/cmd/tandem/lab/load"
)

// The trunks of the guided forms have one direction each. Selling a DID adds the others, and its fee is then invoiced.
func TestConsoleSellsAndInvoicesADID(t *testing.T) {
	const supplier, pbx, number = newCustomer, carrierIP, "44207900000" // the lab answers calls at carrierIP
	l := initializedWith(t, 1)
	l.start(l.nodes[0])
	l.ready()
	d := consoleUserAt(t, l)
	d.loadAxe()
	d.click("New carrier")
	d.fill("ID", "telco", "Server address", supplier, "Price per minute", "6")
	d.click("Create carrier", "Use least-cost routing", "Confirm")
	d.sees("Route order: cost")
	d.click("Back to the overview", "New customer")
	d.fill("ID", "acme", "IP addresses", pbx, "Price per minute", "60", "Credit limit", "100")
	d.click("Create customer", "Open acme", "Trunks", "Add trunk")
	d.fill("Direction of calls", "both")
	d.sees("Server address")
	d.inspect("new trunk")
	d.click("Close", "Discard changes")

	d.run(`location.hash = "/customers?open=acme&tab=dids"`)
	d.click("Sell a number")
	d.fill("Number", number, "Last number of range", "44207900009", "Supplier account", "telco", "Set-up fee", "5")
	d.sees("Supplier's IP addresses", "Customer's server address")
	d.inspect("sell a DID")
	d.click("Save")
	d.sees("Path of a call", "Gateway acme")
	stop := d.dial(supplier, number[:6], load.CallersConfig{CPS: 10, Calls: 1, Talk: time.Second})
	d.run(`location.hash = "/"`)
	d.sees("The first call was billed")
	stop()

	l.must("gateway", "set", "telco", "--role", "mapping", "--disabled")
	d.run(`location.hash = "/dids?open=" + args[0]`, number)
	d.sees("Cannot receive calls", "Add an inbound trunk for the supplier.", "Missing")
	d.inspect("DID without a trunk")

	const invoices = `location.hash = "/customers?open=acme&tab=invoices"`
	d.run(invoices)
	d.click("Issue an invoice now")
	d.sees("the seller has no company name")
	d.inspect("invoice without a seller")
	d.click("Enter the seller's company details.")
	d.fill("Company name", "Example Telecom")
	d.click("Save")
	d.sees("Invoices lack the seller's address")
	d.click("Upload a font")
	d.sees("TrueType")
	l.file("italic.ttf", "%s", goitalic.TTF)
	d.do(chromedp.SetUploadFiles(chromedp.CSS("dialog input[type=file]"), []string{filepath.Join(l.dir, "italic.ttf")}))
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

// The customer's page sells a monthly package, and a CDR names the error of a carrier that cannot be reached.
func TestConsoleSubscribesAndExplains(t *testing.T) {
	l := initializedWith(t, 1)
	l.start(l.nodes[0])
	l.ready()
	d := consoleUserAt(t, l)
	d.loadAxe()
	d.click("New carrier")
	d.fill("ID", "telco", "Server address", otherCarrier, "Price per minute", "6")
	d.click("Create carrier", "Back to the overview", "New customer")
	d.fill("ID", "acme", "IP addresses", newCustomer, "Price per minute", "60", "Credit limit", "100")
	d.click("Create customer", "Open acme")

	_, _, err := l.api.Raw(t.Context(), "PUT", "/packages/monthly", "", []byte(`{"currency": "USD", "price": "5", "time": 600, "period": "month"}`))
	succeeds(t, err)
	d.run(`location.hash = "/customers?open=acme&tab=packages"`)
	d.click("Buy")
	d.fill("Package", "monthly")
	d.sees("pays 5.00 USD for each period")
	d.click("Confirm")
	d.sees("Next charge")
	d.inspect("subscription")

	l.must("gateway", "set", "telco", "--role", "routing", "--protocol", "h323", "--addrs", otherCarrier+":1720", "--no-health-check")
	defer d.dial(newCustomer, "442079", load.CallersConfig{CPS: 10, Calls: 1, Talk: time.Second})()
	within(t, stepTimeout, "the call has a CDR", func() (bool, string) {
		_, why, code := l.command("cdr", "show", "1")
		return code == 0, why
	})
	d.run(`location.hash = "/cdrs?open=1"`)
	d.sees("could not connect: connection refused", "Test the gateway")
	d.inspect("refused connection")
}
