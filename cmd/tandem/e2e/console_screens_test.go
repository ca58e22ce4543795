//go:build e2e

package e2e_test

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/systeminfo"
	"github.com/chromedp/chromedp"

	"tandem/cmd/tandem/lab/load"
	"tandem/node/client"
)

// consoleScreens lists the URL of each screen, and a text that appears once the screen's data has loaded.
var consoleScreens = []struct{ name, address, text string }{
	{"records", "/cdrs", "northwind"},
	{"record", "/cdrs?open=500", "Customer's side"},
	{"illegal", "/cdrs?mode=illegal", "203.0.113."},
	{"report", "/reports?tab=profit", "Per hour"},
	{"morning", "/reports?tab=morning", "Owed to carriers"},
	{"audio", "/reports?tab=audio", "Measured calls"},
	{"carrier-prices", "/reports?tab=carrier-prices", "Cheapest per minute"},
	{"simulator", "/simulator?callee=861380013800&account=bluebird", "would go to pacific"},
	{"blacklist", "/blacklist", "By hand: wangiri"},
	{"customers", "/customers", "Harbour Hotels"},
	{"carriers", "/carriers", "eurolink"},
	{"account", "/accounts?open=harbour&tab=ledger", "CDR "},
	{"summary", "/customers?open=harbour", "Last 24 hours"},
	{"sorted", "/cdrs?account=kestrel&answered=true&sort=-fee", "in total"},
	{"packages", "/packages", "500 min"},
	{"fraud-rules", "/fraud-rules", "Other settings"},
	{"network-lists", "/network-lists", "Blocks these networks"},
	{"gateways", "/gateways/routing", " %"},
	{"gateway", "/gateways/routing?open=pacific", "Service Unavailable"},
	{"settings", "/gateways/routing?open=pacific&tab=settings", "Destination prefixes"},
	{"rates", "/rate-tables?open=retail", "Nigeria Mobile"},
	{"cluster", "/cluster", "Follower"},
	{"resources", "/cluster?tab=resources", " ms"},
	{"storage", "/cluster?tab=storage", " MB"},
	{"certificates", "/certificates", "Cluster CA"},
	{"parameters", "/params?q=login", "SS_MAX_LOGIN_FAILED"},
	{"audit", "/audit", "wangiri"},
	{"users", "/users", "Portal"},
	{"company", "/company", "Company name"},
	{"identity-provider", "/identity-providers?open=staff&tab=settings", "Issuer URL"},
	{"sessions", "/sessions", "This session"},
	{"tokens", "/tokens", "Revoke"},
	{"help", "/help", "Tutorial: your first billed call"},
	{"help-search", "/help?q=quorum", "Handle the loss of the majority"},
	{"help-page", "/help?topic=routing", "Route failover"},
	{"overview", "/?minutes=1440", "USD per minute"},
	{"calls", "/calls", "Answered"},
}

