//go:build e2e

package e2e_test

import (
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"tandem/cmd/tandem/lab/load"
	"tandem/node/notify/mail/mailtest"
)

// A new operator's first day, on an empty cluster and with nothing but the console.
func TestConsoleFirstDay(t *testing.T) {
	d := newOperator(t)
	d.firstBilledCall()
	d.payCarrier()
	d.findAndUndoPayment()
	d.listWhoRunsOut()
	d.explainRejection()
	d.setUpReseller()
	d.useCustomRole()
	d.resetPassword()
}

func (d *consoleUser) firstBilledCall() {
	d.sees("0 of 4 steps done")
	d.inspect("first day empty")
	d.click("New carrier")
	d.fill("ID", "telco", "Server address", carrierIP, "Price per minute", "6")
	d.inspect("first day new carrier")
	d.click("Create carrier")
	d.sees("The carrier must accept calls from", d.home.sip())
	d.click("Back to the overview")

	d.sees("1 of 4 steps done")
	d.click("New customer")
	d.fill("ID", "acme", "Company name", "=Acme", "IP addresses", "127.0.0", "Price per minute", "60")
	d.click("Create customer")
	d.sees("Enter a first payment or a credit limit")
	d.fill("First payment", "1.000,50")
	d.click("Create customer")
	d.marks("First payment", "with a decimal point")
	d.fill("First payment", "5", "Reference", "BANK-17")
	d.click("Create customer")
	d.sees("The account acme has been created")
	d.until("the address is rejected", `return !!top.querySelector("[role=alert]") && !!find("button:enabled", "Create customer")`)
	d.inspect("first day failed step")
	d.fill("IP addresses", customerIP)
	d.click("Create customer")
	d.sees("Send calls to", d.home.sip())
	d.inspect("first day connection")
	d.click("Back to the overview")

	d.sees("3 of 4 steps done", "12025550123")
	d.picture("first day ready")
	defer d.dial(customerIP, "120255", load.CallersConfig{CPS: 10, Calls: 1, Talk: time.Second})()
	d.sees("4 of 4 steps done", "The first call was billed")
	d.click("Close")
	d.seesNo("steps done")
}

func (d *consoleUser) payCarrier() {
	d.click("Carriers", "telco")
	d.sees("We owe")
	d.click("Pay this carrier")
	d.fill("Amount (USD)", "500")
	d.sees("Afterwards: Prepaid left 49")
	d.inspect("first day pay carrier")
	d.click("Confirm")
	d.sees("Prepaid left · USD", "−500.00 USD")
	d.inspect("first day carrier")
}

func (d *consoleUser) findAndUndoPayment() {
	d.click("Customers", "acme", "Payment")
	d.fill("Amount (USD)", "900", "Payment method", "card", "Reference", "CARD-4711")
	d.click("Confirm")
	d.sees("+900.00 USD")
	d.open("Payments", "Screen")
	d.sees("BANK-17", "CARD-4711")
	d.inspect("first day payments")
	d.run(`top.querySelector("[type=search]").focus()`)
	d.press("4711")
	d.seesNo("BANK-17")
	d.click("Undo", "Confirm")
	d.sees("Undone")
}

func (d *consoleUser) listWhoRunsOut() {
	d.lab.must("account", "zero", "acme", "--yes")
	d.lab.must("account", "topup", "acme", "3") // today's call has cost at least 1.00
	d.lab.must("account", "create", "idle", "--type", "customer", "--currency", "USD")
	d.click("Customers")
	d.sees("idle", "2 in total")
	d.click("Runs out within 7 days")
	d.sees("acme", "1 in total")
	d.seesNo("idle")
	if _, csv := d.download("Export list"); !strings.Contains(csv, `"acme","'=Acme"`) || strings.Contains(csv, "idle") {
		d.t.Errorf("the export is:\n%s", csv)
	}
	if out := d.lab.must("account", "list", "--runs-out-within", "7"); !strings.Contains(out, "acme") || strings.Contains(out, "idle") {
		d.t.Errorf("the command lists:\n%s", out)
	}
	d.click("All", "Balance")
	d.sees("idle")
	d.run(`top.querySelector("[aria-label='Select all rows shown']").click()`)
	d.sees("2 selected")
	d.inspect("first day selection")
	d.click("Lock", "Confirm")
	d.seesNo("2 selected")
	d.until("both are locked", `return [...top.querySelectorAll("td .badge")].filter((b) => b.innerText === "Locked").length === 2`)
}

func (d *consoleUser) explainRejection() {
	defer d.dial(customerIP, "4420", load.CallersConfig{CPS: 10, Calls: 1})()
	d.findRecord("442000000")
	d.sees("403 Locked")
	d.click("Account settings", "Unlock", "Confirm")
	d.sees("Customer acme", "Active")
}

