package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"tandem/cmd/tandem/lab/bench"
	"tandem/cmd/tandem/lab/dialler"
)

const (
	rtpengineAddr = "127.0.0.32"
	rtpenginePort = ":2223"
	// latchTime is how long RTP flows before the measurement starts. It gives the relay time to validate the source
	// addresses.
	latchTime = 2 * time.Second
)

// relayed is the result of one measurement of a media relay.
type relayed struct {
	micros float64 // CPU time of the whole machine that the relay adds to each packet
	lost   float64 // percentage of the packets
}

// measureRelays benchmarks Tandem's two RTP relay implementations and rtpengine, one after the other.
func (c *comparison) measureRelays(ctx context.Context) (err error) {
	if c.voices == 0 {
		return nil
	}
	voice, err := dialler.OpenVoice(bench.Customer(), bench.Carrier())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, voice.Close()) }()
	for n := 0; err == nil && n < c.rounds; n++ {
		err = errors.Join(c.relayTandem(ctx, voice, false), c.relayPeer(ctx, voice), c.relayTandem(ctx, voice, true))
	}
	return err
}

func (c *comparison) relayTandem(ctx context.Context, voice *dialler.Voice, userSpace bool) (err error) {
	cfg := bench.Config{Exe: c.exe, Dialler: true, UserRelay: userSpace}
	nodes, stop, err := bench.Start(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	d, err := bench.Dial(cfg, nodes)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	_, paths := bench.Hold(ctx, d, c.voices)
	if userSpace {
		return c.relay(ctx, "Tandem in user space", voice, paths, &c.user)
	}
	return c.relay(ctx, "Tandem in the kernel", voice, paths, &c.kernel)
}

func (c *comparison) relayPeer(ctx context.Context, voice *dialler.Voice) error {
	p, err := c.serve(ctx, "rtpengine", strings.Fields("--config-file=none --foreground --log-stderr --log-level=3 --table=-1 --num-threads=2 "+
		"--port-min=20000 --port-max=39999 --interface="+rtpengineAddr+" --listen-ng="+rtpengineAddr+rtpenginePort)...)
	if err != nil {
		return err
	}
	defer p.stop()
	control, err := net.Dial("udp", rtpengineAddr+rtpenginePort)
	if err != nil {
		return err
	}
	defer control.Close()
	paths := make([]dialler.Path, c.voices)
	for i := range paths {
		if paths[i].Callee, err = negotiate(control, i, "offer", bench.Customer()); err != nil {
			return err
		}
		if paths[i].Caller, err = negotiate(control, i, "answer", bench.Carrier()); err != nil {
			return err
		}
	}
	return c.relay(ctx, "rtpengine", voice, paths, &c.rtpengine)
}

// negotiate passes one party's SDP to rtpengine, and returns the address to which the other party must send. A request
// of rtpengine's control protocol is a unique word followed by a bencoded dictionary.
func negotiate(control net.Conn, call int, command string, party netip.Addr) (netip.AddrPort, error) {
	fields := []string{"call-id", fmt.Sprint(call), "command", command, "from-tag", "caller", "sdp", string(dialler.SDP(party))}
	if command == "answer" {
		fields = append(fields, "to-tag", "callee")
	}
	request := fmt.Appendf(nil, "%s%d d", command, call)
	for _, text := range fields {
		request = fmt.Appendf(request, "%d:%s", len(text), text)
	}
	_, err := control.Write(append(request, 'e'))
	if err = errors.Join(err, control.SetReadDeadline(time.Now().Add(callWait))); err != nil {
		return netip.AddrPort{}, err
	}
	response := make([]byte, 4096)
	n, err := control.Read(response)
	if addr := dialler.MediaAddr(response[:n]); addr.IsValid() {
		return addr, nil
	}
	return netip.AddrPort{}, errors.Join(fmt.Errorf("rtpengine responded to an %s with %q", command, response[:n]), err)
}

// relay measures the extra CPU time of sending RTP through a media relay rather than directly. It measures the whole
// machine, because a relay in the kernel runs in interrupts, which belong to no process. Direct and relayed RTP
// alternate every second, so that a drift in the machine's speed affects both measurements equally.
func (c *comparison) relay(ctx context.Context, name string, voice *dialler.Voice, paths []dialler.Path, results *[]relayed) error {
	direct := slices.Repeat([]dialler.Path{dialler.Direct(bench.Customer(), bench.Carrier())}, len(paths))
	play := func(paths []dialler.Path, length time.Duration) (micros float64, _ dialler.VoiceReport, _ error) {
		ctx, cancel := context.WithTimeout(ctx, length)
		defer cancel()
		began := time.Now()
		before, err := machineCPU(began)
		r := voice.Play(ctx, paths)
		after, failed := machineCPU(began)
		return (after - before).Seconds() * 1e6 / float64(max(r.Sent, 1)), r, errors.Join(err, failed)
	}
	_, _, err := play(paths, latchTime)
	var added float64
	var sent, received int
	seconds := int(c.each / time.Second)
	for range seconds {
		without, a, failed := play(direct, time.Second)
		with, b, failedToo := play(paths, time.Second)
		added, err = added+with-without, errors.Join(err, failed, failedToo)
		sent, received = sent+b.Sent, received+b.Received+a.Received-a.Sent
	}
	if err = errors.Join(err, ctx.Err()); err != nil || received < sent/2 || sent == 0 {
		return errors.Join(fmt.Errorf("%s relayed %d of %d packets", name, received, sent), err)
	}
	r := relayed{micros: added / float64(seconds), lost: 100 * max(1-float64(received)/float64(sent), 0)}
	progress("%-20s %d calls: %.2f µs of CPU per packet, %.2f %% lost", name, len(paths), r.micros, r.lost)
	*results = append(*results, r)
	return nil
}
