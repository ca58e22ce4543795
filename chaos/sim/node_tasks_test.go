package sim_test

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cluster"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/sip/auth"
)

// This file simulates user activity other than calls: making payments, changing prices, blocking callers, and switching
// phones on and off.

// backgroundTask is an activity that runs from the start of a simulation until ctx ends.
type backgroundTask func(ctx context.Context)

// startErrands starts the background activities. It returns a function that stops them and waits for them.
func (d *day) startErrands() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	for _, e := range d.errands {
		all.Go(func() { e(ctx) })
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// commit proposes a command that must not be rejected. Acked is 0 if no node has acknowledged the command within the
// given number of attempts.
func (d *day) commit(first int, key string, body core.Body, tries int) (asked, acked time.Duration) {
	asked = time.Since(d.start)
	r, answered := d.propose(first, key, body, tries)
	if !answered {
		return asked, 0
	}
	if r.Code != core.OK {
		d.t.Errorf("%s: code %v: %s", key, r.Code, r.Detail)
		return asked, 0
	}
	return asked, time.Since(d.start)
}

// propose sends a command to one node after the other, with the same key, until a node has answered it.
func (d *day) propose(first int, key string, body core.Body, tries int) (_ fsm.Result, answered bool) {
	for try := range tries {
		at := d.nodes[(first+try)%len(d.nodes)]
		n := at.running()
		if n == nil {
			time.Sleep(100 * time.Millisecond)
			continue
		}
		wait, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		begun := time.Since(d.start)
		r, err := n.Propose(wait, cluster.PriorityStart, key, body)
		cancel()
		if err != nil || at.running() != n { // ignore the response of a node that has died
			continue
		}
		d.recorder.Answer(chaos.Answer{Began: begun, Ended: time.Since(d.start), Node: at.Host.Name(), Again: try > 0, Result: r})
		if r.Code != core.StaleCommand {
			return r, true
		}
	}
	return fsm.Result{}, false
}

// maxCommitAttempts is the number of attempts for a command that must succeed. The attempts outlast any fault.
const maxCommitAttempts = 100

// mustCommit is like commit, but the command must be acknowledged.
func (d *day) mustCommit(first int, key string, body core.Body) (asked, acked time.Duration) {
	asked, acked = d.commit(first, key, body, maxCommitAttempts)
	if acked == 0 {
		d.t.Errorf("%s: nobody has acknowledged it since %v", key, asked)
	}
	return asked, acked
}

// makePayments enters a payment every half second, trying its own node first. It gives up after a few attempts, so the
// outcome of some payments is unknown.
func (d *day) makePayments(number int) backgroundTask {
	return func(ctx context.Context) {
		for i := 0; ctx.Err() == nil; i++ {
			key := fmt.Sprintf("pay-%d-%d", number, i)
			paid := chaos.TopUp{Key: key, Account: "customer:acme", Amount: billing.Amount(1 + i)}
			if _, acked := d.commit(number, key, &ledger.TopUp{Account: "acme", Amount: paid.Amount, Memo: key}, 4); acked != 0 {
				paid.Outcome = chaos.Done
			}
			d.recorder.TopUp(paid)
			time.Sleep(500 * time.Millisecond)
		}
	}
}

// changeRates changes the rates every two seconds.
func (d *day) changeRates(ctx context.Context) {
	for v := uint64(2); ctx.Err() == nil; v++ {
		t := chaos.Tariff{Table: "sell", Version: v, Price: billing.Price(60_000_000 + 60_000*v)}
		rows := []rates.RateRow{{Prefix: "86", Price: t.Price, First: 1, Next: 1}}
		d.mustCommit(int(v), fmt.Sprintf("rates-%d", v), &rates.ImportRates{Table: t.Table, Version: v, Rows: rates.PackRates(rows)})
		t.Asked, t.Done = d.mustCommit(int(v), fmt.Sprintf("activate-%d", v), &rates.ActivateRates{Table: t.Table, Version: v, Rows: 1})
		d.recorder.Tariff(t)
		time.Sleep(2 * time.Second)
	}
}

// toggledCaller is a caller that is repeatedly blocked and unblocked.
const toggledCaller = "442079460000"

// toggleBlacklist repeatedly blocks and unblocks toggledCaller.
func (d *day) toggleBlacklist(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		t := chaos.Term{BlockRequest: chaos.Blocked, Number: toggledCaller}
		t.Asked, t.Set = d.mustCommit(i, fmt.Sprintf("block-%d", i), &fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: toggledCaller, List: fraud.Malicious}, Forever: true})
		time.Sleep(3 * time.Second)
		t.Undo, t.Lifted = d.mustCommit(i+1, fmt.Sprintf("let-go-%d", i), &fraud.DeleteBlacklistEntry{Number: toggledCaller, List: fraud.Malicious})
		d.recorder.Term(t)
		time.Sleep(3 * time.Second)
	}
}

