//go:build e2e && upgrade

package e2e_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/node/client"
	"tandem/sip"
	"tandem/sip/siptest"
)

const oldPassword = "horse-battery-staple"

// TestOldCluster moves a cluster of build 508b8565 to this version, from a node's directory and from a backup.
// `make old-data` builds the three programs.
func TestOldCluster(t *testing.T) {
	old := newOldCluster(t)
	phone := old.fill()
	listings := map[string]map[string][]map[string]any{"backup": listAll(old.lab)}
	old.must("cluster", "backup", "create", "old.backup") // this also takes a snapshot, so the next call is only in the log
	talk(old.lab, phone, "3312345678")
	phone.Stop()
	old.carrierSide.kill()
	listings["directory"] = listAll(old.lab)
	data, backup := filepath.Join(old.dir, "cluster", old.leader().name), filepath.Join(old.dir, "old.backup")
	if out, err := exportOld(t, filepath.Join(t.TempDir(), "export"), "--data-dir", data); err == nil || !strings.Contains(out, "stop its node first") {
		t.Errorf("the export of a running node: %v\n%s", err, out)
	}
	for _, m := range old.nodes {
		m.proc.kill()
	}
	before := checksums(t, data)
	old.isRefused(data, backup)
	for name, from := range map[string][]string{"directory": {"--data-dir", data}, "backup": {"--data-dir", data, "--backup", backup}} {
		t.Run(name, func(t *testing.T) {
			l := moveOld(t, from...)
			l.useToken(old.token)
			for _, m := range l.nodes {
				l.start(m)
			}
			l.ready()
			hasArrived(l, listings[name])
			old.worksIn(l, listings[name])
		})
	}
	t.Run("gap", func(t *testing.T) { exportWithGap(t, data) })
	t.Run("links", func(t *testing.T) { exportWithLinks(t, data) })
	if !maps.Equal(before, checksums(t, data)) {
		t.Error("the old data directory has changed")
	}
}

// moveOld exports old data, and imports it into a cluster that has not started.
func moveOld(t *testing.T, from ...string) *lab {
	export := filepath.Join(t.TempDir(), "export")
	if out, err := exportOld(t, export, from...); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	l := initialized(t)
	out, errs, code := l.command("cluster", "import", export, "--config", l.nodes[0].file(), "--passphrase-file", passphraseFile(t), "--successor")
	if code != 0 {
		t.Fatalf("the import has the exit code %d:\n%s%s", code, out, errs)
	}
	for _, warning := range []string{"tandem cdr sink set warehouse --table", "tandem cdr sink set warehouse --node"} {
		if !strings.Contains(out+errs, warning) {
			t.Errorf("the import does not say %q:\n%s%s", warning, out, errs)
		}
	}
	return l
}

// exportWithLinks exports a data directory that has symbolic links to the files and to the snapshots of another.
func exportWithLinks(t *testing.T, data string) {
	original, linked := t.TempDir(), t.TempDir()
	const link = `cp -a "$0/." "$1" && cp -as "$1/." "$2" && rm -r "$2/raft/snapshots" && ln -s "$1/raft/snapshots" "$2/raft"`
	succeeds(t, exec.CommandContext(t.Context(), "sh", "-c", link, data, original, linked).Run())
	before := checksums(t, original)
	moveOld(t, "--data-dir", linked)
	if !maps.Equal(before, checksums(t, original)) {
		t.Error("the exporter has written through a link")
	}
	succeeds(t, os.Symlink(".", filepath.Join(linked, "cdr", "loop")))
	if out, err := exportOld(t, filepath.Join(t.TempDir(), "export"), "--data-dir", linked); err == nil || !strings.Contains(out, "contains it") {
		t.Errorf("with a loop of links: %v\n%s", err, out)
	}
}

