//go:build e2e

package e2e_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"tandem/cmd/tandem/lab/load"
)

// Every preview of the console is the server's answer for the present values of its form.
func TestConsolePreviews(t *testing.T) {
	const mainCarrier = "main-carrier-with-a-long-name-frankfurt-am-main-sbc-01"
	d := newOperator(t)
	d.lab.file("std.csv", "prefix,area,price,increments\n4,Europe,0.5,1/1\n49,Germany,0.3,1/1\n4930,Germany Berlin fixed and other long names,0.2,1/1\n")
	for line := range strings.Lines(`rate table create std --currency USD
		rate import std ` + d.lab.dir + `/std.csv
		account create acme --type customer --currency USD --rate-table std --credit 100
		account create telco --type carrier --currency USD
		gateway create acme --role mapping --account acme --addrs ` + customerIP + `
		gateway create telco-in --role mapping --account telco --addrs 127.0.9.1 --delivers-dids
		gateway create ` + mainCarrier + ` --role routing --account telco --prefixes 4 --addrs ` + carrierIP + `
		fraud rule create few --prefixes 33 --max-attempts 1 --disabled
		number group create premium --prefixes 49900`) {
		d.lab.must(strings.Fields(line)...)
	}
	stop := d.dial(customerIP, "49301", load.CallersConfig{CPS: 20, Calls: 3, Talk: time.Millisecond})
	within(t, stepTimeout, "three CDRs", func() (bool, string) {
		out := d.lab.must("cdr", "search")
		return strings.Count(out, "49301") >= 3, out
	})
	stop()
	d.previewsGoStale(mainCarrier)
	d.placesACarrier(mainCarrier)
	d.editsAroundADeck()
	d.simulatesOwnNumbers()
}

// checkLook checks a screen with axe. That takes seconds, so only the full run and a run for pictures do it.
func (d *consoleUser) checkLook(name string) {
	if d.t.Helper(); full() || os.Getenv("TANDEM_E2E_PICTURES") != "" {
		d.run(`top.querySelector(".preview")?.scrollIntoView({ block: "center" })`)
		d.inspect("preview " + name)
	}
}

// visit opens a screen, and discards the edits on the present screen.
func (d *consoleUser) visit(address string) {
	d.t.Helper()
	d.run(`for (const form of document.forms) form.removeAttribute("data-unsaved");
		location.hash = "/help";
		await new Promise((painted) => requestAnimationFrame(() => setTimeout(painted)));
		location.hash = args[0]`, address)
}

