package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/chaos"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/verdict"
)

func (a commands) loadCommand() *cobra.Command {
	return cli.Group("load", "Generate SIP test calls with audio", a.loadRunCommand(), a.loadAnswerCommand())
}

func (a commands) loadRunCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "run", Args: cobra.NoArgs, Short: "Place test calls, and optionally answer them as a simulated carrier",
		Long: "Calls the given nodes in turn, and reports set-up times, rejected calls, packet loss and audio gaps.\n" +
			"Set --from to the address of a mapping gateway, and --carrier to the address of a routing gateway. The exit code is 5\n" +
			"if a threshold such as --max-loss is exceeded. To send calls to other machines, you must add --anywhere.",
		Example: "  tandem lab load run --carrier 127.0.0.52:5060 --cps 20 --calls 1200 --talk 30s\n" +
			"  tandem lab load run --target 10.0.0.11:5060 --from 10.0.0.51:5060 --anywhere --max-setup 500ms --max-loss 0.1",
	}
	var o loadOptions
	f := cmd.Flags()
	f.StringSliceVar(&o.targets, "target", []string{"127.0.0.11:5060", "127.0.0.12:5060", "127.0.0.13:5060"}, "SIP addresses of nodes")
	f.StringVar(&o.from, "from", "127.0.0.51:5060", "the customer's SIP address")
	f.StringVar(&o.carrier, "carrier", "", "answer calls at this SIP address too")
	f.Float64Var(&o.cps, "cps", 10, "calls per second")
	f.IntVar(&o.calls, "calls", 100, "total number of calls; 0 runs until Ctrl-C")
	f.IntVar(&o.most, "max-live", 0, "maximum number of concurrent calls; 0 means no limit")
	f.DurationVar(&o.talk, "talk", 10*time.Second, "talk time of each call; 0 waits until the switch hangs up")
	cli.AliasFlags(cmd, map[string]string{"hold": "talk"}) // VOS3000 calls the talk time "hold time"
	f.StringVar(&o.caller, "caller", "", "caller ID of all calls (default: a different number for each call)")
	f.StringVar(&o.callee, "callee", "8613", "prefix of the called numbers")
	f.IntVar(&o.limits.failed, "max-failed", 0, "threshold for the number of failed calls: unanswered, cut off by the switch, or with a lost BYE")
	f.DurationVar(&o.limits.setup, "max-setup", 0, "threshold for the 99th percentile of the set-up time; 0 means no check")
	f.Float64Var(&o.limits.loss, "max-loss", 0, "threshold for lost RTP packets in percent; 0 means no check")
	f.DurationVar(&o.limits.gap, "max-gap", time.Second, "threshold for the longest silence between the answer and the end of a call")
	o.bind(f)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return a.loadRun(cmd.Context(), o) }
	return cmd
}

func (a commands) loadAnswerCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "answer ADDRESS", Args: cobra.ExactArgs(1), Short: "Answer test calls like a carrier until Ctrl-C",
		Example: "  tandem lab load answer 127.0.0.52:5060 --ring 2s",
	}
	var o loadOptions
	o.bind(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.carrier = args[0]
		return a.loadAnswer(cmd.Context(), o)
	}
	return cmd
}

type loadOptions struct {
	targets                     []string
	from, carrier               string
	cps                         float64
	calls, most                 int
	talk, ring                  time.Duration
	caller, callee              string
	transport, certificate, key string
	rtp, anywhere               bool
	limits                      loadLimits
}

type loadLimits struct {
	failed     int
	setup, gap time.Duration
	loss       float64 // maximum RTP packet loss, in percent
}

func (o *loadOptions) bind(f *pflag.FlagSet) {
	f.DurationVar(&o.ring, "ring", 100*time.Millisecond, "how long the carrier rings")
	f.BoolVar(&o.rtp, "rtp", true, "send and check audio")
	f.BoolVar(&o.anywhere, "anywhere", false, "allow addresses outside loopback and private network namespaces")
	f.StringVar(&o.transport, "transport", "udp", "SIP transport: udp, tcp or tls; with tls, the nodes' certificates are not verified")
	f.StringVar(&o.certificate, "sip-certificate", "", "PEM file with the TLS certificate of the test callers and the test carrier")
	f.StringVar(&o.key, "sip-key", "", "PEM file with the key of --sip-certificate")
}

