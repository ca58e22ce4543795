//go:build e2e

package e2e_test

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"tandem/cmd/tandem/lab/load"
	"tandem/node/notify/mail/mailtest"
)

// The objects of TestConsoleWords have long values. Each contains a digit, so that it is not taken for an English word.
const (
	longCustomer = "harbour-hotels-and-resorts-international-2"
	longCarrier  = "transcontinental-wholesale-voice-carrier-7"
	longMemo     = "第四季度的预付款，通过国际银行转账支付，包含所有分支机构和子公司的费用 2027"
	soldDID      = "44207900000"
	farZone      = "Asia/Katmandu" // its offset of 5:45 is no usual timeout or lifetime
)

// The console reads what it prints, has one time zone, puts errors at their fields, speaks Chinese, and cuts nothing off.
func TestConsoleWords(t *testing.T) {
	began := time.Now()
	d := newOperator(t)
	d.stockWithLongValues()
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"autumn", d.keepTheAutumnHour}, {"zone", d.chooseZone}, {"rating", d.rateInTheAccountsZone},
		{"forms", d.fillEveryForm}, {"typing", d.typeAsPrinted}, {"errors", d.errorsAtTheirFields}, {"sale", d.rejectedSale},
		{"screens", func() { d.readEveryScreen(began) }}, {"search", d.searchInChinese}, {"invitation", d.inviteToThePortal},
	} {
		t.Run(step.name, func(inner *testing.T) {
			d.t = inner
			defer func() { d.t = t }()
			d.run(`document.querySelectorAll("form").forEach((form) => form.removeAttribute("data-unsaved"))`) // after a failed step
			d.goTo("/sessions")
			d.until("no dialog is open", `return top === document.body`)
			step.run()
		})
	}
}

func (d *consoleUser) send(method, path, body string, args ...any) {
	d.t.Helper()
	_, _, err := d.lab.api.Raw(d.t.Context(), method, path, fmt.Sprint(time.Now().UnixNano()), fmt.Appendf(nil, body, args...))
	succeeds(d.t, err)
}

// look checks a screen with axe, which is slow, in the full-length run and while pictures are taken.
func (d *consoleUser) look(name string) {
	d.t.Helper()
	if full() || os.Getenv("TANDEM_E2E_PICTURES") != "" {
		d.inspect(name)
	}
}

func (d *consoleUser) goTo(address string) { d.run(`location.hash = args[0]`, address) }

func (d *consoleUser) stockWithLongValues() {
	d.send("PUT", "/rate-tables/retail-2", `{"currency": "USD"}`)
	d.send("PUT", "/rate-tables/retail-2/rates/4", `{"price": "1234.567891"}`)
	for id, kind := range map[string]string{longCustomer: "customer", "bakery-3": "customer", longCarrier: "carrier"} {
		d.send("PUT", "/accounts/"+id, `{"type": %q, "currency": "USD", "rate_table": "retail-2", "name": "海港国际酒店及度假村管理集团有限公司"}`, kind)
	}
	d.send("POST", "/accounts/"+longCustomer+"/topups", `{"amount": "1234567.50", "method": "bank", "reference": "DE89370400440532013000-2027-000017", "memo": %q}`, longMemo)
	d.send("PUT", "/gateways/mapping/"+longCarrier, `{"account": %q, "addrs": [%q], "delivers_dids": true}`, longCarrier, newCustomer)
	d.send("PUT", "/gateways/routing/"+longCustomer, `{"account": %q, "addrs": [%q]}`, longCustomer, carrierIP)
	d.send("PUT", "/dids/"+soldDID, `{"account": %q, "gateway": %[1]q, "supplier": %q, "rate_table": "retail-2"}`, longCustomer, longCarrier)
	d.send("PUT", "/blacklist/88213400000000", `{"for": 86400, "memo": %q, "account": %q}`, longMemo, longCustomer)
	caller := func(int) string { return "493012340001" }
	ended := make(chan struct{})
	stop := d.dial(newCustomer, soldDID[:6], load.CallersConfig{CPS: 10, Calls: 1, Talk: time.Second, Caller: caller, OnEnd: func(load.Outcome) { close(ended) }})
	<-ended
	stop()
	d.dial(otherCarrier, "4930", load.CallersConfig{CPS: 10, Calls: 1, Drain: time.Second})                            // an illegal call
	d.dial(newCustomer, soldDID[:6], load.CallersConfig{CPS: 10, MaxLive: 1, Drain: time.Millisecond, Caller: caller}) // a live call
	within(d.t, stepTimeout, "the illegal call has a CDR", func() (bool, string) {
		_, why, code := d.lab.command("cdr", "show", "2")
		return code == 0, why
	})
}

