//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"tandem/cmd/tandem/lab/load"
	"tandem/node/host/login"
)

const (
	consolePassword = "seven lazy herons"
	newCustomer     = "127.0.0.73"
	otherCarrier    = "127.0.0.74"
)

// consoleUser is an operator at the console of a lab's leader.
type consoleUser struct {
	*browser
	lab   *lab
	home  *member // the node that served the page
	peers sync.WaitGroup
}

func newConsoleUser(t *testing.T, funds string) *consoleUser {
	return consoleUserAt(t, newLab(t, funds, ""))
}

// newOperator signs in to an empty cluster of one node.
func newOperator(t *testing.T) *consoleUser {
	l := initializedWith(t, 1)
	l.start(l.nodes[0])
	l.ready()
	d := consoleUserAt(t, l)
	d.loadAxe()
	return d
}

func consoleUserAt(t *testing.T, l *lab) *consoleUser {
	l.must("user", "create", "olga", "--role", "admin", "--password", consolePassword)
	d := &consoleUser{lab: l, home: l.leader()}
	t.Cleanup(d.peers.Wait)
	d.answerAt(carrierIP)
	d.browser = newBrowser(t, "http://"+d.home.http(), "olga", consolePassword)
	return d
}

func listenUDP(a netip.AddrPort) (net.PacketConn, error) {
	return net.ListenUDP("udp", net.UDPAddrFromAddrPort(a))
}

func (d *consoleUser) answerAt(ip string) {
	t := d.lab.t
	carrier, err := load.NewCarrier(load.CarrierConfig{Listen: listenUDP, Addr: netip.AddrPortFrom(netip.MustParseAddr(ip), carrierPort)})
	if err != nil {
		t.Fatal(err)
	}
	d.peers.Go(func() { _ = carrier.Run(t.Context()) }) // a failure shows as unanswered calls on the screen
}

