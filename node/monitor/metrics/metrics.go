// Package metrics exposes the statistics of a node to Prometheus. It defines the metric names and, on each scrape,
// reads the plain counters that other packages maintain.
//
// The package never counts anything itself, and no other package depends on Prometheus. The metrics of a component that
// a node does not have, such as call control on a witness, are omitted.
//
//	handler, err := metrics.Handler(metrics.Sources{Cluster: c, State: n, ...})
package metrics

import (
	"cmp"
	"fmt"
	"net/http"
	"runtime"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/media"
	"tandem/media/kernel"
	"tandem/node/call"
	"tandem/node/call/lookup"
	"tandem/node/call/shaken"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/data/recording"
	"tandem/node/data/stats"
	"tandem/node/data/trace"
	"tandem/node/edge/admission"
	"tandem/node/edge/gatekeeper"
	"tandem/node/edge/health"
	"tandem/node/edge/phones"
	"tandem/node/failover"
	"tandem/node/notify/alarm"
	"tandem/sip"
	"tandem/sip/h323"
)

// Sources holds the components from which metrics are read. The metrics of a nil field are omitted.
type Sources struct {
	Version   string // build version
	Cluster   *cluster.Cluster
	State     interface{ View(func(*fsm.State)) }
	Calls     *call.Control
	Admission *admission.Control
	// Certificates returns the expiry time of each of the node's certificates, by name. It is nil if the node has none.
	Certificates   func() map[string]time.Time
	Health         *health.Checker                  // nil on a witness
	Lookups        func() map[lookup.Outcome]uint64 // nil on a witness
	Identities     func() map[shaken.Outcome]uint64 // nil on a witness
	RAS            *gatekeeper.Stats                // nil on a witness
	Phones         *phones.Stats                    // nil on a witness
	CDRs           *cdr.Store
	Stats          *stats.Store
	SIP            func() []*sip.Stats   // one element per service address
	H323           func() []*h323.Stats  // one element per service address
	Media          func() []media.Totals // one element per service address
	Transcoding    *media.Budget
	Kernel         *kernel.Relay // nil if RTP is relayed in user space
	Recordings     func() recording.Stats
	Outbox         interface{ Len() int } // settlements waiting to be committed
	Sinks          func() map[string]client.SinkStatus
	Takeover       func() failover.Takeover
	Alarms         func() []alarm.Alarm
	Throttled      func() map[string]uint64
	Profiles       func() map[string]uint64
	ClusterExports func() map[string]uint64
	APILimited     func() map[[2]string]uint64
	PanelRequests  func() map[[2]string]uint64
	RefusedSignIns func() uint64
	// RejectedNotices returns the number of payment providers' notices that this node has rejected.
	RejectedNotices func() uint64
	// History describes the sealed history and its disk budget.
	History func() client.History
	// Traces returns the counters of the store of SIP messages.
	Traces         func() trace.Stats
	HTTPRejected   func() uint64            // number of rejected HTTP connections
	Unacknowledged func() map[string]uint64 // answered calls without an ACK, by mapping gateway
	Differences    func() uint64            // replayed log entries that differed from their first run
	Broken         func() uint64            // snapshots whose records do not match the stored hash
	BadBackups     func() uint64            // backups that failed verification
	Panics         func() uint64            // panics that were contained
	DeniedWaivers  func() uint64            // waivers that did not fit into a budget
	ChargeRules    func() map[string]uint64 // CDRs by the rules that decided their talk time
	// Audio visits the number of call directions for each verdict about the audio.
	Audio        func(visit func(verdict, fault string, directions uint64))
	Inconsistent func() uint64 // snapshots that break an invariant
}

// Handler returns the HTTP handler for /metrics. It serves the metrics of the node, the Go runtime and the process.
func Handler(s Sources) (http.Handler, error) {
	r := prometheus.NewRegistry()
	for _, c := range []prometheus.Collector{
		newCollector(s), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	} {
		if err := r.Register(c); err != nil {
			return nil, fmt.Errorf("metrics: %w", err)
		}
	}
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{}), nil
}

// collector is a prometheus.Collector that reads the Sources on each scrape.
type collector struct {
	from  Sources
	descs map[string]*prometheus.Desc
	kinds map[string]prometheus.ValueType
}

