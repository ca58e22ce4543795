//go:build e2e

package e2e_test

import (
	"path/filepath"
	"time"

	"github.com/chromedp/chromedp"
)

func (d *consoleUser) rateDeckAndBill() {
	d.click("For a customer")
	d.fill("Markup in percent", "12")
	d.click("Save the rate deck")
	d.until("the list is saved", `return document.body.textContent.includes("Done: prices.xlsx")`)
	d.picture("job rate deck")

	d.open("Reconciliation", "Screen")
	d.lab.file("bill.csv", "Start,Number,Seconds,Amount\n%s,4420123456,61,1.25\n", time.Now().UTC().Format(time.DateTime))
	d.fill("Carrier", "carrier")
	d.do(chromedp.SetUploadFiles(chromedp.CSS("input[type=file]"), []string{filepath.Join(d.lab.dir, "bill.csv")}))
	d.sees("bill.csv")
	d.click("Compare")
	d.sees("Disputed\n1.25", "4420123456", "Download the dispute report")
	d.picture("job reconciliation")
}