// streams returns the settings for --transport, or nil for UDP.
func (o *loadOptions) streams() (*load.Streams, error) {
	s, err := load.StreamsFor(o.transport, o.certificate, o.key)
	if err != nil {
		return nil, cli.BadUsage("--transport %s: %v", o.transport, err)
	}
	return s, nil
}

// listenUDP opens a UDP socket for the test callers or the test carrier.
func listenUDP(a netip.AddrPort) (net.PacketConn, error) {
	return net.ListenUDP("udp", net.UDPAddrFromAddrPort(a))
}

func (a commands) loadRun(ctx context.Context, o loadOptions) error {
	cfg, err := o.callers()
	if err != nil {
		return err
	}
	var calls verdict.Counts
	begin, limits := time.Now(), chaos.Limits{Gap: o.limits.gap}
	cfg.OnEnd = func(o load.Outcome) { calls.Add(chaos.History{Calls: []chaos.Call{o.Call(begin)}, Limits: limits}) }
	if o.carrier != "" {
		// The switch may rewrite the numbers, so a leg cannot be matched with its call. Its voice is judged separately.
		_, stop, err := startCarrier(ctx, o, func(o load.LegOutcome) {
			l := o.Leg(begin)
			heard := chaos.Call{ID: l.ID, Node: "the carrier", Answered: l.Answered, Talked: l.Ended - l.Answered, Silences: l.Silences}
			calls.AddVoice(chaos.History{Calls: []chaos.Call{heard}, Limits: limits})
		})
		if err != nil {
			return err
		}
		defer stop()
	}
	callers, err := load.NewCallers(cfg)
	if err != nil {
		return err
	}
	report, err := callers.Run(ctx)
	if err != nil {
		return err
	}
	v := o.limits.evaluate(&calls, report)
	p := a.Printer()
	if p.Format == render.JSON {
		err = render.Object(p, struct {
			load.Report
			Checks []verdict.Check `json:"checks"`
		}{report, v.Checks}, nil)
	} else if err = render.Object(p, report, reportColumns()); err == nil && p.Format == render.Table {
		err = a.printVerdict(v)
	}
	if err != nil {
		return err
	}
	if !v.Kept() {
		return &cli.Failure{
			Code: cli.ExitBreached, What: "a threshold was exceeded",
			Next: "tandem cdr search --limit 10 shows why calls failed; if the calls got no response, the node is down " +
				"or does not know the source address",
		}
	}
	return nil
}

// evaluate judges the calls. The set-up time and the packet loss are checked only if they have a limit.
func (l *loadLimits) evaluate(calls *verdict.Counts, r load.Report) (v verdict.Verdict) {
	v.Calls(calls, verdict.Allowed{Failed: l.failed, Dropped: max(l.failed-r.Failed(), 0)})
	if l.setup > 0 {
		v.AtMost("set-up p99", r.Answered, r.SetupP99, &l.setup)
	}
	if lost := 100 * r.Loss(); l.loss > 0 {
		v.Add("voice packets lost", int(r.RTPGot), lost <= l.loss, "%.2f %% (at most %g %%)", lost, l.loss)
	}
	return v
}

func (o loadOptions) callers() (load.CallersConfig, error) {
	from, err := o.address("--from", o.from)
	if err != nil {
		return load.CallersConfig{}, err
	}
	cfg := load.CallersConfig{
		Listen: listenUDP, Addr: from, CPS: o.cps, Calls: o.calls, MaxLive: o.most, Talk: o.talk, RTP: o.rtp,
		Callee: load.Numbers(o.callee).Nth,
	}
	if o.caller != "" {
		cfg.Caller = func(int) string { return o.caller }
	}
	for _, t := range o.targets {
		target, err := o.address("--target", t)
		if err != nil {
			return cfg, err
		}
		cfg.Targets = append(cfg.Targets, target)
	}
	if o.cps <= 0 {
		return cfg, cli.BadUsage("--cps %v: must be more than 0", o.cps)
	}
	cfg.Streams, err = o.streams()
	return cfg, err
}

