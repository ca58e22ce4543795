//go:build e2e

package e2e_test

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	bytewise "encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
	"tandem/node/host/datadir"
)

// archive is the data of a cluster after long use: funded accounts, and the calls of the last ten days, each with its
// CDR and two ledger transfers. It is built by applying the nodes' commands directly to the state machine, which is
// faster than placing calls over SIP.
type archive struct {
	l      *lab
	secret []byte
	state  *fsm.State
	at     core.Time
	rows   *cdr.Store

	cdrs      []calls.CDR // not written yet
	transfers []ledger.Transfer
}

const (
	archiveDays    = 10
	archiveAtOnce  = 50     // calls per log entry
	archiveRows    = 30_000 // rows per write
	archiveTalkers = 1000   // number of accounts that place calls
	archiveTalk    = 40 * time.Second
)

// aged installs an archive on all nodes. The nodes must not have been started yet.
func (l *lab) aged(accounts, calls int) {
	l.t.Helper()
	text, err := os.ReadFile(filepath.Join(l.dir, "cluster", "n1", "pki", "cluster.key"))
	if err != nil {
		l.t.Fatal(err)
	}
	a := &archive{l: l, at: core.Time(time.Now().Add(-archiveDays * 24 * time.Hour).UnixMicro())}
	if a.secret, err = hex.DecodeString(string(bytes.TrimSpace(text))); err != nil {
		l.t.Fatal(err)
	}
	a.state = fsm.New(fsm.Config{HashKey: [16]byte(a.key("state hash"))})
	dir := filepath.Join(l.dir, "archive")
	if a.rows, err = cdr.Open(dir, nil); err != nil {
		l.t.Fatal(err)
	}
	a.provision(accounts)
	for i := 0; i < calls; i += archiveAtOnce {
		a.talk(i, archiveDays*24*time.Hour/time.Duration(calls/archiveAtOnce+1))
	}
	a.write(0)
	over, end := context.WithCancel(l.t.Context())
	end()
	if err := a.rows.Run(over); err != nil { // closes the files
		l.t.Fatal(err)
	}
	a.backup("archive.backup")
	l.must("cluster", "backup", "restore", "archive.backup", "--config", l.nodes[0].file())
	// The other nodes get CDRs before their first start. They therefore do not count as empty and would keep their old
	// generation, so give them the identity of the restored node.
	identity, err := os.ReadFile(filepath.Join(l.dir, "cluster", l.nodes[0].name, "cluster.json"))
	for _, m := range l.nodes {
		if err := errors.Join(err, os.WriteFile(filepath.Join(l.dir, "cluster", m.name, "cluster.json"), identity, 0o600)); err != nil {
			l.t.Fatal(err)
		}
		home := filepath.Join(l.dir, "cluster", m.name, "cdr")
		if err := errors.Join(os.RemoveAll(home), datadir.Dir{Root: filepath.Dir(home)}.SetLevel(fsm.Level)); err != nil {
			l.t.Fatal(err)
		}
		if err := os.CopyFS(home, os.DirFS(dir)); err != nil {
			l.t.Fatal(err)
		}
	}
}

// key derives one of the cluster's keys from its secret, as the nodes do.
func (a *archive) key(purpose string) []byte {
	mac := hmac.New(sha256.New, a.secret)
	mac.Write([]byte("tandem " + purpose))
	return mac.Sum(nil)[:16]
}

// apply advances the time and then commits the commands.
func (a *archive) apply(after time.Duration, bodies ...core.Body) {
	a.l.t.Helper()
	a.at = a.at.Add(after)
	e := fsm.Entry{At: a.at}
	for _, b := range bodies {
		e.Commands = append(e.Commands, core.Command{Body: b})
	}
	out := a.state.Apply(a.state.Index()+1, e)
	for i, r := range out.Results {
		if r.Code != core.OK {
			a.l.t.Fatalf("%T: %s %s", bodies[i], r.Code, r.Detail)
		}
	}
	a.cdrs, a.transfers = append(a.cdrs, out.CDRs...), append(a.transfers, out.Transfers...)
	a.write(archiveRows)
}

// write stores the pending rows once their number reaches the given minimum.
func (a *archive) write(least int) {
	a.l.t.Helper()
	if len(a.cdrs)+len(a.transfers) < least {
		return
	}
	if err := a.rows.Fill(a.cdrs, a.transfers); err != nil {
		a.l.t.Fatal(err)
	}
	a.cdrs, a.transfers = a.cdrs[:0], a.transfers[:0]
}

