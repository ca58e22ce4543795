package config

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

const named = `[cluster]
bind = "n1.example"
join = ["n2.example", "n3.example:9000"]
[[address]]
ip = "n1.example"
[http]
listen = "n1.example:8443"
`

func TestOwnName(t *testing.T) {
	for _, tt := range []struct{ old, new, addrs, want string }{
		{"", "", "2001:db8::1 10.0.0.12 10.0.0.11", "10.0.0.11:7946 [n2.example:7946 n3.example:9000] 10.0.0.11 10.0.0.11 10.0.0.11:8443 https://n1.example:8443"},
		{"", "", "2001:db8::1", "[2001:db8::1]:8443 https://n1.example:8443"},
		{"", "", "127.0.0.2", "127.0.0.2:8443 https://n1.example:8443"},
		{"n1.example:8443", "0.0.0.0:8443", "10.0.0.11", "0.0.0.0:8443 https://n1.example:8443"},
		{"", "", "127.0.1.1", "/etc/hosts"},
		{"", "", "", "cluster.bind: no such host"},
		{"n1.example:8443", "n2.example:8443", "10.0.0.11", "http.listen"},
		{`ip = "n1.example"`, `ip = "sip.example"`, "10.0.0.11", "address.ip"},
		{`ip = "n1.example"`, `ip = "n1.example"` + "\nmove = 'netlink'", "10.0.0.11", "this host's own address"},
		{`ip = "n1.example"`, `ip = "10.0.0.11"` + "\nmove = 'netlink'", "10.0.0.11", "this host's own address"},
		{`bind = "n1.example"`, `bind = "10.0.0.256"`, "10.0.0.11", "not an IP address or a DNS name"},
	} {
		c, err := Parse("t.toml", []byte(strings.Replace(named, tt.old, tt.new, 1)))
		if err == nil {
			err = c.resolve(func(string) (own []netip.Addr, _ error) {
				for text := range strings.FieldsSeq(tt.addrs) {
					own = append(own, netip.MustParseAddr(text))
				}
				if own == nil {
					return nil, errors.New("no such host")
				}
				return own, nil
			})
		}
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintln(c.Advertise(), c.Cluster.Join, c.Address[0].IP, c.Address[0].Public, c.HTTP.Listen, c.ConsoleURL())
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}