// previewsGoStale changes each form twice: after its result is shown, and while its answer is on the way.
func (d *consoleUser) previewsGoStale(gateway string) {
	d.run(`const real = fetch;
		window.fetch = async (url, options) => {
			if (!window.holds || !url.includes(holds)) return real(url, options);
			const response = await real(url, { ...options, signal: undefined });
			await new Promise((resume) => (window.release = resume));
			return response;
		}`)
	now := time.Now().UTC().Format("2006-01-02T15:04")
	for _, c := range []struct {
		address, request, button, result string
		fields                           []string
		field, later, latest             string
	}{
		{"/fraud-rules?open=few", "/fraud-rules/few/", "Test on calls of the last day", "applies to 3 of 3", []string{"Watched prefixes", "493"}, "Watched prefixes", "4930", "33"},
		{"/gateways/routing?tab=settings&open=" + gateway, "/routes/preview", "Show which calls would move", "3 of 3 calls", []string{"Destination prefixes", "33"}, "Destination prefixes", "34", "35"},
		{"/rating-runs", "/rating-runs/preview", "Preview", "No selected call", []string{"Account", "acme"}, "Prefix", "49", "33"},
		{"/blacklist?open=rules", "/blacklist/dry-run", "Test on recent calls", "Numbers blocked", nil, "Malicious call limit (calls)", "4", "5"},
		{"/header-trial?call=1", "/routes/try", "Try the message", "What the other side", nil, "or CDR number of a past call", "2", "3"},
		{"/traceback", "/cdrs/traceback", "Search", "No CDRs match", []string{"Callee", "33123456"}, "Callee", "33123457", "33123458"},
		{"/cluster?tab=storage", "/cdrs/purge", "Count CDRs", "No CDRs match", nil, "Source address", "192.0.2.1", "192.0.2.2"},
		{"/simulator?callee=4930&account=acme", "/routes/simulate", "Simulate", "would go to", nil, "Callee", "4931", "4932"},
	} {
		d.t.Log(c.address)
		d.visit(c.address)
		d.fill(c.fields...)
		d.run(`for (const time of top.querySelectorAll("[name=at]")) time.value = args[0]`, now) // its label names the time zone
		d.click(c.button)
		d.sees(c.result)
		d.checkLook(c.button)
		d.fill(c.field, c.later)
		d.seesNo(c.result)
		d.run(`window.release = undefined; window.holds = args[0]`, c.request)
		d.click(c.button)
		d.until("the answer is on its way", `return !!window.release`)
		d.fill(c.field, c.latest)
		d.run(`window.holds = undefined; release()`)
		d.until("the form is ready again", `await fetch("/healthz"); return !!find("button:enabled", args[0])`, c.button)
		if text := d.text(); strings.Contains(text, c.result) {
			d.t.Errorf("%s shows the result for earlier values:\n%s", c.address, text)
		}
	}
	d.visit("/gateways/routing?tab=settings&open=" + gateway)
	d.fill("Destination prefixes", "33")
	d.run(`document.activeElement.blur()`) // as when the button of a preview has disappeared
	d.press(escapeKey)
	d.click("Keep editing")
	d.sees("Advanced settings")

	d.visit("/number-groups?open=premium")
	d.tryNumber("499001", "Contains 499001")
	d.fill("Number prefixes", "44")
	d.sees("Does not contain 499001")
	d.tryNumber("4420", "Contains 4420")
	d.click("Discard")
	d.sees("Does not contain 4420")
}

func (d *consoleUser) placesACarrier(mainCarrier string) {
	goesTo := func(gateway string) {
		d.t.Helper()
		if out := d.lab.must("route", "batch", d.lab.dir+"/number.txt", "--account", "acme"); !strings.Contains(out, gateway) {
			d.t.Errorf("the call does not go to %s:\n%s", gateway, out)
		}
	}
	d.lab.file("number.txt", "4930123456\n")
	d.visit("/carriers?create=true")
	d.fill("ID", "second", "Server address", otherCarrier, "Prefixes", "49", "Price per minute", "0.1", "Place among your carriers", "main")
	d.click("Create carrier")
	d.sees("Nothing has been changed yet", "3 of 3 calls", mainCarrier)
	d.checkLook("new carrier")
	goesTo(mainCarrier)
	d.fill("Place among your carriers", "backup")
	d.click("Create carrier")
	d.sees("Created second.")
	goesTo(mainCarrier)

	d.visit("/gateways/routing?open=" + mainCarrier)
	d.click("Take out of service")
	d.sees("3 of 3 calls", "second")
	d.checkLook("out of service")
	d.visit("/gateways/routing?open=second&tab=settings")
	d.until("the backup is made a main carrier", `const box = find("label", "Use only as backup")?.control; box?.click(); return !!box`)
	d.click("Save")
	d.sees("3 of 3 calls")
	goesTo(mainCarrier)
	d.click("Save")
	d.seesNo("Discard")
	goesTo("second")
}

