package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"tandem/node/client"
)

const (
	sixPrefixes = "prefix,price\n4,1\n44,1\n45,1\n46,1\n47,1\n49,1\n"
	goldTable   = "[[rate_table]]\nid = \"gold\"\ncurrency = \"USD\"\nrates_file = \"%s\"\n"
	greenTrunk  = "[[account]]\nid = \"green\"\ntype = \"customer\"\ncurrency = \"USD\"\nrate_table = \"gold\"\n" +
		"[[topup]]\naccount = \"green\"\namount = 5\nkey = \"a\"\n[[topup]]\naccount = \"green\"\namount = 6\nkey = \"b\"\n" +
		"[[mapping_gateway]]\nid = \"green\"\naccount = \"green\"\naddrs = [\"192.0.2.80\"]\n"
)

// dryRunCases run in order. The input is written to the file f, and VIEWER stands for the token of a viewer. If fails is not
// empty, both runs must fail with that text.
var dryRunCases = []struct{ before, command, input, fails string }{
	{"", "rate import std f", sixPrefixes, ""},
	{"", "rate import std f", "prefix,price\n44,1\n", "more than a fifth"},
	{"", "rate import std f --mode close --yes", sixPrefixes, "would have no rates"},
	{"", "rate import std f --mode update", "prefix,price,period\n44,1,peak\n", "peak"},
	{"", "rate import std f --mode update --token VIEWER", "prefix,price\n44,2\n", "role"},
	{"rate table set std --notice-days 7", "rate import std f --mode update", "prefix,price\n44,2\n", "notice period"},
	{"", "rate import std f --mode update", "prefix,price\n44,0.5\n", ""},
	{"rate table set std --notice-days 0\n" + eightDecks, "rate import std f --from 2099-01-01", sixPrefixes, "scheduled versions"},

	{"", "apply -f f", strings.Replace(goldTable, "%s", "bad.csv", 1), "must be a number"},
	{"", "apply -f f", greenTrunk, `"gold" not found`},
	{"", "apply -f f --token VIEWER", strings.Replace(goldTable, "%s", "six.csv", 1), "role"},
	{"", "apply -f f", strings.Replace(goldTable, "%s", "six.csv", 1) + greenTrunk, ""},
	{"", "apply -f f", strings.Replace(goldTable, "%s", "one.csv", 1), "more than a fifth"},
	{"", "apply -f f --yes", strings.Replace(goldTable, "%s", "one.csv", 1), ""},
	{"", "apply -f f", "[[mapping_gateway]]\nid = \"twin\"\naccount = \"acme\"\naddrs = [\"192.0.2.80\"]\n", "green"},
	{"number group create costly --prefixes 4490", "apply -f f", "[[number_group]]\nid = \"costly\"\nprefixes = [\"4491\"]\n", ""},
	{"", "apply -f f", "[[parameter]]\nname = \"TIME_ZONE\"\nvalue = \"Moon\"\n", "Moon"},
	{"", "apply -f f", "[[topup]]\naccount = \"nobody\"\namount = 5\nkey = \"a\"\n", "not found"},
	{"", "apply -f f", "[[topup]]\naccount = \"acme\"\namount = -500\nkey = \"a\"\n", "acme"},
	{"", "apply -f f", "[[rate_deck]]\nname = \"a\"\ntable = \"std\"\ninto = \"silver\"\n", "not found"},
	{"", "apply -f f", "[[rate_deck]]\nname = \"a\"\ntable = \"std\"\nfile = \"nowhere/a.csv\"\n", "no such file"},
	{"", "apply -f f", "[[rate_deck]]\nname = \"a\"\ntable = \"std\"\nfile = \"a.csv\"\n[[rate_deck]]\nname = \"b\"\ntable = \"gold\"\nprevious = \"a.csv\"\n", ""},

	{"", "number did import f", "number,account,currency\n442071110001,nobody,USD\n", "nobody"},
	{"", "number did import f", "number,account,currency\n442071110001,acme,USD\n", ""},
	{"", "phone import f", "number,account\n1001,acme\n1002,nobody\n", "nobody"},
	{"", "phone import f", "number,account\n1001,acme\n", ""},
	{"", "number area import f --token VIEWER", "id,prefixes\nleeds,44113\n", "role"},
	{"", "number area import f", "id,prefixes\nleeds,44113\n", ""},
	{"", "rate currency import f", "currency,value\nEUR,much\n", "much"},
	{"", "rate currency import f", "currency,value\nEUR,1.1\n", ""},

	{"account create telco --type carrier --currency USD", "gateway create out --role routing --account nobody --addrs 192.0.2.9", "", "nobody"},
	{"", "gateway create out --role routing --account telco --addrs 192.0.2.9 --prefixes 44", "", ""},
	{"", "gateway set out --backup --token VIEWER", "", "role"},
	{"", "gateway set out --backup", "", ""},
	{"", "gateway disable out", "", ""},
	{"", "gateway enable out", "", ""},
	{"", "gateway group create pool", "", ""},
	{"", "gateway group set pool --max-calls 5", "", ""},
	{"", "gateway group rm pool --yes", "", ""},
	{"", "gateway time-rule create night --hours 22:00-06:00", "", ""},
	{"", "gateway time-rule set night --hours 23:00-06:00", "", ""},
	{"gateway set out --time-rules night", "gateway time-rule rm night --yes", "", "out"},
	{"", "gateway rm out --yes", "", ""},
	{"", "param set ROUTE_ORDER luck", "", "luck"},
	{"", "param set ROUTE_ORDER cost", "", ""},
	{"", "fraud rule create dear --min-price 0.3", "", ""},
	{"", "fraud rule set dear --min-price 0.4", "", ""},
	{"", "rate set std 33 0.2 --keep", "", ""},
	{"", "rate close std 34", "", "no rate"},
	{"", "rate close std 33 --keep", "", ""},
	{"", "rate rollback std", "", ""},

	{"report letterhead create default --name Us", "account invoice create --account acme", "", "nothing to invoice"},
	{
		"account package create p --currency USD --period month --price 1 --time 60\n" +
			"account topup acme 5\naccount subscription create s --account acme --package p",
		"account invoice create --account acme --token VIEWER", "", "role",
	},
	{"", "account invoice create --account acme", "", ""},
}