func (d *consoleUser) setUpReseller() {
	d.click("Customers", "Resellers", "New reseller")
	d.fill("ID", "north", "Networks", newCustomer, "Price per minute", "7", "Credit limit", "100")
	d.click("Create reseller")
	d.sees("Console login")
	password := regexp.MustCompile(`Password\s+(\w{20})`).FindStringSubmatch(d.text())[1]
	d.click("✕", "Sign out")
	d.signIn("north", password)

	d.click("Overview", "New customer")
	d.until("the ID has the reseller's prefix", `return find("label", "ID")?.control.value === "north."`)
	d.fill("ID", "north.bakery", "IP addresses", newCustomer, "Price per minute", "9", "First payment", "20")
	d.click("Create customer", "Open north.bakery")
	d.sees("+20.00 USD")
	d.click("Logins", "Create login")
	d.sees("Console login")
	d.inspect("first day login")
	d.click("Your company")
	d.fill("Company name", "North Telecom")
	d.click("Save")
	d.sees("Invoices lack the seller's address")
	d.click("Prices")
	d.sees("7.00")
	d.seesNo("Add price")

	defer d.dial(newCustomer, "120255", load.CallersConfig{CPS: 10, Calls: 1, Talk: time.Second})()
	d.click("Customers")
	d.until("the reseller's customer has paid for a call", `
		document.dispatchEvent(new Event("visibilitychange"));
		return /19\.\d\d USD/.test(top.innerText)`)
	d.picture("first day reseller")
}

// useCustomRole creates a role and a user who has it. No screen or tab that the role is offered may be rejected.
func (d *consoleUser) useCustomRole() {
	d.click("Sign out")
	d.signIn("olga", consolePassword)
	d.create("Roles", "ID", "support", "Accounts and packages", "edit")
	d.click("✕")
	d.inspect("first day roles")
	d.create("Users", "ID", "sam", "Access role", "custom", "Custom role", "support", "Login password", consolePassword)
	d.click("✕", "Sign out")
	d.signIn("sam", consolePassword)
	d.run(`const fetched = fetch;
		window.fetch = async (...request) => {
			const response = await fetched(...request);
			if (response.status === 403) faults.push("403 for " + request[0]);
			return response;
		}`)
	visitAll := func() {
		d.visitMenu(func(string) {
			d.run(`top.querySelector(".linked td:first-child a")?.click()`)
			d.until("the object is loaded", `await new Promise((next) => setTimeout(next)); return !top.querySelector("[aria-busy]")`)
			for _, tab := range eval[[]string](d.browser, `return [...top.querySelectorAll(".tabs:not(.entry) a")].map((a) => a.hash)`) {
				d.run(`location.hash = args[0]`, tab)
				d.until(tab+" is loaded", `return top.querySelector(".tabs:not(.entry) [aria-current=true]")?.hash === args[0] && !top.querySelector("[aria-busy]")`, tab)
				for _, sub := range eval[[]string](d.browser, `return [...top.querySelectorAll(".subtabs a")].map((a) => a.hash)`) {
					d.run(`location.hash = args[0]`, sub)
					d.until(sub+" is loaded", `return top.querySelector(".subtabs [aria-current=true]")?.hash === args[0] && !top.querySelector("[aria-busy]")`, sub)
				}
			}
			d.run(`location.hash = "/profile"`)
			d.sees("Your login")
		})
	}
	visitAll()

	// The open session follows a change of the role.
	d.lab.must("user", "role", "set", "support", "--gateways", "edit", "--fraud", "edit", "--calls", "view", "--users", "edit")
	d.until("the menu has the new screens", `document.dispatchEvent(new Event("visibilitychange"));
		return top.querySelector("nav").textContent.includes("Routing gateways")`)
	visitAll()
}

func (d *consoleUser) resetPassword() {
	d.click("Sign out", "Forgot your password?")
	d.sees("ask your provider")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		d.t.Fatal(err)
	}
	smtp := mailtest.Serve(l, mailtest.Config{})
	defer smtp.Close()
	d.lab.must("alarm", "channel", "create", "default", "--url", "smtp+plain://"+l.Addr().String(), "--from", "noc@example.com", "--reset-url", "http://"+d.home.http())
	d.lab.must("user", "create", "pat+noc@example.com", "--role", "viewer", "--password", consolePassword)

	d.click("Back to sign-in", "Forgot your password?")
	d.sees("We will mail you a link")
	d.fill("User", "Pat+noc@example.com")
	d.inspect("first day forgot password")
	d.click("Send a reset link")
	d.sees("a link is on its way")
	within(d.t, stepTimeout, "the mail arrives", func() (bool, string) { return len(smtp.Inbox) > 0, "" })
	d.run(`location.assign(args[0])`, regexp.MustCompile(`http://\S+`).FindString((<-smtp.Inbox).Text))
	d.fill("New password", "eight busy otters")
	d.inspect("first day new password")
	d.click("Set password")
	d.sees("Your password has been changed")
	d.click("Back to sign-in")
	d.inspect("first day sign-in")
	d.signIn("pat+noc@example.com", "eight busy otters")
}
