//go:build e2e

package e2e_test

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
)

// An operator finds a scanner, blocks it in each possible way, and sees its further attempts counted.
func TestConsoleBlacklist(t *testing.T) {
	d := newConsoleUser(t, "100")
	d.loadAxe()
	scanner, err := net.DialUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 9, 99)}, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(d.home.sip())))
	if err != nil {
		t.Fatal(err)
	}
	defer scanner.Close()
	sent := 0
	send := func(method string) {
		sent++
		for range 2 { // a retransmission is not another attempt
			fmt.Fprintf(scanner, "%[1]s sip:900442@h SIP/2.0\r\nVia: SIP/2.0/UDP h;rport;branch=z9hG4bK%[2]d\r\nFrom: <sip:100@h>;tag=a\r\n"+
				"To: <sip:900442@h>\r\nCall-ID: %[2]d\r\nCSeq: 1 %[1]s\r\nContact: <sip:100@h>\r\nContent-Length: 0\r\n\r\n", method, sent)
		}
	}
	scanIsCounted := func() {
		for _, method := range []string{"INVITE", "REGISTER", "OPTIONS"} {
			send(method)
		}
		d.until("three attempts are counted", `return !!find("[data-title='Blocked attempts']", "3")`)
	}

	send("INVITE")
	within(t, stepTimeout, "the call has a CDR", func() (bool, string) {
		out := d.lab.must("report", "illegal")
		return strings.Contains(out, "127.0.9.99"), out
	})
	d.click("Blacklist")
	d.click("Block address")
	d.sees("By hand: Illegal calls: 1")
	scanIsCounted()
	d.click("Unblock")
	d.sees("No entries.")

	d.click("Block network", "Confirm")
	d.sees("Blocked by 127.0.9.0/24")
	scanIsCounted()
	d.inspect("blocked network")

	d.click("127.0.9.99")
	d.sees("3 in total")
	if unknown := eval[int](d.browser, `return top.querySelector("tbody").innerText.split("Unknown source").length - 1`); unknown != 1 {
		t.Errorf("%d CDRs have an unknown source, want only the call before the block", unknown)
	}
	d.click("900442", "Block callee")
	d.sees("Blocked attempts: 0", "Blocked attempts: 3")
	d.inspect("blocked cdr")
	d.click("Unblock network", "Block address")
	d.seesNo("Block address")
	d.run(`location.hash = "/blacklist"`)
	scanIsCounted()

	// The CDRs have no account, but an account now uses their source.
	d.lab.must("gateway", "set", "carrier", "--role", "routing", "--addrs", "127.0.9.99:5060")
	_, err = d.lab.api.DeleteBlacklistEntry(t.Context(), "127.0.9.99", "", "", "")
	succeeds(t, err)
	d.run(`location.hash = "/cdrs?open=1"`)
	d.sees("Block caller")
	d.click("Block address")
	d.sees("A block of 127.0.9.99 cuts off", "accounts: carrier")
}