// keepTheAutumnHour searches from a time in the second of the two hours that the clocks show as 02:00 to 03:00.
func (d *consoleUser) keepTheAutumnHour() {
	d.run(`top.querySelector("[title='Time zone']").click()`)
	d.fill("Time zone", "Europe/Berlin")
	d.click("Use this time zone")
	d.sees("Europe/Berlin", "Sign out")
	d.goTo("/cdrs?from=2026-10-25T01:30:00Z")
	d.until("the field shows the local time", `return top.querySelector("[name=from]")?.value === "2026-10-25 02:30"`)
	d.fill("Account", "bakery-3")
	d.click("Search")
	d.until("the time is the same", `return /account=bakery-3.*from=2026-10-25T01:30:00/.test(decodeURIComponent(location.hash))`)
}

// rateInTheAccountsZone checks that the console names its own zone only for a rating run without an account.
func (d *consoleUser) rateInTheAccountsZone() {
	d.goTo("/rating-runs")
	d.run(`const real = fetch;
		window.fetch = (url, options) => (url.endsWith("/rating-runs/preview") && (window.asked = JSON.parse(options.body)), real(url, options))`)
	for account, zone := range map[string]string{"": farZone, "bakery-3": ""} {
		d.fill("Account", account, "Rate table", "retail-2")
		d.click("Preview")
		d.until("the zone is "+zone, `return !!window.asked && (asked.account ?? "") === args[0] && (asked.zone ?? "") === args[1]`, account, zone)
	}
}

func (d *consoleUser) chooseZone() {
	d.run(`top.querySelector("[title='Time zone']").click()`)
	d.fill("Time zone", "Mars/Olympus")
	d.click("Use this time zone")
	d.marks("Time zone", "Enter a time zone")
	d.look("words zone")
	d.fill("Time zone", strings.ToLower(farZone))
	d.click("Use this time zone")
	d.sees(farZone, "Sign out")
}

// marks waits until the field with a label is the only one with an error, and that error contains a text.
func (b *browser) marks(label, text string) {
	b.t.Helper()
	b.until(label+" has the error "+text, `
		const errors = [...top.querySelectorAll(".field .error")];
		return errors.length === 1 && errors[0].closest(".field").contains(find("label", args[0])) && errors[0].innerText.includes(args[1])`, label, text)
}

