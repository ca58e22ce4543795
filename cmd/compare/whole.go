package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"tandem/cmd/tandem/lab/bench"
	"tandem/cmd/tandem/lab/dialler"
	"tandem/cmd/tandem/lab/local"
	"tandem/node/monitor/metrics"
)

// wholeKinds lists the kinds of whole call. Tandem accepts SRTP keys only over TLS, so its caller uses TLS for them. The
// peers get the same offer over UDP, which costs them less.
var wholeKinds = [...]struct {
	label string
	srtp  bool
}{{"Default settings, in Tandem's kernel relay", false}, {"SRTP on the caller's leg, in user space", true}}

// whole holds the machine's CPU time for each call of one kind, in milliseconds.
type whole struct {
	direct      sample // the parties alone
	ours, peers sample // with a switch between the parties, less direct
}

const (
	sipPort, tlsPort = 5060, 5061
	hangUpRate       = 400         // calls per second
	restTime         = time.Second // lets a program finish its start before the measurement begins
)

// measureWholeCalls measures calls from their set-up to their end, with voice in both directions. A relay in the kernel works in
// the time of whichever process sends a packet, so it counts the CPU time of the whole machine. Only one switch runs at a time.
func (c *comparison) measureWholeCalls(ctx context.Context) error {
	if c.talk == 0 {
		return nil
	}
	l, err := openLink()
	if err != nil {
		return err
	}
	defer l.close()
	for n := range c.rounds * len(wholeKinds) {
		kind, sum := wholeKinds[n%len(wholeKinds)], &c.whole[n%len(wholeKinds)]
		parties := dialler.Config{Customer: onLink(linkCustomer), Carrier: onLink(linkCarrier), SRTP: kind.srtp}
		var millis [3]float64
		for i, through := range []func(context.Context, *link, dialler.Config) (float64, error){c.wholeDirect, c.wholeTandem, c.wholePair} {
			if millis[i], err = through(ctx, l, parties); err != nil {
				return fmt.Errorf("whole calls, %s: %w", kind.label, err)
			}
		}
		direct, ours, peers := millis[0], millis[1]-millis[0], millis[2]-millis[0]
		progress("%-42s Tandem %.1f ms, the pair %.1f ms of CPU per whole call, after %.1f ms for the parties", kind.label, ours, peers, direct)
		sum.direct.add(direct)
		sum.ours.add(ours)
		sum.peers.add(peers)
	}
	return nil
}

func (c *comparison) wholeDirect(ctx context.Context, l *link, parties dialler.Config) (float64, error) {
	parties.Carrier, parties.AtCarrier = onLink(linkDirect), l.far
	parties.Targets = []netip.AddrPort{netip.AddrPortFrom(parties.Carrier, sipPort)}
	return c.wholeCalls(ctx, parties, func(r dialler.VoiceReport) error {
		if parties.SRTP {
			r.Received *= 2 // this carrier cannot read what it receives
		}
		return c.arrived("no switch", r.Received, 2)
	})
}

func (c *comparison) wholeTandem(ctx context.Context, l *link, parties dialler.Config) (_ float64, err error) {
	cfg := bench.Config{
		Exe: c.exe, Nodes: []netip.Addr{onLink(linkNode), onLink(linkNode + 1), onLink(linkNode + 2)},
		Customer: parties.Customer, Carrier: parties.Carrier, TLS: parties.SRTP,
	}
	var nodes *local.Cluster
	var stop func() error
	if err := l.far(func() (err error) { nodes, stop, err = bench.Start(ctx, cfg); return err }); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	port := uint16(sipPort)
	if parties.SRTP {
		port = tlsPort
		if parties.TLS, err = local.Trusting(nodes.Certificate()); err != nil {
			return 0, err
		}
	}
	for _, ip := range cfg.Nodes {
		parties.Targets = append(parties.Targets, netip.AddrPortFrom(ip, port))
	}
	return c.wholeCalls(ctx, parties, func(r dialler.VoiceReport) error {
		idle, cancel := context.WithTimeout(ctx, callWait)
		defer cancel()
		sums := map[string]float64{}
		err := errors.Join(nodes.Idle(idle, uint64(c.voices)), addMetrics(ctx, sums, nodes, 1))
		if inKernel := sums[metrics.RTPKernelPacketsTotal]; !parties.SRTP && inKernel < float64(r.Received)/2 {
			err = errors.Join(err, fmt.Errorf("the kernel relayed only %.0f of %d packets: run this as root on Linux 6.6 or later", inKernel, r.Received))
		}
		writeCDRs(ctx, nodes)
		return errors.Join(err, c.relayed(switchNames[tandem], parties, r))
	})
}

