package dialler

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/netip"
	"time"

	"tandem/sip"
	"tandem/sip/h323"
)

// party responds to the requests that reach the customer or a carrier. It implements sip.Handler. Errors from sending
// a response are ignored, because they show as failed calls.
type party struct {
	*Dialler
	ip       netip.Addr
	endpoint *sip.Endpoint
	adapter  *h323.Adapter // nil unless Config.H323 is set
}

// Request implements sip.Handler.
func (p *party) Request(req *sip.Request, tx *sip.ServerTx) {
	switch {
	case tx == nil: // an ACK
	case req.ToTag != "":
		p.inDialog(req, tx)
	case req.Method != sip.INVITE:
		_ = tx.Respond(req.Response(200, ""))
	case p.ip == p.cfg.Carrier:
		_ = tx.Respond(p.response(req, 180))
		time.AfterFunc(ringTime, func() { p.answer(req, tx) })
	default:
		_ = tx.Respond(req.Response(503, ""))
	}
}

// answer sends the final response to an INVITE that has been ringing.
func (p *party) answer(req *sip.Request, tx *sip.ServerTx) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.called(req.URI)
	if c == nil || !c.answers {
		_ = tx.Respond(req.Response(NoAnswer, ""))
		return
	}
	p.paths[c], p.legs[req.CallID] = Path{Caller: p.paths[c].Caller, Callee: MediaAddr(req.Body)}, c
	_ = tx.Respond(p.response(req, 200))
}

// inDialog accepts every request in an answered call. If a BYE arrives although our caller has not hung up, the call
// counts as dropped.
func (p *party) inDialog(req *sip.Request, tx *sip.ServerTx) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.legs[req.CallID]
	if c == nil {
		_ = tx.Respond(req.Response(481, ""))
		return
	}
	if req.Method == sip.BYE {
		delete(p.legs, req.CallID)
		if c.status == 200 && c.hungUp == 0 {
			p.finish(c, true)
		}
	}
	_ = tx.Respond(p.response(req, 200))
}

func (p *party) response(req *sip.Request, status int) *sip.Response {
	res := req.Response(status, "")
	if req.Method != sip.INVITE {
		return res
	}
	res.Headers.Add("Contact", "<"+p.endpoint.Contact("party", p.cfg.transport(p.ip))+">")
	if status == 200 {
		res.SetBody(sdpType, SDP(p.ip))
	}
	return res
}

// Canceled implements sip.Handler. It does nothing, because the final response follows within ringTime anyway.
func (p *party) Canceled(*sip.ServerTx, *sip.Request) {}

// AckTimeout implements sip.Handler.
func (p *party) AckTimeout(*sip.ServerTx) {}

// UnmatchedResponse implements sip.Handler.
func (p *party) UnmatchedResponse(*sip.Response) {}

const sdpType = "application/sdp"

// SDP returns the session description for a party with the given IPv4 address. It has one G.711 stream, which uses the
// socket that [Config.OpenVoice] opens.
func SDP(ip netip.Addr) []byte {
	return fmt.Appendf(nil, "v=0\r\no=- 1 1 IN IP4 %[1]s\r\ns=-\r\nc=IN IP4 %[1]s\r\nt=0 0\r\n"+
		"m=audio %d RTP/AVP 8\r\na=rtpmap:8 PCMA/8000\r\na=ptime:20\r\na=sendrecv\r\n", ip, voicePort)
}

// srtpKey is the master key of the callers' SRTP, followed by its salt.
const srtpKey = "sixteen byte key" + "and a salt, 14"

// encrypted turns a result of [SDP] into an offer of SRTP.
func encrypted(sdp []byte) []byte {
	return fmt.Appendf(bytes.Replace(sdp, []byte("RTP/AVP"), []byte("RTP/SAVP"), 1),
		"a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:%s\r\n", base64.StdEncoding.EncodeToString([]byte(srtpKey)))
}

// MediaAddr returns the IPv4 address and the audio port in an SDP. The result is invalid if either is missing.
func MediaAddr(sdp []byte) netip.AddrPort {
	word := func(after string) string {
		_, rest, _ := bytes.Cut(sdp, []byte(after))
		return string(rest[:max(bytes.IndexAny(rest, " \r\n"), 0)])
	}
	addr, _ := netip.ParseAddrPort(word("c=IN IP4 ") + ":" + word("m=audio "))
	return addr
}
