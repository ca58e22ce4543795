package open_test

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/setup"
	"tandem/node/open"
)

// TestCheck checks that a configuration that cannot work on this host is rejected before startup, with key and line.
func TestCheck(t *testing.T) {
	dir := t.TempDir()
	var nodes []setup.Node
	for _, name := range []string{"n1", "n2"} {
		nodes = append(nodes, setup.Node{Name: name, IP: netip.MustParseAddr("127.0.0.44")})
	}
	made, err := setup.Run(setup.Config{Dir: dir, Nodes: nodes[:1]}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := setup.Run(setup.Config{Dir: filepath.Join(dir, "other"), Nodes: nodes[1:]}, time.Now()); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(made.Nodes[0].File)
	if err != nil {
		t.Fatal(err)
	}
	hook := filepath.Join(dir, "hook")
	if err := os.WriteFile(hook, []byte("#!/bin/sh\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	other := filepath.Join(dir, "other", "n2")
	const service = `ip = "127.0.0.44"`
	for _, tt := range []struct{ name, old, with, want string }{
		{"good", "", "", ""},
		{"another name", `"n1"`, `"n7"`, `:5: node.name: "n7", but the certificate in`},
		{"no data directory", dir + "/n1", dir + "/none", ":6: node.data_dir: " + dir + "/none does not exist"},
		{"data directory of another node", dir + "/n1", other, `node.name: "n1", but the certificate`},
		{"a file as data directory", dir + "/n1", hook, "is not a directory"},
		{"address of another host", service, `ip = "192.0.2.254"`, ":16: address.ip: 192.0.2.254 is not an address of this host"},
		{"hook that is not executable", service, "ip = \"192.0.2.254\"\nmove = \"hook\"\nhook = \"" + hook + `"`, ":18: address.hook: " + hook + " cannot be run: permission denied"},
		{"interface that is not there", service, "ip = \"192.0.2.254\"\nmove = \"netlink\"\ninterface = \"eth77\"", ":18: address.interface: interface eth77 not found"},
		{"api elsewhere", `listen = "127.0.0.44:`, `listen = "192.0.2.254:`, "http.listen: 192.0.2.254 is not an address of this host"},
		{"certificate of sip", "[sip]", "[sip]\ncertificate = \"none.pem\"\nkey = \"none.key\"", "sip.certificate: open none.pem"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			changed := strings.Replace(string(text), tt.old, tt.with, 1)
			if tt.name == "certificate of sip" {
				changed = strings.Replace(changed, `["udp", "tcp"]`, `["udp", "tls"]`, 1)
			}
			file := filepath.Join(t.TempDir(), "tandem.toml")
			if err := os.WriteFile(file, []byte(changed), 0o600); err != nil {
				t.Fatal(err)
			}
			c, err := config.Load(file)
			if err != nil {
				t.Fatal(err)
			}
			err = config.In(file, open.Check(c))
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%v, want %s", err, tt.want)
			}
			if at := new(config.Error); err != nil && (!errors.As(err, &at) || at.Line == 0) {
				t.Errorf("no line: %v", err)
			}
		})
	}
	named, err := config.Load(made.Nodes[0].File)
	if err != nil {
		t.Fatal(err)
	}
	named.Cluster.Join, named.Address[0].IP, named.Address[0].Move = []string{"localhost:7946"}, "127.0.0.1", "hook"
	if err := open.Check(named); err == nil || !strings.Contains(err.Error(), "belongs to another host") {
		t.Errorf("the address of a peer that is given by name: %v", err)
	}
	// Use a key that belongs to another certificate.
	key, err := os.ReadFile(filepath.Join(other, datadir.FileKey))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "n1", datadir.FileKey), key, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(made.Nodes[0].File)
	if err != nil {
		t.Fatal(err)
	}
	if err := open.Check(c); err == nil || !strings.Contains(err.Error(), "node certificate and key") {
		t.Errorf("a key that does not belong to the certificate: %v", err)
	}
}