// dial makes calls in the background, until stop is called.
func (d *consoleUser) dial(ip, callee string, cfg load.CallersConfig) (stop func()) {
	cfg.Listen, cfg.Addr = listenUDP, netip.AddrPortFrom(netip.MustParseAddr(ip), customerPort)
	cfg.Callee = func(n int) string { return fmt.Sprintf("%s%05d", callee, n) }
	for _, m := range d.lab.nodes {
		cfg.Targets = append(cfg.Targets, netip.MustParseAddrPort(m.sip()))
	}
	callers, err := load.NewCallers(cfg)
	if err != nil {
		d.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(d.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _, _ = callers.Run(ctx) })
	d.peers.Go(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

// An operator's jobs, from start to end, with nothing but the console.
func TestConsoleJobs(t *testing.T) {
	d := newConsoleUser(t, "100")
	d.picture("job first steps")
	d.newCustomer()
	d.whyRefused()
	d.firstCall()
	d.deckForMonday()
	d.rateDeckAndBill()
	d.badCarrier()
	d.editAgainstAColleague()
	d.dialPlan()
	d.copyCommands()
	d.hostileCall()
	d.tightenBlacklist()
	d.numberGroup()
	d.liftFraudIncident()
	d.reseller()
	d.secondFactor()
	d.payWhileTheLeaderDies()
}

func (d *consoleUser) create(screen string, fields ...string) {
	d.t.Helper()
	d.open(screen, "Screen")
	d.click("New")
	d.fill(fields...)
	d.click("Create")
	d.sees("History")
}

func (d *consoleUser) upload(deck string) {
	d.t.Helper()
	d.lab.file("deck.csv", "%s", deck)
	d.click("Import")
	d.do(chromedp.SetUploadFiles(chromedp.CSS("input[type=file]"), []string{filepath.Join(d.lab.dir, "deck.csv")}))
}

func (d *consoleUser) newCustomer() {
	d.create("Rate tables", "ID", "gold", "Rate currency", "USD")
	d.upload("Our best prices\nDestination,Code,Rate,Blocks\nGermany,49,0.25,60/60\nFrance,33,0.10,60/60\n")
	d.sees("not recognised")
	d.fill("Blocks", "increments")
	d.until("the note is ignored", `find("label", "Ignore the note in row 1").click(); return true`)
	d.click("Read again")
	d.sees("Added prefix")
	d.click("Import 2 prefixes")
	d.sees("deck.csv", "Version")
	d.create("Accounts", "ID", "blue", "Account type", "customer", "Account currency", "USD", "Rate table", "gold")
	d.click("Trunks", "Add trunk")
	d.fill("ID", "blue-sbc", "IP addresses", newCustomer)
	d.click("Create")
	d.sees("In service")
}

// findRecord searches until the CDR of a call appears, and opens it.
func (d *consoleUser) findRecord(callee string) {
	d.t.Helper()
	d.open(callee, "CDRs")
	d.until("the record of "+callee, `
		if (top.innerText.includes("No CDRs match")) find("button", "Search")?.click();
		return !!find("td", args[0])`, callee)
	d.click(callee)
}

func (d *consoleUser) whyRefused() {
	defer d.dial(newCustomer, "49301", load.CallersConfig{CPS: 10, Calls: 1})()
	d.findRecord("4930100000")
	d.sees("402 No money")
	d.click("Simulate")
	d.sees("The call would be rejected: 402", "0.00 USD available")
	d.picture("job refused")
	d.click("Book a payment", "Payment")
	d.fill("Amount (USD)", "20")
	d.click("Confirm")
	d.sees("+20.00 USD")
}

func (d *consoleUser) firstCall() {
	defer d.dial(newCustomer, "49302", load.CallersConfig{CPS: 10, Calls: 1, Talk: time.Minute, RTP: true})()
	d.open("Live calls", "Screen")
	d.sees("Answered", "0:0", "0.25 USD")
	d.click("4930200000")
	d.sees("INVITE", "ACK", "Audio from the caller", "lost, jitter", "Cost\n0.0")
	d.picture("job live call")
	d.downloads("Download pcap", "INVITE sip:4930200000")
	id := eval[string](d.browser, `return location.hash.split("open=")[1]`)
	for _, m := range d.lab.nodes { // two of the nodes must ask the call's owner
		within(d.t, stepTimeout, m.name+" knows the call's RTP", func() (bool, string) {
			call, _, err := m.api.Call(d.t.Context(), id)
			return call.MediaA.Packets > 0, fmt.Sprint(err)
		})
	}
	d.click("Hang up", "Confirm", "Find its CDR", "4930200000")
	d.sees("Operator", "Charged\n0.25 USD")
	d.picture("job record")
	d.click("blue", "Billing", "Ledger")
	d.sees("19.75", "CDR ")
	d.downloads("Export CSV", `"20.00"`)
}

func (d *consoleUser) deckForMonday() {
	priceIs := func(want string) {
		d.t.Helper()
		if got := d.lab.must("rate", "at", "gold", "4930", "2090-01-04"); !strings.Contains(got, want) {
			d.t.Errorf("want the price %s:\n%s", want, got)
		}
	}
	d.open("gold", "Rate table")
	d.upload("Destination,Code,Rate,Increments\nGermany,49,0.35,60/60\nFrance,33,0.10,60/60\n")
	d.sees("Raised\n1", "40.0 %")
	d.fill("In force from", "2090-01-02T00:00")
	d.picture("job import")
	d.click("Import 2 prefixes")
	d.sees("To come")
	d.picture("job versions")
	priceIs("0.35")
	d.click("Undo", "Confirm")
	d.sees("In force")
	d.seesNo("To come")
	priceIs("0.25")
	d.downloads("Export CSV", "Germany")
}

func (d *consoleUser) badCarrier() {
	d.answerAt(otherCarrier)
	d.create("Routing gateways", "ID", "reserve", "Carrier or customer", "carrier", "IP addresses", otherCarrier, "Destination prefixes", "any", "Route priority", "9")
	defer d.dial(customerIP, "33", load.CallersConfig{CPS: 5, Talk: time.Second})()
	d.open("Live calls", "Screen")
	d.sees("carrier")
	d.open("carrier", "Routing gateway")
	d.click("Take out of service", "Confirm")
	d.sees("Out of service")
	d.open("Live calls", "Screen")
	d.sees("reserve")
	d.seesNo("carrier")
	d.open("carrier", "Routing gateway")
	d.click("History", "Undo", "Confirm")
	d.sees("In service", "olga", "undo of change")
}

func (d *consoleUser) editAgainstAColleague() {
	d.open("blue", "Account")
	d.click("Settings")
	d.fill("Display name", "Blue Ltd")
	d.lab.must("account", "set", "blue", "--name", "Blue GmbH")
	d.click("Save")
	d.sees(`account "blue" was changed`)
	d.click("Discard")
	d.until("the colleague's name", `return find("label", "Display name").control.value === "Blue GmbH"`)
	d.fill("Display name", "Blue SE")
	d.click("Save", "History")
	d.sees("Blue GmbH Blue SE")
}

func (d *consoleUser) dialPlan() {
	d.open("blue-sbc", "Mapping gateway")
	d.click("Settings", "Number rules")
	d.run(`top.querySelector("[aria-label='Callee dial plan'] .members input").focus()`)
	d.press("0\t49")
	d.tryNumber("030123", "030123 → 4930123")
	d.picture("job dial plan")
	d.click("Save")
	d.seesNo("Discard")
	d.click("Simulate")
	d.fill("Callee", "030123")
	d.click("Simulate")
	d.sees("030123 → 4930123")
}

// The command line that "Copy as command" copies must be accepted by the program.
func (d *consoleUser) copyCommands() {
	d.run(`navigator.clipboard.writeText = async (text) => (window.copied = text)`)
	try := func() string {
		d.click("Copy as command")
		return d.lab.must(strings.Fields(eval[string](d.browser, `return copied.replaceAll("'", "")`))[1:]...)
	}
	try()
	for _, screen := range []string{"Overview", "Live calls", "Blacklist", "Routing gateways", "Rate tables", "Number groups", "Audit trail", "Sessions"} {
		d.open(screen, "Screen")
		try()
	}
	d.run(`location.hash = "/cdrs?part=49302&account=blue&answered=true&from=2020-01-01T00:00:00Z"`)
	d.sees("4930200000")
	d.downloads("Export CSV", `"4930200000"`)
	d.downloads("Export JSON lines", `"callee":"4930200000"`)
	if out := try(); !strings.Contains(out, "4930200000") {
		d.t.Errorf("the command finds other records:\n%s", out)
	}
	d.open("reserve", "Routing gateway")
	d.click("Settings")
	d.fill("Destination prefixes", "44, 49", "Route priority", "")
	try()
	d.click("History", "Discard changes")
	d.sees("any 44,49")
}

func (d *consoleUser) hostileCall() {
	const markup = "<img src=x onerror=faults.push(1)><script>faults.push(2)</script>"
	conn, err := listenUDP(netip.AddrPortFrom(netip.MustParseAddr(customerIP), 0))
	if err != nil {
		d.t.Fatal(err)
	}
	defer conn.Close()
	invite := fmt.Appendf(nil, "INVITE sip:99900@%[1]s SIP/2.0\r\nVia: SIP/2.0/UDP %[2]s;branch=z9hG4bKx\r\nMax-Forwards: 70\r\n"+
		"From: \"%[3]s\" <sip:%%3Cimg%%3E@%[2]s>;tag=1\r\nTo: <sip:99900@%[1]s>\r\nCall-ID: <img/src>\r\nCSeq: 1 INVITE\r\n"+
		"Contact: <sip:x@%[2]s>\r\nUser-Agent: %[3]s\r\nContent-Length: 0\r\n\r\n", d.home.sip(), conn.LocalAddr(), markup)
	if _, err := conn.WriteTo(invite, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(d.home.sip()))); err != nil {
		d.t.Fatal(err)
	}
	d.findRecord("99900")
	d.click("INVITE")
	d.sees("Call-ID\n<img/src>", "User-Agent: "+markup)
	if eval[bool](d.browser, `return !!document.querySelector("main img, main script")`) {
		d.t.Error("a SIP header has become markup")
	}
}

func (d *consoleUser) tryNumber(number, want string) {
	d.t.Helper()
	d.until("a tester", `const field = top.querySelector("[aria-label='Try a number']"); field?.select(); field?.focus(); return !!field`)
	d.press(number + "\r")
	d.sees(want)
}

func (d *consoleUser) tightenBlacklist() {
	const robot = "4420777000"
	var ended sync.WaitGroup
	ended.Add(5)
	defer d.dial(customerIP, "337", load.CallersConfig{
		CPS: 20, Calls: 5, Talk: time.Millisecond, Caller: func(int) string { return robot }, OnEnd: func(load.Outcome) { ended.Done() },
	})()
	ended.Wait()
	d.open("Blacklist", "Screen")
	d.click("Rules and dry run")
	d.fill("Malicious call limit (calls)", "4")
	d.click("Test on recent calls")
	d.sees(robot, "Calls refused\n2")
	d.picture("job dry run")
	d.click("Put in force", "Confirm")
	d.sees(robot)
	if out := d.lab.must("blacklist", "dry-run"); !strings.Contains(out, robot) {
		d.t.Errorf("the limit is not in force:\n%s", out)
	}
	d.run(`location.hash = "/audit?kind=parameter"`)
	d.click("Undo", "Confirm")
	d.sees("undo of change")
	d.downloads("Export CSV", "MALICIOUS_CALL_LIMIT")
}

func (d *consoleUser) numberGroup() {
	d.create("Number groups", "ID", "premium", "Number prefixes", "49900")
	d.tryNumber("+49 900 1", "Contains 499001")
	d.tryNumber("4930", "Does not contain 4930")
	d.click("History", "Undo", "Confirm")
	d.sees("not found")
}

func (d *consoleUser) liftFraudIncident() {
	d.lab.must("fraud", "rule", "create", "few", "--prefixes", "338", "--max-attempts", "1")
	defer d.dial(customerIP, "338", load.CallersConfig{CPS: 10, Calls: 2, Talk: time.Millisecond})()
	d.open("Route quality", "Screen")
	d.sees("reserve", "100")
	d.findRecord("33800001")
	d.open("Fraud", "Screen")
	d.sees("few: Block")
	d.picture("job fraud")
	d.click("Lift", "Confirm")
	d.sees("No entries.")
}

func (d *consoleUser) reseller() {
	d.lab.must("account", "create", "north", "--type", "customer", "--currency", "USD", "--rate-table", "sell", "--is-reseller")
	d.create("Users", "ID", "nora", "Access role", "reseller", "Own account", "north", "Login password", consolePassword)
	d.click("✕", "Sign out")
	d.signIn("nora", consolePassword)
	d.click("Customers", "Accounts", "New")
	d.fill("ID", "north.bakery", "Account type", "customer", "Account currency", "USD", "Rate table", "sell")
	d.picture("job reseller form")
	d.click("Create", "Payment")
	d.fill("Amount (USD)", "7")
	d.click("Confirm")
	d.sees("+7.00 USD")
	d.click("Overview")
	d.sees("Your customers", "north.bakery")
	d.picture("job reseller")
	d.visitMenu(func(screen string) {
		if leak := regexp.MustCompile(`acme|blue|gold`).FindString(d.text()); leak != "" {
			d.t.Errorf("%s shows a reseller %q", screen, leak)
		}
	})
	d.click("Sign out")
	d.signIn("olga", consolePassword)
}

func (d *consoleUser) secondFactor() {
	d.open("Your login", "Screen")
	d.click("Set up an authenticator app")
	d.sees("Scan the QR code")
	d.picture("job authenticator")
	secret := eval[string](d.browser, `return top.querySelector("code").innerText.replaceAll(" ", "")`)
	d.fill("One-time code", login.Code(secret, time.Now()), "Current password", consolePassword)
	d.click("Confirm", "Sign out")
	d.fill("User", "olga", "Password", consolePassword)
	d.click("Sign in")
	d.sees("wrong user name, password or code")
	d.picture("job sign in")
	d.fill("One-time code", login.Code(secret, time.Now().Add(30*time.Second)))
	d.signIn("olga", consolePassword)
}

// This is the worst moment for a failure: the payment is committed, but the leader, which also served the page, dies
// before the page gets the response.
func (d *consoleUser) payWhileTheLeaderDies() {
	d.open("blue", "Account")
	d.run(`const real = fetch;
		window.fetch = async (url, options) => {
			const response = await real(url, options);
			if (!url.endsWith("/topups") || window.loseAnswer) return response;
			return new Promise((_, reject) => (window.loseAnswer = reject));
		}`)
	d.click("Payment")
	d.fill("Amount (USD)", "500")
	d.click("Confirm")
	d.until("the payment is committed", `return !!window.loseAnswer`)
	d.sees("Waiting for the cluster")
	d.home.proc.kill()
	killed := time.Now()
	d.run(`loseAnswer(new TypeError("connection reset"))`)
	d.sees("Summary", "+500.00 USD", "519.75")
	d.t.Logf("the payment was shown %v after the kill", time.Since(killed).Round(time.Millisecond))
	if account, _, err := d.lab.api.Account(d.t.Context(), "blue"); err != nil || account.Balance != 519_750_000 {
		d.t.Errorf("balance %s, %v", account.Balance, err)
	}
	d.payDespiteARejectedRetry()
	d.open("Overview", "Screen")
	d.sees("cannot survive another node failure", d.home.name+" · Down")
	d.picture("job failover")

	d.lab.leader().proc.kill()
	d.open("Accounts", "Screen")
	d.sees("no quorum, so you cannot make changes", "520.75")
	for _, m := range d.lab.nodes {
		if m.proc.running() {
			m.proc.kill()
		}
	}
	d.sees("This page was last updated at", "520.75")
}
