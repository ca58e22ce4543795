package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// resold has the reseller n, its sub-reseller n.s, and two customers of the sub-reseller.
const resold = `set account n type=customer currency=USD rate_table=std credit=100 is_reseller=true reseller_networks=198.51.100.0/24 reseller_numbers=70
set account n.s type=customer currency=USD rate_table=std credit=100 is_reseller=true reseller=n reseller_networks=198.51.100.0/24 reseller_numbers=70
set account n.s.shop type=customer currency=USD rate_table=std credit=100 reseller=n.s
set account n.s.spare type=customer currency=USD rate_table=std credit=100 reseller=n.s
set mapping-gateway n.s.gw account=n.s.shop addrs=198.51.100.8/30 tech_prefix=7
set phone 7001 account=n.s.shop
list bad 4915112345`

// as runs a line of a transcript with a reseller's token, or as the operator if the reseller is empty.
func (p *story) as(reseller, line string) string {
	w := p.parse(line)
	body := commands[w.at(0)](p, w)
	if put, ok := body.(*fsm.Put); ok && p.state.Record(put.Record.Subject()) != nil {
		body = fsm.Patch(put.Record.Subject(), schema.Of(put.Record).Where(func(f *schema.Field) bool { _, named := w.named[f.Name]; return named }))
	}
	do, err := fsm.AppendBody(nil, "", body)
	w.check(err)
	return p.apply(core.Command{Body: &fsm.Change{By: access.Author{Name: "ann", Reseller: reseller}, Do: do}})
}

// TestResellerCannotLiftRestrictions crosses every restriction with every way of getting rid of it, for each pair of
// an author and a reseller below that author.
func TestResellerCannotLiftRestrictions(t *testing.T) {
	const account, gateway, phone = "set account n.s.shop ", "set mapping-gateway n.s.gw ", "set phone 7001 "
	const twin = "set mapping-gateway n.s.new account=n.s.spare addrs=198.51.100."
	escapes := map[string][]string{
		gateway: {"delete mapping_gateway n.s.gw", gateway + "account=n.s.spare", gateway + "addrs=198.51.100.99", gateway + "port=1", twin + "9", twin + "0/24"},
		phone:   {"delete phone 7001", phone + "account=n.s.spare"},
	}
	escapes[account] = slices.Concat(escapes[gateway][1:], escapes[phone][1:]) // see TestDeletedDeviceStaysWithItsCustomer
	for _, r := range []struct{ record, set, looser, stricter string }{
		{account, "locked=true", "locked=false", "name=x"},
		{account, "expiry=2030-01-01", "expiry=2031-01-01", "expiry=2029-01-01"},
		{account, "max_calls=5", "max_calls=0 max_calls=6", "max_calls=4"},
		{account, "max_cps=5", "max_cps=6", "max_cps=4"},
		{account, "max_duration=60", "max_duration=61", "max_duration=59"},
		{account, "max_spend=5", "max_spend=6", "max_spend=4"},
		{account, "access_ips=198.51.100.0/25", "access_ips= access_ips=198.51.100.0/24", "access_ips=198.51.100.9"},
		{account, "allow_callee=44", "allow_callee= allow_callee=4 allow_callee=49,44", "allow_callee=4420"},
		{account, "block_callee=49", "block_callee= block_callee=491 allow_callee=4915", "block_callee=4"},
		{gateway, "disabled=true", "disabled=false", "addrs=198.51.100.8/30,198.51.100.77"},
		{gateway, "max_calls=5", "max_calls=6", "max_calls=4"},
		{phone, "lock_in=true", "lock_in=false", "lock_out=true"},
		{phone, "lock_out=true", "lock_out=false", "lock_in=true"},
		{phone, "no_transfer=true", "no_transfer=false", "nat=true"},
		{phone, "max_in=2 max_out=2 max_calls=2 monthly_max=5", "max_in=3 max_out=3 max_calls=3 monthly_max=6", "max_in=1"},
		{record: account, set: "callee_blacklist=bad"}, // only the operator can set these
		{record: account, set: "deny_types=premium"},
		{record: gateway, set: "callee_blacklist=bad"},
		{record: gateway, set: "routes=carrier-out"},
		{record: phone, set: "deny_callee=49"},
	} {
		for _, who := range [][2]string{{"", "n"}, {"", "n.s"}, {"n", "n.s"}} {
			author, below := who[0], who[1]
			if author != "" && r.looser == "" {
				continue
			}
			t.Run(r.record+r.set+"/"+author+"/"+below, func(t *testing.T) {
				p := funded(t)
				p.must(resold)
				p.hears(p.as(author, r.record+r.set), "ok")
				p.state = copyOf(t, p.state)
				for _, line := range escapes[r.record] {
					p.hears(line+p.as(below, line), "the provider has restricted")
				}
				for looser := range strings.FieldsSeq(r.looser) {
					p.hears(p.as(below, r.record+r.stricter), "ok")
					p.hears(looser+p.as(below, r.record+looser), "only the provider can lift")
				}
				for looser := range strings.FieldsSeq(r.looser) {
					p.hears(p.as(author, r.record+looser), "ok")
				}
			})
		}
	}
}