// source returns the address from which an account calls.
func source(account int) core.Addr {
	return core.Addr{IP: [16]byte{10: 0xff, 11: 0xff, 12: 10, 13: 1, 14: byte(account >> 8), 15: byte(account)}, Port: 5060}
}

func (a *archive) provision(accounts int) {
	a.l.t.Helper()
	a.apply(0, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	for table, price := range map[string]billing.Price{"old-sell": 60_000_000, "old-buy": 30_000_000} {
		a.apply(0, &fsm.Put{Record: &rates.RateTable{ID: table, Currency: "USD"}},
			&rates.ImportRates{Table: table, Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "7", Price: price, First: 1, Next: 1}})},
			&rates.ActivateRates{Table: table, Version: 1, Rows: 1})
	}
	a.apply(0, &fsm.Put{Record: &ledger.Account{ID: "old-carrier", Type: ledger.Carrier, Currency: "USD", RateTable: "old-buy"}},
		&fsm.Put{Record: &directory.RoutingGateway{ID: "old-carrier", Account: "old-carrier", Prefixes: []string{"7"}, Addrs: []core.Addr{source(0)}}})
	for i := range accounts {
		id := fmt.Sprintf("customer%06d", i)
		a.apply(time.Millisecond, &fsm.Put{Record: &ledger.Account{ID: id, Type: ledger.Customer, Currency: "USD", RateTable: "old-sell"}},
			&ledger.TopUp{Account: id, Amount: 1000 * billing.Unit, Memo: "first"})
		if i < archiveTalkers {
			a.apply(0, &fsm.Put{Record: &directory.MappingGateway{ID: id, Account: id, Addrs: []core.Prefix{{IP: source(i).IP, Bits: 128}}}})
		}
	}
}

// talk applies a batch of calls that start, are answered and end together.
func (a *archive) talk(first int, every time.Duration) {
	a.l.t.Helper()
	var starts, answers, ends []core.Body
	for i := first; i < first+archiveAtOnce; i++ {
		var id core.CallID
		bytewise.LittleEndian.PutUint64(id[:], uint64(i+1))
		starts = append(starts, &calls.StartCall{
			Call: id, Source: source(i % archiveTalkers), SourceVia: "udp", SIPCallID: fmt.Sprintf("%032x@old", i),
			Caller: fmt.Sprintf("4420%07d", i*7919%10_000_000), Callee: fmt.Sprintf("7%010d", i*104_729%10_000_000_000),
		})
		answers = append(answers, &calls.AnswerCall{Call: id, Epoch: 1, Codec: "PCMA"})
		ends = append(ends, &calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, By: core.ByCaller, Reason: core.EndNormal})
	}
	a.apply(every-archiveTalk-2*time.Second, starts...)
	a.apply(2*time.Second, answers...)
	a.apply(archiveTalk, ends...)
}

// snapshotMagic marks the start of a node's snapshot.
const snapshotMagic = "tdm1"

// backup writes the state as "tandem cluster backup create" does, without the rows.
func (a *archive) backup(name string) {
	a.l.t.Helper()
	var id struct {
		ClusterID string `json:"cluster_id"`
	}
	text, err := os.ReadFile(filepath.Join(a.l.dir, "cluster", "n1", "cluster.json"))
	if err == nil {
		err = json.Unmarshal(text, &id)
	}
	if err != nil {
		a.l.t.Fatal(err)
	}
	f, err := os.Create(filepath.Join(a.l.dir, name))
	if err != nil {
		a.l.t.Fatal(err)
	}
	defer f.Close()
	out := backup.NewWriter(f, a.key("backup"), backup.Head{ClusterID: id.ClusterID, Generation: 1, Node: "n1", Taken: time.Now()})
	head := bytewise.BigEndian.AppendUint64([]byte(snapshotMagic), a.state.Index())
	_, err = out.State().Write(bytewise.BigEndian.AppendUint64(head, uint64(a.at)))
	if err == nil {
		view := a.state.Snapshot()
		_, err = view.WriteTo(out.State())
		view.Release()
	}
	if err == nil {
		_, err = out.Close(a.state.Index(), a.at.Std())
	}
	if err != nil {
		a.l.t.Fatal(err)
	}
}
