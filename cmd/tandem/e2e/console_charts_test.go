//go:build e2e

package e2e_test

import "fmt"

// zoomChart selects a period in the overview's first chart by keyboard, and checks that all charts follow.
func (b *browser) zoomChart() {
	b.t.Helper()
	b.run(`location.hash = "/?minutes=1440"`)
	b.until("a day is drawn", `return top.querySelector(".plot")?.ariaValueMax === "95"`)
	key := func(name string, shift bool) {
		b.run(`top.querySelector(".plot").dispatchEvent(new KeyboardEvent("keydown", { key: args[0], shiftKey: args[1] }))`, name, shift)
	}
	cursors := func(at int) {
		b.until(fmt.Sprint("all cursors are at step ", at), `return [...top.querySelectorAll(".plot")].every((p) => p.ariaValueNow == args[0])`, at)
	}
	key("Home", false)
	cursors(0)
	key("PageDown", true)
	cursors(10)
	key("Enter", false)
	b.until("11 quarter hours are drawn by the minute", `return top.querySelector(".plot")?.ariaValueMax === "164"`)
	b.sees("Zoom out")
	b.picture("zoomed")
}

// purgeIllegalCalls erases the scanner's calls of the demo.
func (b *browser) purgeIllegalCalls() {
	b.t.Helper()
	b.run(`location.hash = "/cluster?tab=storage"`)
	b.fill("From", "2020-01-01T00:00", "Source address", "203.0.113.0/24")
	b.click("Count CDRs")
	b.until("the CDRs are counted", `const erase = top.querySelector("button.danger:enabled"); erase?.click(); return !!erase`)
	b.sees("The nodes are erasing the CDRs.")
	b.run(`location.hash = "/cdrs?mode=illegal&source=203.0.113.0/24"`)
	b.until("the CDRs are gone", `
		if (top.querySelector("tbody tr")) find("button", "Search")?.click();
		return !!top.querySelector("[name=source]") && !!top.querySelector(".empty:not([aria-busy])")`)
}