func TestAllLayersApply(t *testing.T) {
	p := funded(t)
	p.must(resold)
	p.hears(p.as("n.s", "set account n.s.shop allow_callee=4915 locked=true"), "ok")
	p.must("set account n.s.shop block_callee=49")
	p.hears(p.as("n.s", "set account n.s.shop locked=false"), "ok")
	p.hears(p.run("start c1 phone=7001"), "callee-forbidden") // the reseller's longer prefix is no exception to the block
	p.must("set account n.s.shop block_callee=\nstart c2 phone=7001\nend c2")

	p.must("set account n.s locked=true")
	p.hears(p.as("n", "set account n.s.shop reseller=n"), "the provider has restricted")
	p.hears(p.as("n", "set account n.s commission=1"), "the provider has restricted")

	p.must("account direct table=std locked\nset phone 7002 account=direct lock_out=true\nset account direct reseller=n")
	p.hears(p.as("n", "set account direct locked=false"), "only the provider can lift")
	p.hears(p.as("n", "set phone 7002 lock_out=false"), "only the provider can lift")
}

func TestDeletedDeviceStaysWithItsCustomer(t *testing.T) {
	for remove, create := range map[string]string{
		"delete mapping_gateway n.s.gw": "set mapping-gateway n.s.gw addrs=198.51.100.9 account=", "delete phone 7001": "set phone 7001 account=",
	} {
		p := funded(t)
		p.must(resold + "\nset account n.s.shop max_calls=5")
		p.hears(p.as("n.s", remove), "ok")
		p.state = copyOf(t, p.state)
		for _, reseller := range []string{"n", "n.s"} {
			p.hears(p.as(reseller, create+"n.s.spare"), "the provider has restricted")
			p.hears(p.as(reseller, "delete account n.s.shop"), "the provider has restricted")
			p.hears(p.as(reseller, create+"n.s.shop"), "ok")
			p.hears(p.as(reseller, remove), "ok")
		}
		p.must("set account n.s.shop max_calls=0")
		p.hears(p.as("n.s", create+"n.s.spare"), "ok")
	}
	p := funded(t)
	p.must(resold + "\nset account n.s.shop max_calls=5")
	for n := range 100 {
		p.must(fmt.Sprintf("set phone 709%d account=n.s.shop", n))
		p.hears(p.as("n.s", fmt.Sprintf("delete phone 709%d", n)), "ok")
	}
	p.hears(p.as("n.s", "delete phone 7001"), "only the provider can delete")
}

