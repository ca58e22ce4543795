package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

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

// relayed holds the measurements of one media relay.
type relayed struct {
	micros   sample // CPU time per packet
	lossFree sample // highest rate without loss, in thousands of packets per second
}

// The search for the highest loss-free rate starts with the configured number of calls, and adds that number in each of
// at most rampSteps steps. A step is loss-free if all but maxLoss of its packets arrive in time.
const (
	rampSteps      = 10
	maxLoss        = 0.005
	packetsPerCall = 100 // per second
)

// measureRelays benchmarks Tandem's two RTP relay implementations and rtpengine, one after the other.
func (c *comparison) measureRelays(ctx context.Context) (err error) {
	if !c.packets {
		return nil
	}
	voice, err := dialler.Config{Customer: bench.Customer(), Carrier: bench.Carrier()}.OpenVoice()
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
	_, paths := bench.Hold(ctx, d, rampSteps*c.voices)
	if userSpace {
		return c.relay(ctx, "Tandem in user space", voice, paths, nodes.CPU, &c.user)
	}
	timing, err := ebpf.EnableStats(unix.BPF_STATS_RUN_TIME)
	if err != nil {
		return fmt.Errorf("enable the kernel's BPF statistics: %w", err)
	}
	defer timing.Close()
	return c.relay(ctx, "Tandem in the kernel", voice, paths, programTime, &c.kernel)
}

// programTime returns how long the kernel has run Tandem's eBPF programs. They run in interrupts, which belong to no process.
func programTime() (sum time.Duration) {
	for id, err := ebpf.ProgramGetNextID(0); err == nil; id, err = ebpf.ProgramGetNextID(id) {
		p, err := ebpf.NewProgramFromID(id)
		if err != nil {
			continue // the program has just been unloaded
		}
		info, err := p.Info()
		if stats, failed := p.Stats(); err == nil && failed == nil && info.Name == "tandem_rtp" {
			sum += stats.Runtime
		}
		p.Close()
	}
	return sum
}

// rtpengineProcess starts rtpengine, which relays media at the given address.
func (c *comparison) rtpengineProcess(ctx context.Context, media string) (*process, error) {
	return c.serve(ctx, "rtpengine", strings.Fields("--config-file=none --foreground --log-stderr --log-level=3 --table=-1 --num-threads=2 "+
		"--delete-delay=0 --port-min=20000 --port-max=39999 --interface="+media+" --listen-ng="+rtpengineAddr+rtpenginePort)...)
}

func (c *comparison) relayPeer(ctx context.Context, voice *dialler.Voice) error {
	p, err := c.rtpengineProcess(ctx, rtpengineAddr)
	if err != nil {
		return err
	}
	defer p.stop()
	control, err := net.Dial("udp", rtpengineAddr+rtpenginePort)
	if err != nil {
		return err
	}
	defer control.Close()
	paths := make([]dialler.Path, rampSteps*c.voices)
	for i := range paths {
		offer, err := negotiate(control, i, "offer", dialler.SDP(bench.Customer()))
		if err != nil {
			return err
		}
		answer, err := negotiate(control, i, "answer", dialler.SDP(bench.Carrier()))
		if err != nil {
			return err
		}
		paths[i] = dialler.Path{Caller: dialler.MediaAddr(answer), Callee: dialler.MediaAddr(offer)}
	}
	return c.relay(ctx, "rtpengine", voice, paths, p.cpu, &c.rtpengine)
}

// negotiate passes one party's SDP to rtpengine, with options as pairs of key and value. It returns the response, which
// holds the SDP for the other party. A request of rtpengine's control protocol is a unique word followed by a bencoded
// dictionary.
func negotiate(control net.Conn, call int, command string, sdp []byte, options ...string) ([]byte, error) {
	fields := append(options, "call-id", fmt.Sprint(call), "command", command, "from-tag", "caller", "sdp", string(sdp))
	if command == "answer" {
		fields = append(fields, "to-tag", "callee")
	}
	request := fmt.Appendf(nil, "%s%d d", command, call)
	for _, text := range fields {
		request = fmt.Appendf(request, "%d:%s", len(text), text)
	}
	_, err := control.Write(append(request, 'e'))
	if err = errors.Join(err, control.SetReadDeadline(time.Now().Add(callWait))); err != nil {
		return nil, err
	}
	response := make([]byte, 4096)
	n, err := control.Read(response)
	if dialler.MediaAddr(response[:n]).IsValid() {
		return response[:n], nil
	}
	return nil, errors.Join(fmt.Errorf("rtpengine responded to an %s with %q", command, response[:n]), err)
}

// relay measures a relay's CPU time per packet, less the time that it uses without packets. It then searches for the
// highest rate at which the machine, which also sends and receives the packets, loses none.
func (c *comparison) relay(ctx context.Context, name string, voice *dialler.Voice, paths []dialler.Path, cpu func() time.Duration, to *relayed) error {
	play := func(calls int, length time.Duration) (spent time.Duration, received int) {
		ctx, cancel := context.WithTimeout(ctx, length)
		defer cancel()
		before := cpu()
		received = voice.Play(ctx, paths[:min(calls, len(paths))]).Received
		return cpu() - before, received
	}
	play(c.voices, latchTime)
	busy, received := play(c.voices, c.each/2)
	idle, _ := play(0, c.each/2)
	if received == 0 || busy <= idle {
		return errors.Join(fmt.Errorf("%s relayed %d packets in no measurable time", name, received), ctx.Err())
	}
	micros, best := (busy-idle).Seconds()*1e6/float64(received), 0
	for calls, misses := c.voices, 0; calls <= len(paths) && misses < 2; calls += c.voices {
		play(calls, latchTime/2)
		if _, received := play(calls, latchTime); float64(received) >= (1-maxLoss)*packetsPerCall*float64(calls)*latchTime.Seconds() {
			best, misses = packetsPerCall*calls, 0
		} else {
			misses++
		}
	}
	progress("%-23s %.2f µs of CPU per packet, loss-free up to %d packets/s", name, micros, best)
	to.micros.add(micros)
	to.lossFree.add(float64(best) / 1000)
	return ctx.Err()
}
