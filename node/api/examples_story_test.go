package api

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"golang.org/x/image/font/gofont/goregular"

	"tandem/cluster"
	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/members"
	"tandem/media"
	"tandem/node/call/passport/passporttest"
	"tandem/node/client"
	"tandem/node/data/stats"
	"tandem/node/data/trace"
	"tandem/node/edge/health"
	"tandem/node/host/login"
	"tandem/node/notify/webhook"
	"tandem/sip"
)

// The secrets that appear in the examples.
const (
	exampleTOTPKey       = "JBSWY3DPEHPK3PXPJBSWY3DPEHPK3PXP"
	exampleWebhookSecret = "example-webhook-secret"
	exampleResetToken    = "token-from-the-link"
)

// story is the world in which the OpenAPI examples run. It stands in for everything outside the API.
type story struct {
	*world
	stats    *stats.Store
	fixed    map[string]string     // the values that the examples replace with placeholders, by placeholder
	identity client.Identity       // the result of the last sign-in
	signOn   client.SignOnResponse // the result of the last visit to the identity provider
	call     core.CallID           // the last call
}

// newStory must be called in a synctest bubble.
func newStory(t *testing.T, mailServer string) *story {
	time.Sleep(time.Until(epoch.Std()))
	cryptotest.SetGlobalRandom(t, 1)
	root := passporttest.NewRoot("Example STI-CA")
	signer, escape := root.Signer(365*24*time.Hour), func(pem string) string { return strings.ReplaceAll(strings.TrimSpace(pem), "\n", `\n`) }
	s := &story{call: core.CallID([]byte("\x7c\x1e\x5a\x90\x3b\xd2\x4f\x68\xa1\xc4\xe0\x7d\x92\xb6\x35\x00")), fixed: map[string]string{
		"(root certificate in PEM)": escape(root.PEM()), "(certificate in PEM)": escape(signer.PEM()),
		"(private key in PEM)": escape(signer.KeyPEM()), "smtp://mail.example.com:587": "smtp+plain://" + mailServer,
	}}
	cryptotest.SetGlobalRandom(t, 2)
	s.world = newOfflineWorld(t, s.configure)
	s.allowListening()
	s.status.Members[2].Alive = true
	s.status.Elections = []cluster.Election{{At: epoch.Std(), Term: 3, Leader: "n1", Gap: 420 * time.Millisecond}}
	for n := 2; n <= 3; n++ {
		s.must(&members.NodeUp{
			Node: core.NodeID(fmt.Sprint("n", n)), Incarnation: 1, Level: fsm.Level, Version: "1.2.3",
			Addresses: []members.ServiceAddress{{IP: fmt.Sprint("198.51.100.", n)}},
		})
	}
	return s
}

func (s *story) configure(c *Config) {
	s.stats, c.Keyring, c.History, c.Lookups = c.Stats, s, storyHistory{}, nil
	c.SIPPort, c.H323Port = 5060, 1720
	c.WebSocket = WebSocket{Port: 8088, Secure: true, Names: []string{"sip.example.com"}}
	c.Manual = func(string) []client.ManualPage {
		return []client.ManualPage{{Topic: "api", Section: "Integrate", Title: "Use the HTTP API", Text: "# Use the HTTP API\n"}}
	}
	c.Ping = func(context.Context, *directory.RoutingGateway) ([]health.Ping, error) {
		return []health.Ping{{Addr: netip.MustParseAddrPort("203.0.113.9:5060"), Status: 200, Took: 12 * time.Millisecond}}, nil
	}
	c.Hosts = func(context.Context, client.HostQuery) []client.Host {
		return []client.Host{{Node: "n1", Cores: 8, Memory: 16e9, ProcessMemory: 4e8, Disk: 5e11, DiskFree: 4e11, Now: client.Usage{From: client.Time{Time: epoch.Std().UTC()}}}}
	}
	c.SinkStatus = func(*fsm.State, *exports.Sink) client.SinkStatus { return client.SinkStatus{State: "ok", Runner: "n1"} }
}

// storyHistory is a young history without losses.
type storyHistory struct{ fixedHistory }

func (storyHistory) Status() client.History {
	return client.History{
		Node: "n1", Tables: []client.HistoryTable{{Name: "cdrs", Unsealed: 4}}, Bytes: 5e6, Budget: 4e11, DaysLeft: -1,
		Directory: "/var/lib/tandem/history",
	}
}

// Keys implements Keyring.
func (*story) Keys(_ context.Context, node string) (client.NodeKeys, error) {
	return client.NodeKeys{
		Node: node, Authorities: []string{"5d41402a"}, Certificate: "7d793037", Names: []string{"10.0.0.11"},
		Gossip: []string{"9e107d9d"}, Cluster: []string{"e4d909c2"},
	}, nil
}

// SetKeys implements Keyring.
func (s *story) SetKeys(ctx context.Context, node string, _ client.KeyFiles) (client.NodeKeys, error) {
	return s.Keys(ctx, node)
}