// The number and the address of the phone that is switched on and off.
const (
	phoneNumber   = "8619000001"
	phonePassword = "a phone's password"
)

var phoneAddr = netip.MustParseAddr("10.0.2.3")

// subscribe creates the phone and its customer.
func (d *day) subscribe() {
	// The phone has its own account with money, because a phone without money cannot be called.
	d.do(&fsm.Put{Record: &ledger.Account{ID: "home", Type: ledger.Customer, Currency: "USD", RateTable: "sell"}})
	d.do(&ledger.TopUp{Account: "home", Amount: billing.Unit, Memo: "home"})
	d.recorder.TopUp(chaos.TopUp{Key: "home", Account: "customer:home", Amount: billing.Unit, Outcome: chaos.Done})
	p := directory.Phone{Number: phoneNumber, Account: "home"}
	for _, a := range []auth.Algorithm{auth.SHA256, auth.MD5} {
		p.Secrets = append(p.Secrets, directory.Secret{Algorithm: string(a), Realm: core.DefaultParams().Realm, HA1: auth.HA1(phoneNumber, core.DefaultParams().Realm, phonePassword, a)})
	}
	d.do(&fsm.Put{Record: &p})
}

// owner repeatedly registers and unregisters the phone, at a different node each time.
func (d *day) owner(ctx context.Context) {
	d.withPhone(ctx, func(phone *load.Carrier) {
		for i := 0; ctx.Err() == nil; i++ {
			t := chaos.Term{BlockRequest: chaos.Registered, Number: phoneNumber}
			t.Asked, t.Set = d.register(phone, i, 10*time.Minute)
			time.Sleep(5 * time.Second)
			t.Undo, t.Lifted = d.register(phone, i+1, 0)
			d.recorder.Term(t)
			time.Sleep(2 * time.Second)
		}
	})
}

// withPhone runs a function that uses the phone, and waits until the phone's calls have ended.
func (d *day) withPhone(ctx context.Context, use func(*load.Carrier)) {
	phone, err := load.NewCarrier(load.CarrierConfig{Listen: d.Net.Host("phone", phoneAddr).Start().ListenPacket, Addr: at(phoneAddr, 5060)})
	if err != nil {
		d.t.Error(err)
		return
	}
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	var line sync.WaitGroup
	defer line.Wait()
	defer stop()
	line.Go(func() {
		if err := phone.Run(running); err != nil {
			d.t.Errorf("phone: %v", err)
		}
	})
	use(phone)
	for range 400 {
		if phone.Live() == 0 {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// register tries one service address after another until the registration succeeds.
func (d *day) register(phone *load.Carrier, first int, length time.Duration) (asked, acked time.Duration) {
	asked = time.Since(d.start)
	var err error
	for try := range maxCommitAttempts {
		wait, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		err = phone.Register(wait, load.Registration{
			Registrar: at(services[(first+try)%len(d.nodes)], 5060), Number: phoneNumber, Password: phonePassword, For: length,
		})
		cancel()
		if err == nil {
			return asked, time.Since(d.start)
		}
		time.Sleep(200 * time.Millisecond)
	}
	d.t.Errorf("the phone cannot register since %v: %v", asked, err)
	return asked, 0
}
