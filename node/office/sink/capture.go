package sink

import (
	"cmp"
	"context"
	"encoding/hex"
	"sync/atomic"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/media"
	"tandem/node/data/trace"
	"tandem/node/office/sink/internal/hep"
)

const (
	captureRetry = time.Second
	// captureHealed is how long a SIP capture sink must run without an error before it is reported as working again.
	// HEP has no acknowledgements that could prove a successful delivery.
	captureHealed = 15 * time.Second
)

// capture is an export destination (sink) for SIP messages and RTCP reports. Each node sends its own messages as they occur, and no
// delivery position is stored.
type capture struct {
	*hep.Exporter
	sink    string
	node    core.NodeID
	invalid error // set if the sink's settings are unusable
	failure atomic.Pointer[failure]
}

type failure struct {
	text string
	at   time.Time
}

func newCapture(cfg *Config, k *exports.Sink) *capture {
	t, err := cfg.targetOf(k)
	exporter := hep.New(hep.Config{URL: t.URL, Password: t.Password, Node: string(cfg.ID), Dialer: t.Dialer, Correlate: cfg.callerLeg, LegOf: cfg.legOf})
	return &capture{Exporter: exporter, sink: k.ID, node: cfg.ID, invalid: err}
}

// callerLeg returns the Call-ID of the caller's leg, given the Call-ID of a leg towards a gateway. It returns "" if the
// call is unknown.
func (c *Config) callerLeg(sipCallID string) string {
	var call calls.Call
	if id, ok := c.CallOf(sipCallID); ok {
		c.Node.View(func(s *fsm.State) { call, _ = s.Calls.Call(id) })
	}
	return call.SIPCallID
}

// legOf returns the Call-ID of one side of a live call, given the ID of its relay session. The caller's Call-ID stands in
// for a callee's that is not committed yet.
func (c *Config) legOf(session string, side media.Side) (sipCallID string) {
	id, err := hex.DecodeString(session)
	if err != nil || len(id) != len(core.CallID{}) {
		return ""
	}
	var call calls.Call
	c.Node.View(func(s *fsm.State) { call, _ = s.Calls.Call(core.CallID(id)) })
	for _, a := range call.Attempts {
		if a.Status/100 == 2 && (side == media.B || call.SIPCallID == "") {
			sipCallID = a.CallID
		}
	}
	return cmp.Or(sipCallID, call.SIPCallID)
}

func (c *capture) run(ctx context.Context) {
	for ok := true; ok; ok = sleep(ctx, captureRetry) {
		err := c.invalid
		if err == nil {
			err = c.Run(ctx)
		}
		if ctx.Err() == nil {
			c.failure.Store(&failure{errorText(c.node, err), time.Now()})
		}
	}
}

// Capture passes a SIP message to all sinks for SIP messages. It does not block and does not retain m.Raw.
func (s *Service) Capture(m trace.Message) {
	for _, c := range *s.captures.Load() {
		c.Capture(m)
	}
}

// CaptureRTCP is like Capture for an RTCP packet.
func (s *Service) CaptureRTCP(r media.RTCP) {
	for _, c := range *s.captures.Load() {
		c.CaptureRTCP(r)
	}
}
