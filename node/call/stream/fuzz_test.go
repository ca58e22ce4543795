package stream

import (
	"bufio"
	"bytes"
	"testing"

	"github.com/gobwas/ws"
)

// FuzzMessages checks that an agent's messages, one per line, keep the queue within its limits, and that every accepted mark
// is returned exactly once.
func FuzzMessages(f *testing.F) {
	f.Add([]byte(`{"event":"media","streamSid":"MZ1","media":{"payload":"//9/fw=="}}` + "\n" + `{"event":"mark","mark":{"name":"a"}}`))
	f.Add([]byte(`{"event":"mark","mark":{"name":"\ud800"}}` + "\n" + `{"event":"clear"}` + "\n" + `{"event":"media","media":{"payload":[1]}}`))
	f.Fuzz(func(t *testing.T, input []byte) {
		var p playout
		accepted, returned := 0, 0
		for line := range bytes.Lines(input) {
			before := len(p.marks)
			p.obey(line)
			if accepted += len(p.marks) - before; p.audio.Len() > maxAudio || len(p.marks) > maxMarks {
				t.Fatalf("%d samples and %d marks wait", p.audio.Len(), len(p.marks))
			}
			p.read(make([]int16, len(line)%200))
			returned += len(p.played())
		}
		p.obey([]byte(`{"event":"clear"}`))
		if returned += len(p.played()); returned != accepted || p.audio.Len() != 0 {
			t.Errorf("%d of %d marks were returned, and %d samples wait", returned, accepted, p.audio.Len())
		}
	})
}

// FuzzFrames checks that no data from a server yields a message that is longer than that data.
func FuzzFrames(f *testing.F) {
	f.Add(ws.MustCompileFrame(ws.NewTextFrame([]byte(`{"event":"clear"}`))))
	f.Add([]byte("\x01\x01a\x89\x01p\x89\x00\x80\x01b\x88\x02\x03\xe8"))
	f.Add([]byte("\x81\x7f\x7f\xff\xff\xff\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, input []byte) {
		c := &conn{in: bufio.NewReader(bytes.NewReader(input)), pings: make(chan []byte, 1)}
		for {
			text, err := c.readFrame()
			if len(text) > len(input) || cap(c.message) > 2*maxMessage {
				t.Fatalf("a message of %d bytes in a buffer of %d", len(text), cap(c.message))
			}
			if err != nil {
				return
			}
		}
	})
}
