package number

import (
	"errors"
	"strings"
	"testing"
)

// expect checks what a parser makes of each text. A wanted result that begins with ! is a part of the error.
func expect(t *testing.T, parse func(string) (string, error), cases map[string]string) {
	t.Helper()
	for text, want := range cases {
		got, err := parse(text)
		if cause, refused := strings.CutPrefix(want, "!"); !refused && (err != nil || got != want) {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		} else if refused && (got != "" || !errors.Is(err, ErrSymbol) && !errors.Is(err, ErrLong) || !strings.Contains(err.Error(), cause)) {
			t.Errorf("%q: got %q, %v; want an error with %q", text, got, err, cause)
		}
	}
}

func TestParse(t *testing.T) {
	const london = "442079460001"
	cases := map[string]string{
		london: london, "+44 20 7946 0001": london, "+44 (0)20 7946 0001": london, "+44(0)2079460001": london, "44 (0) 20 7946 0001": london,
		"+44 (020) 7946-0001": london, "+4402079460001": london, "(+44) 20 7946 0001": london, "+44.2079460001": london, london + ".0": london,
		"\u202a+44\u00a020\u202f7946\u20110001\u202c": london, "＋４４２０７９４６０００１": london, "٤٤٢٠٧٩٤٦٠٠٠١": london, " " + london + "\r": london,
		"0044 (0)20 7946 0001": "00" + london, "(0)20 7946 0001": "02079460001", "4402079460001": "4402079460001",
		"+39 06 6988 4857": "390669884857", "+49 30 1234-56": "4930123456", "(212) 555-0199": "2125550199", "1-212-555-0199": "12125550199",
		"212.555.0199": "2125550199", "01.23.45.67.89": "0123456789", "555-0199": "5550199", "138 1234 5678": "13812345678", "912 345 678": "912345678",
		"*97": "*97", "*21*": "*21*", "123456#44 20 7946 0001": "123456#" + london, "+91 (0)98765 43210": "919876543210",

		"": "!no digits", "+": "!no digits", "4.47701E+11": "!scientific", "4,47701E+11": "!scientific", "4e11": "!scientific",
		london + ".00": "!decimal point", london + ".5": "!decimal point", "4420794600011234.0": "!decimal point",
		london + ";442079460002": "!several", london + ",442079460002": "!several", london + " 442079460002": "!several",
		london + "/2": "!several", "+" + london + " +442079460002": "!several", "1001 1002": "!several", "110 112": "!several",
		london + "-99": "!range", "+44 20 7946 0000-99": "!range", "2000-2999": "!range", "448700004999-448700000000": "!range", london + "-": "!incomplete",
		"+39 (0)6 6988 4857": "!(0)", "+44 20 (0)7946": "!(0)", "192.0.2.1": "!network list", "192.0.2.0/24": "!network list", "2001:db8::1": "!network list",
		"2026-12-01": "!date", "01.12.2026": "!date", "4490xxxx": "!wildcard", "4490%": "!wildcard", london + " ext 5": "!'e'", "number": "!'n'",
		strings.Repeat("1", 64): "!too long", strings.Repeat("1-", 1000): "!too long",
	}
	expect(t, Parse, cases)
	expect(t, ParseEntry, cases)
	expect(t, Parse, map[string]string{`12\*`: "12*", "4490*": "!prefix", "+44 90*": "!prefix", "448700000000-448700004999": "!is a range"})
}

func TestParseEntry(t *testing.T) {
	const block = "448700000000-448700004999"
	expect(t, ParseEntry, map[string]string{
		"4490*": "4490*", "+44 (0)90 *": "4490*", "*": "!ambiguous", "4490****": "!ambiguous", "44 90*": "!several",
		block: block, "+44 870 000 0000 – +44 870 000 4999": block, "44-870-000-0000-44-870-000-4999": block, "448700000000～448700004999": block,
		`12\*`: "!number group", `+44 90\*`: "!number group", `12\*\*`: "12**",
		"2000 .. 2999": "2000..2999", "2999..2000": "!wrong order", "448700000000-44870000499": "!range",
	})
}

func TestParsePrefix(t *testing.T) {
	expect(t, ParsePrefix, map[string]string{
		"4490": "4490", "+44 90": "4490", "+44 (0)90": "4490", "+3906": "3906", "1-242": "1242", "44.0": "44", "*9": "*9", "99#": "99#", `12\*`: "12*",
		"4490*": "!ambiguous", "*": "!ambiguous", "44 49": "!several", "44-49": "!range", "4471-9": "!range", "44;49": "!several",
	})
}

func FuzzTyped(f *testing.F) {
	for _, text := range []string{"+44 (0)20 7946 0001", "4490*", `12\*\*`, "2000..2999", "*", "1.0", "(0)(0)", "0011 (0)1"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		entry, err := ParseEntry(text)
		if again, _ := ParseEntry(QuoteEntry(entry)); err == nil && (ValidEntry(entry) != nil || again != entry) {
			t.Errorf("%q is read as the entry %q, and that as %q", text, entry, again)
		}
		for _, parse := range []func(string) (string, error){Parse, ParsePrefix} {
			n, err := parse(text)
			if again, _ := parse(Quote(n)); err == nil && (n == "" || Valid(n) != nil || again != n) {
				t.Errorf("%q is read as %q, and that as %q", text, n, again)
			}
		}
	})
}

func TestParseDialled(t *testing.T) {
	expect(t, ParseDialled, map[string]string{
		"+44 (0)20 7946 0001": "+442079460001", "212 555 0123;npdi;rn=+1212": "2125550123;npdi;rn=+1212", "urn:service:sos": "urn:service:sos",
		"77%234930": "77#4930", "12*": "12*", "": "", "4930123456;4930123457": "!several", "4.9E+9": "!scientific",
	})
}
