//go:build e2e

package e2e_test

import (
	"strings"
	"testing"
)

// One form creates a menu with its greeting and its number, and the call ends after the chosen callee hangs up.
func TestConsoleVoiceMenu(t *testing.T) {
	d := newConsoleUser(t, "100")
	d.loadAxe()
	d.click("Voice menus", "New voice menu", "Add a key")
	d.fill("ID", "front", "Paying account", "acme", "Number that callers dial", "+44 20 7946 0000", "Key 1 dials", "3301", "Key 2 dials", "3302")
	d.run(`
		const frame = new Uint8Array(417); // 26 ms of silence in MP3, in stereo at 44.1 kHz
		frame.set([0xff, 0xfb, 0x90, 0x00]);
		const chosen = new DataTransfer();
		chosen.items.add(new File(Array(80).fill(frame), "front desk.mp3"));
		const input = top.querySelector("[type=file]");
		input.files = chosen.files;
		input.dispatchEvent(new Event("change"))`)
	d.sees("Play menu-front-desk")
	if out := d.lab.must("calls", "sound", "list"); !strings.Contains(out, " 2") {
		t.Errorf("the greeting should last two seconds:\n%s", out)
	}
	d.inspect("new menu")
	d.click("Create")
	d.sees("442079460000", "Press nothing")
	d.inspect("menu trial")
	d.click("9", "1", "Callee answers and hangs up")
	d.sees("Dial 3301\nThe call ends.")

	d.click("Settings")
	d.fill("Key 2 dials", "3303")
	d.click("Edit the individual steps")
	d.sees("Number to dial", "Dial 3303")
	d.inspect("menu steps")
	d.click("Save")
	within(t, stepTimeout, "key 2 dials the new number", func() (bool, string) {
		out := d.lab.must("number", "menu", "try", "front", "2")
		return strings.Contains(out, "3303"), out
	})
	d.seeDrainedNode()
}