// placeholders returns the texts that are replaced in a request.
func (s *story) placeholders() map[string]string {
	all := maps.Clone(s.fixed)
	all["(font file)\n"] = string(goregular.TTF)
	all["(WAV file)\n"] = string(media.Sound(strings.Repeat("\xff", 16000)).WAV())
	all["(login)"], all["(state)"] = s.signOn.Login, s.signOn.State
	all[`"code": "123456"`] = fmt.Sprintf(`"code": %q`, login.Code(exampleTOTPKey, time.Now()))
	return all
}

// settle advances the host's clock to the log time, and waits until the CDRs and the statistics are up to date.
func (s *story) settle() {
	synctest.Wait()
	time.Sleep(time.Until(s.at.Std()))
	if err := errors.Join(s.cdrs.SyncAll(s.t.Context()), s.stats.Sync(s.t.Context())); err != nil {
		s.t.Fatal(err)
	}
	synctest.Wait()
}

// happen performs a line of an example that starts with "!".
func (s *story) happen(event string) {
	hangUp := func() {
		s.owned(&calls.EndCall{Call: s.call, Epoch: 1, How: calls.EndDecision, Reason: core.EndNormal, By: core.ByCaller, SIPStatus: 200, Q850: 16})
	}
	switch verb, object, _ := strings.Cut(event, " "); verb {
	case "wait":
		d, err := time.ParseDuration(object)
		if err != nil {
			s.t.Fatal(err)
		}
		s.wait(d)
	case "call":
		s.answer(object)
	case "attempt":
		s.tryOwned(s.invite(object))
	case "hang-up":
		hangUp()
	case "hang-up-soon":
		time.AfterFunc(1234*time.Millisecond, hangUp)
	case "stop":
		s.must(&members.NodeDown{Node: core.NodeID(object), Incarnation: 1, Exited: true})
	case "mail-reset-link":
		revision := s.state.Access.Revision(core.Subject{Kind: core.SubjectUser, ID: object})
		s.must(&access.RequestReset{User: object, Revision: revision, Hash: client.Credential{Secret: exampleResetToken}.Hash(), From: "192.0.2.1"})
	default:
		s.t.Fatalf("unknown event %q", event)
	}
}

// invite returns the start of a new call from the customer's gateway.
func (s *story) invite(callee string) *calls.StartCall {
	s.call[15]++
	source, _ := core.ParseAddr("192.0.2.10:5060")
	return &calls.StartCall{
		Call: s.call, Source: source, SourceVia: "udp", Caller: "442079460001", Callee: callee,
		SIPCallID: fmt.Sprintf("%x@192.0.2.10", s.call[12:]),
	}
}

// answer sets up an answered call whose audio is relayed, and traces its first messages.
func (s *story) answer(callee string) {
	start := s.invite(callee)
	s.owned(start)
	for i, line := range []string{"INVITE sip:" + callee + "@198.51.100.1 SIP/2.0", "ACK sip:" + callee + "@198.51.100.1 SIP/2.0"} {
		s.kept.Record(trace.Message{
			At: s.at.Std().Add(time.Duration(i) * time.Second), Transport: "udp", Raw: []byte(line + "\r\nCall-ID: " + start.SIPCallID + "\r\n\r\n"),
			Local: netip.MustParseAddrPort("198.51.100.1:5060"), Peer: netip.MustParseAddrPort("192.0.2.10:5060"),
		})
	}
	streams := media.AppendStreams(nil, []media.StreamState{{State: media.State{Port: [2]uint16{20000, 20000}}}})
	s.owned(&calls.AnswerCall{Call: s.call, Epoch: 1, Codec: "PCMA", DialogA: savedLeg(), DialogB: savedLeg(), Media: streams})
}

// savedLeg encodes a call leg in version 1 of the format of node/call/internal/saved, which this package cannot import.
func savedLeg() []byte {
	dialog, _ := new(sip.Dialog).MarshalBinary()
	offer := "v=0\r\no=- 1 1 IN IP4 198.51.100.1\r\ns=-\r\nc=IN IP4 198.51.100.1\r\nt=0 0\r\nm=audio 20000 RTP/AVP 8\r\n"
	c := wire.Encoder(nil)
	c.U8(new(uint8(1)))
	c.Bytes(&dialog, calls.MaxDialog)
	c.Fixed(netip.MustParseAddr("::ffff:198.51.100.1").AsSlice())
	c.Bool(new(true))
	c.String(&offer, calls.MaxDialog)
	return append(c.Buffer(), 0, 0, 0, 0) // no session timer and no device
}

// signNotice signs a payment provider's notice. It ignores other requests.
func signNotice(h http.Header, body string) {
	if h.Get(webhook.HeaderID) == "" {
		return
	}
	now, mac := time.Now().Unix(), hmac.New(sha256.New, []byte(exampleWebhookSecret))
	fmt.Fprintf(mac, "%s.%d.%s", h.Get(webhook.HeaderID), now, body)
	h.Set(webhook.HeaderTimestamp, fmt.Sprint(now))
	h.Set(webhook.HeaderSignature, "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
}
