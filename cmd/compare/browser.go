package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"tandem/cmd/compare/browsers"
	"tandem/cmd/tandem/lab/bench"
)

// browserSuites lists the ciphers with which browsers are measured.
var browserSuites = [...]struct {
	label string
	suite browsers.Suite
}{{"AES-GCM", browsers.GCM}, {"AES-CM with HMAC-SHA1", browsers.SHA1}}

// browserCost holds the CPU time per packet with one cipher, in microseconds.
type browserCost struct{ ours, theirs sample }

// measureBrowsers measures calls between browsers and a plain RTP carrier, through Tandem and through rtpengine in turn.
func (c *comparison) measureBrowsers(ctx context.Context) error {
	if c.browsers == 0 {
		return nil
	}
	for n := range c.rounds * len(browserSuites) {
		kind, cost := browserSuites[n%len(browserSuites)], &c.browser[n%len(browserSuites)]
		ours, err := c.browsersTandem(ctx, kind.suite)
		if err != nil {
			return fmt.Errorf("browsers with %s through Tandem: %w", kind.label, err)
		}
		theirs, err := c.browsersPeer(ctx, kind.suite)
		if err != nil {
			return fmt.Errorf("browsers with %s through rtpengine: %w", kind.label, err)
		}
		progress("Browsers with %-22s Tandem %.2f µs, rtpengine %.2f µs of CPU per packet", kind.label, ours, theirs)
		cost.ours.add(ours)
		cost.theirs.add(theirs)
	}
	return nil
}

func (c *comparison) browsersTandem(ctx context.Context, suite browsers.Suite) (_ float64, err error) {
	nodes, stop, err := bench.Start(ctx, bench.Config{Exe: c.exe})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	var targets []netip.AddrPort
	for i := range nodes.Nodes() {
		targets = append(targets, nodes.SIP(i))
	}
	proxy, err := browsers.StartProxy(bench.Customer(), bench.Carrier(), targets)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, proxy.Close()) }()
	return c.browserPackets(ctx, suite, proxy.Exchange, nodes.CPU)
}

func (c *comparison) browsersPeer(ctx context.Context, suite browsers.Suite) (float64, error) {
	p, err := c.rtpengineProcess(ctx, rtpengineAddr)
	if err != nil {
		return 0, err
	}
	defer p.stop()
	control, err := net.Dial("udp", rtpengineAddr+rtpenginePort)
	if err != nil {
		return 0, err
	}
	defer control.Close()
	// Like Tandem, rtpengine only answers ICE checks and DTLS handshakes.
	return c.browserPackets(ctx, suite, func(call int, offer, answer []byte) (toCarrier, toBrowser []byte, err error) {
		if toCarrier, err = negotiate(control, call, "offer", offer,
			"transport-protocol", "RTP/AVP", "ICE", "remove", "ICE-lite", "backward", "DTLS-reverse", "passive"); err == nil {
			toBrowser, err = negotiate(control, call, "answer", answer)
		}
		return toCarrier, toBrowser, err
	}, p.cpu)
}

// browserPackets connects the browsers, and returns all CPU time that a relay uses while they talk, in microseconds per
// delivered voice packet. Nothing is subtracted, so the consent checks and the cluster's own work count.
func (c *comparison) browserPackets(ctx context.Context, suite browsers.Suite, exchange browsers.Exchange, cpu func() time.Duration) (_ float64, err error) {
	calls, err := browsers.Open(bench.Customer(), bench.Carrier(), suite)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, calls.Close()) }()
	if err := calls.Connect(ctx, c.browsers, exchange); err != nil {
		return 0, err
	}
	if _, err := calls.Play(ctx, latchTime); err != nil {
		return 0, err
	}
	before := cpu()
	r, err := calls.Play(ctx, c.each)
	spent := cpu() - before
	return spent.Seconds() * 1e6 / float64(r.Packets()), errors.Join(err, r.Verify())
}