func newCollector(s Sources) *collector {
	c := &collector{from: s, descs: map[string]*prometheus.Desc{}, kinds: map[string]prometheus.ValueType{}}
	for _, m := range all() {
		c.descs[m.name] = prometheus.NewDesc(m.name, m.help, m.labels, nil)
		c.kinds[m.name] = m.kind
	}
	return c
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range c.descs {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	s := &scrape{c, out}
	s.add(BuildInfo, 1, c.from.Version, runtime.Version())
	if c.from.Alarms != nil {
		for _, a := range c.from.Alarms() {
			s.add(Alarm, 1, string(a.Kind), a.Subject, a.Severity.String())
		}
	}
	if c.from.Calls != nil {
		s.calls(c.from.Calls)
	}
	if c.from.Health != nil {
		s.checks(c.from.Health)
	}
	if c.from.Identities != nil {
		for o, n := range c.from.Identities() {
			s.add(StirTotal, float64(n), o.Action, o.Result)
		}
	}
	if c.from.Lookups != nil {
		s.lookups(c.from.Lookups())
	}
	if c.from.RAS != nil {
		s.ras(c.from.RAS)
	}
	if c.from.Phones != nil {
		s.phones(c.from.Phones)
	}
	if c.from.Admission != nil {
		for reason, n := range c.from.Admission.Totals() {
			s.add(RefusedEarlyTotal, float64(n), reason.String())
		}
		for limit, r := range c.from.Admission.Limits.Reached() {
			s.add(SIPLimitedTotal, float64(r.Count), string(limit))
		}
	}
	s.charges()
	s.api(&c.from)
	s.history()
	if c.from.H323 != nil {
		s.h323(c.from.H323())
	}
	if c.from.SIP != nil {
		s.sip(c.from.SIP())
	}
	if c.from.Media != nil {
		s.media(c.from.Media())
		s.kernel(c.from.Kernel)
	}
	if c.from.Transcoding != nil {
		s.transcoding(c.from.Transcoding)
	}
	if c.from.State != nil {
		s.state(c.from.State)
		s.alarms()
	}
	if c.from.Cluster != nil {
		s.cluster(c.from.Cluster.Status(), c.from.Cluster.Counters())
	}
	if c.from.Takeover != nil && c.from.Cluster != nil {
		s.takeover(c.from.Takeover(), c.from.Cluster.Counters())
	}
	s.sinks()
	s.recordings()
	if c.from.Outbox != nil {
		s.add(OutboxDepth, float64(c.from.Outbox.Len()))
	}
}

// scrape emits the metrics of one Collect call.
type scrape struct {
	*collector
	out chan<- prometheus.Metric
}

func (s *scrape) add(name string, value float64, labels ...string) {
	s.out <- prometheus.MustNewConstMetric(s.descs[name], s.kinds[name], value, labels...)
}

func (s *scrape) flag(name string, on bool, labels ...string) {
	if on {
		s.add(name, 1, labels...)
		return
	}
	s.add(name, 0, labels...)
}

// Direction labels.
const (
	in  = "in"
	out = "out"
)

func (s *scrape) sip(endpoints []*sip.Stats) {
	requests := map[[2]string]uint64{}
	responses := map[[2]string]uint64{}
	parse := map[string]uint64{}
	plain := map[[2]string]uint64{}
	var server, client, conns int64
	for _, e := range endpoints {
		e.RequestsIn.Each(func(m sip.Method, n uint64) { requests[[2]string{string(m), in}] += n })
		e.RequestsOut.Each(func(m sip.Method, n uint64) { requests[[2]string{string(m), out}] += n })
		for class := 1; class < len(e.ResponsesIn); class++ {
			label := fmt.Sprintf("%dxx", class)
			responses[[2]string{label, in}] += e.ResponsesIn[class].Load()
			responses[[2]string{label, out}] += e.ResponsesOut[class].Load()
		}
		for i := range e.Malformed {
			parse[sip.Malformed(i).String()] += e.Malformed[i].Load()
		}
		plain[[2]string{SIPRetransmissionsTotal, in}] += e.RetransmitsIn.Load()
		plain[[2]string{SIPRetransmissionsTotal, out}] += e.RetransmitsOut.Load()
		plain[[2]string{SIPDroppedTotal, "gate"}] += e.DroppedGate.Load()
		plain[[2]string{SIPDroppedTotal, "permit"}] += e.DroppedPermit.Load()
		plain[[2]string{SIPDroppedTotal, "full"}] += e.DroppedFull.Load()
		plain[[2]string{SIPDroppedTotal, "source budget"}] += e.DroppedSource.Load()
		plain[[2]string{SIPDroppedTotal, "unknown budget"}] += e.DroppedUnknown.Load()
		plain[[2]string{SIPDroppedTotal, "forged"}] += e.DroppedForged.Load()
		plain[[2]string{SIPDroppedTotal, "accept"}] += e.AcceptErrors.Load()
		plain[[2]string{SIPDroppedTotal, "handshake"}] += e.HandshakeErrors.Load()
		plain[[2]string{SIPDroppedTotal, "send"}] += e.SendErrors.Load()
		plain[[2]string{SIPDroppedTotal, "unmatched"}] += e.Unmatched.Load()
		e.Refused.Each(func(status int, n uint64) {
			plain[[2]string{SIPRefusedTotal, strconv.Itoa(status)}] += n
		})
		plain[[2]string{SIPTimeoutsTotal, "answer"}] += e.Timeouts.Load()
		plain[[2]string{SIPTimeoutsTotal, "ack"}] += e.AckTimeouts.Load()
		server += e.ServerTx.Load()
		client += e.ClientTx.Load()
		conns += e.Conns.Load()
	}
	for k, n := range requests {
		s.add(SIPRequestsTotal, float64(n), k[0], k[1])
	}
	for k, n := range responses {
		s.add(SIPResponsesTotal, float64(n), k[0], k[1])
	}
	for reason, n := range parse {
		s.add(SIPParseErrorsTotal, float64(n), reason)
	}
	for k, n := range plain {
		s.add(k[0], float64(n), k[1])
	}
	s.add(SIPTransactionsActive, float64(server), "server")
	s.add(SIPTransactionsActive, float64(client), "client")
	s.add(SIPConnections, float64(conns))
}

func (s *scrape) media(relays []media.Totals) {
	var sum media.Totals
	for _, r := range relays {
		sum.Sessions += r.Sessions
		sum.PortsInUse += r.PortsInUse
		sum.PortsQuarantined += r.PortsQuarantined
		sum.Packets += r.Packets
		sum.KernelPackets += r.KernelPackets
		sum.Bytes += r.Bytes
		for i, n := range r.Dropped {
			sum.Dropped[i] += n
		}
	}
	s.add(RTPSessionsActive, float64(sum.Sessions))
	s.add(RTPPorts, float64(sum.PortsInUse), "used")
	s.add(RTPPorts, float64(sum.PortsQuarantined), "quarantined")
	s.add(RTPPacketsTotal, float64(sum.Packets))
	s.add(RTPKernelPacketsTotal, float64(sum.KernelPackets))
	s.add(RTPBytesTotal, float64(sum.Bytes))
	for i, n := range sum.Dropped {
		s.add(RTPDroppedTotal, float64(n), media.DropReason(i).String())
	}
}

func (s *scrape) kernel(k *kernel.Relay) {
	var used, limit int
	if k != nil {
		used, limit = k.Sessions(), kernel.MaxSessions
	}
	s.flag(RTPKernelActive, k != nil)
	s.add(RTPKernelSessions, float64(used), "used")
	s.add(RTPKernelSessions, float64(limit), "limit")
}

func (s *scrape) transcoding(b *media.Budget) {
	s.add(TranscodingCalls, float64(b.Calls()))
	s.add(TranscodingCores, b.Used().Seconds(), "used")
	s.add(TranscodingCores, b.Limit.Seconds(), "limit")
	s.add(TranscodingRejectedTotal, float64(b.Rejected()))
}

func (s *scrape) traces(from *Sources) {
	if from.Traces == nil {
		return
	}
	stats := from.Traces()
	s.add(TraceBytes, float64(stats.Bytes))
	s.add(TraceLostTotal, float64(stats.Unwritten), "disk")
	s.add(TraceLostTotal, float64(stats.Overrun), "overrun")
	s.add(TraceReadErrorsTotal, float64(stats.Damaged))
}

func (s *scrape) api(from *Sources) {
	if from.RefusedSignIns != nil {
		s.add(SignInsRefusedTotal, float64(from.RefusedSignIns()))
	}
	if from.RejectedNotices != nil {
		s.add(PaymentNoticesRejectedTotal, float64(from.RejectedNotices()))
	}
	if from.HTTPRejected != nil {
		s.add(HTTPRefusedTotal, float64(from.HTTPRejected()))
	}
	if from.Throttled != nil {
		for resource, n := range from.Throttled() {
			s.add(TenantThrottledTotal, float64(n), resource)
		}
	}
	if from.Profiles != nil {
		for kind, n := range from.Profiles() {
			s.add(ProfilesTotal, float64(n), kind)
		}
	}
	if from.ClusterExports != nil {
		for result, n := range from.ClusterExports() {
			s.add(ClusterExportsTotal, float64(n), result)
		}
	}
	if from.PanelRequests != nil {
		for labels, n := range from.PanelRequests() {
			s.add(PanelRequestsTotal, float64(n), labels[:]...)
		}
	}
	if from.APILimited != nil {
		for labels, n := range from.APILimited() {
			s.add(APILimitedTotal, float64(n), labels[:]...)
		}
	}
}

// charges adds the counters of the calls that were not simply charged from their answer until their end.
func (s *scrape) charges() {
	if s.from.Unacknowledged != nil {
		for gateway, n := range s.from.Unacknowledged() {
			s.add(CallsUnacknowledgedTotal, float64(n), gateway)
		}
	}
	if s.from.Audio != nil {
		s.from.Audio(func(verdict, fault string, n uint64) {
			s.add(AudioVerdictsTotal, float64(n), verdict, cmp.Or(fault, "none"))
		})
	}
	if s.from.ChargeRules != nil {
		for rule, n := range s.from.ChargeRules() {
			s.add(ChargeRulesTotal, float64(n), rule)
		}
	}
}
