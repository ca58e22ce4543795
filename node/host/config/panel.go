package config

import (
	"fmt"
	"net/netip"
	"strings"
	"time"
	_ "time/tzdata" // embeds all time zones, so that the node does not depend on the host's database
)

// Networks parses Allow. It rejects a network that contains all addresses, because panels do not authenticate.
func (p Panel) Networks() (networks []netip.Prefix, _ error) {
	for _, text := range p.Allow {
		network, _ := netip.ParsePrefix(text)
		if ip, err := netip.ParseAddr(text); err == nil {
			network = netip.PrefixFrom(ip, ip.BitLen())
		}
		switch {
		case !network.IsValid() || network.Addr().Is4In6():
			return nil, fmt.Errorf("%q is not an IP address or a network such as 192.0.2.0/24", text)
		case network.Bits() == 0:
			return nil, fmt.Errorf("%q would let anybody use the token: list only the addresses of your panels", text)
		}
		networks = append(networks, network)
	}
	return networks, nil
}

func (c *Config) checkPanel() (key, problem string) {
	p := c.Panel
	if p.Listen == "" {
		return "", ""
	}
	if c.Witness() {
		return "panel.listen", "a witness cannot make changes: serve the panels from another node"
	}
	if problem := c.checkListen(p.Listen); problem != "" {
		return "panel.listen", problem
	}
	if len(p.Allow) == 0 {
		return "panel.allow", `must list the addresses of your panels, such as ["192.0.2.7"]`
	}
	if _, err := p.Networks(); err != nil {
		return "panel.allow", err.Error()
	}
	if _, err := time.LoadLocation(p.TimeZone); err != nil {
		return "panel.time_zone", fmt.Sprintf(`%q is not a time zone such as "Asia/Shanghai"`, p.TimeZone)
	}
	notCapital := func(r rune) bool { return r < 'A' || r > 'Z' }
	if p.Currency != "" && (len(p.Currency) != 3 || strings.ContainsFunc(p.Currency, notCapital)) {
		return "panel.currency", fmt.Sprintf(`%q is not an ISO 4217 code such as "USD"`, p.Currency)
	}
	return "", ""
}