const eightDecks = `rate import std six.csv --from 2091-01-01
rate import std six.csv --from 2092-01-01
rate import std six.csv --from 2093-01-01
rate import std six.csv --from 2094-01-01
rate import std six.csv --from 2095-01-01
rate import std six.csv --from 2096-01-01
rate import std six.csv --from 2097-01-01
rate import std six.csv --from 2098-01-01`

// A dry run changes nothing, and succeeds or fails as the real run does.
func TestDryRun(t *testing.T) {
	s := newSandbox(t, true)
	s.write(map[string]string{"six.csv": sixPrefixes, "one.csv": "prefix,price\n44,1\n", "bad.csv": "prefix,price\n44,much\n", "f": ""})
	s.must("rate table create std --currency USD\naccount create acme --type customer --currency USD --rate-table std")
	for _, c := range dryRunCases {
		s.must(c.before)
		s.write(map[string]string{"f": c.input})
		line, before := strings.Replace(c.command, "VIEWER", s.tokens[client.RoleViewer], 1), s.objects()
		files, _ := os.ReadDir(".")
		dry, dryCode := s.run(line + " --dry-run")
		if after, _ := os.ReadDir("."); len(after) != len(files) || len(s.changesSince(before)) > 0 {
			t.Errorf("%s: the dry run has changed files or objects: %v", c.command, s.changesSince(before))
		}
		real, code := s.run(line)
		if dryCode != code || (code != 0) != (c.fails != "") || !strings.Contains(dry, c.fails) || !strings.Contains(real, c.fails) {
			t.Errorf("%s with\n%s\nmust fail with %q, but the dry run exits with %d:\n%s\nand the real run with %d:\n%s", c.command, c.input, c.fails, dryCode, dry, code, real)
		}
	}
}

func TestEachDryRunHasACase(t *testing.T) {
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		path := strings.TrimPrefix(cmd.CommandPath(), "tandem ")
		tested := slices.ContainsFunc(dryRunCases, func(c struct{ before, command, input, fails string }) bool {
			return strings.HasPrefix(c.command, path+" ")
		})
		// The end-to-end tests make dry runs of a move, because it needs the database of VOS3000.
		if cmd.Flags().Lookup("dry-run") != nil && !tested && path != "config migrate move" {
			t.Errorf("%s has the flag --dry-run, but dryRunCases has no case for it", path)
		}
		for _, below := range cmd.Commands() {
			if !below.Hidden {
				visit(below)
			}
		}
	}
	visit(commandTree())
}