// address parses text, the value of the named flag, as a source or destination of test traffic. It rejects a
// non-loopback address unless --anywhere is set or the process has its own network namespace.
func (o *loadOptions) address(flag, text string) (netip.AddrPort, error) {
	a, err := netip.ParseAddrPort(text)
	if err != nil {
		return a, cli.BadUsage("%s: %v", flag, err)
	}
	if !a.Addr().IsLoopback() && !o.anywhere && !ownNetwork() {
		return a, &cli.Failure{
			Code: cli.ExitRefused, What: fmt.Sprintf("refusing to use %s %s", flag, text),
			Why: "it is not a loopback address, so the calls could reach other machines", Next: "repeat with --anywhere",
		}
	}
	return a, nil
}

// ownNetwork reports whether this process runs in a different network namespace than process 1.
func ownNetwork() bool {
	own, err := os.Readlink("/proc/self/ns/net")
	first, other := os.Readlink("/proc/1/ns/net")
	return errors.Join(err, other) == nil && own != first
}

// startCarrier starts a test carrier, which answers calls until stop is called.
func startCarrier(ctx context.Context, o loadOptions, onEnd func(load.LegOutcome)) (carrier *load.Carrier, stop func() error, err error) {
	addr, err := o.address("carrier", o.carrier)
	if err != nil {
		return nil, nil, err
	}
	streams, err := o.streams()
	if err != nil {
		return nil, nil, err
	}
	carrier, err = load.NewCarrier(load.CarrierConfig{Listen: listenUDP, Streams: streams, Addr: addr, Ring: o.ring, RTP: o.rtp, OnEnd: onEnd})
	if err != nil {
		return nil, nil, err
	}
	// The carrier keeps running after an interrupt, because the calls in progress still have to be ended.
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan error, 1)
	go func() { done <- carrier.Run(running) }()
	return carrier, func() error {
		cancel()
		return <-done
	}, nil
}

// loadAnswer runs a test carrier without callers until ctx is done, and then prints the carrier's call counts.
func (a commands) loadAnswer(ctx context.Context, o loadOptions) error {
	carrier, stop, err := startCarrier(ctx, o, nil)
	if err != nil {
		return err
	}
	fmt.Fprintf(a.ErrOut, "answering calls at %s; Ctrl-C ends it\n", carrier.Addr())
	<-ctx.Done()
	err = stop()
	return errors.Join(err, render.Object(a.Printer(), carrier, []render.Column[*load.Carrier]{
		cli.Col("ANSWERED", func(c *load.Carrier) any { return c.Answered() }),
		cli.Col("ENDED", func(c *load.Carrier) any { return c.Ended() }),
	}))
}

func reportColumns() []render.Column[load.Report] {
	type R = load.Report
	span := func(d time.Duration) any { return d.Round(100 * time.Microsecond) }
	return []render.Column[R]{
		cli.Col("PLACED", func(r R) any { return r.Placed }),
		cli.Col("ANSWERED", func(r R) any { return r.Answered }),
		cli.Col("COMPLETED", func(r R) any { return r.Completed }),
		cli.Col("CUT BY THE SWITCH", func(r R) any { return r.Cut }),
		cli.Col("NOT ANSWERED", func(r R) any { return refusals(r) }),
		cli.Col("BYES LOST", func(r R) any { return r.ByesLost }),
		cli.Col("SETUP P50", func(r R) any { return span(r.SetupP50) }),
		cli.Col("SETUP P90", func(r R) any { return span(r.SetupP90) }),
		cli.Col("SETUP P99", func(r R) any { return span(r.SetupP99) }),
		cli.Col("SETUP MAX", func(r R) any { return span(r.SetupMax) }),
		cli.Col("RTP SENT", func(r R) any { return r.RTPSent }),
		cli.Col("RTP RECEIVED", func(r R) any { return r.RTPGot }),
		cli.Col("RTP LOST", func(r R) any { return r.RTPLost }),
		cli.Col("GAP P50", func(r R) any { return span(r.GapP50) }),
		cli.Col("GAP P99", func(r R) any { return span(r.GapP99) }),
		cli.Col("LONGEST GAP", func(r R) any { return span(r.LongestGap) }),
		cli.Col("PROBLEMS", func(r R) any { return r.Problems }),
	}
}

// refusals formats the number of unanswered calls for each final SIP status, for example "1 x silence, 3 x 402".
// "silence" counts the calls that got no final response.
func refusals(r load.Report) any {
	var parts []string
	for status, n := range r.Refused {
		name := fmt.Sprint(status)
		if status == 0 {
			name = "silence"
		}
		parts = append(parts, fmt.Sprintf("%d x %s", n, name))
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}