func TestGatewayBlackListBindsResoldCustomer(t *testing.T) {
	for _, party := range []string{"caller", "callee"} {
		p := funded(t)
		p.must(resold + "\nlist bad 4915112345 7002\nset mapping-gateway n.s.gw " + party + "_blacklist=bad")
		p.hears(p.as("n.s", "set mapping-gateway n.s.new account=n.s.shop addrs=198.51.100.99"), "ok")
		p.hears(p.as("n.s", "set phone 7002 account=n.s.shop"), "ok")
		p.state = copyOf(t, p.state)
		p.hears(p.run("start a mapping_gateway=n.s.new caller=7002"), party+"-forbidden")
		p.hears(p.run("start b phone=7002"), party+"-forbidden")
		p.must("start c phone=7001 callee=4930123456\nend c\nset account n.s.shop reseller=\nstart d phone=7002")
	}
}

func TestResellerCannotEvadeLockedRate(t *testing.T) {
	p := funded(t)
	p.must(resold + "\nset rate-table n.s.own currency=USD reseller=n.s\ntable strict\nprice strict 4915!:0")
	for _, author := range []string{"", "n"} {
		p.hears(p.as(author, "price n.s.own 4915!:0"), "could remove the lock")
		p.hears(p.as(author, "price n.s.own 49:1/1/1"), "ok")
	}
	p.hears(p.as("n.s", "price n.s.own 4916!:0"), "ok")
	for _, record := range []string{"set account n.s.shop", "set mapping-gateway n.s.gw", "set phone 7001"} {
		p.hears(p.as("n.s", record+" rate_table=n.s.own"), "ok")
		p.hears(p.as("n.s", record+" rate_table=std"), "ok")
		p.must(record + " rate_table=strict")
		p.hears(p.as("n.s", record+" rate_table=n.s.own"), "only the provider can lift")
	}
	p.hears(p.as("n.s", "delete phone 7001"), "the provider has restricted")
	p.must("set account n rate_table=strict") // the locks now bind all customers, whatever their tables are
	p.hears(p.as("n.s", "set phone 7001 rate_table=n.s.own"), "ok")
}

func TestResellerCannotMultiplyEmergencyCalls(t *testing.T) {
	const twoCalls = "start a phone=7001 callee=112\nstart b phone=7001 callee=112\n"
	world := func(lines string) *story {
		p := funded(t)
		p.must(resold + "\nparam EMERGENCY_CALL_ALLOWANCE 2\nlist emergency 112\nset routing-gateway carrier-out prefixes=112\n" + lines)
		return p
	}
	for _, create := range []string{"set phone 7002 account=n.s.shop", "set mapping-gateway n.s.new account=n.s.shop addrs=198.51.100.99"} {
		for setUp, want := range map[string]string{
			"set account n credit=0": "has no money", "set account n.s credit=0": "has no money",
			"set account n credit=0\ndelete phone 7001": "ok", twoCalls + "delete phone 7001": "emergency calls",
		} {
			p := world(setUp)
			p.hears(p.as("n.s", create), want)
		}
	}
	p := world(twoCalls + "set account n credit=0")
	p.hears(p.as("n.s", "set phone 7001 account=n.s.spare"), "ok")
	p.hears(p.run("start moved phone=7001 callee=112"), "allowance")

	p = world("set routing-gateway carrier-out max_calls=1\n" + twoCalls)
	p.hears(p.run("start third phone=7001 callee=112"), "lines")
	p.must("start first mapping_gateway=n.s.gw callee=7112")
}

func TestFraudIncidentIsRestriction(t *testing.T) {
	p := funded(t)
	p.must(resold + "\nset fraud-rule f prefixes=49 max_attempts=1\nstart a phone=7001")
	p.hears(p.run("start b phone=7001"), "fraud rule")
	p.hears(p.as("n.s", "set phone 7001 account=n.s.spare"), "the provider has restricted")
}

func TestDeletedGatewayLeavesNoCallsToAnotherCustomer(t *testing.T) {
	p := funded(t)
	p.must(resold + "\nset mapping-gateway n.s.second account=n.s.spare addrs=198.51.100.9 port=5070\nset account n.s.shop max_calls=5")
	p.hears(p.as("n.s", "delete mapping_gateway n.s.gw"), "only the provider can delete")
}
