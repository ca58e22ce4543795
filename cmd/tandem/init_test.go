package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestInitMove creates n1 with the first flags and adds n2 with the second flags. It looks for a text in the error, or
// else in the files of n2.
func TestInitMove(t *testing.T) {
	const bgp = "--move bgp --bgp-as 65001 --bgp-router 10.0.0.1@65000"
	for _, tt := range []struct{ first, second, want string }{
		{"--move hook --hook /bin/move", "", `hook = "/bin/move"`},
		{"--move aws --aws-region eu-west-1", "--replace n1", `region = "eu-west-1"`},
		{"--move hetzner", "", `move = "hetzner"`},
		{bgp, "--bgp-as 65001 --bgp-router n2=10.2.0.1@65000", "neighbor 10.2.0.1 as 65000"},
		{bgp, "", "--bgp-as and --bgp-router must be used together"},
		{bgp, "--bgp-as 65001 --bgp-router 2001:db8::1@65000", "no router of the same IP version"},
		{bgp, "--bgp-router 10.0.0.1", "must have the form IP@AS"},
		{bgp, "--bgp-router n7=10.0.0.1@1", "no node n7"},
		{"", "--move hetzner", `node n1 has move = "netlink"`},
		{"", "--move vrrp", "must be one of netlink, bgp"},
		{"", "--hook /bin/move", "--move hook and --hook"},
		{"--move aws --aws-region eu-west-1", "--aws-region example.com/x", "is not a region"},
		{"--move aws --aws-region eu-west-1", "--service n2=10.0.0.22", "the Elastic IP itself"},
	} {
		dir := t.TempDir()
		create := func(flags string) (string, int) {
			return run("127.0.0.1:1", append([]string{"init", "--dir", dir}, strings.Fields(flags)...)...)
		}
		if out, code := create("--nodes n1=10.0.0.11 --service n1=203.0.113.21 " + tt.first); code != 0 {
			t.Fatal(out)
		}
		out, _ := create("--nodes n2=10.0.0.12 --service n2=203.0.113.22 " + tt.second)
		for _, name := range []string{"tandem.toml", "bird.conf"} {
			text, _ := os.ReadFile(filepath.Join(dir, "n2", name)) // missing after an error
			out += string(text)
		}
		if !strings.Contains(out, tt.want) {
			t.Errorf("%+v:\n%s", tt, out)
		}
	}
}

// The names need not exist yet.
func TestInitWithNames(t *testing.T) {
	dir := t.TempDir()
	for _, flags := range []string{"--nodes n1=a.invalid,n2=10.0.0.12", "--witness w1=c.invalid"} {
		if out, code := run("127.0.0.1:1", append([]string{"init", "--dir", dir}, strings.Fields(flags)...)...); code != 0 {
			t.Fatal(out)
		}
	}
	file := filepath.Join(dir, "w1", "tandem.toml")
	text, _ := os.ReadFile(file)
	if out, code := run("127.0.0.1:1", "config", "check", "--elsewhere", file); code != 0 || !strings.Contains(string(text), `["a.invalid:7946", "10.0.0.12:7946"]`) {
		t.Errorf("%s\n%s", out, text)
	}
	for _, nodes := range []string{"n3=A.invalid", "n3=10.0.0.300", "n3=a:7946", "n3="} {
		if out, code := run("127.0.0.1:1", "init", "--dir", dir, "--nodes", nodes); code == 0 {
			t.Errorf("%s: %s", nodes, out)
		}
	}
}