// exportWithGap exports a copy of a data directory that has lost its CDRs and transfers.
func exportWithGap(t *testing.T, data string) {
	damaged := t.TempDir()
	succeeds(t, exec.CommandContext(t.Context(), "sh", "-c", `cp -a "$0/." "$1" && rm "$1"/cdr/*.cdr`, data, damaged).Run())
	if out, err := exportOld(t, filepath.Join(t.TempDir(), "export"), "--data-dir", damaged); err == nil || !strings.Contains(out, "are missing") {
		t.Errorf("without --allow-incomplete: %v\n%s", err, out)
	}
	moveOld(t, "--data-dir", damaged, "--allow-incomplete")
}

// oldCluster is a cluster of build 508b8565, and what its users know.
type oldCluster struct {
	*lab
	viewer      string   // an API token
	pins        []string // of a used card, an unused card and an inactive card
	carrierSide *sipp
}

func newOldCluster(t *testing.T) *oldCluster {
	l := initializedBy(t, os.Getenv("TANDEM_OLD"), 3)
	for _, m := range l.nodes {
		l.start(m)
	}
	l.ready()
	objects := strings.NewReplacer(`= "customer"`, `= "client"`, `type       = "carrier"`, `type = "vendor"`).Replace(l.objects("10", ""))
	l.must("apply", "--file", l.file("objects.toml", "%s", objects))
	return &oldCluster{lab: l}
}

// fill creates the data to move, and returns a registered phone.
func (o *oldCluster) fill() *siptest.Agent {
	for _, command := range []string{
		"report letterhead create default --name Provider",
		"account set acme --credit 100 --advance 5s --block-callee 4490,12*",
		"phone create 3301 --account acme --password " + oldPassword,
		"gateway create pbx --role mapping --account acme --username 3302 --password " + oldPassword,
		"user create olga --role operator --password " + oldPassword,
		"number access create 800 --service cards --free",
		"account card batch create b --value 5 --currency USD --rate-table sell",
		"account card generate b 3 pins.csv",
		"account card activate b --last 2",
		"account package create p100 --currency USD --price 19.90 --time 100m --prefixes 49",
		"account package buy acme p100",
		"account topup acme 3 --method bank --reference R-1",
		"account topup acme 2 --method bank --reference R-2",
		"account payment undo 3",
		"blacklist add 449098790000 --forever",
		"cdr sink create warehouse --type postgres --url postgres://127.0.0.1:6543/billing --username tandem --node n2 --paused",
	} {
		o.must(strings.Fields(command)...)
	}
	o.viewer = strings.TrimSpace(o.must("user", "token", "create", "panel", "--role", "viewer", "--quiet"))
	file, err := os.ReadFile(filepath.Join(o.dir, "pins.csv"))
	succeeds(o.t, err)
	for _, line := range strings.Split(strings.TrimSpace(string(file)), "\n")[1:] {
		o.pins = append(o.pins, strings.TrimSpace(line[strings.LastIndex(line, ",")+1:]))
	}
	o.carrierSide = o.carrier("carrier", "carrier", carrierPort, nil, "-rtp_echo")
	phone := registered(o.lab, "3301")
	talk(o.lab, phone, "4930123456") // the package pays
	callWithCard(o.lab, phone, o.pins[0])
	o.must("invoice", "create", "--account", "acme")
	return phone
}

// registered returns a phone that has registered with the old password.
func registered(l *lab, user string) *siptest.Agent {
	l.t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.73:0")
	succeeds(l.t, err)
	phone := siptest.New(l.t, conn, siptest.Device{RTP: netip.MustParseAddrPort("127.0.0.73:4000"), User: user, Password: oldPassword})
	if status := phone.Register(sip.Peer{Addr: netip.MustParseAddrPort(l.nodes[0].sip())}); status != 200 {
		l.t.Fatalf("the REGISTER of %s gets %d", user, status)
	}
	return phone
}