// Every screen of "tandem demo --keep" has data, fits a phone, and passes axe.
func TestConsoleScreens(t *testing.T) {
	b, password := showcase(t)
	b.loadAxe()
	b.click("Blacklist", "Block")
	b.fill("Number, address or network", "22455501", "Memo", "wangiri")
	b.click("Confirm")
	b.sees("By hand")
	for _, s := range consoleScreens {
		b.run(`location.hash = args[0]`, s.address)
		b.sees(s.text)
		b.inspect(s.name)
	}
	b.press("j\r") // the first call, by keyboard
	b.sees("INVITE")
	b.inspect("call")

	b.click("✕")
	b.zoomChart()
	// The company needs no uploaded font, and the other screens depend on random traffic.
	mayBeEmpty := map[string]bool{"Your company": true, "Fraud": true, "quality": true}
	inspectMenu := func(name string) {
		b.visitMenu(func(screen string) {
			if name == "menu" && !mayBeEmpty[screen] && eval[bool](b, `return !!top.querySelector("div.empty") && !top.querySelector("tbody tr")`) {
				t.Errorf("the demo leaves %s empty", screen)
			}
			if full() {
				b.inspect(name + " " + screen)
			}
		})
	}
	inspectMenu("menu")
	b.purgeIllegalCalls()
	b.deleteEveryKind()

	b.open("Overview", "Screen")
	b.click("中文")
	b.sees("当前通话", "eurolink")
	b.picture("chinese")
	b.run(`location.hash = "/reports?tab=morning"`)
	b.sees("每日汇总")
	b.picture("chinese report")
	b.click("English", "Sign out")

	b.signIn("northwind", password)
	b.click("Overview")
	b.sees("Top up", "IBAN", "Open amount", "Charged", "127.0.0.21")
	b.inspect("portal home")
	inspectMenu("portal")
	for screen, text := range map[string]string{
		"Overview": "How to pay", "Payments": "Top-up", "Connection details": "127.0.0.21",
		"CDRs": "The newest", "Ledger": "CDR ", "Prices": "Nigeria", "Live calls": "Duration",
	} {
		b.click(screen)
		b.sees(text)
		b.inspect("portal " + screen)
		if leak := regexp.MustCompile(`eurolink|bluebird|Cost|margin|has the role`).FindString(b.text()); leak != "" {
			t.Errorf("%s shows a customer %q", screen, leak)
		}
	}
}

// No page of the manual shows Markdown syntax outside of code.
func TestConsoleManual(t *testing.T) {
	b := newOperator(t)
	pages, _ := filepath.Glob("../manual/[a-z]*.md") // the pattern is valid
	for _, page := range pages {
		text, err := os.ReadFile(page)
		succeeds(t, err)
		title, _, _ := strings.Cut(strings.TrimPrefix(string(text), "# "), "\n")
		b.run(`location.hash = "/help?topic=" + args[0]`, strings.TrimSuffix(filepath.Base(page), ".md"))
		b.until(page+" is shown without Markdown syntax", `
			const prose = top.querySelector(".manual")?.cloneNode(true);
			prose?.querySelectorAll("pre, code").forEach((e) => e.remove());
			return !!find("h1", args[0]) && !!prose && !/[*\x60]|\]\(/.test(prose.textContent)`, title)
	}
}

// loadAxe adds the accessibility checker that [browser.inspect] needs to the page.
func (b *browser) loadAxe() {
	b.t.Helper()
	axe, err := os.ReadFile("../../../node/api/console/node_modules/axe-core/axe.min.js")
	if err != nil {
		b.t.Fatalf("%v: run make console", err)
	}
	b.run(string(axe))
}

// visitMenu opens every screen in the user's menu. No screen may show an error.
func (b *browser) visitMenu(look func(screen string)) {
	b.t.Helper()
	for _, screen := range eval[[]string](b, `return [...top.querySelectorAll("nav a:not(.brand)")].map((a) => a.textContent)`) {
		b.run(`[...top.querySelectorAll("nav a")].find((a) => a.textContent === args[0]).click()`, screen)
		b.until(screen+" is loaded", `return !!find("nav [aria-current=page]", args[0]) && !top.querySelector("[aria-busy], [role=alert]")`, screen)
		tabs := eval[[]string](b, `return [...top.querySelectorAll(".tabs.entry [aria-current=false]")].map((a) => a.hash)`)
		look(screen)
		for _, tab := range tabs {
			b.run(`location.hash = args[0]`, tab)
			b.until(tab+" is loaded", `return top.querySelector(".tabs.entry [aria-current=true]")?.hash === args[0] && !top.querySelector("[aria-busy], [role=alert]")`, tab)
			look(path.Base(tab))
		}
	}
}

