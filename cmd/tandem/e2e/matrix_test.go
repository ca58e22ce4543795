//go:build e2e

package e2e_test

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/node/client"
)

// sideBySide is the number of rows of the matrix that run in parallel. Rows mostly wait and need little CPU.
const sideBySide = 24

func TestMain(m *testing.M) {
	flag.Parse()
	if err := flag.Set("test.parallel", strconv.Itoa(sideBySide)); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// TestMatrix checks one rule of signalling per row: the messages that each party sees, the CDR and the charge. Each row
// runs over UDP and TCP and, where it makes sense, with caller and callee swapped. The rows are in testdata/matrix. To
// run one row by name:
//
//	make matrix ROW=hold
func TestMatrix(t *testing.T) {
	l := newLab(t, "1", matrixParameters)
	if _, err := l.api.DeleteRoutingGateway(t.Context(), "carrier"); err != nil { // this gateway would match every number
		t.Fatal(err)
	}
	rows := readMatrix(t)
	t.Run("row", func(t *testing.T) {
		n := 0
		for _, r := range rows {
			for _, turned := range r.ways() {
				for _, via := range []string{"udp", "tcp"} {
					if n++; r.only != "" && r.only != via {
						continue
					}
					run := &run{l: l, row: turned, via: via, number: n, node: l.nodes[n%len(l.nodes)]}
					t.Run(turned.name+"/"+via, func(t *testing.T) {
						t.Parallel()
						run.test(t)
					})
				}
			}
		}
	})
	l.balanced(l.settled(10 * time.Second))
}

// matrixParameters are the system parameters for the matrix. A session of 90 s is refreshed after 9 s or ends after 45
// s, and a call may try three gateways. Phones are probed as rarely as possible, because no ladder expects a probe.
const matrixParameters = `
[[parameter]]
name  = "SS_ENDPOINTTIMETOLIVE"
value = "3600"

[[parameter]]
name  = "SS_SIP_SESSION_UPDATE_SEGMENT"
value = "10"

[[parameter]]
name  = "SS_SIP_SESSION_TIMEOUT_EARLY_HANGUP"
value = "45"

[[parameter]]
name  = "SS_GATEWAY_SWITCH_LIMIT"
value = "2"
`

// readMatrix reads all rows. Slow rows come first, so that the other rows run in parallel with them.
func readMatrix(t *testing.T) []*row {
	t.Helper()
	files, err := filepath.Glob("testdata/matrix/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no ladders: ", err)
	}
	var rows []*row
	fragments := map[string][]step{}
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		rows = append(rows, readRows(t, filepath.Base(f), string(text), fragments)...)
	}
	slices.SortStableFunc(rows, func(a, b *row) int { return order(b.longTimeout) - order(a.longTimeout) })
	return rows
}

// ways returns the directions in which a row runs.
func (r *row) ways() []*row {
	if len(r.each) > 0 {
		var all []*row
		for _, value := range r.each {
			all = append(all, r.one(value))
		}
		return all
	}
	if !r.bothWays {
		return []*row{r}
	}
	there, back := r.turned("a", "b"), r.turned("b", "a")
	there.name += "-by-caller"
	back.name += "-by-callee"
	return []*row{there, back}
}

// run is one execution of a row over one transport. It has its own addresses, gateways and account.
type run struct {
	l      *lab
	row    *row
	via    string
	number int
	node   *member
	id     string
	dir    string
}

// ip returns a party's address. The second caller shares the first caller's address.
func (r *run) ip(party string) string {
	return fmt.Sprintf("127.%d.%d.%d", 1+r.number/200, 1+r.number%200, 1+strings.Index("abcdep", strings.Replace(party, "z", "a", 1)))
}

func (r *run) port(party string) int {
	if party == "z" {
		return carrierPort + 20
	}
	return carrierPort
}

func (r *run) callee() string { return fmt.Sprintf("%s%04d55", r.row.numbers, r.number) }

func (r *run) caller() string { return fmt.Sprintf("4420%04d", r.number) }

func (r *run) file(party, kind string) string { return filepath.Join(r.dir, party+"."+kind) }

// paid is the charge and cost of any call of up to 6 seconds to a number that begins with 1. The customer pays one
// minute at 0.3333 plus a connect fee of 0.05. The carrier gets 6 seconds at 0.2007 per minute.
const paid = "billed=1m0s fee=0.3833 cost=0.02007"