// fillEveryForm types a value as the console prints it into each amount, number, duration and time of every kind of object. The page
// gets an error for each of these fields instead of the API's response, and must show each error at its field.
func (d *consoleUser) fillEveryForm() {
	type result struct {
		Fields int
		Faults []string
	}
	got := eval[result](d.browser, `
		const { ticket } = await (await fetch("/api/v1/session")).json();
		const { items } = await (await fetch("/api/v1/schemas", { headers: { Authorization: "Bearer " + ticket } })).json();
		const next = () => new Promise((rendered) => setTimeout(rendered));
		const when = async (condition) => { for (const end = Date.now() + args[0]; !condition() && Date.now() < end; ) await next(); return condition(); };
		const [real, result] = [fetch, { fields: 0, faults: [] }];
		function typing(f) {
			const n = f.max || 1000;
			if (f.type === "amount") return [" 1,234.50\u2007", "1234.50"];
			if (f.type === "time") return ["2031-07-01 12:00:00", "2031-07-01T06:15:00.000Z"];
			if (f.type === "duration") return ["1:03:07", "3787"];
			if (f.type === "integer" && !f.values) return [n.toLocaleString("en") + (f.unit ? " " + f.unit : ""), n];
		}
		for (const entity of items.filter((e) => !["/dids", "/menus"].includes(e.path) && e.fields.some(typing))) { // these two have their own forms
			location.hash = entity.path + "?create=true";
			await new Promise((changed) => addEventListener("hashchange", changed, { once: true }));
			await next();
			const form = await when(() => document.querySelector("dialog form"));
			const fields = entity.fields.filter((f) => typing(f) && !f.list && form.querySelector("[name='" + f.name + "']"));
			const fieldOf = (f) => form.querySelector("[name='" + f.name + "']").closest(".field");
			for (const f of fields) {
				const input = fieldOf(f).querySelector("input");
				input.value = typing(f)[0];
				if (input.closest(".quantity")) input.closest(".quantity").dispatchEvent(new Event("input"));
			}
			form.querySelector("[name=" + entity.key + "]").value = "1";
			let sent;
			window.fetch = async (url, options) => {
				if (options.method !== "PUT") return real(url, options);
				sent = JSON.parse(options.body);
				const errors = fields.map((f) => ({ location: "body." + f.name, message: "wrong:" + fields.indexOf(f) }));
				return Response.json({ status: 422, code: "invalid", detail: "body.x: wrong", errors }, { status: 422 });
			};
			form.noValidate = true;
			form.requestSubmit();
			await when(() => form.querySelector("[role=alert]"));
			window.fetch = real;
			for (const f of fields) {
				const [value, error] = [f.name.split(".").reduce((part, name) => part?.[name], sent), fieldOf(f).querySelector(".error")?.textContent];
				if (value !== typing(f)[1] || error !== "wrong:" + fields.indexOf(f))
					result.faults.push([entity.name, f.name, "typed", typing(f)[0], "sent", value, "error", error].join(" "));
			}
			result.fields += fields.length;
			form.removeAttribute("data-unsaved");
		}
		return result`, stepTimeout.Milliseconds())
	if got.Fields < 80 || len(got.Faults) > 0 {
		d.t.Errorf("of %d fields:\n%s", got.Fields, strings.Join(got.Faults, "\n"))
	}
}

// typeAsPrinted covers the fields that are not settings.
func (d *consoleUser) typeAsPrinted() {
	d.goTo("/cdrs")
	d.sees("493012340001")
	ended := eval[string](d.browser, `return top.querySelector("tbody tr:last-child td").innerText`)
	d.fill("Number or Call-ID", "+49 30 1234 0001 ", "Account", strings.ToUpper(longCustomer), "From", ended, "Maximum duration", "1:30")
	d.click("Search")
	d.until("the search", `return /account=harbour.*max_duration=90$/.test(location.hash)`)
	d.sees("1 in total", "493012340001")
	d.look("words search")

	d.goTo("/reports?tab=profit")
	d.fill("Until", "23:59")
	d.click("Show")
	d.marks("From", "Enter the start")
	d.fill("From", ended[:5])
	d.click("Show")
	d.sees("Time zone\n"+farZone, ended[:5]+" – ", longCustomer)
	d.look("words report")

	d.goTo("/customers?open=bakery-3")
	d.click("Payment")
	for typed, want := range map[string]string{"1,000": "with a decimal point", "5.00 EUR": "must be in USD", "￥１００": "currency sign"} {
		d.fill("Amount (USD)", typed)
		d.click("Confirm")
		d.marks("Amount (USD)", want)
	}
	d.fill("Amount (USD)", "+1,234.50 USD")
	d.sees("Afterwards: Balance 1,234.50 USD")
	d.click("Confirm")
	d.sees("+1,234.50 USD")

	d.goTo("/customers")
	d.click("Add filter")
	d.fill("Field", "balance", "Value", "1,234.50 USD")
	d.click("Confirm")
	d.sees("1 in total", "bakery-3")

	d.goTo("/invoices")
	d.fill("First date", "2027/1/4 06:00:00")
	d.click("Show")
	d.until("the date", `return location.hash.endsWith("from=2027-01-04")`)

	d.goTo("/fraud-rules?create=true")
	d.fill("ID", "brazil-1")
	d.run(`top.querySelector("[name=prefixes]").value = "+55, +44 20"; top.querySelector("[name=max_attempts]").value = "1,000"`)
	d.click("Create", "History")
	d.sees("4420")
	d.goTo("/audit")
	d.fill("Kind", "Fraud rule", "By", "Olga ", "ID", "Brazil-1")
	d.click("Search")
	d.until("one change", `return location.hash.includes("Olga") && top.querySelectorAll("tbody tr").length === 1`)
}