// showcase runs the demo, and signs in with the credentials that the demo prints.
func showcase(t *testing.T) (_ *browser, password string) {
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	demo := start(t, dir, "demo", program, "demo", "--keep", "--dir", dir)
	t.Cleanup(func() { demo.signal(syscall.SIGINT, time.Minute) })
	var printed string
	within(t, 3*time.Minute, "the demo runs", func() (bool, string) {
		printed = tail(demo.log)
		return strings.Contains(printed, "calls are running") || !demo.running(), printed
	})
	said := regexp.MustCompile(`console: (\S+) user (\w+), password (\S+)`).FindStringSubmatch(printed)
	if said == nil || !demo.running() {
		t.Fatal(printed)
	}
	awaitHistory(t, regexp.MustCompile(`TANDEM_TOKEN=(\S+)`).FindStringSubmatch(printed)[1])
	return newBrowser(t, said[1], said[2], said[3]), said[3]
}

// awaitHistory waits until every node of the demo has copied the CDRs of the simulated day. While a node is copying
// them, a search on a slow machine can take longer than the console waits.
func awaitHistory(t *testing.T, token string) {
	for _, addr := range []string{"127.0.0.11:8443", "127.0.0.12:8443", "127.0.0.13:8443"} {
		c, err := client.New(client.Config{Addrs: []string{addr}, Token: token})
		if err != nil {
			t.Fatal(err)
		}
		within(t, 3*time.Minute, addr+" has all CDRs", func() (bool, string) {
			page, err := c.CDRs(t.Context(), client.CDRQuery{})
			return err == nil && !page.Partial, fmt.Sprint("partial: ", page.Partial, ", error: ", err)
		})
	}
}

// inspect checks the screen in both themes and at several widths.
func (b *browser) inspect(name string) {
	b.t.Helper()
	type look struct {
		theme         string
		width, height int64
	}
	looks := []look{{"dark", 390, 844}, {"light", 1280, 800}}
	for _, l := range append(length(nil, []look{{"light", 390, 844}, {"dark", 1440, 900}, {"light", 2560, 1440}, {"dark", 2560, 1440}}), looks...) {
		b.do(chromedp.EmulateViewport(l.width, l.height))
		findings := eval[[]string](b, `
			document.documentElement.style.colorScheme = args[0];
			await new Promise((resized) => requestAnimationFrame(resized));
			const alike = "tbody tr:nth-child(n+9)"; // checking more rows is slow and finds nothing new
			const { violations } = await axe.run({ include: top, exclude: alike }, { preload: false, resultTypes: ["violations"] });
			const wide = [...document.querySelectorAll("html, main, dialog, .scroll")].filter((e) => e.scrollWidth > e.clientWidth);
			return [...violations.map((v) => v.help + ": " + v.nodes[0].html), ...wide.map((e) => e.tagName + " scrolls sideways")]`, l.theme)
		title := fmt.Sprint(name, " ", l.theme, " ", l.width)
		for _, finding := range findings {
			b.t.Errorf("%s: %s", title, finding)
		}
		b.picture(title)
	}
}

