package directory

import (
	"errors"
	"fmt"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Stream holds the settings that make a routing gateway a voice agent, or a receiver of copies of the voice.
type Stream struct {
	// URL is the WebSocket server that takes the audio. If it is empty, the gateway speaks SIP or H.323.
	URL string
	// Copies means that the gateway takes no calls, but copies of the audio of other calls; see [core.Recording].
	Copies bool
	// Plain allows a SIPREC recorder to receive the audio of an encrypted call without encryption.
	Plain bool
}

// ViaWebSocket is the transport name of calls to a voice agent. It takes the place of a SIP transport such as "udp".
const ViaWebSocket = "websocket"

var streamURL = core.LongText.Checked(validStreamURL)

func (s *Stream) describe(d *schema.Description) {
	schema.Add(d, 10, "url", &s.URL, streamURL,
		"Send the audio to this WebSocket server, such as a voice agent, instead of using SIP. The server must understand the "+
			"messages of Twilio Media Streams. The gateway password is the key that signs each connection").
		Label("WebSocket URL").Example("wss://agent.example.com/media").NotFor(roleH323)
	schema.Add(d, 11, "receives_copies", &s.Copies, schema.Bool,
		"The gateway takes no calls, but receives the copies of calls that the setting copy_to sends to it. Without a WebSocket URL, "+
			"it is a SIPREC recorder. This setting cannot be changed later").
		Label("Receives copies of calls").NotFor(roleH323)
	schema.Add(d, 12, "plain_copies", &s.Plain, schema.Bool,
		"Send this SIPREC recorder the audio of encrypted calls even if it does not use TLS and SRTP. Otherwise these calls are not copied").
		Label("Allow unencrypted copies").For(core.RoleReceiver)
}

// validStreamURL accepts a URL with TLS, or a URL without TLS to a port of 127.0.0.1.
func validStreamURL(url string) error {
	scheme, host := core.SchemeAndHost(url)
	switch {
	case host == "" || scheme != "wss" && !strings.HasPrefix(url, "ws://127.0.0.1:"):
		return errors.New("must be a URL such as wss://agent.example.com/media; ws:// is allowed only for a port of 127.0.0.1")
	case strings.Contains(host, "@"):
		return errors.New("must not contain a user name or password: the gateway password signs each connection")
	case strings.ContainsFunc(url, func(r rune) bool { return r <= ' ' || r > '~' || r == '#' }):
		return errors.New("must not contain spaces, # or characters outside ASCII: write them with percent-encoding")
	}
	return validHostAndPort(host)
}

// HideURLs implements [core.URLRecord].
func (g *RoutingGateway) HideURLs() { g.Stream.URL = core.HideURL(g.Stream.URL) }

// checkStream rejects the settings that contradict a gateway's WebSocket URL, or its role as a receiver of copies. The
// argument old is nil for a new gateway.
func (s *State) checkStream(g, old *RoutingGateway) core.Outcome {
	switch stream := g.Stream; {
	case old != nil && old.Stream.Copies != stream.Copies:
		return core.Invalidf("receives_copies", "cannot be changed: create another gateway")
	case stream.URL != "" && (len(g.Addrs)+len(g.Sources) > 0 || g.Host+g.Via != "" || g.Check != core.Addr{}):
		return core.Invalidf("url", "replaces addrs, host, transport, sources and health_check_addr; clear them")
	case stream.URL != "" && g.Login != Login{Password: g.Login.Password}:
		return core.Invalidf("url", "cannot be combined with a login at the carrier; only the password is used")
	case stream.Plain && (!stream.Copies || stream.URL != ""):
		return core.Invalidf("plain_copies", "has an effect only on a SIPREC recorder")
	case !stream.Copies:
	case len(g.Prefixes) > 0:
		return core.Invalidf("prefixes", "must be empty, because a gateway that receives copies takes no calls")
	case g.Login.User != "":
		return core.Invalidf("username", "is not supported for a SIPREC recorder: let the recorder accept the service addresses")
	case g.Profile.Recording.CopyTo != "":
		return core.Invalidf("profile.copy_to", "has no effect on a gateway that receives copies")
	case g.Profile.SRTP == SRTPOn && stream.URL == "" && g.Via != "tls":
		return core.Invalidf("profile.srtp", "needs the transport tls")
	}
	return core.Outcome{}
}

// CopiesTo implements [core.CopiedRecord].
func (g *RoutingGateway) CopiesTo() string { return g.Profile.Recording.CopyTo }

// CopiesTo implements [core.CopiedRecord].
func (g *MappingGateway) CopiesTo() string { return g.Profile.Recording.CopyTo }

// CopiesTo implements [core.CopiedRecord].
func (p *Phone) CopiesTo() string { return p.Profile.Recording.CopyTo }

// NeedsLevel implements [core.Levelled].
func (g *MappingGateway) NeedsLevel() core.Gate { return g.Profile.Recording.NeedsLevel() }

// NeedsLevel implements [core.Levelled].
func (p *Phone) NeedsLevel() core.Gate { return p.Profile.Recording.NeedsLevel() }

// CheckReceiver returns Invalid if a record's setting copy_to names a gateway that does not receive copies.
func (s *State) CheckReceiver(r core.Record) core.Outcome {
	if copied, ok := r.(core.CopiedRecord); ok && copied.CopiesTo() != "" {
		if g := s.routings.Get(copied.CopiesTo()); g != nil && !g.Stream.Copies {
			return core.Reject(core.Invalid, fmt.Sprintf("copy_to: routing gateway %q does not have the setting receives_copies", g.ID))
		}
	}
	return core.Outcome{}
}
