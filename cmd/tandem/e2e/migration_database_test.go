//go:build e2e

package e2e_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// vosDatabase is a server with the tables of testdata/vos3000.sql. It is MariaDB, unless the environment variable TANDEM_MYSQL
// names the directory with the programs of MySQL 5.7.
type vosDatabase struct {
	t      *testing.T
	socket string
	client []string
}

func startVOSDatabase(t *testing.T) *vosDatabase {
	s := &sinkServer{t: t, dir: t.TempDir(), kind: "mariadb", ready: "ready for connections"}
	d := &vosDatabase{t, filepath.Join(s.dir, "socket"), []string{"mariadb", "--no-defaults"}}
	options := []string{"--no-defaults", "--datadir=" + filepath.Join(s.dir, "data"), "--innodb-log-file-size=4M"}
	install := slices.Concat([]string{"mariadb-install-db"}, options, []string{"--auth-root-authentication-method=normal", "--skip-test-db"})
	server := "mariadbd"
	if bin := os.Getenv("TANDEM_MYSQL"); bin != "" {
		s.kind, server, d.client = "mysql", filepath.Join(bin, "mysqld"), []string{filepath.Join(bin, "mysql"), "--no-defaults"}
		options = append(options, "--lc-messages-dir="+filepath.Join(bin, "../share/mysql"))
		install = slices.Concat([]string{server}, options, []string{"--initialize-insecure"})
	}
	if out, err := contained(install...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", install[0], err, out)
	}
	s.command = slices.Concat([]string{server}, options, []string{"--skip-networking", "--socket=" + d.socket})
	s.start()
	tables, err := os.ReadFile("testdata/vos3000.sql")
	succeeds(t, err)
	d.run("mysql", string(tables))
	t.Setenv("MYSQL_PWD", "open-sesame")
	return d
}

// flag names the database with a user that can only read.
func (d *vosDatabase) flag() string { return "--from=reader@unix(" + d.socket + ")/vos3000" }

func (d *vosDatabase) run(database, statements string) {
	d.t.Helper()
	cmd := exec.Command(d.client[0], slices.Concat(d.client[1:], []string{"--default-character-set=utf8", "-uroot", "--password=", "-S", d.socket, database})...)
	cmd.Stdin = strings.NewReader(statements)
	if out, err := cmd.CombinedOutput(); err != nil {
		d.t.Fatalf("%s: %v\n%s", d.client[0], err, out)
	}
}

func (d *vosDatabase) exec(statements ...string) {
	d.t.Helper()
	d.run("vos3000", strings.Join(statements, ";\n"))
}

func (d *vosDatabase) insert(into string, rows []string) {
	for part := range slices.Chunk(rows, 50_000) {
		d.exec("INSERT INTO " + into + " VALUES (" + strings.Join(part, "),(") + ")")
	}
}

// naiveRate is a rate as the documentation of VOS3000 describes it. The model shares no code with Tandem's billing.
type naiveRate struct {
	lead, area string
	steps      []naiveStep // the sections, and then the period, which repeats
}

type naiveStep struct {
	seconds int
	fee     float64
}

type naiveGroup map[string]naiveRate

func (g naiveGroup) charge(callee string, seconds int) (billed int, fee float64) {
	for g[callee].steps == nil {
		callee = callee[:len(callee)-1]
	}
	for steps := g[callee].steps; billed < seconds; {
		billed, fee = billed+steps[0].seconds, fee+steps[0].fee
		if len(steps) > 1 {
			steps = steps[1:]
		}
	}
	return billed, fee
}

