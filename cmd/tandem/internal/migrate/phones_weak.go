package migrate

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/node/client"
	"tandem/node/client/vos"
)

// A phone has no source addresses of its own. A weak password is therefore accepted only if the phone's whole account can be
// limited to the fixed addresses of its phones and gateways.

// phoneSources parses [Options.PhoneSources].
func (o *Options) phoneSources() (map[string][]string, error) {
	sources := map[string][]string{}
	for _, text := range o.PhoneSources {
		phone, list, _ := strings.Cut(text, "=")
		if number.Valid(phone) != nil || phone == "" || len(vos.List(list)) == 0 {
			return nil, fmt.Errorf("--accept-weak-password %q must have the form PHONE=IP, such as 8001=192.0.2.7", text)
		}
		for _, item := range vos.List(list) {
			network, err := parseNetwork(item)
			if err != nil || !client.FixedSource(network) {
				return nil, fmt.Errorf("--accept-weak-password: %q must be an IP address, or a network up to /24 or IPv6 /48", item)
			}
			sources[phone] = append(sources[phone], network.String())
		}
	}
	if value, given := o.Switches[addressSwitch]; given && len(sources) > 0 {
		if params, err := core.ParamsOf(maps.All(map[string]string{addressSwitch: value})); err == nil && !params.CheckAccessIP {
			return nil, fmt.Errorf("--accept-weak-password needs %s, which --switch turns off", addressSwitch)
		}
	}
	return sources, nil
}

// parseNetwork parses an IP address or a network.
func parseNetwork(text string) (netip.Prefix, error) {
	if ip, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(ip.Unmap(), ip.Unmap().BitLen()), nil
	}
	network, err := netip.ParsePrefix(text)
	return network.Masked(), err
}

// acceptWeakPasswords imports the weak passwords of the given phones, if their accounts can be limited to fixed addresses.
func (p *Plan) acceptWeakPasswords(weak map[*object]value, sources map[string][]string) {
	devices, phones := map[string][]*object{}, map[string]bool{}
	for _, o := range p.objects {
		if phones[o.name] = phones[o.name] || o.kind == "phone"; (o.kind == "phone" || o.kind == "mapping gateway") && !o.omitted {
			devices[o.owner] = append(devices[o.owner], o)
		}
	}
	for _, o := range p.objects {
		v, isWeak := weak[o]
		if !isWeak || o.omitted {
			continue
		}
		networks, why := fixedSources(devices[o.owner], sources)
		account := p.byID[core.Subject{Kind: core.SubjectAccount, ID: o.owner}]
		if why == "" && account.try("access_ips", networks) != nil {
			why = fmt.Sprintf("the devices of its account have more than %d addresses", core.MaxAddrs)
		}
		if why == "" && account.disabled { // a disabled account does not get its access_ips if it exists
			why = "the account is disabled"
		}
		if why != "" {
			o.fail(v, "the weak password cannot be accepted, because "+why)
		} else if o.setPassword(v) {
			o.weakPassword = true
			o.report(v, accepted, "the password is weak, so the account accepts calls and registrations only from "+strings.Join(networks, " "))
		}
	}
	for _, phone := range slices.Sorted(maps.Keys(sources)) {
		if !phones[phone] {
			p.about("phone", phone).report(value{}, leftOut, "--accept-weak-password names it, but the database has no such phone")
		}
	}
}

// fixedSources returns the networks of all devices of an account, or else the reason why they are not fixed.
func fixedSources(devices []*object, ofPhones map[string][]string) (networks []string, why string) {
	for _, d := range devices {
		own := ofPhones[d.name]
		if d.kind != "phone" {
			own = nil
			addrs, _ := d.settings["addrs"].([]any)
			for _, addr := range addrs {
				own = append(own, fmt.Sprint(addr))
			}
		}
		wide := slices.ContainsFunc(own, func(text string) bool { return !client.FixedSource(netip.MustParsePrefix(text)) })
		if len(own) == 0 || wide {
			return nil, fmt.Sprintf("the %s %q of the same account has no fixed address", d.kind, d.name)
		}
		networks = append(networks, own...)
	}
	return slices.Compact(slices.Sorted(slices.Values(networks))), ""
}
