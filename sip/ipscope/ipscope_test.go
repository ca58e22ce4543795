package ipscope

import (
	"net/netip"
	"strings"
	"testing"
)

func TestScopes(t *testing.T) {
	for scope, addresses := range map[string]string{
		"public": "8.8.8.8 100.63.255.255 100.128.0.0 192.0.1.0 192.0.2.1 198.17.255.255 198.20.0.0 ::ffff:8.8.8.8 2a00::1 2001:200::1 2001:db8::1",
		"private": "10.0.0.1 172.16.0.1 192.168.1.20 100.64.0.0 100.127.3.9 192.0.0.4 192.0.0.254 198.19.0.1 169.254.1.1 240.0.0.1 0.1.2.3 " +
			"::ffff:192.0.0.4 fd00::1 fe80::1 fec0::1 64:ff9b::a00:1 2001::1 2002:a00:1::1",
		"neither": "0.0.0.0 127.0.0.1 224.0.0.1 255.255.255.255 :: ::1 ff02::1 invalid",
	} {
		for text := range strings.FieldsSeq(addresses) {
			if ip, _ := netip.ParseAddr(text); Public(ip) != (scope == "public") || Private(ip) != (scope == "private") {
				t.Errorf("%s: public %v, private %v, want %s", text, Public(ip), Private(ip), scope)
			}
		}
	}
}
