//go:build e2e

package e2e_test

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
	"tandem/media/record"
	"tandem/node/client"
)

// speak makes one call with voice per second, until stop is called.
func (d disaster) speak() (stop func()) {
	at := func(ip string, port uint16) netip.AddrPort { return netip.AddrPortFrom(netip.MustParseAddr(ip), port) }
	cfg := load.CallersConfig{
		Listen: listenUDP, Addr: at(customerIP, customerPort), CPS: 1, Talk: 2 * time.Second, Drain: time.Second, RTP: true,
		Callee: func(n int) string { return fmt.Sprintf("4930%06d", n) },
	}
	for _, m := range d.nodes {
		cfg.Targets = append(cfg.Targets, netip.MustParseAddrPort(m.sip()))
	}
	carrier, err := load.NewCarrier(load.CarrierConfig{Listen: listenUDP, Addr: at(carrierIP, carrierPort), RTP: true})
	if err != nil {
		d.t.Fatal(err)
	}
	callers, err := load.NewCallers(cfg)
	if err != nil {
		d.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(d.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = carrier.Run(ctx) }) // a failure shows as a lack of recordings
	running.Go(func() { _, _ = callers.Run(ctx) })
	d.t.Cleanup(running.Wait)
	return cancel
}

// All disks are destroyed during recorded calls and payments. The restore loses at most 15 s of payments, and each
// recording that was finished a minute earlier plays as it did before.
func TestStorageKeepsRecordings(t *testing.T) {
	d := newDisaster(t)
	d.must("account", "set", "acme", "--record", "100")
	d.must("account", "create", "payer", "--currency", "USD")
	ears, err := client.New(client.Config{Addrs: d.addrs(), Token: strings.TrimSpace(d.must("user", "token", "create", "ears", "--may-listen", "--quiet"))})
	if err != nil {
		t.Fatal(err)
	}
	play := func(cdr uint64) []byte {
		var wav bytes.Buffer
		if err := ears.RecordingAudio(t.Context(), cdr, &wav); err != nil {
			t.Fatal(err)
		}
		return wav.Bytes()
	}
	stop := d.speak()
	var early []client.CDR
	within(t, time.Minute, "each node has recorded two calls", func() (bool, string) {
		page, err := d.api.CDRs(t.Context(), client.CDRQuery{})
		early = page.Items
		return len(early) >= 2*len(d.nodes), fmt.Sprint(len(early), err)
	})
	finished, heard := time.Now(), map[uint64][]byte{}
	for _, r := range early {
		wav := play(r.Seq)
		if heard[r.Seq] = wav; !r.Recorded || bytes.Count(wav[record.WAVSize(0):], []byte{0}) > len(wav)*3/4 {
			t.Fatalf("CDR %d has no voice: %+v", r.Seq, r)
		}
	}
	var paid []time.Time
	for tick := time.Tick(time.Second); time.Since(finished) < time.Minute; <-tick {
		d.must("account", "topup", "payer", "1")
		paid = append(paid, time.Now())
	}
	destroyed := time.Now()
	report := d.restore()
	stop()
	payer, _, err := d.api.Account(t.Context(), "payer")
	kept := int(payer.Balance / billing.Unit)
	if err != nil || kept == 0 || destroyed.Sub(paid[kept-1]) > 15*time.Second {
		t.Fatalf("%d of %d payments were restored: %v\n%s", kept, len(paid), err, report)
	}
	for cdr, before := range heard {
		within(t, time.Minute, "the CDR is on the node", func() (bool, string) {
			_, err := ears.Recording(t.Context(), cdr)
			return err == nil, fmt.Sprint(err)
		})
		if !bytes.Equal(play(cdr), before) {
			t.Errorf("the recording of CDR %d has changed", cdr)
		}
	}
	t.Logf("lost: %.1f s, %d of %d payments; %d recordings play", destroyed.Sub(paid[kept-1]).Seconds(), len(paid)-kept, len(paid), len(heard))
}

// The commands say what has only one copy, and what an erasure leaves behind.
func TestCopiesAreReported(t *testing.T) {
	d := newDisaster(t)
	prints := func(pattern string, args ...string) {
		t.Helper()
		within(t, 2*time.Minute, "the output matches "+pattern, func() (bool, string) {
			out, errs, _ := d.command(args...)
			return regexp.MustCompile("(?s)" + pattern).MatchString(out + errs), out + errs
		})
		t.Log(d.must("cdr", "history", "status"))
	}
	d.mainCarrier("carrier")
	d.must("account", "set", "acme", "--record", "100")
	d.must("param", "set", "RECORDING_COPIES_DISK_LIMIT", "0")
	d.call("49", 3)
	prints(`(without a second copy \(node n.: .*RECORDING_COPIES_DISK_LIMIT.*){3}`, "cdr", "history", "status")
	d.nodes[2].proc.kill()
	prints("removed from the cluster.*only copy of 1 recording file", "node", "remove", "n3", "--yes")
	d.must("param", "set", "RECORDING_COPIES_DISK_LIMIT", "100")
	prints("n1: every finished file has a second copy.*n2: every finished file", "cdr", "history", "status")

	d.must("account", "create", "former", "--currency", "USD")
	d.must("account", "rm", "former", "--yes")
	const backup = `sink offsite: snapshots and logs; removed when they expire, by \d{4}`
	prints("refusing.*"+backup, "account", "erase", "former")
	prints("has started.*"+backup, "account", "erase", "former", "--yes")
	prints(`former at [^\n]*: complete.*`+backup, "cdr", "history", "status")
}
