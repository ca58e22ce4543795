//go:build e2e

package e2e_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/node/client"
	"tandem/node/client/vos"
)

// TestMigrationWithChanges changes the database while some customers have moved and others wait.
func TestMigrationWithChanges(t *testing.T) {
	m := migration{lab: initialized(t), db: startVOSDatabase(t)}
	m.db.fill(12, 100, 10)
	for _, node := range m.nodes {
		m.start(node)
	}
	m.ready()
	m.db.exec("INSERT INTO e_limit_e164_group VALUES (2, 'bad')", "INSERT INTO e_gatewaygroup VALUES ('grey', -1)",
		"UPDATE e_gatewaymappingsetting SET calleelimite164groups = 'bad,黑名单' WHERE gatewaymapping_id = 6",
		"UPDATE e_gatewaymapping SET routinggatewaygroups = 'grey' WHERE id = 6",
		"UPDATE e_gatewayrouting SET gatewaygroups = 'grey', locktype = 0 WHERE id = 2",
		"INSERT INTO e_feerategroup VALUES (20, 'own', 1)", "UPDATE e_customer SET feerategroupprivate_id = 20 WHERE id = 6",
		"INSERT INTO e_feerate (id, feerategroup_id, areacode, fee, period) VALUES (-1, 20, '33', 1, 60)")
	m.update()
	m.lock("c6")
	m.move("6.00  moved", "c6")
	m.steps([]migrationStep{
		{"one-off packages", migration.oneOffPackages},
		{"system list", migration.systemList},
		{"grown list", migration.grownList},
		{"denied group", migration.deniedGroup},
		{"emptied rates", migration.emptiedRates},
		{"outdated import", migration.outdatedImport},
		{"reassigned gateway", migration.reassignedGateway},
		{"renamed account", migration.renamedAccount},
		{"unanswered calls", migration.unansweredCalls},
		{"locked routes", migration.lockedRoutes},
		{"changed types", migration.changedTypes},
		{"locked carrier", migration.lockedCarrier},
		{"missing tables", migration.missingTables},
	})
}

type migrationStep struct {
	name string
	run  func(migration)
}

// steps runs each step as a subtest, with the same cluster and database.
func (m migration) steps(steps []migrationStep) {
	for _, step := range steps {
		m.t.Run(step.name, func(t *testing.T) {
			own := *m.lab
			own.t = t
			step.run(migration{lab: &own, db: &vosDatabase{t, m.db.socket, m.db.client}})
		})
	}
}

// importAgain imports into a new directory. It returns the directory and the command's output.
func (m migration) importAgain(flags ...string) (dir, output string) {
	dir = "import-" + client.NewKey()
	out, errs, _ := m.command(slices.Concat(m.importArgs(dir), flags, []string{"--deny-list=bad,grey"})...)
	return dir, out + errs
}

// update imports and applies the database, and returns the directory of the files.
func (m migration) update(flags ...string) string {
	dir, _ := m.importAgain(flags...)
	m.must("apply", "-f", dir+"/objects.toml", "--yes")
	return dir
}

func (m migration) importSays(want string, flags ...string) {
	m.t.Helper()
	if _, got := m.importAgain(flags...); !strings.Contains(got, want) {
		m.t.Errorf("the output lacks %q:\n%s", want, got)
	}
}

// has checks whether the JSON of an object contains a text.
func (m migration) has(collection, name, text string, want bool) {
	m.t.Helper()
	if o, err := m.api.Object(m.t.Context(), collection, vos.ID(name)); err != nil || strings.Contains(string(o.JSON), text) != want {
		m.t.Errorf("%s contains %s: want %t, got %s: %v", name, text, want, o.JSON, err)
	}
}

func (m migration) oneOffPackages() {
	m.db.exec("INSERT INTO e_suiteorder VALUES (2, 2, 7, 1000, 0, 100), (3, 2, 7, 1000, 0, 100), (4, 2, 7, 4000000000000, 0, 100)",
		"INSERT INTO e_currentsuite VALUES ('Day pass', 7, 2, 4000000000000)")
	m.lock("c7")
	m.move("7.00  moved", "c7", "--drop-periods")
	if got := all(m.t, client.ObjectQuery{}, m.api.Subscriptions); len(got) != 1 || got[0].ID != "order-4" {
		m.t.Errorf("want only the future order: %+v", got)
	}
	m.expect("c7", "7.00", false)
}

func (m migration) systemList() {
	const flag = "--deny-list=e_system_limit_e164"
	m.importSays("e_system_limit_e164 not found", flag)
	m.db.exec("CREATE TABLE e_system_limit_e164 (e164 text)")
	m.update(flag)
	m.has("/fraud-rules", "e_system_limit_e164", `"action":"forbid"`, true)
	m.db.exec("RENAME TABLE e_system_limit_e164 TO e_report")
	m.importSays("e_system_limit_e164 not found")
	m.db.exec("RENAME TABLE e_report TO e_system_limit_e164")
}

func (m migration) grownList() {
	m.db.exec("UPDATE e_gatewaymappingsetting SET calleelimite164groups = '' WHERE gatewaymapping_id = 6",
		"INSERT INTO e_limit_e164 SELECT 2, 4950000000000 + seq FROM fixture.seq WHERE seq BETWEEN 1 AND 25000")
	m.update()
	m.has("/number-lists", "list-bad,黑名单", `"bad.`, true)
	m.db.exec("DELETE FROM e_limit_e164")
}

