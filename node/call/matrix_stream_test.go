package call

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm/directory"
	"tandem/media/feed"
	"tandem/node/call/stream/streamtest"
	"tandem/sip/siptest"
)

// The URLs of the voice agent and of the receiver of WebSocket copies.
const agentURL, copyURL = "ws://127.0.0.1:1/agent", "ws://127.0.0.1:2/copy"

// streamsImpossible is like matrixImpossible, for the features of TestMatrixOfStreams.
var streamsImpossible = []matrixLimit{
	{[]string{"b-agent", bH323 + " b-browser early b-holds b-changes b-changes-alone renumbered needs-offer b-srtp"}, "a voice agent has no SIP and no SDP"},
	{[]string{"b-agent", "b-rtp b-info b-inband b-tones a-faxes b-faxes"}, "a voice agent has one form of keys, and no fax"},
}

// TestMatrixOfStreams is like TestMatrix for calls in which party B is a voice agent, or which are copied to a WebSocket
// server or to a SIPREC recorder. It crosses each of these with each way and each other feature. With -short, it runs a sample.
func TestMatrixOfStreams(t *testing.T) {
	kinds, random := []string{"b-agent", "copied", "siprec"}, rand.New(rand.NewPCG(*matrixSeed, 0))
	for _, way := range matrixWays {
		for i, kind := range kinds {
			for _, feature := range slices.Concat([]string{"plain"}, kinds[i+1:], slices.Concat(matrixFeatures...)) {
				c := matrixCell{way, kind, feature}
				sampled := !testing.Short() || feature == "plain" || random.IntN(20) == 0
				if sampled && c.possible() && !slices.ContainsFunc(streamsImpossible, c.within) && !(kind == "copied" && feature == "siprec") {
					t.Run(way+"/"+kind+","+feature, func(t *testing.T) {
						synctest.Test(t, func(t *testing.T) { newMatrixCall(t, c).run() })
					})
				}
			}
		}
	}
}

// matrixMedia is the media side of a party: a siptest.Media or a matrixAgent.
type matrixMedia interface {
	Heard(hz int, since time.Time) time.Duration
	Keys() []siptest.Key
	Handshakes() int
	Mute(on bool)
	Press(key byte, length time.Duration, method siptest.Method)
	SendFax(datagram []byte)
	TakeFax() [][]byte
	Unauthenticated() int
}

// matrixAgent is a voice agent in the place of party B. The matrix never calls the methods that it lacks.
type matrixAgent struct {
	signaller
	matrixMedia
	server *streamtest.Server
}

func (m *matrixCall) newVoiceAgent(p *matrixParty) {
	m.agent.Voice = siptest.Tone(p.tone, feed.Piece)
	g, _ := m.ledger.RoutingGateway("gw1")
	g.Addrs, g.Stream.URL = nil, agentURL
	m.put(&g)
	agent := &matrixAgent{server: &m.agent}
	p.signaller, p.media = agent, agent
}

func (a *matrixAgent) Alert(bool)           {}
func (a *matrixAgent) Answer()              {}
func (a *matrixAgent) Unauthenticated() int { return 0 }
func (a *matrixAgent) Handshakes() int      { return 0 }

func (a *matrixAgent) Status() siptest.Status {
	started := len(messagesOf(a.server, "start")) > 0
	return siptest.Status{Invited: started, Connected: started, Ended: len(messagesOf(a.server, "stop")) > 0}
}

func (a *matrixAgent) Heard(hz int, since time.Time) time.Duration {
	return heardOn(a.server.Conns(), "inbound", hz, since)
}

func (a *matrixAgent) Keys() (keys []siptest.Key) {
	for _, m := range messagesOf(a.server, "dtmf") {
		keys = append(keys, siptest.Key{Key: m.DTMF.Digit[0], Method: siptest.Signalling, At: m.At})
	}
	return keys
}

// messagesOf returns the messages with an event from all connections of a server.
func messagesOf(s *streamtest.Server, event string) (all []streamtest.Message) {
	for _, c := range s.Conns() {
		all = append(all, c.Messages(event)...)
	}
	return all
}

// heardOn returns for how long a track had a tone after the given time.
func heardOn(conns []*streamtest.Conn, track string, hz int, since time.Time) (length time.Duration) {
	for _, c := range conns {
		for _, m := range c.Messages("media") {
			if m.At.After(since) && m.Media.Track == track && siptest.IsTone(m.PCM(), hz) {
				length += feed.Piece
			}
		}
	}
	return length
}

// dialServer connects to the voice agent or to the receiver of copies.
func (w *world) dialServer(ctx context.Context, network, address string) (net.Conn, error) {
	if netipAddr(address).Port() == 1 {
		return w.agent.Dial(ctx, network, address)
	}
	return w.receiver.Dial(ctx, network, address)
}

// copyCalls sends copies of all calls of both customers to a new gateway.
func (m *matrixCall) copyCalls(g directory.RoutingGateway) {
	g.ID, g.Account, g.Stream.Copies = "copies", "v1", true
	m.put(&g)
	for _, id := range []string{"c1", "c2"} {
		a := m.ledger.account(m.t, id)
		a.Recording.CopyTo = g.ID
		m.put(&a)
	}
}

// addReceiver sets up the cell's receiver of copies, if it has one.
func (m *matrixCall) addReceiver() {
	switch {
	case m.has("copied"):
		m.copyCalls(directory.RoutingGateway{Stream: directory.Stream{URL: copyURL}})
	case m.has("siprec"):
		m.recorder = m.newRecorder()
		m.copyCalls(recorderGateway(directory.Stream{Plain: true}))
	}
}

// checkCopies checks that each open copy has had each party on a track of its own since the given time.
func (m *matrixCall) checkCopies(since time.Time) {
	m.t.Helper()
	if !m.has("copied siprec") {
		return
	}
	var copies []func(track, hz int) time.Duration
	for _, c := range m.receiver.Conns() {
		if start := c.Messages("start"); c.Status() == 0 && len(start) > 0 && !start[0].At.Before(m.restarted) {
			copies = append(copies, func(track, hz int) time.Duration {
				return heardOn([]*streamtest.Conn{c}, []string{"inbound", "outbound"}[track], hz, since)
			})
		}
	}
	if m.recorder != nil {
		for _, s := range m.recorder.open() {
			if s.began.After(m.restarted) {
				copies = append(copies, func(track, hz int) time.Duration { return s.media[track].Heard(hz, since) })
			}
		}
	}
	whole := func(d time.Duration) bool { return (d - audioWindow).Abs() <= feed.Piece }
	if len(copies) == 0 || slices.ContainsFunc(copies, func(heard func(int, int) time.Duration) bool {
		return !(whole(heard(0, m.a.tone)) && whole(heard(1, m.b.tone)) || whole(heard(0, m.b.tone)) && whole(heard(1, m.a.tone)))
	}) {
		m.fail("not all of the %d copies have both parties", len(copies))
	}
}

func recorderGateway(s directory.Stream) (g directory.RoutingGateway) {
	g.Stream, g.Addrs = s, append(g.Addrs, fsmAddr(netip.MustParseAddrPort(recorderAddr)))
	return g
}