// talk makes a call, presses the keys, and hangs up a second after the carrier has answered.
func talk(l *lab, phone *siptest.Agent, number string, keys ...byte) {
	l.t.Helper()
	if status := phone.Connect("sip:"+number+"@"+l.nodes[0].ip, netip.MustParseAddrPort(l.nodes[0].sip())); status != 200 {
		l.t.Fatalf("the call to %s gets %d", number, status)
	}
	for _, key := range keys {
		time.Sleep(300 * time.Millisecond)
		phone.SendInfo(key, 100*time.Millisecond)
	}
	within(l.t, time.Minute, "the carrier has answered", func() (bool, string) {
		calls := listing(l, "/calls")
		for _, c := range calls {
			if c["callee"] != "800" && c["answered"] != nil {
				return true, ""
			}
		}
		return false, fmt.Sprint(calls)
	})
	time.Sleep(time.Second)
	phone.Disconnect()
	within(l.t, 10*time.Second, "the call has ended", func() (bool, string) { return len(listing(l, "/calls")) == 0, "" })
}

func callWithCard(l *lab, phone *siptest.Agent, pin string) {
	l.t.Helper()
	talk(l, phone, "800", []byte(pin+"3399#")...)
}

func listing(l *lab, path string) []map[string]any {
	l.t.Helper()
	var list struct{ Items []map[string]any }
	body, _, err := l.api.Raw(l.t.Context(), "GET", path, "", nil)
	succeeds(l.t, err)
	succeeds(l.t, json.Unmarshal(body, &list))
	return list.Items
}

// listAll reads the listings that both versions have.
func listAll(l *lab) map[string][]map[string]any {
	all := map[string][]map[string]any{}
	for _, path := range []string{
		"/accounts", "/phones", "/gateways/mapping", "/gateways/routing", "/rate-tables", "/rate-tables/sell/rates", "/users", "/tokens",
		"/packages", "/accounts/acme/packages", "/card-batches/b/cards", "/payments", "/invoices", "/accounts/acme/ledger",
		"/accounts/carrier/ledger", "/accounts/card.b-00001/ledger", "/blacklist", "/cdrs", "/audit?limit=1000",
	} {
		all[path] = listing(l, path)
	}
	return all
}

// hasArrived compares every field of the old listings with the new cluster.
func hasArrived(l *lab, old map[string][]map[string]any) {
	names := strings.NewReplacer("ingress", "mapping_gateway", "egress_addr", "destination_addr", "egress", "routing_gateway", "vendor", "carrier")
	values := strings.NewReplacer("client", "customer", "vendor", "carrier", "recharge", "topup", "12*", `12\*`, "field:advance", "field:advance_time")
	// A forecast, the registration, the hash chain of the audit trail and the rules for undoing a change may differ.
	differs := []string{"days_left", "registered", "hash", "undoable"}
	for path, now := range listAll(l) {
		was := old[path]
		if strings.HasPrefix(path, "/audit") { // the new cluster has added entries
			now = now[max(len(now)-len(was), 0):]
		}
		if len(was) == 0 || len(was) != len(now) {
			l.t.Errorf("%s has %d items instead of %d:\n%v", path, len(now), len(was), now)
			continue
		}
		for i := range was {
			for field, v := range was[i] {
				if field == "advance" {
					field, v = "advance_time", fmt.Sprint(v, "s")
				}
				if got := now[i][names.Replace(field)]; values.Replace(fmt.Sprint(v)) != fmt.Sprint(got) && !slices.Contains(differs, field) {
					l.t.Errorf("%s, item %d: %s is %v instead of %v", path, i, field, got, v)
				}
			}
		}
	}
}

