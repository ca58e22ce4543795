package numtable

import (
	"fmt"
	"net/netip"
	"testing"
)

func parseNetwork(text string) (Network, error) {
	p, err := netip.ParsePrefix(text)
	return Network{p.Addr().As16(), uint8(p.Bits() + 128 - p.Addr().BitLen())}, err
}

func TestHalfAMillionNetworks(t *testing.T) {
	const each = 250_000
	v4 := func(i, host int) string { return fmt.Sprintf("%d.%d.%d.%d", 11+i>>16, byte(i>>8), byte(i), host) }
	v6 := func(i, host int) string { return fmt.Sprintf("2001:%x:%x:%x::", i>>16, uint16(i), host<<8) }
	file := []byte("fc00::1/128\n10.0.0.0/8\n10.1.0.0/16\n4420,49\n")
	for i := range each {
		file = fmt.Appendf(file, "%s/%d\n%s/%d\n", v4(i, 0), 25+i%8, v6(i, 0), 49+i%8)
	}
	runs, err := sorted(string(file))
	var s Summary
	var table Run
	for c := range Merge(runs) {
		if table = append(table, c); err == nil {
			s, err = s.Add(c)
		}
	}
	if err != nil || s.Rows != 2*each+4 || s.Bytes > 6<<20 {
		t.Fatalf("%+v: %v", s, err)
	}
	if !table.HasHashes() {
		t.Error("the IPv6 networks are not noticed")
	}
	chunk := func(i int) Chunk { return table[i] }
	want := map[string]bool{"fc00::1": true, "fc00::2": false, "10.1.2.3": true, "10.255.255.255": true, "9.255.255.255": false}
	for i := 0; i < each; i += 97 {
		size := 128 >> (i % 8)
		want[v4(i, size-1)], want[v4(i, size)], want[v6(i, size-1)], want[v6(i, size)] = true, false, true, false
	}
	for ip, listed := range want {
		if HasAddress(&s, chunk, netip.MustParseAddr(ip).As16()) != listed {
			t.Errorf("%s: want %v", ip, listed)
		}
	}
	if value, _ := Lookup(&s, chunk, "4420"); value != "49" {
		t.Errorf("the number among the networks has the value %q", value)
	}
}
