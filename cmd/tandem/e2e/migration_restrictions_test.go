//go:build e2e

package e2e_test

import (
	"slices"
	"strings"
	"testing"

	"tandem/node/client"
	"tandem/node/client/vos"
)

// TestMigrationKeepsRestrictions checks that no import and no move lifts a restriction or misstates a balance.
func TestMigrationKeepsRestrictions(t *testing.T) {
	m := migration{lab: initialized(t), db: startVOSDatabase(t)}
	m.db.fill(12, 100, 10)
	for _, node := range m.nodes {
		m.start(node)
	}
	m.ready()
	m.update()
	m.steps([]migrationStep{
		{"disabled objects", migration.disabledObjects},
		{"disabled gateway", migration.disabledGateway},
		{"disabled phone", migration.disabledPhone},
		{"second move", migration.secondMove},
		{"system list", migration.laterCustomer},
		{"disabled route", migration.disabledRoute},
	})
}

// disabledObjects lets an import disable objects that exist. It must change nothing but their locks and notes.
func (m migration) disabledObjects() {
	const list = `"callee_blacklist":"vos`
	m.db.exec("ALTER TABLE e_phonesetting ADD calleelimite164groups varchar(255) DEFAULT '黑名单'",
		"ALTER TABLE e_gatewayroutingsetting ADD calleelimite164groups varchar(255) DEFAULT '黑名单'")
	m.update()
	m.db.exec("INSERT INTO e_feerate (id, feerategroup_id, areacode, fee, period) VALUES (-1, 2, '4x', 1, 60)",
		"INSERT INTO e_limit_e164 VALUES (1, '49*')",
		"UPDATE e_gatewayrouting SET capacity = 0, gatewaygroups = 'missing' WHERE id = 1",
		"UPDATE e_gatewaymapping SET routinggatewaygroups = 'lines' WHERE id = 1",
		"UPDATE e_customer SET validtime = -1 WHERE id = 6", "UPDATE e_customer SET customer_id = 6 WHERE id = 12")
	for range 2 {
		m.update()
		m.has("/accounts", "carrier", `"locked":true`, true)
		m.has("/accounts", "carrier", `"rate_table":"vos`, true)
		m.has("/accounts", "c6", `"expiry":"2096`, true)
		m.has("/accounts", "c12", `"reseller":"c6"`, true)
		for _, kept := range []string{`"disabled":true`, list, `"max_calls":60`, `"group":"lines"`} {
			m.has("/gateways/routing", "落地", kept, true)
		}
		m.has("/gateways/mapping", "对接 一", list, true)
		m.has("/gateways/mapping", "对接 一", `"deny_routes":true`, false)
		m.has("/phones", "8001", list, true)
		m.has("/phones", "8001", `"lock_out":true`, true)
	}
	m.db.exec("DELETE FROM e_feerate WHERE id = -1", "DELETE FROM e_limit_e164 WHERE e164 = '49*'",
		"UPDATE e_gatewayrouting SET capacity = 70, gatewaygroups = 'gold,lines' WHERE id = 1",
		"UPDATE e_gatewaymapping SET routinggatewaygroups = 'gold' WHERE id = 1",
		"UPDATE e_customer SET validtime = 0 WHERE id = 6")
	m.update()
	m.has("/accounts", "carrier", `"locked":true`, false)
	m.has("/gateways/routing", "落地", `"disabled":true`, false)
	m.has("/gateways/routing", "落地", `"max_calls":70`, true)
	m.has("/phones", "8001", `"lock_out":true`, false)
}

func (m migration) disabledGateway() {
	m.db.exec("UPDATE e_gatewaymapping SET capacity = 0 WHERE id = 7")
	m.update()
	m.lock("c7")
	m.move("disabled its mapping gateway g7", "c7", "--dry-run")
	m.move("disabled its mapping gateway g7", "c7")
	m.db.exec("UPDATE e_gatewaymapping SET capacity = 1, locktype = 3 WHERE id = 7")
	m.update()
	m.move("7.00  moved", "c7")
}

func (m migration) disabledPhone() {
	m.db.exec("UPDATE e_phone SET calleebilling = 1")
	m.update()
	m.lock("office")
	m.move("disabled its phone 8001", "office", "--drop-periods", "--dry-run")
	m.db.exec("UPDATE e_phone SET calleebilling = 0", "ALTER TABLE e_phone ADD locktype int DEFAULT 3")
	m.update()
	m.move("ready to move", "office", "--drop-periods", "--dry-run")
	m.db.exec("UPDATE e_phone SET locktype = 0")
}