func (m migration) deniedGroup() {
	m.db.exec("UPDATE e_gatewayrouting SET gatewaygroups = 'grey,lines' WHERE id = 2")
	m.update()
	m.has("/gateways/routing", "named", `"disabled":true`, true)
	if _, _, err := m.api.PatchMappingGateway(m.t.Context(), "g6", client.Patch{"routes": []string{"named"}}); err != nil {
		m.t.Fatal(err)
	}
	m.update()
	m.has("/gateways/routing", "named", `"disabled":true`, false)
}

func (m migration) emptiedRates() {
	m.db.exec("DELETE FROM e_feerate WHERE feerategroup_id IN (2, 9, 20)")
	m.update()
	m.has("/accounts", "carrier", `"rate_table":"vos`, false)
	for table, prefix := range map[string]string{"费率 9": "49", "c6-rates": "33"} {
		if rates := m.must("rate", "export", vos.ID(table)); strings.Contains(rates, "\n"+prefix+",") {
			m.t.Errorf("%s still has a price for %s", table, prefix)
		}
	}
}

func (m migration) outdatedImport() {
	m.db.exec("UPDATE e_customer SET limitmoney = 50 WHERE id = 10")
	m.update()
	m.lock("c10")
	for _, change := range [][2]string{
		{"e_customer SET limitmoney = 5", "lower credit limit"},
		{"e_customer SET limitmoney = 50, validtime = 1000", "expires earlier"},
		{"e_gatewaymapping SET customer_id = 11", "g10 belongs to another account"},
	} {
		m.db.exec("UPDATE " + change[0] + " WHERE id = 10")
		m.move(change[1], "c10", "--dry-run")
		m.db.exec("UPDATE e_customer SET validtime = 0 WHERE id = 10")
	}
}

func (m migration) reassignedGateway() {
	m.db.exec("UPDATE e_gatewaymapping SET customer_id = 9 WHERE id = 7")
	m.update()
	m.lock("c9")
	m.move(`g7 belongs to account "c7"`, "c9")
}

func (m migration) renamedAccount() {
	m.db.exec("UPDATE e_customer SET account = 'renamed' WHERE id = 6")
	m.update()
	m.has("/gateways/mapping", "g6", `"account":"c6"`, true)
	m.move(`already moved as "c6"`, "renamed", "--yes")
	m.db.exec("UPDATE e_customer SET account = 'c6', locktype = 1, money = 6 WHERE id = 12")
	m.move("another account with this name", "c6")
}

func (m migration) unansweredCalls() {
	m.importSays(fmt.Sprintf("No CDR has checked the rate table %q", "费率 10"))
	m.db.exec("UPDATE e_cdr_20260101 SET holdtime = 0, fee = 0, agentfee = 0")
	m.importSays("the rates were not checked")
}

func (m migration) lockedRoutes() {
	m.lock("carrier")
	m.db.exec("UPDATE e_gatewayrouting SET locktype = 3")
	m.update()
	m.has("/gateways/routing", "落地", `"disabled":true`, false)
	m.has("/accounts", "carrier", `"locked":true`, false)
	m.must("account", "lock", "carrier")
	m.db.exec("UPDATE e_customer SET locktype = 0 WHERE id = 2")
	m.update()
	m.has("/accounts", "carrier", `"locked":true`, true)

	// An import that disables the carrier for a while leaves each lock as it was.
	if _, _, err := m.api.PatchRoutingGateway(m.t.Context(), "named", client.Patch{"disabled": true}); err != nil {
		m.t.Fatal(err)
	}
	m.db.exec("UPDATE e_gatewayrouting SET locktype = 0")
	for _, credit := range []string{"5", "5", "0"} {
		m.db.exec("UPDATE e_customer SET limitmoney = " + credit + " WHERE id = 2")
		m.update()
	}
	m.has("/accounts", "carrier", `"locked":true`, true)
	m.has("/gateways/routing", "named", `"disabled":true`, true)
	m.has("/gateways/routing", "落地", `"disabled":true`, false)
	m.db.exec("UPDATE e_gatewayrouting SET locktype = 3")
}

func (m migration) changedTypes() {
	m.db.exec("UPDATE e_gatewaymapping SET registertype = 0, remoteips = '127.0.0.80' WHERE id = 2",
		"DELETE FROM e_gifttime WHERE suite_id = 1")
	m.update()
	m.has("/gateways/mapping", "pbx", `"username"`, false)
	m.has("/packages", "suite-1", `"time"`, false)
	m.db.exec("UPDATE e_gatewayrouting SET iptype = 1, password = 'p4-Zr8-vn3-Tb' WHERE id IN (2, 3)",
		"UPDATE e_gatewayrouting SET iptype = 0, remoteips = '127.0.0.81' WHERE id = 4")
	m.update()
	m.has("/gateways/routing", "named", `"dynamic":true`, true)
	m.has("/gateways/routing", "gsm", `"username"`, false)
}

func (m migration) lockedCarrier() {
	m.must("account", "lock", "carrier")
	m.lock("carrier")
	m.move("", "carrier", "--carrier-balance=owed")
	m.expect("carrier", "300.00", true)
}

func (m migration) missingTables() {
	for _, table := range []string{"e_limit_e164", "e_currentsuite"} {
		m.db.exec("RENAME TABLE " + table + " TO e_report")
		m.importSays(table + " not found")
		m.db.exec("RENAME TABLE e_report TO " + table)
	}
}