// worksIn uses the passwords, the token, the cards, the package and the series of invoices in the new cluster.
func (o *oldCluster) worksIn(l *lab, old map[string][]map[string]any) {
	t := l.t
	viewer, err := client.New(client.Config{Addrs: l.addrs(), Token: o.viewer})
	succeeds(t, err)
	_, _, err = viewer.Account(t.Context(), "acme")
	succeeds(t, err)
	_, _, err = viewer.Raw(t.Context(), "POST", "/session", "", fmt.Appendf(nil, `{"user": "olga", "password": %q}`, oldPassword))
	succeeds(t, err)

	l.carrier("carrier", "carrier", carrierPort, nil, "-rtp_echo")
	registered(l, "3302").Stop()
	phone := registered(l, "3301")
	talk(l, phone, "4930123456")
	talk(l, phone, "3312345678") // for the next invoice
	callWithCard(l, phone, o.pins[0])
	callWithCard(l, phone, o.pins[1])
	if status := phone.Connect("sip:449098790000@"+l.nodes[0].ip, netip.MustParseAddrPort(l.nodes[0].sip())); status == 200 {
		t.Error("a blocked number can be called")
	}
	cards, err := l.api.Cards(t.Context(), "b")
	succeeds(t, err)
	used := old["/card-batches/b/cards"][0]["spent"].(string)
	if c := cards.Items; !exact(c[0].Spent.String()).GreaterThan(exact(used)) || c[1].Spent == 0 || c[2].Status != "inactive" {
		t.Errorf("the first card had spent %s, and now the cards are %+v", used, c)
	}
	for _, c := range l.settled(10 * time.Second).cdrs[len(old["/cdrs"]):] {
		if c.Callee == "4930123456" && c.Fee != 0 {
			t.Errorf("the package has not paid for the call: %+v", c)
		}
	}

	first := old["/invoices"][0]["number"].(string)
	l.must("account", "topup", "acme", old["/invoices"][0]["open"].(string), "--invoice", first)
	l.must("invoice", "resume", "--yes")
	l.must("invoice", "create", "--account", "acme")
	if got := listing(l, "/invoices"); len(got) != 2 || got[0]["number"] != strings.Replace(first, "000001", "000002", 1) || got[1]["open"] != "0.00" {
		t.Errorf("after the payment of %s and a further invoice: %v", first, got)
	}
	l.must("cdr", "sink", "set", "warehouse", "--table", "tandem_cdr_2", "--node", "n3")
	l.must("cdr", "sink", "seek", "warehouse", "oldest", "--yes")
	l.must("user", "audit", "verify")
	l.must("cluster", "upgrade", "finish", "--yes")
}

// isRefused checks that each command that reads old data names the way forward.
func (o *oldCluster) isRefused(data, backup string) {
	l, config := initialized(o.t), filepath.Join(data, "tandem.toml")
	for _, args := range [][]string{
		{"serve", "--config", config},
		{"cluster", "log", "--config", config},
		{"cluster", "recover", "--yes", "--config", config},
		{"cluster", "upgrade", "check", "--config", config},
		{"cluster", "backup", "verify", backup},
		{"cluster", "backup", "rehearse", backup, "--config", l.nodes[0].file()},
		{"cluster", "backup", "restore", backup, "--config", l.nodes[0].file()},
	} {
		if _, errs, code := l.command(args...); code == 0 || !strings.Contains(errs, "tandem help old-data") {
			o.t.Errorf("%q has the exit code %d:\n%s", args, code, errs)
		}
	}
	l.must("help", "old-data")
}

// exportOld runs the exporter, and returns its output.
func exportOld(t *testing.T, to string, args ...string) (string, error) {
	args = append(args, "--out", to, "--passphrase-file", passphraseFile(t))
	out, err := exec.CommandContext(t.Context(), os.Getenv("TANDEM_EXPORTER"), args...).CombinedOutput()
	if _, missing := os.Stat(to); (err == nil) != (missing == nil) {
		t.Errorf("after the result %v, the export's directory has the status %v", err, missing)
	}
	return string(out), err
}

// passphraseFile writes the passphrase as Windows Notepad would.
func passphraseFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "passphrase.txt")
	succeeds(t, os.WriteFile(path, []byte("\ufeff"+oldPassword+"\r\n"), 0o600))
	return path
}

// checksums returns the hashes of all files below a directory.
func checksums(t *testing.T, dir string) map[string][sha256.Size]byte {
	sums := map[string][sha256.Size]byte{}
	succeeds(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		sums[path] = sha256.Sum256(content)
		return err
	}))
	return sums
}