func (d *consoleUser) errorsAtTheirFields() {
	d.goTo("/cdrs?part=12")
	d.marks("Number or Call-ID", "must have at least 3 characters")
	d.seesNo("query.")
	d.inspect("words search error")

	d.goTo("/customers?q=bakery-3")
	d.sees("1 in total")
	d.run(`top.querySelector("[aria-label='Select all rows shown']").click()`)
	d.click("Change rate table")
	d.fill("Rate table", "nothing-1")
	d.click("Confirm")
	d.marks("Rate table", "not found")
	d.fill("Rate table", "retail-2")
	d.click("Confirm")
	d.seesNo("selected")

	d.goTo("/profile")
	d.click("Change password")
	d.fill("Current password", consolePassword, "New password", "short")
	d.click("Confirm")
	d.marks("New password", "at least 12")
	d.click("✕", "Discard changes")

	d.goTo("/menus?create=true")
	d.fill("ID", "front-1", "Key 1 dials", "3301")
	d.until("a greeting", `const list = find("label", "Greeting").control; list.selectedIndex = 1; list.dispatchEvent(new Event("input", { bubbles: true })); return !!list.value`)
	d.click("Create")
	d.marks("Paying account", "no account would pay")
	d.fill("Paying account", "nobody-1")
	d.click("Create")
	d.marks("Paying account", "not found")
	d.click("✕", "Discard changes")
}

// A sale that is rejected leaves no gateway behind, and its form has each field that an error asks for.
func (d *consoleUser) rejectedSale() {
	const resting = "442079460001"
	d.send("PUT", "/dids/"+resting, `{"account": %q}`, longCustomer)
	d.send("PATCH", "/dids/"+resting, `{"account": null}`)
	d.goTo("/dids?q=" + resting)
	d.sees("1 in total")
	d.run(`top.querySelector("[aria-label='Select all rows shown']").click()`)
	d.click("Offer in the portal")
	d.fill("Currency of prices", "usd")
	d.click("Confirm")
	d.seesNo("selected")
	d.run(`top.querySelector("[aria-label='Select all rows shown']").click()`)
	d.click("Offer in the portal")
	d.fill("Currency of prices", "EUR")
	d.click("Confirm")
	d.toasts("Nothing was changed") // the number keeps its currency

	d.goTo("/dids?create=true&account=bakery-3&number=" + resting)
	d.fill("Customer's server address", "127.0.9.1")
	d.sees("Reuse without rest")
	d.click("Save")
	d.marks("Customer account", "set “Reuse without rest”")
	d.look("words resting DID")
	if gateways := d.lab.must("gateway", "list"); strings.Contains(gateways, "bakery-3") {
		d.t.Errorf("the rejected sale has left a gateway:\n%s", gateways)
	}
	d.run(`find("label", "Reuse without rest").click()`)
	d.click("Save")
	d.sees("Gateway bakery-3")
	if did := d.lab.must("did", "show", resting, "-o", "json"); strings.Contains(did, "no_rest") {
		d.t.Errorf("the number would not rest after this customer:\n%s", did)
	}
	d.click("✕")
}

// screenFaults is a script that lists the English texts, the times in UTC and the cut-off cells of a screen in Chinese. Its argument
// is the time at which the test began.
const screenFaults = `
	const faults = [];
	const shown = document.createTreeWalker(top.querySelector("main") ?? top, NodeFilter.SHOW_TEXT);
	const names = /\b(olga|admin|init|Tandem|Mozilla.*|Ping|Ctrl|Enter|Esc|origid|Call-ID|Stripe|Parquet)\b|\S*[\d_@/.=]\w\S*|\S+-\d/g;
	while (shown.nextNode()) {
		const { data, parentElement: e } = shown.currentNode;
		if (e.closest("code, pre, textarea, .ladder, .manual, .contents, .select + a") || !(e.closest("select") ?? e).checkVisibility()) continue;
		const words = data.replace(names, "");
		if (/\p{sc=Han}/u.test(data) ? /\b[a-z]+ [a-z]+ [a-z]+\b/.test(words) : /\b[A-Z]?[a-z]{3,}\b/.test(words)) faults.push("English: " + data);
		for (let time = args[0]; time < Date.now() + 60000; time += 60000)
			if (new RegExp("(^|[^:\\d])" + new Date(time).toISOString().slice(11, 16) + "(:\\d\\d|$| )").test(data) && !e.closest(".number, .axis-y, .legend, .tile"))
				faults.push("UTC: " + data);
	}
	const cutOff = (e) => e.scrollWidth > e.clientWidth && e.checkVisibility();
	for (const e of top.querySelectorAll("main, .scroll, .scroll :is(th, td), .window, .window td.number"))
		if (cutOff(e)) faults.push("cut off: " + e.innerText.slice(0, 60));
	return faults`

