//go:build e2e

package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
)

// browser simulates a user of the console. It finds elements by their visible text, and sees only the topmost dialog.
type browser struct {
	t   *testing.T
	tab context.Context
}

// stepTimeout is the timeout for each step in the console. It allows for a machine that is busy with other tests.
const stepTimeout = 45 * time.Second

// helpers are JavaScript functions that every script can use.
const helpers = `
	const top = [...document.querySelectorAll("body, dialog[open]")].at(-1);
	const find = (selector, text) => [...top.querySelectorAll(selector)].findLast((e) => e.checkVisibility() && e.innerText.trim() === text);
`

// openBrowser starts Chromium with one page.
func openBrowser(t *testing.T, url string, more ...chromedp.ExecAllocatorOption) *browser {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox, chromedp.DisableGPU, chromedp.StartTimeout(stepTimeout),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("no-proxy-server", true))
	allocator, quit := chromedp.NewExecAllocator(context.Background(), append(options, more...)...)
	t.Cleanup(quit)
	tab, closeTab := chromedp.NewContext(allocator)
	t.Cleanup(closeTab)
	b := &browser{t, tab}
	b.do(chromedp.EmulateViewport(1440, 900), chromedp.Navigate(url))
	return b
}

// newBrowser opens the console and signs in.
func newBrowser(t *testing.T, url, user, password string, more ...chromedp.ExecAllocatorOption) *browser {
	t.Helper()
	b := openBrowser(t, url, more...)
	b.signIn(user, password)
	b.do(chromedp.Reload()) // the cookie keeps the session
	b.sees("Sign out")
	b.run(`window.faults = [];
		for (const kind of ["error", "unhandledrejection", "securitypolicyviolation"])
			addEventListener(kind, (e) => faults.push(kind + ": " + (e.message ?? e.reason ?? e.violatedDirective)));`)
	t.Cleanup(func() {
		if faults := eval[[]string](b, `return window.faults ?? []`); len(faults) > 0 {
			t.Errorf("in the page: %q", faults)
		}
	})
	return b
}

func (b *browser) signIn(user, password string) {
	b.t.Helper()
	b.fill("User", user, "Password", password)
	b.click("Sign in")
	b.sees("Sign out")
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	if err := chromedp.Do(b.tab, steps...); err != nil {
		b.t.Fatal(err)
	}
}

// eval runs the body of an asynchronous function, which has its arguments in args.
func eval[T any](b *browser, script string, args ...any) T {
	b.t.Helper()
	list, _ := json.Marshal(args) // cannot fail for strings and numbers
	call := fmt.Sprintf("(async (args) => { %s %s })(%s)", helpers, script, list)
	value, err := chromedp.Run(b.tab, chromedp.Evaluate[T](call, chromedp.EvalAwaitPromise))
	if err != nil {
		b.t.Fatalf("%.200s: %v", script, err)
	}
	return value
}

func (b *browser) run(script string, args ...any) {
	b.t.Helper()
	eval[bool](b, script+"\n;return true", args...)
}

func (b *browser) text() string { return eval[string](b, `return top.innerText`) }

// until waits for a script to return true.
func (b *browser) until(what, script string, args ...any) {
	b.t.Helper()
	within(b.t, stepTimeout, what, func() (bool, string) {
		if eval[bool](b, script, args...) {
			return true, ""
		}
		return false, b.text()
	})
}

func (b *browser) sees(texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		b.until("the page says "+text, `return top.innerText.replaceAll("\u2007", "").includes(args[0])`, text)
	}
}

func (b *browser) seesNo(text string) {
	b.t.Helper()
	b.until("the page does not say "+text, `return !top.innerText.includes(args[0])`, text)
}

// click presses buttons and follows links, one after the other.
func (b *browser) click(texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		b.until("something to click says "+text, `
			const target = find("a, button:enabled, .linked td, summary span, summary b", args[0]);
			target?.click();
			await new Promise((painted) => requestAnimationFrame(() => setTimeout(painted)));
			return !!target`, text)
	}
}

// fill takes pairs of a field's label and its value.
func (b *browser) fill(pairs ...string) {
	b.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		b.until("a field is called "+pairs[i], `
			const field = find("label", args[0])?.control;
			if (field) field.value = args[1];
			return !!field?.dispatchEvent(new Event("input", { bubbles: true }))`, pairs[i], pairs[i+1])
	}
}

// press types on the keyboard.
func (b *browser) press(keys string) { b.do(chromedp.KeyEvent(keys)) }

// open goes to a screen or an object by the command palette.
func (b *browser) open(name, kind string) {
	b.t.Helper()
	b.do(chromedp.KeyEvent("k", chromedp.KeyModifiers(chromedp.ModifierCtrl)))
	b.until("the palette", `return document.activeElement.role === "combobox"`)
	b.press(name)
	b.until("the palette offers "+name, `
		const hit = [...top.querySelectorAll("[role=option]")].find((e) => e.innerText.replace(/ · .*/, "") === args[0]); // without the display name
		hit?.click();
		await new Promise((painted) => requestAnimationFrame(() => setTimeout(painted)));
		return !!hit`, name+"\n"+kind)
}

// download clicks a button, and returns the file that the browser saves and its content.
func (b *browser) download(button string) (path, content string) {
	b.t.Helper()
	dir := b.t.TempDir()
	_, err := chromedp.CallBrowser(b.tab, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: dir})
	succeeds(b.t, err)
	b.click(button)
	within(b.t, stepTimeout, "the file of "+button, func() (bool, string) {
		files, err := os.ReadDir(dir)
		if len(files) != 1 || strings.HasPrefix(files[0].Name(), ".") || strings.HasSuffix(files[0].Name(), ".crdownload") {
			return false, fmt.Sprint(files, err)
		}
		path = filepath.Join(dir, files[0].Name())
		raw, err := os.ReadFile(path)
		content = string(raw)
		return content != "", fmt.Sprint(err)
	})
	return path, content
}

// downloads checks what a button saves.
func (b *browser) downloads(button, want string) {
	b.t.Helper()
	if path, content := b.download(button); !strings.Contains(content, want) {
		b.t.Errorf("%s lacks %q: %.500q", filepath.Base(path), want, content)
	}
}

// picture saves a screenshot in the directory that TANDEM_E2E_PICTURES names, if any.
func (b *browser) picture(name string) {
	b.t.Helper()
	dir := os.Getenv("TANDEM_E2E_PICTURES")
	if dir == "" {
		return
	}
	png, err := chromedp.Run(b.tab, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, strings.ReplaceAll(name, " ", "-")+".png"), png, 0o644)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}