func (c *comparison) wholePair(ctx context.Context, l *link, parties dialler.Config) (float64, error) {
	var relay, proxy *process
	if err := l.far(func() (err error) { relay, err = c.rtpengineProcess(ctx, onLink(linkRelay).String()); return err }); err != nil {
		return 0, err
	}
	defer relay.stop()
	if err := l.far(func() (err error) { proxy, err = c.kamailioProcess(ctx, "-A", "RELAY", "-A", "LINK"); return err }); err != nil {
		return 0, err
	}
	defer proxy.stop()
	parties.Targets = []netip.AddrPort{netip.AddrPortFrom(onLink(linkProxy), sipPort)}
	return c.wholeCalls(ctx, parties, func(r dialler.VoiceReport) error { return c.relayed(switchNames[pair], parties, r) })
}

// wholeCalls returns the machine's CPU time for each call in milliseconds. The function finish waits for the switch's remaining
// work, and checks that the voice has arrived.
func (c *comparison) wholeCalls(ctx context.Context, parties dialler.Config, finish func(dialler.VoiceReport) error) (_ float64, err error) {
	d, err := dialler.Start(parties)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	voice, err := parties.OpenVoice()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, voice.Close()) }()
	sleep(ctx, restTime)
	cpu, err := c.machineTime(ctx, func() error {
		heard, err := c.converse(ctx, parties, d, voice)
		if err != nil {
			return err
		}
		return finish(heard)
	})
	return cpu.Seconds() * 1000 / float64(c.voices), err
}

// converse places the calls, plays their voice and hangs them up.
func (c *comparison) converse(ctx context.Context, parties dialler.Config, d *dialler.Dialler, voice *dialler.Voice) (heard dialler.VoiceReport, _ error) {
	batch, paths := bench.Hold(ctx, d, c.voices)
	for _, path := range paths {
		if parties.AtCarrier == nil && (path.Caller.Addr() == parties.Carrier || path.Callee.Addr() == parties.Customer) {
			return heard, fmt.Errorf("the voice of a call to %s is not relayed", parties.Targets[0])
		}
	}
	if len(paths) < c.voices {
		return heard, fmt.Errorf("%s answered only %d of %d calls", parties.Targets[0], len(paths), c.voices)
	}
	talking, hush := context.WithTimeout(ctx, c.talk)
	defer hush()
	heard = voice.Play(talking, paths)
	d.HangUp(ctx, batch, hangUpRate)
	ending, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()
	for _, call := range d.Wait(ending, batch) {
		if call.Dropped || call.Finished.IsZero() {
			return heard, fmt.Errorf("call %s to %s did not end with the caller's BYE", call.ID, call.Target)
		}
	}
	return heard, nil
}

// relayed returns an error unless a switch has delivered the voice, encrypted to the callers if they use SRTP and plain otherwise.
func (c *comparison) relayed(name string, parties dialler.Config, r dialler.VoiceReport) error {
	if !parties.SRTP {
		return c.arrived(name, r.Received, 2)
	}
	return errors.Join(c.arrived(name+" to the callers", r.Encrypted, 1), c.arrived(name+" to the callees", r.Received, 1))
}

// arrived returns an error if too few packets arrived in the given number of directions.
func (c *comparison) arrived(through string, packets, directions int) error {
	want := c.talk.Seconds() * float64(c.voices*directions) * packetsPerCall / 2
	if float64(packets) < (1-maxLoss)*want {
		return fmt.Errorf("only %d of %.0f packets arrived through %s: use an idle machine or fewer -voices", packets, want, through)
	}
	return nil
}
