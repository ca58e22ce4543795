package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/node/host/config"
)

const good = `
[node]
name = "n1"
[cluster]
bind = "127.0.0.11"
join = ["127.0.0.12", "127.0.0.13:9000"]
expect = 3
[[address]]
ip = "127.0.0.11"
`

const withPanel = good + "[panel]\nlisten = \"127.0.0.1:9090\"\n"

func TestDefaults(t *testing.T) {
	c, err := config.Parse("t.toml", []byte(good))
	if err != nil {
		t.Fatal(err)
	}
	if c.Cluster.Join[0] != "127.0.0.12:7946" || c.Cluster.Join[1] != "127.0.0.13:9000" {
		t.Errorf("join = %v", c.Cluster.Join)
	}
	if c.SIP.Port != 5060 || time.Duration(c.SIP.CommitWait) != 4*time.Second || c.Media.Ports != "20000-39999" {
		t.Errorf("defaults: %+v %+v", c.SIP, c.Media)
	}
	if *c.SIP.QoS != 0xa0 || *c.Media.QoS != 0xa0 {
		t.Errorf("qos = %#x, %#x", *c.SIP.QoS, *c.Media.QoS)
	}
	if c, err = config.Parse("t.toml", []byte(good+"[sip]\nqos = 0\n[media]\nqos = 0xb8\n")); err != nil || *c.SIP.QoS != 0 || *c.Media.QoS != 0xb8 {
		t.Errorf("%+v, %v", c, err)
	}
	if a := c.Address[0]; a.Public != "127.0.0.11" || a.Move != "bind" {
		t.Errorf("address = %+v", a)
	}
	if got := c.Advertise(); got != "127.0.0.11:7946" {
		t.Errorf("advertise = %s", got)
	}
}

// onEthernet returns a configuration file with a movable service address.
func onEthernet(service, api string) string {
	return fmt.Sprintf("[cluster]\nbind = \"10.0.0.11\"\njoin = [\"10.0.0.12\"]\nexpect = 2\n\n[[address]]\nip = %q\nmove = \"netlink\"\n[http]\nlisten = \"%s:8443\"\n", service, api)
}

// The error for each invalid file names the key, the line and the valid values.
func TestBadFiles(t *testing.T) {
	tests := []struct{ name, text, want string }{
		{"unknown key", good + "prot = 5060\n", "t.toml:10: address.prot: unknown key\n"},
		{"unknown table", good + "[spi]\nport = 1\n", "unknown key"},
		{"type", good + "[sip]\nport = \"x\"\n", "t.toml:11: sip.port: has the type string, but must be a whole number\n"},
		{"list", good + "[sip]\ntransports = \"udp\"\n", "~~~~~ has the type string, but must be a list"},
		{"after a comment", good + "[sip] # port 5060\ntransports = [\"sctp\"]\n", "t.toml:11: sip.transports: \"sctp\""},
		{"syntax", "[node\n", "t.toml:1"},
		{"digest", good + "[sip]\ndigest = [\"SHA\"]\n", "t.toml:11: sip.digest: \"SHA\" must be SHA-256 or MD5"},
		{"duration", good + "[sip]\ncommit_wait = \"4\"\n", "is not a duration"},
		{"role", strings.Replace(good, `name = "n1"`, "role = \"boss\"", 1), "t.toml:3: node.role: \"boss\" must be one of full, non-voter, witness\n3| role = \"boss\"\n   ^^^^"},
		{"witness with an address", strings.Replace(good, `name = "n1"`, "name = \"n1\"\nrole = \"witness\"", 1), "address: is not allowed on a witness"},
		{"name", strings.Replace(good, `"n1"`, `"n 1"`, 1), "node.name: \"n 1\""},
		{"zone", strings.Replace(good, `name = "n1"`, `zone = "`+strings.Repeat("z", 65)+`"`, 1), "must have at most 64 bytes"},
		{"too many founders", strings.Replace(good, "expect = 3", "expect = 26", 1), "and 25 nodes"},
		{"bind", strings.Replace(good, `"127.0.0.11"`, `"0.0.0.0"`, 1), "t.toml:5: cluster.bind"},
		{"nobody to join", "[node]\nname=\"a\"\n[[address]]\nip=\"127.0.0.1\"\n", "neither start a cluster nor join one"},
		{"wildcard", strings.Replace(good, `ip = "127.0.0.11"`, `ip = "0.0.0.0"`, 1), "t.toml:9: address.ip"},
		{"ports", good + "[media]\nports = \"20000\"\n", "t.toml:11: media.ports"},
		{"ports of signalling", good + "[media]\nports = \"5000-5999\"\n", "t.toml:11: media.ports"},
		{"H.323 on the port of SIP", good + "[h323]\nport = 5060\n", "t.toml:11: h323.port"},
		{"tls without a certificate", good + "[sip]\ntransports = [\"udp\", \"tls\"]\n", "sip.certificate: is missing"},
		{"ws and wss", good + "[sip]\ntransports = [\"udp\", \"ws\", \"wss\"]\n", "t.toml:11: sip.transports: ws and wss"},
		{"ws for nobody", good + "[sip]\ntransports = [\"udp\", \"ws\"]\n", "sip.origins: is missing"},
		{"hook", good + "move = \"hook\"\n", "t.toml:8: address.hook: is missing"},
		{"hook for nothing", good + "hook = \"/bin/true\"\n", "t.toml:10: address.hook: has no effect"},
		{"interface for nothing", good + "interface = \"eth0\"\n", "t.toml:10: address.interface: has no effect"},
		{"loopback address that moves", good + "move = \"netlink\"\n", "t.toml:10: address.move: 127.0.0.11 is a loopback address"},
		{"second address", good + "[[address]]\nip = \"127.0.0.11\"\n", "t.toml:11: address.ip: 127.0.0.11 is listed twice"},
		{"own address that moves", onEthernet("10.0.0.11", "10.0.0.11"), "t.toml:7: address.ip: 10.0.0.11 is this host's own address"},
		{"address of another host", onEthernet("10.0.0.12", "10.0.0.11"), "t.toml:7: address.ip: 10.0.0.12 belongs to another host"},
		{"panel without a port", good + "[panel]\nlisten = \"127.0.0.1\"\n", `panel.listen: "127.0.0.1" is not an IP:port`},
		{"panel without sources", withPanel, "panel.allow: must list"},
		{"panel for everybody", withPanel + `allow = ["0.0.0.0/0"]`, "would let anybody use the token"},
		{"panel with a host name", withPanel + `allow = ["example.com"]`, "is not an IP address"},
		{"panel's time zone", withPanel + "allow = [\"::1\"]\ntime_zone = \"Mars\"", "panel.time_zone"},
		{"panel's currency", withPanel + "allow = [\"::1\"]\ncurrency = \"usd\"", "panel.currency"},
		{"api at an address that moves", onEthernet("10.0.0.21", "10.0.0.21"), "t.toml:10: http.listen: 10.0.0.21 is a service address"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, err := config.Parse("t.toml", []byte(tt.text))
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got  %v\nwant %s", err, tt.want)
			}
		})
	}
}

func TestLoadNamesAMissingFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "none.toml")
	if _, err := config.Load(path); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("err = %v", err)
	}
	if err := os.WriteFile(path, []byte(good), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := config.Load(path); err != nil {
		t.Error(err)
	}
}
