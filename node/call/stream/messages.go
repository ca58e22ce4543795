package stream

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
	"time"

	"github.com/gobwas/ws"

	"tandem/media/codec"
	"tandem/media/feed"
)

// trackNames names the audio of the caller and of the callee.
var trackNames = [2]string{"inbound", "outbound"}

// object is a JSON object.
type object = map[string]any

// messages queues our messages on one connection. As in Twilio's messages, all counters are strings.
type messages struct {
	conn     *conn
	id       string
	sequence uint64
	chunks   [2]uint64
	text     []byte
}

// begin queues the messages "connected" and "start".
func (m *messages) begin(s *Start, agent, resumed bool) {
	m.conn.queue(ws.OpText, []byte(`{"event":"connected","protocol":"Call","version":"1.0.0"}`))
	tracks := trackNames[:]
	if agent {
		tracks = tracks[:1]
	}
	m.event("start", object{
		"streamSid": m.id, "accountSid": s.Account, "callSid": s.Call, "tracks": tracks,
		"mediaFormat": object{"encoding": "audio/x-mulaw", "sampleRate": codec.NarrowRate, "channels": 1},
		"customParameters": object{
			"from": s.From, "to": s.To, "resumed": strconv.FormatBool(resumed), "epoch": strconv.FormatUint(s.Epoch, 10),
		},
	})
}

func (m *messages) key(key byte) {
	m.event("dtmf", object{"track": "inbound_track", "digit": string(key)})
}

func (m *messages) mark(name string) { m.event("mark", object{"name": name}) }

func (m *messages) stop(s *Start) {
	m.event("stop", object{"accountSid": s.Account, "callSid": s.Call})
}

func (m *messages) event(name string, body object) {
	text, _ := json.Marshal(body) // strings and numbers cannot fail
	m.finish(append(m.open(name), text...))
}

// media queues one piece of audio. It builds the JSON itself, because it runs 50 times per second for each track.
func (m *messages) media(channel int, at time.Duration, pcm []int16) {
	var law [feed.Samples]byte
	for i, sample := range pcm {
		law[i] = codec.MuLaw(int(sample))
	}
	m.chunks[channel]++
	b := append(append(m.open("media"), `{"track":"`...), trackNames[channel]...)
	b = strconv.AppendUint(append(b, `","chunk":"`...), m.chunks[channel], 10)
	b = strconv.AppendInt(append(b, `","timestamp":"`...), at.Milliseconds(), 10)
	b = base64.StdEncoding.AppendEncode(append(b, `","payload":"`...), law[:])
	m.finish(append(b, `"}`...))
}

// open returns the beginning of a message, up to its body.
func (m *messages) open(event string) []byte {
	m.sequence++
	b := append(append(m.text[:0], `{"event":"`...), event...)
	b = strconv.AppendUint(append(b, `","sequenceNumber":"`...), m.sequence, 10)
	b = append(append(b, `","streamSid":"`...), m.id...)
	return append(append(append(b, `","`...), event...), `":`...)
}

func (m *messages) finish(b []byte) {
	m.text = append(b, '}')
	m.conn.queue(ws.OpText, m.text)
}
