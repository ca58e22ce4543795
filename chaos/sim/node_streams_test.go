package sim_test

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/call/stream/streamtest"
	"tandem/node/open"
)

// TestStreamsOutliveTheOwner lets the owner of a call fail while the caller talks to a voice agent, and the call is copied to a
// WebSocket server and to a SIPREC recorder. The checkers verify the charge, and that the caller hears the agent's echo.
func TestStreamsOutliveTheOwner(t *testing.T) {
	for _, fault := range []string{"drain", "power", "vanish"} {
		t.Run(fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newStreamsDay(t, 1)
				d.run(schedule(t, "2s "+fault+" n2 for 5s"), load.CallersConfig{
					CPS: 1, Calls: 1, Talk: 6500 * time.Millisecond, RTP: true, Targets: []netip.AddrPort{at(d.home("n2"), 5060)},
				})
				r := d.checkStreams()[0]
				if len(r.Owners) != 2 || r.Fee == 0 || r.Reason != core.EndNormal {
					t.Fatalf("CDR: %+v", r)
				}
				for name, server := range d.servers() {
					conns := streamsOf(server, r.Call)
					if len(conns) != 2 || parameter(conns[0], "resumed") != "false" || len(conns[0].Messages("stop")) != 0 ||
						parameter(conns[1], "epoch") != "2" || len(conns[1].Messages("stop")) != 1 || len(conns[1].Messages("media")) < 100 {
						t.Errorf("the %s has had %d connections: %s", name, len(conns), summary(conns))
					}
				}
				got := d.srs.sessions[r.Call]
				if len(got) != 2 || !got[1].ended || min(got[1].packets[0], got[1].packets[1]) < 50 {
					t.Errorf("the recorder has had the sessions %v", got)
				}
			})
		})
	}
}

// TestStreamsSwarm runs random faults under calls to a voice agent, which are copied to both kinds of receiver.
func TestStreamsSwarm(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newStreamsDay(t, seed)
		d.random, d.errands = true, []backgroundTask{d.probe}
		d.run(chaos.Plan(seed, randomFaults(18*time.Second)),
			load.CallersConfig{CPS: 1, Calls: 15, Talk: time.Second, RTP: true}, load.CallersConfig{CPS: 1, Calls: 3, Talk: 15 * time.Second, RTP: true})
		d.checkStreams()
	})
}

var serversAddr = netip.MustParseAddr("10.0.2.5")

// streamsDay is a day on which an echoing voice agent answers all calls, and all calls are copied.
type streamsDay struct {
	*day
	agent, notes streamtest.Server
	srs          recorder
}

func newStreamsDay(t *testing.T, seed uint64) *streamsDay {
	d := &streamsDay{day: newDay(t, seed, wires[0].link, func(o *open.Options) {
		dial := o.Dial
		o.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) { // a URL without TLS must name 127.0.0.1
			return dial(ctx, network, strings.Replace(addr, "127.0.0.1", serversAddr.String(), 1))
		}
	})}
	if startsOld(t, seed) {
		d.do(&fsm.RaiseFeatureLevel{Level: fsm.Level})
	}
	d.provision(100 * billing.Unit)
	d.agent.Echo = true
	d.others = []backgroundTask{d.serve}
	d.do(&fsm.Put{Record: &directory.RoutingGateway{ID: "notes", Account: "telco", Stream: directory.Stream{URL: "ws://127.0.0.1:82", Copies: true}}})
	d.do(&fsm.Put{Record: &directory.RoutingGateway{
		ID: "srs", Account: "telco", Addrs: []core.Addr{{IP: serversAddr.As16(), Port: 5060}}, Stream: directory.Stream{Copies: true},
	}})
	in := &directory.MappingGateway{ID: "in", Account: "acme", Addrs: []core.Prefix{{IP: customer.As16(), Bits: 128}}}
	out := &directory.RoutingGateway{ID: "out", Account: "telco", Prefixes: []string{"86"}, Stream: directory.Stream{URL: "ws://127.0.0.1:81"}}
	in.Profile.Recording.CopyTo, out.Profile.Recording.CopyTo = "notes", "srs"
	d.do(&fsm.Put{Record: in})
	d.do(&fsm.Put{Record: out})
	return d
}

func (d *streamsDay) servers() map[string]*streamtest.Server {
	return map[string]*streamtest.Server{"agent": &d.agent, "receiver": &d.notes}
}

