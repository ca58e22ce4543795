//go:build e2e

package e2e_test

import (
	"os"
	"strings"
	"testing"
)

const escapeKey = "\x1b"

// Forms show only what applies, explain their defaults and errors, and keep unsaved input.
func TestConsoleForms(t *testing.T) {
	d := newConsoleUser(t, "100")
	axe, err := os.ReadFile("../../../node/api/console/node_modules/axe-core/axe.min.js")
	succeeds(t, err)
	d.run(string(axe))
	d.newTrunk()
	d.advancedSettings()
	d.settingsByRole()
	d.companyAndMail()
	d.durationsAndSearch()
	d.deckWithUnknownTitles()
}

func (d *consoleUser) startForm(collection string) {
	d.t.Helper()
	d.run(`location.hash = args[0] + "?create=true"`, collection)
	d.until("the form", `return !!find("button", "Create")`)
}

func (d *consoleUser) hasAtMostTenFields() {
	d.t.Helper()
	if n := eval[int](d.browser, `return [...top.querySelectorAll(".field")].filter((f) => f.checkVisibility()).length`); n > 10 {
		d.t.Errorf("a new trunk shows %d fields", n)
	}
}

// choose types into a picker and clicks one of the choices that it offers.
func (d *consoleUser) choose(field, typed, value string) {
	d.t.Helper()
	d.run(`find("label", args[0]).control.focus()`, field)
	d.press(typed)
	d.until(field+" offers "+value, `
		const option = [...top.querySelectorAll("[role=option]")].find((o) => o.firstChild.data === args[0]);
		option?.click();
		return !!option`, value)
}

func (d *consoleUser) newTrunk() {
	d.startForm("/gateways/mapping")
	d.hasAtMostTenFields()
	d.choose("Customer or carrier", "ac", "acme")
	d.click("Connection and billing")
	d.sees("Default: sell (from Account acme)")
	d.press(escapeKey)
	d.click("Keep editing", "✕", "Discard changes")
	d.seesNo("Advanced settings")

	d.startForm("/gateways/routing")
	d.hasAtMostTenFields()
	d.fill("ID", "second", "IP addresses", "nowhere", "Destination prefixes", "44")
	d.choose("Carrier or customer", "car", "carrier")
	d.click("Create")
	d.until("the error is at its field", `
		const field = find("label", "IP addresses").control;
		return field.ariaInvalid === "true" && field === document.activeElement && !top.innerText.includes("body.")`)
	d.inspect("form error")
	d.fill("IP addresses", otherCarrier)
	d.click("Create")
	d.sees("History")
}

func (d *consoleUser) advancedSettings() {
	search := func(text string) {
		d.run(`const field = top.querySelector("[aria-label='Search advanced settings']"); field.focus(); field.select()`)
		d.press(text)
	}
	d.lab.must("param", "set", "CALL_RING_TIME", "45")
	d.click("Settings")
	d.sees("Advanced settings")
	search("ring timeout")
	d.sees("Default: 45 s (parameter CALL_RING_TIME)")
	d.seesNo("Allowed codecs")
	search("codecs")
	d.sees("Allowed codecs")
	d.choose("Allowed codecs", "A-law", "PCMA")
	search("cause")
	d.sees("Cause code mapping")
	d.run(`top.querySelector("[aria-label='If SIP status']").focus()`)
	d.press("503\t\t480\t41")
	d.inspect("form search")
	d.click("History", "Keep editing", "Save")
	d.seesNo("Discard")
	if out := d.lab.must("gateway", "show", "second", "-o", "json"); !strings.Contains(out, `"503=480;41"`) || !strings.Contains(out, `"PCMA"`) {
		d.t.Errorf("the cause mapping or the codec is not saved:\n%s", out)
	}
	d.run(`top.querySelector("[aria-label=Close]").click()`) // the rows of the cause mapping have a ✕ too
	d.seesNo("Advanced settings")
}

func (d *consoleUser) settingsByRole() {
	d.startForm("/accounts")
	d.fill("Account type", "carrier")
	d.sees("We pay in advance")
	d.fill("Account type", "customer")
	d.sees("Credit limit")
	d.seesNo("We pay in advance")
	d.run(`find("label", "Account currency").control.click()`)
	d.sees("US Dollar")
	d.picture("form picker")
	d.click("✕", "Discard changes")

	d.startForm("/channels")
	d.fill("Server URL", "smtp://mail.example.com")
	d.sees("Sender address")
	d.fill("Server URL", "https://chat.example.com/hook")
	d.sees("Message format")
	d.seesNo("Sender address")
	d.click("✕", "Discard changes")
}

func (d *consoleUser) deckWithUnknownTitles() {
	d.lab.must("rate", "table", "create", "odd", "--currency", "USD")
	d.run(`location.hash = "/rate-tables?open=odd"`)
	d.sees("History")
	d.upload("Whither,Dialstr,Outlay,Memo9\nGermany,49,0.25,a\nFrance,33,0.10,b\n")
	d.sees("not recognised", "France", "0.10")
	d.inspect("deck columns")
	d.fill("Whither", "name", "Dialstr", "prefix", "Outlay", "price", "Memo9", "ignored")
	d.click("Read again", "Import 2 prefixes")
	d.sees("deck.csv", "Version")
	if out := d.lab.must("rate", "at", "odd", "4930", "2090-01-04"); !strings.Contains(out, "0.25") {
		d.t.Errorf("want the price 0.25:\n%s", out)
	}
}

// The company and its mail server are set up without typing an ID, and invoices then use that server.
func (d *consoleUser) companyAndMail() {
	d.click("Your company")
	d.fill("Company name", "Seller")
	d.inspect("form company")
	d.click("Save")
	d.until("the company is saved", `return !!find("button", "Save")?.disabled`)
	d.click("Set up outgoing mail to send invoices")
	d.fill("Mail server", "smtp://127.0.0.1:2525", "Sender address", "billing@example.com")
	d.click("Save")
	d.sees("Send a test")
	d.seesNo("do not use this mail server")
	d.inspect("form mail")
}

// The search leads to a parameter, which is shown and entered in the most convenient unit.
func (d *consoleUser) durationsAndSearch() {
	d.open("Maximum call duration", "Parameters")
	d.sees("4 h")
	d.run(`[...top.querySelectorAll("tr")].find((row) => row.querySelector("code")?.innerText === "CALL_MAX_DURATION").querySelector("button").click()`)
	d.fill("Value", "1.5")
	d.inspect("form duration")
	d.click("Confirm")
	d.sees("90 min")
	if out := d.lab.must("param", "get", "CALL_MAX_DURATION"); !strings.Contains(out, "5400") {
		d.t.Errorf("1.5 h was saved as:\n%s", out)
	}
	d.run(`top.querySelector(".find").click()`)
	d.until("the palette", `return document.activeElement.role === "combobox"`)
	d.press("ivr")
	d.sees("Voice menus", "Manual")
	d.inspect("form palette")
	d.press("\r")
	d.sees("Access numbers", "Sounds")
}
