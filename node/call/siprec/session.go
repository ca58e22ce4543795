package siprec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"tandem/media/feed"
	"tandem/sip"
)

const (
	// maxWaiting limits the messages of the recorder that wait for the session. SIP repeats the messages that are dropped.
	maxWaiting = 8
	// probeEvery is how often the recorder is asked whether it still has the session. RTP does not show that.
	probeEvery = 10 * time.Second
	// maxForwards is the Max-Forwards of our INVITE (RFC 3261 section 8.1.1.6).
	maxForwards = 70
	// allowed lists the methods that we accept in a recording session.
	allowed = "INVITE, ACK, BYE, OPTIONS, UPDATE"
)

// session is one recording session (RFC 7866 section 6).
type session struct {
	*Copy
	path     Path
	streams  streams
	dialog   sip.Dialog
	requests chan request
	recorded bool // the recorder has accepted the session
}

// run opens the session and sends the audio. It returns nil when the call has ended.
func (s *session) run(ctx context.Context) error {
	if err := s.streams.open(s.path, s.cfg.SRTP); err != nil {
		return err
	}
	defer s.streams.close()
	tag := s.path.Endpoint.NewIdentifier()
	s.requests = make(chan request, maxWaiting)
	s.cfg.Dialogs.byTag.Store(tag, s.requests)
	defer s.cfg.Dialogs.byTag.Delete(tag)
	res, err := s.invite(ctx, tag)
	if err != nil {
		return fmt.Errorf("recorder at %s: %w", s.path.Peer.Addr, err)
	}
	if err = s.streams.apply(res.Body, res.Source); err == nil {
		s.recorded = true
		s.cfg.Notify(nil)
		err = s.record(ctx)
	}
	if !errors.Is(err, errDeclined) {
		hangUp(s.path.Endpoint, &s.dialog)
	}
	if err != nil {
		return fmt.Errorf("recorder at %s: %w", s.path.Peer.Addr, err)
	}
	return nil
}

// invite sends the INVITE, and returns the recorder's 2xx after acknowledging it.
func (s *session) invite(ctx context.Context, tag string) (*sip.Response, error) {
	e, p := s.path.Endpoint, &s.path
	contact, uri := e.ContactAt(p.OwnName, "src", p.Peer, 0), "sip:srs@"+p.Host
	spec := sip.InviteSpec{
		URI: uri, Dest: p.Peer, From: "<sip:src@" + p.ownHost() + ">", To: "<" + uri + ">", CallID: e.NewIdentifier(), FromTag: tag,
		Branch: sip.Branch(e.NewIdentifier()), Contact: contact, MaxForwards: maxForwards,
		Pass: sip.Headers{{Name: "Require", Value: "siprec"}},
	}
	spec.ContentType, spec.Body = multipartBody(s.streams.describe(), s.cfg.Call.metadata(p.ownHost()))
	req, err := sip.NewInvite(spec)
	if err != nil {
		return nil, err
	}
	req.Headers.Remove("Allow")
	req.Headers.Add("Allow", allowed)
	req.Headers.Remove("Contact")
	req.Headers.Add("Contact", s.contact(contact))
	a := &answers{endpoint: e, invite: req, final: make(chan outcome, 1)}
	tx, err := e.Request(req, sip.Options{FirstResponse: s.cfg.Timeout}, a.receive)
	if err != nil {
		return nil, err
	}
	select {
	case o := <-a.final:
		s.dialog = o.dialog
		return o.res, o.err
	case <-time.After(s.cfg.Timeout):
	case <-ctx.Done():
	case <-s.ended:
	}
	if a.decided.Swap(true) { // the response has just come
		o := <-a.final
		s.dialog = o.dialog
		return o.res, o.err
	}
	_ = tx.Cancel() // on failure, a late 2xx still gets its BYE
	return nil, fmt.Errorf("no answer within %s", s.cfg.Timeout)
}

// contact returns the Contact header that marks us as a recording client (RFC 7866 section 6.1.1).
func (s *session) contact(uri string) string { return "<" + uri + ">;+sip.src" }

// record sends the audio and answers the recorder's requests, until the call ends or the session fails.
func (s *session) record(ctx context.Context) error {
	lost, send := make(chan error, 1), s.streams.send
	timer := time.NewTimer(0)
	defer timer.Stop()
	for probed := time.Now(); ; timer.Reset(feed.Poll) {
		select {
		case <-ctx.Done():
			return nil
		case err := <-lost:
			return err
		case req := <-s.requests:
			if err := s.respond(req); err != nil {
				return err
			}
		case <-s.feed.Ready():
		case <-timer.C:
		}
		now := time.Now()
		if !s.feed.Drain(now, send) {
			return nil
		}
		if now.Sub(probed) >= probeEvery {
			probed = now
			s.probe(lost)
		}
	}
}

// probe sends OPTIONS in the dialog, and reports if the recorder has lost the dialog (RFC 3261 section 12.2.1.2).
func (s *session) probe(lost chan<- error) {
	// If the endpoint is too busy to send, the next probe will tell.
	_, _ = s.path.Endpoint.Request(s.dialog.Request(sip.OPTIONS), sip.Options{FirstResponse: s.cfg.Timeout}, func(res *sip.Response, err error) {
		if err == nil && (res.Status == 408 || res.Status == 481) {
			err = fmt.Errorf("status %d", res.Status)
		}
		if err != nil {
			select {
			case lost <- fmt.Errorf("the session was lost: %w", err):
			default:
			}
		}
	})
}

// respond answers a request of the recorder. A re-INVITE or UPDATE can refresh the session, move a stream, or pause it.
func (s *session) respond(req request) (ended error) {
	res := req.Response(200, "")
	switch {
	case req.DialogKey() != s.dialog.Key():
		res = req.Response(481, "")
	case req.Source.Addr.Addr() != s.dialog.Peer.Addr() || req.Source.Transport != s.dialog.Transport && s.dialog.Transport == sip.TLS:
		res = req.Response(403, "") // it could redirect the audio
	case s.dialog.Receive(req.Request) != nil:
		res = req.Response(500, "")
	case req.Method == sip.BYE:
		ended = errDeclined
	case req.Method == sip.OPTIONS:
	case req.Method != sip.INVITE && req.Method != sip.UPDATE:
		res = req.Response(405, "")
		res.Headers.Add("Allow", allowed)
	case len(req.Body) > 0 && s.streams.apply(req.Body, req.Source) != nil:
		res = req.Response(488, "")
	default:
		res.Headers.Add("Contact", s.contact(s.dialog.Contact))
		if len(req.Body) > 0 || req.Method == sip.INVITE {
			res.SetBody(typeSDP, s.streams.describe())
		}
	}
	_ = req.tx.Respond(res) // on failure, the recorder's request times out
	return ended
}

func (p *Path) ownHost() string {
	if p.Own.Is6() {
		return cmp.Or(p.OwnName, "["+p.Own.String()+"]")
	}
	return cmp.Or(p.OwnName, p.Own.String())
}