// serve runs the agent and the receivers.
func (d *streamsDay) serve(ctx context.Context) {
	process := d.Net.Host("servers", serversAddr).Start()
	var running sync.WaitGroup
	defer running.Wait()
	for i, server := range []*streamtest.Server{&d.agent, &d.notes} {
		l, err := process.Listen(at(serversAddr, 81+uint16(i)))
		if err != nil {
			d.t.Error(err)
			return
		}
		context.AfterFunc(ctx, func() { l.Close() })
		running.Go(func() {
			server.Serve(l)
			server.Close()
		})
	}
	d.srs.sessions, d.srs.dialogs, d.srs.sources = map[core.CallID][]*recorderSession{}, map[string]*recorderSession{}, map[string]*int{}
	for _, port := range []uint16{5060, 40000} {
		conn, err := process.ListenPacket(at(serversAddr, port))
		if err != nil {
			d.t.Error(err)
			return
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		running.Go(func() { d.srs.serve(conn) })
	}
}

// checkStreams verifies that all connections of a call to a server have one ID, and that each but the first says that it resumes.
// A call that has met no fault and no move must have reached all servers. It returns the CDRs of the answered calls.
func (d *streamsDay) checkStreams() []calls.CDR {
	h := d.recorder.History()
	answered := slices.DeleteFunc(slices.Clone(h.Finals[0].CDRs), func(r calls.CDR) bool { return r.Answered == 0 })
	for _, r := range answered {
		from, to := r.Answered.Std().Sub(d.start), r.Ended.Std().Sub(d.start)
		calm := len(r.Owners) <= 1 && !slices.ContainsFunc(h.Windows, func(w chaos.Window) bool { return w.From <= to && from <= w.To })
		for name, server := range d.servers() {
			conns := streamsOf(server, r.Call)
			if calm && len(conns) == 0 || len(conns) > 1 && slices.ContainsFunc(conns[1:], func(c *streamtest.Conn) bool {
				return parameter(c, "resumed") != "true" || c.Messages("start")[0].StreamSid != conns[0].Messages("start")[0].StreamSid
			}) {
				d.t.Errorf("CDR %d: the %s has had %d connections: %s", r.Seq, name, len(conns), summary(conns))
			}
		}
		if got := d.srs.sessions[r.Call]; calm && (len(got) == 0 || !got[len(got)-1].ended) {
			d.t.Errorf("CDR %d: the recorder has had the sessions %v", r.Seq, got)
		}
	}
	return answered
}

// streamsOf returns the connections that have carried a call, in the order of their epochs.
func streamsOf(s *streamtest.Server, id core.CallID) []*streamtest.Conn {
	conns := slices.DeleteFunc(s.Conns(), func(c *streamtest.Conn) bool {
		start := c.Messages("start")
		return len(start) == 0 || start[0].Start.CallSid != hex.EncodeToString(id[:])
	})
	epoch := func(c *streamtest.Conn) int {
		n, _ := strconv.Atoi(parameter(c, "epoch")) // TestStreamsOutliveTheOwner checks the text
		return n
	}
	slices.SortStableFunc(conns, func(a, b *streamtest.Conn) int { return cmp.Compare(epoch(a), epoch(b)) })
	return conns
}

func parameter(c *streamtest.Conn, name string) string {
	return c.Messages("start")[0].Start.CustomParameters[name]
}

func summary(conns []*streamtest.Conn) (text string) {
	for _, c := range conns {
		start := c.Messages("start")[0]
		text += fmt.Sprintf("\n%s %v, %d media, %d stop", start.StreamSid, start.Start.CustomParameters, len(c.Messages("media")), len(c.Messages("stop")))
	}
	return text
}

// recorder is a SIPREC server that accepts all sessions, and counts their RTP packets.
type recorder struct {
	mu       sync.Mutex                         // guards the fields below while the day runs
	sessions map[core.CallID][]*recorderSession // by the session_id in the metadata
	dialogs  map[string]*recorderSession        // by Call-ID
	sources  map[string]*int                    // the counter of each offered address
}

type recorderSession struct {
	packets [2]int
	ended   bool
}

func (s *recorderSession) String() string { return fmt.Sprint(s.packets, " ended: ", s.ended) }

var (
	copiedHeaders = regexp.MustCompile(`(?m)^(Via|From|To|Call-ID|CSeq): .*`)
	offeredMedia  = regexp.MustCompile(`(?s)c=IN IP4 (\S+).*m=audio (\d+).*m=audio (\d+).*session_id="([^"]+)"`)
)

func (r *recorder) serve(conn net.PacketConn) {
	buf := make([]byte, 8000)
	for n, from, err := conn.ReadFrom(buf); err == nil; n, from, err = conn.ReadFrom(buf) {
		if reply := r.receive(string(buf[:n]), from); reply != "" {
			_, _ = conn.WriteTo([]byte(reply), from) // a failure shows as a missing session
		}
	}
}

// receive handles an RTP packet or a SIP request, and returns the response, if any.
func (r *recorder) receive(packet string, from net.Addr) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if count := r.sources[from.String()]; count != nil {
		*count++
		return ""
	}
	method, _, _ := strings.Cut(packet, " ")
	if !slices.Contains([]string{"INVITE", "BYE", "OPTIONS"}, method) {
		return ""
	}
	head, dialog, body := "SIP/2.0 200 OK\r\n", "", ""
	for _, line := range copiedHeaders.FindAllString(packet, -1) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "To:") && !strings.Contains(line, ";tag=") {
			line += ";tag=srs"
		} else if strings.HasPrefix(line, "Call-ID:") {
			dialog = line
		}
		head += line + "\r\n"
	}
	s := r.dialogs[dialog]
	if offer := offeredMedia.FindStringSubmatch(packet); offer != nil && s == nil {
		var id core.CallID
		raw, _ := base64.StdEncoding.DecodeString(offer[4]) // a failure shows as a missing session
		copy(id[:], raw)
		s = &recorderSession{}
		r.dialogs[dialog], r.sessions[id] = s, append(r.sessions[id], s)
		r.sources[offer[1]+":"+offer[2]], r.sources[offer[1]+":"+offer[3]] = &s.packets[0], &s.packets[1]
	}
	if method == "INVITE" {
		head += fmt.Sprintf("Contact: <sip:%s>\r\nContent-Type: application/sdp\r\n", serversAddr)
		body = fmt.Sprintf("v=0\r\no=- 1 1 IN IP4 %[1]s\r\ns=-\r\nc=IN IP4 %[1]s\r\nt=0 0\r\n", serversAddr) + strings.Repeat("m=audio 40000 RTP/AVP 8\r\na=recvonly\r\n", 2)
	} else if method == "BYE" && s != nil {
		s.ended = true
	}
	return fmt.Sprintf("%sContent-Length: %d\r\n\r\n%s", head, len(body), body)
}