func (m migration) disabledRoute() {
	m.db.exec("UPDATE e_gatewayrouting SET capacity = 0 WHERE id = 3", "UPDATE e_gatewayrouting SET locktype = 3")
	m.update()
	m.lock("carrier")
	m.move("disabled its routing gateway h323", "carrier", "--carrier-balance=owed", "--dry-run")
	if _, err := m.api.DeleteObject(m.t.Context(), "/gateways/routing", "h323"); err != nil {
		m.t.Fatal(err)
	}
	m.move("300.00  moved", "carrier", "--carrier-balance=owed")
}

// secondMove moves accounts back, and then again with a balance of zero. The first transfer no longer counts.
func (m migration) secondMove() {
	for _, name := range []string{"c8", "c9"} {
		m.lock(name)
		m.move("  moved", name)
		m.must("account", "lock", name)
		if name == "c8" {
			m.must("account", "zero", name)
		} else if _, err := m.api.TopUp(m.t.Context(), name, client.Payment{Amount: -9_000_000}, ""); err != nil {
			m.t.Fatal(err)
		}
		m.must("account", "set", name, "--note", vos.NoteWaiting)
		m.db.exec("UPDATE e_customer SET money = 0 WHERE account = '" + name + "'")
		m.move("0.00  moved", name, "--yes")
		m.move("already moved\n", name)
		m.db.exec("UPDATE e_customer SET money = -0.1 WHERE account = '" + name + "'")
		m.move("no recent payment has transferred its balance of -0.10", name)
	}
	m.lock("c10")
	m.move("10.00  moved", "c10")
	m.must("account", "zero", "c10") // the account does not return to VOS3000
	m.db.exec("UPDATE e_customer SET money = 9 WHERE account = 'c10'")
	m.move("book the difference of -1.00", "c10")
}

// laterCustomer checks that the system list restricts a customer that no import knows.
func (m migration) laterCustomer() {
	const flag, listed, added, own, free = "--deny-list=e_system_limit_e164", "4930111111", "4930222222", "4930333333", "4930444444"
	ctx := m.t.Context()
	m.db.exec("CREATE TABLE e_system_limit_e164 (e164 text)", "INSERT INTO e_system_limit_e164 VALUES ('"+listed+"'), ('8001')")
	dir, _ := m.importAgain(flag)
	file := m.file("later.toml", `
		[[number_group]]
		id = "own"
		numbers = [%q]
		[[number_list]]
		name = "do-not-originate"
		groups = ["own"]
		[[account]]
		id = "later"
		type = "customer"
		currency = "USD"
		credit = "100"
		rate_table = %q
		[[mapping_gateway]]
		id = "later"
		account = "later"
		addrs = ["127.0.0.90"]`, own, vos.ID("费率 1"))
	m.must("apply", "-f", file) // after the import has read the cluster
	m.must("apply", "-f", dir+"/objects.toml")
	check := func(when string, blocked ...string) {
		for _, n := range []string{listed, added, own, free} {
			for _, call := range []client.SimulateRequest{{Caller: n, Callee: "4930123456"}, {Caller: "4930123456", Callee: n}} {
				call.MappingGateway = "later"
				want := slices.Contains(blocked, n) || call.Caller == own
				if s, _, err := m.api.Simulate(ctx, call); err != nil || (s.SIPStatus == 403) != want || !want && s.Code != "ok" {
					m.t.Errorf("%s: call from %s to %s: want blocked %t, got %s %s: %v", when, call.Caller, call.Callee, want, s.Code, s.Detail, err)
				}
			}
		}
	}
	check("first import", listed)
	toPhone := client.SimulateRequest{MappingGateway: "later", Caller: free, Callee: "8001"}
	if s, _, err := m.api.Simulate(ctx, toPhone); err != nil || s.Code != "fraud-suspected" {
		m.t.Errorf("call to a listed phone: got %s %s: %v", s.Code, s.Detail, err)
	}

	m.db.exec("INSERT INTO e_system_limit_e164 VALUES ('49*')")
	m.update(flag)
	check("invalid entry", listed)

	m.db.exec("UPDATE e_system_limit_e164 SET e164 = '"+added+"' WHERE e164 = '49*'",
		"INSERT INTO e_system_limit_e164 SELECT 4950000000000 + seq FROM fixture.seq WHERE seq BETWEEN 1 AND 25000")
	m.update("--accept=e_system_limit_e164")
	check("divided list without the flag", listed, added)

	m.must("fraud", "rule", "set", "e_system_limit_e164", "--disabled", "--accounts=c8", "--except=later", "--identity=failed")
	m.db.exec("DELETE FROM e_system_limit_e164 WHERE e164 <> '" + added + "'")
	m.update(flag)
	check("shortened list and edited rule", added)
	if l, _, err := m.api.NumberList(ctx, "do-not-originate"); err != nil || strings.Join(l.Groups, " ") != "own e_system_limit_e164" {
		m.t.Errorf("the do-not-originate list has the groups %v: %v", l.Groups, err)
	}
}
