//go:build e2e

package e2e_test

import (
	"slices"
	"strings"
	"testing"
)

// deleteEveryKind opens the dialog that deletes an object of each kind. It must name the object's users, or else allow the deletion.
func (b *browser) deleteEveryKind() {
	type object struct{ Path, ID, User string }
	objects := eval[[]object](b, `
		const { ticket } = await (await fetch("/api/v1/session")).json();
		const get = async (path) => (await fetch("/api/v1" + path, { headers: { Authorization: "Bearer " + ticket } })).json();
		const found = [];
		for (const { path, key, name } of (await get("/schemas")).items) {
			const id = (await get(path + "?limit=1")).items[0]?.[key];
			const readiness = id && (await get("/readiness?" + new URLSearchParams({ entity: name, id })));
			if (id) found.push({ Path: path, ID: id, User: readiness.used_by[0]?.id ?? "" });
		}
		return found`)
	if len(objects) < 25 {
		b.t.Errorf("the demo has only %d kinds of object", len(objects))
	}
	for _, o := range objects {
		b.run(`location.hash = args[0] + "?" + new URLSearchParams({ open: args[1] })`, o.Path, o.ID)
		b.until("the dialog deletes "+o.Path+" "+o.ID, `
			if (top.querySelector("h2")?.innerText === "Delete · " + args[0]) return true;
			if (top.innerText.includes(args[0])) find("button", "Delete")?.click();
			return false`, o.ID)
		b.until("the dialog says whether "+o.Path+" "+o.ID+" is in use", `
			return find("button", "Confirm").disabled === !!args[0] && top.innerText.includes(args[0] || "settings are deleted")`, o.User)
		b.click("✕")
	}
}

// toasts waits for a message about a change.
func (b *browser) toasts(text string) {
	b.t.Helper()
	b.until("the console reports "+text, `return document.querySelector(".toast").textContent.includes(args[0])`, text)
}

// chooseAudio puts two seconds of silence into the file field.
func (b *browser) chooseAudio() {
	b.until("a file can be chosen", `
		const frame = new Uint8Array(417);
		frame.set([0xff, 0xfb, 0x90, 0x00]);
		const [chosen, input] = [new DataTransfer(), top.querySelector("[type=file]")];
		chosen.items.add(new File(Array(80).fill(frame), "silence.mp3"));
		return !!input && !!(input.files = chosen.files)`)
}

// The console says what a change has done, and asks before a change does harm.
func TestConsoleChanges(t *testing.T) {
	d := newOperator(t)
	long := "a-customer-whose-name-is-as-long-as-the-switch-allows-0123456789"
	for line := range strings.Lines(`rate table create sell --currency USD
		account create north --type customer --currency USD --is-reseller --rate-table sell --locked
		account create LONG --type customer --currency USD --reseller north --rate-table sell --credit 10
		account create acme --type customer --currency USD --rate-table sell
		account topup acme 50
		gateway create in --role mapping --account LONG --addrs 127.0.7.7
		did create 442079460000 --account acme --forward 4930123456
		account card batch create spring --value 5 --currency USD --rate-table sell`) {
		d.lab.must(strings.Fields(strings.ReplaceAll(line, "LONG", long))...)
	}
	visit := func(address string) { d.run(`location.hash = args[0]`, address) }
	inspectInFull := func(name string) {
		if full() {
			d.inspect(name)
		}
	}

	visit("/accounts")
	d.sees("Stopped by its reseller")
	inspectInFull("changes accounts")
	d.run(`top.querySelector("[aria-label='Select all rows shown']").click()`)
	d.click("Unlock", "Confirm")
	d.toasts("2 of 3 were already as you asked")
	inspectInFull("changes toast")

	visit("/card-batches?open=spring")
	d.click("Generate cards")
	d.fill("Number of cards", "2")
	d.download("Confirm")
	d.sees("spring-00002")
	for _, want := range []string{"Cards changed: 2", "Nothing was changed"} {
		d.click("Activate cards", "Confirm")
		d.toasts(want)
	}

	visit("/sounds")
	for range 2 {
		d.click("New")
		d.fill("Name", long)
		d.chooseAudio()
		d.click("Confirm")
		d.until("the upload has ended", `return !!find("button", "Replace") || top.innerText.includes("exists already")`)
	}
	d.sees("exists already")
	d.click("✕", "Discard changes")
	d.lab.must("number", "menu", "create", long, "--steps", "hello|play|"+long)
	d.inspect("changes sounds")
	d.click("Delete")
	d.sees("cannot be deleted", "Menu "+long)
	d.inspect("changes sound in use")
	d.click("✕")

	visit("/menus?open=" + long)
	d.click("Add a number")
	d.fill("Number that callers dial", "442079460000")
	d.click("Confirm")
	d.sees("No caller will reach")
	d.click("Make the change anyway")
	d.sees("Nobody who dials this number reaches it")
	inspectInFull("changes menu number")

	visit("/dids?open=442079460000")
	d.sees("Path of a call")
	d.click("Delete")
	d.sees("is rented by account acme")
	d.click("✕", "Release", "Confirm")
	d.toasts("Changed settings: “Customer account”")
	d.click("Delete")
	d.sees("rests until")
	inspectInFull("changes resting did")
	d.click("✕")

	visit("/blacklist")
	d.click("Block")
	d.fill("Number, address or network", "127.0.7.0/24")
	d.click("Confirm")
	d.sees("these accounts: " + long)
	d.inspect("changes block")
	d.click("Do not make the change")
	d.sees("You have cancelled")
	d.click("✕", "Discard changes")

	visit("/payments")
	d.click("Undo")
	d.sees("This books −50.00")
	d.click("Confirm")
	d.toasts("−50.00 USD was booked")

	visit("/audit")
	d.sees("No undo: ")
	inspectInFull("changes audit")

	d.lab.must("user", "rm", "admin", "--yes")
	visit("/users?open=olga")
	d.click("Delete", "Confirm")
	d.sees("last administrator", "your own login")
	inspectInFull("changes last administrator")
}

// seeDrainedNode checks that the overview does not show a drained node as a healthy node. It needs several nodes.
func (d *consoleUser) seeDrainedNode() {
	other := d.lab.nodes[(slices.Index(d.lab.nodes[:], d.home)+1)%len(d.lab.nodes)]
	d.lab.must("node", "drain", other.name, "--detach")
	d.run(`location.hash = "/"`)
	d.sees(other.name + " · Drained")
	d.inspect("changes overview")
}