// readEveryScreen opens every screen, report and tab of an account in Chinese, at the width of a small laptop.
func (d *consoleUser) readEveryScreen(began time.Time) {
	d.do(chromedp.EmulateViewport(1280, 800))
	d.click("中文")
	d.sees("当前通话", "对接网关")
	read := func(screen string) {
		for _, fault := range eval[[]string](d.browser, screenFaults, began.UnixMilli()) {
			d.t.Errorf("%s: %s", screen, fault)
		}
		d.picture("words " + strings.NewReplacer("/", "", "?", " ").Replace(screen))
	}
	load := func(address string) {
		d.goTo(address)
		d.until(address+" is loaded", `
			await new Promise((painted) => requestAnimationFrame(() => setTimeout(painted)));
			return !top.querySelector("[aria-busy]") && !!top.querySelector(".card, .empty")`)
		read(address)
	}
	d.visitMenu(read)
	for _, address := range []string{"/reports", "/customers?open=" + longCustomer} {
		load(address)
		for _, tab := range eval[[]string](d.browser, `return [...top.querySelectorAll(".tabs:not(.entry) a")].map((a) => a.hash)`) {
			load(tab[1:])
		}
	}
	for _, address := range []string{"/cdrs?open=1", "/cdrs?open=2", "/customers?tab=ledger&open=" + longCustomer, "/dids?open=" + soldDID} {
		load(address)
	}
}

func (d *consoleUser) searchInChinese() {
	d.goTo("/help")
	d.sees("手册为英文")
	for typed, want := range map[string]string{"透支限": "透支限额", "保留天数": "话单保留天数", "透支": "透支限额", "备份": "集群"} {
		d.run(`top.querySelector(".find").click()`)
		d.until("the palette offers "+want, `
			const input = top.querySelector("[aria-controls=hits]");
			if (input && !input.value) (input.value = args[0]), input.dispatchEvent(new Event("input"));
			return [...top.querySelectorAll("[role=option]")].some((hit) => hit.firstChild.data === args[1]  )`, typed, want)
		d.picture("words palette " + typed)
		d.click("✕")
	}
	d.click("English")
}

// A customer's new login gets its password through an invitation, and then sees who has called the customer's DID.
func (d *consoleUser) inviteToThePortal() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	succeeds(d.t, err)
	smtp := mailtest.Serve(listener, mailtest.Config{})
	defer smtp.Close()
	d.goTo("/customers?tab=logins&open=" + longCustomer)
	d.fill("User name", "front-desk", "Invite by mail", "en")
	d.click("Create login")
	d.marks("Email address", "needs an email address")
	d.fill("Email address", "front-desk@harbour-hotels-and-resorts-international.example.com")
	d.click("Create login")
	d.sees("No password yet", "the invitation was not sent", "“Console URL for resets”")
	d.look("words invitation not sent")

	d.lab.must("alarm", "channel", "create", "default", "--url", "smtp+plain://"+listener.Addr().String(), "--from", "noc@example.com", "--reset-url", "https://switch.example.com")
	d.click("Open the user to send the invitation again.", "Invite by mail")
	d.sees("The invitation was sent to front-desk@")
	d.look("words invitation")
	link := regexp.MustCompile(`#\S+`).FindString((<-smtp.Inbox).Text)
	d.click("✕", "Sign out")
	d.sees("Forgot your password?")
	d.goTo(link)
	d.fill("New password", consolePassword)
	d.click("Set password")
	d.sees("You can sign in as front-desk")
	d.click("Back to sign-in")
	d.signIn("Front-desk ", consolePassword)
	d.sees("493012340001 → "+soldDID, "Incoming · ")
	d.look("words portal")
	d.click("All calls", "493012340001")
	d.sees("Direction\nIncoming", "Caller\n493012340001", "Callee\n"+soldDID)
}