func (d *consoleUser) editsAroundADeck() {
	inRow := func(text, button string) {
		d.t.Helper()
		d.until(button+" for "+text, `
			const row = [...top.querySelectorAll("tbody tr")].find((r) => r.innerText.includes(args[0]));
			const target = [...(row?.querySelectorAll("button") ?? [])].find((b) => b.innerText === args[1]);
			target?.click();
			return !!target`, text, button)
	}
	tick := func(label string) {
		d.until(label, `const box = find("label", args[0])?.control; box?.click(); return !!box`, label)
	}
	d.lab.file("next.csv", "prefix,price,increments\n4,0.5,1/1\n49,0.6,1/1\n")
	d.lab.must("rate", "import", "std", d.lab.dir+"/next.csv", "--from", "2090-01-12")
	d.visit("/rate-tables?open=std")
	d.upload("prefix,price,increments\n4,0.5,1/1\n49,0.45,1/1\n")
	d.sees("Raised\n1", "These prefixes lose their price: 4930", "takes effect now")
	tick("Yes, remove the prices of 1 prefixes")
	d.click("Show which calls would move")
	d.sees("None of the 3 calls")
	d.fill("In force from", "2090-01-25T00:00")
	d.sees("Lowered\n1", "Removed\n0", "takes effect on 2090-01-25")
	d.checkLook("deck")

	d.visit("/rate-tables?open=std")
	d.sees("A rate deck is scheduled for 2090-01-1", "To come")
	d.click("Add price")
	d.fill("Prefix", "33", "Price per minute", "0.07", "Increments", "60/6")
	d.sees("0.07 · 60/6 · Until 2090-01-1", "Afterwards: No price")
	d.checkLook("price")
	tick("Also change the scheduled rate decks")
	d.until("the price has no end", `return top.innerText.includes("0.07 · 60/6") && !top.innerText.includes("Until 2090")`)
	d.click("Confirm")
	d.sees("60/6")
	if out := d.lab.must("rate", "at", "std", "33", "2090-02-01"); !strings.Contains(out, "0.07") {
		d.t.Errorf("the scheduled deck has dropped the price:\n%s", out)
	}
	d.checkLook("prices")
	inRow("Berlin", "Edit")
	d.click("Confirm")
	d.toasts("Nothing was changed")
	inRow("Berlin", "Remove")
	d.sees("Price of prefix 49: 0.30")
	d.checkLook("remove")
	d.click("Confirm")
	d.until("the prefix is gone", `return !document.querySelector("dialog dialog, dialog + dialog") && !top.innerText.includes("Berlin") && top.innerText.includes("Germany")`)
	d.click("Versions")
	inRow("To come", "Undo")
	d.sees("Prefixes affected: 1", "0.60 · 1/1 · From 2090-01-1")
	d.checkLook("undo")
}

func (d *consoleUser) simulatesOwnNumbers() {
	for line := range strings.Lines(`account create shop --type customer --currency USD --rate-table std --credit 1 --block-callee 4930
		gateway create pbx --role routing --account acme --addrs 127.0.9.2
		number did create 4940111 --account acme --currency USD --supplier telco --gateway pbx
		phone create 4940222 --account shop --forward-always 4930123456
		number access create 801 --service echo
		number access create 803 --service callback`) {
		d.lab.must(strings.Fields(line)...)
	}
	for i, c := range [][]string{
		{"callee=4940111&mapping_gateway=telco-in", "would go to the customer's trunk pbx."},
		{"callee=801&account=acme", "would go to the echo test at 801.", "free of charge"},
		{"callee=803&account=acme", "request for a callback", "The switch calls back"},
		{"callee=4930123456&account=acme&then=transfer&then_callee=4930123457", "Call 2, after call 1: The API transfers the call"},
		{"callee=4940222&account=acme", "but would be rejected there", "403 Callee forbidden"},
	} {
		d.visit("/simulator?" + c[0])
		d.sees(c[1:]...)
		d.checkLook(fmt.Sprint("simulator ", i))
		if i != 3 && strings.Contains(d.text(), "is zero") {
			d.t.Errorf("%s warns of a cost of zero", c[0])
		}
	}
}
