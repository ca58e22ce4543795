package browsers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"tandem/sip"
)

const (
	sipPort = 5060
	sdpType = "application/sdp"
)

// Proxy calls a switch over UDP on behalf of the browsers, as a SIP proxy does, and answers as the carrier. It places one
// call at a time, and never hangs up.
type Proxy struct {
	targets   []netip.AddrPort
	endpoints [2]*sip.Endpoint
	stop      context.CancelFunc
	running   sync.WaitGroup
	failed    [2]error

	mu        sync.Mutex // guards the SDPs of the latest call
	answer    []byte
	toCarrier []byte
}

// StartProxy opens the SIP ports of both parties. The calls go to the targets in turn.
func StartProxy(customer, carrier netip.Addr, targets []netip.AddrPort) (*Proxy, error) {
	ctx, stop := context.WithCancel(context.Background())
	p := &Proxy{targets: targets, stop: stop}
	for side, ip := range []netip.Addr{customer, carrier} {
		conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, sipPort)))
		if err != nil {
			return nil, errors.Join(err, p.Close())
		}
		if p.endpoints[side], err = sip.New(sip.Config{Packet: conn, Handler: party{p}, Shards: 1}); err != nil {
			return nil, errors.Join(err, conn.Close(), p.Close())
		}
		p.running.Go(func() { p.failed[side] = p.endpoints[side].Run(ctx) })
	}
	return p, nil
}

// Close closes the ports.
func (p *Proxy) Close() error {
	p.stop()
	p.running.Wait()
	return errors.Join(p.failed[:]...)
}

// Exchange places a call. It is an [Exchange].
func (p *Proxy) Exchange(call int, offer, answer []byte) (toCarrier, toBrowser []byte, err error) {
	p.mu.Lock()
	p.answer = answer
	p.mu.Unlock()
	caller, target := p.endpoints[browserSide], p.targets[call%len(p.targets)]
	uri, id := fmt.Sprintf("sip:8613%08d@%s", call, target), caller.NewIdentifier()
	invite, err := sip.NewInvite(sip.InviteSpec{
		URI: uri, To: "<" + uri + ">", From: fmt.Sprintf("<sip:4420%08d@browser.invalid>", call), Dest: sip.Peer{Addr: target},
		CallID: id, FromTag: "browser", Branch: sip.Branch(id), Contact: caller.Contact("browser", sip.UDP), MaxForwards: 70,
		ContentType: sdpType, Body: offer,
	})
	if err != nil {
		return nil, nil, err
	}
	final := make(chan *sip.Response, 1)
	if _, err = caller.Request(invite, sip.Options{}, func(res *sip.Response, _ error) {
		if res == nil || res.Status < 200 {
			return
		}
		if dialog, err := sip.NewClientDialog(invite, res); err == nil && res.Status == 200 {
			_ = caller.Send(dialog.AckTo(res)) // on failure, the switch retransmits its 200
		}
		select {
		case final <- res:
		default:
		}
	}); err != nil {
		return nil, nil, err
	}
	select {
	case <-time.After(connectTime):
		return nil, nil, errors.New("the INVITE got no final response")
	case res := <-final:
		if res.Status != 200 {
			return nil, nil, fmt.Errorf("the INVITE got %d", res.Status)
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.toCarrier, res.Body, nil
	}
}

// party accepts every request. It implements sip.Handler.
type party struct{ *Proxy }

// Request implements sip.Handler.
func (p party) Request(req *sip.Request, tx *sip.ServerTx) {
	if tx == nil { // an ACK
		return
	}
	res := req.Response(200, "")
	if req.Method == sip.INVITE {
		p.mu.Lock()
		p.toCarrier = bytes.Clone(req.Body)
		res.SetBody(sdpType, p.answer)
		p.mu.Unlock()
		res.Headers.Add("Contact", "<"+p.endpoints[carrierSide].Contact("carrier", sip.UDP)+">")
	}
	_ = tx.Respond(res) // an error shows as a failed call
}

// Canceled implements sip.Handler.
func (party) Canceled(*sip.ServerTx, *sip.Request) {}

// AckTimeout implements sip.Handler.
func (party) AckTimeout(*sip.ServerTx) {}

// UnmatchedResponse implements sip.Handler.
func (party) UnmatchedResponse(*sip.Response) {}