// randomGroup returns a rate group with nested prefixes. The three shortest prefixes have the given price.
func randomGroup(random *rand.Rand, size int, price float64) (g naiveGroup, prefixes []string) {
	g = naiveGroup{}
	for _, area := range []string{"49", "8", "0001"} {
		g[area] = naiveRate{area: area, steps: []naiveStep{{60, price}}}
	}
	for len(g) < size {
		r := naiveRate{lead: []string{"", "", "0001"}[random.IntN(3)], area: fmt.Sprint("8", random.IntN(10<<random.IntN(18)))}
		for range max(random.IntN(8)-4, 0) {
			r.steps = append(r.steps, naiveStep{1 + random.IntN(60), float64(random.IntN(9000)) / 1e5})
		}
		period := []int{1, 6, 7, 30, 60}[random.IntN(5)]
		r.steps = append(r.steps, naiveStep{period, float64(random.IntN(90000)) / 1e5 * float64(period) / 60})
		if g[r.lead+r.area].steps == nil {
			g[r.lead+r.area], prefixes = r, append(prefixes, r.lead+r.area)
		}
	}
	return g, prefixes
}

// fill adds random accounts with gateways, rates and CDRs until the database has the given numbers. It returns the rate
// groups by ID. Group 2 is the carrier's. The first ten CDRs are calls of 61 s to Germany.
func (d *vosDatabase) fill(accounts, rates, cdrs int) map[int]naiveGroup {
	const groupCount, firstAccount = 10, 6
	random := rand.New(rand.NewPCG(49, 1))
	groups, prefixes := map[int]naiveGroup{}, map[int][]string{}
	var rateRows, sectionRows, cdrRows []string
	for id := 1; id <= groupCount; id++ {
		groups[id], prefixes[id] = randomGroup(random, rates/groupCount, 0.1234/float64(id))
		for _, r := range groups[id] {
			last := len(r.steps) - 1
			for i, s := range slices.Backward(r.steps[:last]) {
				sectionRows = append(sectionRows, fmt.Sprintf("%d,%d,%v,%d", len(rateRows), i, s.fee, s.seconds))
			}
			rateRows = append(rateRows, fmt.Sprintf("%d,%d,'%s','%s',%v,%d", len(rateRows), id, r.lead, r.area, r.steps[last].fee, r.steps[last].seconds))
		}
	}
	for flow := range cdrs {
		account := firstAccount + random.IntN(accounts-firstAccount+1)
		own := prefixes[1+account%groupCount]
		callee, seconds := fmt.Sprint(own[random.IntN(len(own))], random.IntN(1e6)), random.IntN(2<<random.IntN(12))
		if flow < 10 {
			account, callee, seconds = groupCount, "4930123456", 61
		}
		billed, fee := groups[1+account%groupCount].charge(callee, seconds)
		bought, cost := groups[2].charge(callee, seconds)
		cdrRows = append(cdrRows, fmt.Sprintf("%d,'c%d','%s',%d,%d,%v,%d,%v", flow, account, callee, seconds, billed, fee, bought, cost))
	}
	each := fmt.Sprintf(" FROM fixture.seq WHERE seq BETWEEN %d AND %d", firstAccount, accounts)
	d.exec(fmt.Sprintf("INSERT INTO e_feerategroup (id, name) SELECT seq, CONCAT('费率 ', seq) FROM fixture.seq WHERE seq BETWEEN 1 AND %d", groupCount),
		fmt.Sprintf("INSERT INTO e_customer (id, account, money, feerategroup_id) SELECT seq, CONCAT('c', seq), seq, 1 + seq MOD %d", groupCount)+each,
		"INSERT INTO e_gatewaymapping (id, name, customer_id, remoteips, calllevel) SELECT seq, CONCAT('g', seq), seq, INET_NTOA(0x7f010000 + seq), 5"+each,
		"INSERT INTO e_gatewaymappingsetting (gatewaymapping_id) SELECT seq"+each)
	d.insert("e_feerate (id, feerategroup_id, feeprefix, areacode, fee, period)", rateRows)
	d.insert("e_feeratesection", sectionRows)
	d.insert("e_cdr_20260101 (flowno, customeraccount, calleee164, holdtime, feetime, fee, agentfeetime, agentfee)", cdrRows)
	return groups
}
