package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"layeh.com/radius"
	"layeh.com/radius/rfc2865"
	"layeh.com/radius/rfc2866"
	"layeh.com/radius/rfc2869"

	"tandem/chaos/contain"
	"tandem/node/client/cdrfield"
	"tandem/node/office/tabular"
)

const (
	radiusParallel = 16              // maximum number of concurrent requests
	radiusRetry    = 2 * time.Second // retransmission interval, RFC 5080 section 2.2.1
	radiusTimeout  = 7 * time.Second
	maxAttribute   = 247 // maximum bytes in a vendor-specific attribute, RFC 2865 section 5.26
)

// Cisco's voice attributes, which billing systems expect.
const (
	ciscoVendor         = 9
	ciscoAVPair         = 1
	h323RemoteAddress   = 23
	h323ConfID          = 24
	h323SetupTime       = 25
	h323ConnectTime     = 28
	h323DisconnectTime  = 29
	h323DisconnectCause = 30

	ciscoTime = "15:04:05.000 UTC Mon Jan 2 2006"
)

// accounting is a Target that sends a RADIUS accounting Stop (RFC 2866) for each record. An amendment is sent as
// another Stop for the same session.
type accounting struct{ Config }

func (a accounting) Write(ctx context.Context, b Batch) error {
	var queues [radiusParallel][]*Record // an amendment shares a queue with its original CDR, to keep order
	for i := range b.Records {
		q := &queues[b.Records[i].firstID()%radiusParallel]
		*q = append(*q, &b.Records[i])
	}
	var errs [radiusParallel]error
	var all contain.Group
	for i, queue := range queues {
		all.Go(func() {
			for k := 0; k < len(queue) && errs[i] == nil; k++ {
				errs[i] = a.send(ctx, queue[k])
			}
		})
	}
	all.Wait()
	return cmp.Or(errs[:]...)
}

func (a accounting) send(ctx context.Context, r *Record) error {
	ctx, cancel := context.WithTimeout(ctx, radiusTimeout)
	defer cancel()
	client := radius.Client{Dialer: *a.Dialer, Retry: radiusRetry}
	answer, err := client.Exchange(ctx, a.stop(r), net.JoinHostPort(a.URL.Hostname(), cmp.Or(a.URL.Port(), "1813")))
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s does not answer: check the shared secret, and that every node is configured as a RADIUS client", a.URL.Host)
	case err == nil && answer.Code != radius.CodeAccountingResponse:
		return fmt.Errorf("%s answers %s", a.URL.Host, answer.Code)
	}
	return err
}

func (a accounting) stop(r *Record) *radius.Packet {
	p := radius.New(radius.CodeAccountingRequest, []byte(a.Password))
	add := func(t radius.Type, value string) {
		if value != "" {
			p.Add(t, attribute(value))
		}
	}
	cisco := func(t byte, name string, value any) {
		if s := text(value, ciscoTime); s != "" {
			pair := attribute(name + "=" + s)
			p.Add(rfc2865.VendorSpecific_Type, append([]byte{0, 0, 0, ciscoVendor, t, byte(2 + len(pair))}, pair...))
		}
	}
	p.Add(rfc2866.AcctStatusType_Type, radius.NewInteger(uint32(rfc2866.AcctStatusType_Value_Stop)))
	p.Add(rfc2866.AcctSessionTime_Type, radius.NewInteger(uint32(r.Duration.Round(time.Second)/time.Second)))
	p.Add(rfc2869.EventTimestamp_Type, radius.NewInteger(uint32(r.Ended.Std().Unix())))
	add(rfc2866.AcctSessionID_Type, strconv.FormatUint(r.firstID(), 10))
	// With a Class attribute of this form, FreeRADIUS leaves the sender's address out of Acct-Unique-Session-Id. It can
	// then recognise a duplicate record that another node sends.
	add(rfc2865.Class_Type, "ai:"+r.traceID())
	add(rfc2865.NASIdentifier_Type, "tandem")
	add(rfc2865.UserName_Type, r.Account)
	caller, callee := r.Numbers()
	add(rfc2865.CallingStationID_Type, caller)
	add(rfc2865.CalledStationID_Type, callee)
	cisco(h323ConfID, "h323-conf-id", cdrfield.CallID(r.Call))
	cisco(h323RemoteAddress, "h323-remote-address", cdrfield.IP(r.DestinationAddr))
	cisco(h323SetupTime, "h323-setup-time", r.Started)
	cisco(h323ConnectTime, "h323-connect-time", optional(r.Answered))
	cisco(h323DisconnectTime, "h323-disconnect-time", r.Ended)
	cisco(h323DisconnectCause, "h323-disconnect-cause", fmt.Sprintf("%X", disconnectCause(r)))
	cisco(ciscoAVPair, "call-id", r.SIPCallIDA)
	for _, c := range columns {
		switch c.Name {
		case "id", "carrier", "mapping_gateway", "routing_gateway", "billed_ms", "reason", "currency", "fee", "cost_currency", "cost":
			cisco(ciscoAVPair, "tandem-"+c.Name, r.value(c))
		}
	}
	return p
}

// disconnectCause returns the Q.850 cause of a call. Most BYEs carry no cause, and Q.850 does not define cause 0, so
// the default is 16 (normal clearing), or 127 (unspecified) for a failed call.
func disconnectCause(r *Record) uint8 {
	const normalClearing, unspecified = 16, 127
	if r.Failed {
		return cmp.Or(r.Q850, unspecified)
	}
	return cmp.Or(r.Q850, normalClearing)
}

func attribute(s string) []byte {
	s = tabular.Clean(s)
	return []byte(strings.ToValidUTF8(s[:min(len(s), maxAttribute)], ""))
}

func (accounting) Close() error { return nil }