// fill replaces the placeholders in a ladder's text with the values of this run.
func (r *run) fill(text, party string) string {
	pairs := []string{
		"{callee}", r.callee(), "{caller}", r.caller(), "{node}", r.node.ip, "{via}", r.via,
		"{tag}", party + r.id, "{id}", r.id, "{paid}", paid,
		"{long}", strings.Repeat("9", 5000), "{routes}", strings.Repeat("<sip:192.0.2.1;lr>,", 300) + "<sip:192.0.2.1;lr>",
	}
	for _, p := range []string{"a", "b", "c", "d", "e", "p", "z"} {
		pairs = append(pairs, "{"+p+"}", r.ip(p))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

func (r *run) test(t *testing.T) {
	// All messages are searched for this ID. It contains a zero, so it cannot occur by chance in an identifier that a
	// node generates.
	r.id, r.dir = fmt.Sprintf("m%04d", r.number), t.TempDir()
	r.prepare(t)
	heard := r.play(t)
	for _, party := range r.row.parties() {
		r.checkMessages(t, party, heard[party])
	}
	r.record(t)
	if t.Failed() {
		t.Logf("%s, %s on %s", r.row.where, r.id, r.node.name)
	}
}

// prepare makes the account with its gateways.
func (r *run) prepare(t *testing.T) {
	t.Helper()
	ctx := t.Context()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	settings := func(object string, into any) {
		d := json.NewDecoder(strings.NewReader(r.fill(r.row.settings[object], "")))
		d.DisallowUnknownFields()
		if r.row.settings[object] != "" {
			must(d.Decode(into))
		}
	}
	account := client.AccountSettings{Type: client.AccountCustomer, Currency: "USD", RateTable: "sell"}
	settings("account", &account)
	_, _, err := r.l.api.PutAccount(ctx, r.id, account)
	must(err)
	funds := client.Payment{Amount: 10 * billing.Unit}
	settings("funds", &funds)
	if funds.Amount > 0 {
		_, err = r.l.api.TopUp(ctx, r.id, funds, "")
		must(err)
	}
	ingress := client.MappingSettings{Account: r.id, Addrs: []string{r.ip("a")}}
	settings("a", &ingress)
	_, _, err = r.l.api.PutMappingGateway(ctx, r.id, ingress)
	must(err)
	for i, party := range []string{"b", "c", "d", "e"} {
		if r.row.settings[party] == "" && !slices.Contains(r.row.parties(), party) {
			continue
		}
		egress := client.RoutingSettings{
			Account: "carrier", Prefixes: []string{r.callee()}, Priority: int32(i), Transport: r.via, NoHealthCheck: true,
			Addrs: []string{net.JoinHostPort(r.ip(party), strconv.Itoa(carrierPort))},
		}
		settings(party, &egress)
		_, _, err = r.l.api.PutRoutingGateway(ctx, r.id+party, egress)
		must(err)
	}
}

// play runs SIPp for each party, starting with the called parties, and returns the messages that each has received.
func (r *run) play(t *testing.T) map[string][]message {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	parties := r.row.parties()
	slices.SortFunc(parties, func(a, b string) int { return strings.Compare(b, a) })
	slices.SortStableFunc(parties, func(a, b string) int { return order(isCaller(a)) - order(isCaller(b)) })
	type end struct {
		party string
		err   error
		out   *bytes.Buffer
	}
	ends := make(chan end, len(parties))
	for _, party := range parties {
		if err := os.WriteFile(r.file(party, "xml"), []byte(r.scenario(party)), 0o600); err != nil {
			t.Fatal(err)
		}
		if party == "p" {
			r.register(t, party)
		}
		started := slices.ContainsFunc(r.row.steps, func(s step) bool { return s.verb == "start" && s.what == party })
		cmd, out := r.sipp(ctx, party), new(bytes.Buffer)
		cmd.Stdout, cmd.Stderr = out, out
		go func() {
			if started {
				r.awaitStart(ctx, party)
			}
			ends <- end{party, cmd.Run(), out}
		}()
		if !isCaller(party) {
			listening(t, r.ip(party), r.port(party))
		}
	}
	heard := map[string][]message{}
	for range parties {
		e := <-ends
		heard[e.party] = readMessages(t, r.file(e.party, "messages"))
		if e.err != nil {
			errs, _ := os.ReadFile(r.file(e.party, "errors")) // the file exists only if SIPp saw an error
			t.Errorf("%s: %v\n%s%s", e.party, e.err, errs[:min(len(errs), shownTail)], tailOf(e.out.String()))
			cancel()
		}
	}
	return heard
}

func order(last bool) int {
	if last {
		return 1
	}
	return 0
}

func tailOf(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-3):], "\n")
}

func (r *run) sipp(ctx context.Context, party string) *exec.Cmd {
	transport := "u1"
	if r.via == "tcp" {
		transport = "t1"
	}
	port := r.port(party)
	silence, all := "10000", "30s"
	if r.row.longTimeout {
		silence, all = "60000", "80s"
	}
	args := []string{
		"-sf", r.file(party, "xml"), "-i", r.ip(party), "-p", strconv.Itoa(port), "-mi", r.ip(party), "-mp", strconv.Itoa(port + mediaOffset),
		"-t", transport, "-m", "1", "-nostdin", "-pause_msg_ign", "-max_recv_loops", "1", "-timer_resol", "5", "-recv_timeout", silence, "-timeout", all, "-timeout_error",
		"-trace_msg", "-message_file", r.file(party, "messages"), "-trace_err", "-error_file", r.file(party, "errors"),
		"-cid_str", r.id + party + "-%p@%s", "-watchdog_major_maxtriggers", "100000", "-watchdog_minor_maxtriggers", "1000000",
	}
	if strings.Contains(r.row.twice, party) {
		args = append(args, "-m", "2")
	}
	if r.row.exact {
		args = append(args, "-nr")
	}
	if isCaller(party) {
		args = append(args, r.node.sip())
	}
	cmd := exec.CommandContext(ctx, "sipp", args...)
	cmd.Dir = r.dir
	return cmd
}

// awaitStart waits until another party lets this one begin.
func (r *run) awaitStart(ctx context.Context, party string) {
	for ctx.Err() == nil {
		if _, err := os.Stat(r.file(party, "start")); err == nil {
			return
		}
		time.Sleep(startEvery)
	}
}

const startEvery = 5 * time.Millisecond