// The list of live calls stays quick and small with 20,000 real calls. Times are checked only in the full-length run,
// when the test has the machine to itself.
func TestConsoleBudgets(t *testing.T) {
	calls := length(300, 20_000)
	d := newConsoleUser(t, "1000000")
	paint := eval[float64](d.browser, `
		return new Promise((done) => new PerformanceObserver((list) => done(list.getEntries().at(-1).startTime)).observe({ type: "paint", buffered: true }))`)
	d.lab.must("gateway", "set", "acme", "--role", "mapping", "--media", "off", "--max-cps", "1000")
	d.lab.must("gateway", "set", "carrier", "--role", "routing", "--media", "off")
	d.dial(customerIP, "4930", load.CallersConfig{CPS: length(100.0, 500), MaxLive: calls, Drain: time.Millisecond})
	within(t, 3*time.Minute, "all calls are up", func() (bool, string) {
		status, _, err := d.lab.api.Status(t.Context())
		return status.Calls >= calls, fmt.Sprint(status.Calls, err)
	})

	d.click("Live calls")
	d.sees(length("300 calls", "20,000 calls"))
	d.until("the last rows are in view", `
		const view = top.querySelector(".window");
		view.scrollTop = view.scrollHeight;
		const last = view.querySelector("tbody tr:last-child").getBoundingClientRect();
		return last.top > 0 && last.bottom <= innerHeight && view.querySelectorAll("tr").length < 100`)
	filter := eval[float64](d.browser, `
		const [input, total, times] = [top.querySelector("[type=search]"), top.querySelector("#total"), []];
		for (let i = 0; i < 21; i++) {
			await new Promise((painted) => requestAnimationFrame(() => setTimeout(painted)));
			const start = performance.now();
			input.value = i % 2 ? "4930" : "4930001";
			input.dispatchEvent(new Event("input"));
			await new Promise((shown) => new MutationObserver(shown).observe(total, { subtree: true, characterData: true }));
			times.push(performance.now() - start);
		}
		return times.sort((a, b) => a - b)[10]`)
	memory := d.memory()
	filtered := d.costOfWatching()
	d.click("Live calls")
	cost := d.costOfWatching()
	d.click("Overview")
	d.sees("Busiest customers")
	overview := d.costOfWatching()
	t.Logf("first paint %.0f ms; with %d calls: filter %.0f ms (median), tab %d MB, %.2f %% of a core, filtered %.2f %%, overview %.2f %%", paint, calls, filter, memory, cost, filtered, overview)
	if memory > 200 || full() && (paint > 300 || filter > 50 || max(cost, filtered, overview) > 0.5) {
		t.Error("the budgets are 300 ms, 50 ms, 200 MB and 0.5 %")
	}
}

// memory returns the megabytes of the largest renderer process, without the browser's code.
func (b *browser) memory() (most int) {
	info, err := chromedp.CallBrowser(b.tab, systeminfo.GetProcessInfo, cdp.Empty{})
	succeeds(b.t, err)
	for _, p := range info.ProcessInfo {
		var size, resident, shared int                               // pages
		statm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.ID)) // it may have ended since
		if _, err := fmt.Sscan(string(statm), &size, &resident, &shared); err == nil && p.Type == "renderer" {
			most = max(most, (resident-shared)*os.Getpagesize()/1e6)
		}
	}
	if most == 0 {
		b.t.Fatal("no renderer was found")
	}
	return most
}

// costOfWatching returns the percentage of a core that the node uses to serve the open screen. One refresh is too short
// to measure, so the page's clock is advanced from one refresh to the next. The result includes the node's work for its
// calls during that time.
func (d *consoleUser) costOfWatching() float64 {
	seconds := length(20, 200)
	hundredths := func() (sum int) { // CPU time in 1/100 s, in user and kernel mode
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", d.home.proc.cmd.Process.Pid))
		if err != nil {
			d.t.Fatal(err)
		}
		for _, field := range strings.Fields(string(stat))[13:15] {
			n, _ := strconv.Atoi(field)
			sum += n
		}
		return sum
	}
	before := hundredths()
	requests := eval[int](d.browser, `
		const [realFetch, realTimeout, timers, sent] = [fetch, setTimeout, [], []];
		let now = 0;
		const read = async (response, body = response.json()) => (await body, Object.assign(response, { json: () => body }));
		window.fetch = (url, options) => {
			options.headers.delete("X-Tandem-Progress"); // without frames, the page can use each response at once
			return sent[sent.push(realFetch(url, options).then(read)) - 1];
		};
		window.setTimeout = (refresh, delay) => delay >= 500 ? -timers.push({ refresh, at: now + delay }) : realTimeout(refresh, delay);
		document.dispatchEvent(new Event("visibilitychange"));
		while (true) {
			await Promise.all(sent);
			await new Promise((timersAreSet) => realTimeout(timersAreSet));
			const next = timers.sort((a, b) => a.at - b.at).shift();
			if ((now = next.at) >= args[0] * 1000) break;
			next.refresh();
		}
		Object.assign(window, { fetch: realFetch, setTimeout: realTimeout });
		return sent.length`, seconds)
	if requests <= seconds/2 {
		d.t.Errorf("%d requests in %d s: the status alone takes as many", requests, seconds)
	}
	return float64(hundredths()-before) / float64(seconds)
}
