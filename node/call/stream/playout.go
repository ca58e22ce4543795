package stream

import (
	"bytes"
	"encoding/json"
	"sync"

	"tandem/media/codec"
)

const (
	// maxAudio limits the agent's audio that waits to be played, in samples. Speech is synthesised faster than it is spoken.
	maxAudio = 120 * codec.NarrowRate
	// maxMarks limits the marks that wait. It allows one after each 20 ms of audio.
	maxMarks = 8192
	// maxMarkName limits the name of a mark, in bytes.
	maxMarkName = 256
)

// playout holds the audio that an agent has sent until the call plays it. Audio and marks beyond the limits are dropped.
// Pausing the connection instead would also delay the message "clear".
type playout struct {
	mu      sync.Mutex // guards the fields below
	audio   bytes.Buffer
	taken   int    // samples that have been played
	marks   []mark // oldest first
	reached int    // the number of marks that have been played
	starved bool   // the latest read has found less than it needed
}

// mark is a position in the agent's audio. The agent is told when the audio up to it has been played.
type mark struct {
	name string
	at   int // compared with playout.taken
}

// order is a message from an agent.
type order struct {
	Event string `json:"event"`
	Media struct {
		Payload []byte `json:"payload"`
	} `json:"media"`
	Mark struct {
		Name string `json:"name"`
	} `json:"mark"`
}

// obey applies a message from the agent. It ignores a malformed or unknown message, and returns false if a limit was exceeded.
func (p *playout) obey(text []byte) (fits bool) {
	var o order
	if json.Unmarshal(text, &o) != nil {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.advance()
	switch o.Event {
	case "media":
		room := maxAudio - p.audio.Len()
		p.audio.Write(o.Media.Payload[:min(len(o.Media.Payload), room)])
		return len(o.Media.Payload) <= room
	case "mark":
		if len(p.marks) >= maxMarks || len(o.Mark.Name) > maxMarkName {
			return false
		}
		p.marks = append(p.marks, mark{o.Mark.Name, p.taken + p.audio.Len()})
	case "clear":
		p.taken += p.audio.Len()
		p.audio.Reset()
	}
	return true
}

// advance counts the marks that have been played. The caller holds p.mu.
func (p *playout) advance() {
	for p.reached < len(p.marks) && p.marks[p.reached].at <= p.taken {
		p.reached++
	}
}

// read fills pcm with the next audio, and reports whether marks wait to be returned. If less audio is waiting, the rest may
// be on its way. It is therefore held back once, so that no gap appears inside a word.
func (p *playout) read(pcm []int16) (marked bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(pcm)
	if short := p.audio.Len() > 0 && p.audio.Len() < len(pcm); short && !p.starved {
		p.starved = true
	} else if len(pcm) > 0 {
		law := p.audio.Next(len(pcm))
		for i, code := range law {
			pcm[i] = int16(codec.FromMuLaw(code))
		}
		p.taken, p.starved = p.taken+len(law), false
		p.advance()
	}
	return p.reached > 0
}

func (p *playout) hasPlayed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reached > 0
}

// played removes the marks that have been played or cleared, and returns their names.
func (p *playout) played() (names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.marks[:p.reached] {
		names = append(names, m.name)
	}
	p.marks, p.reached = p.marks[p.reached:], 0
	return names
}

// reset discards everything, as a new owner of the call would have to.
func (p *playout) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.audio.Reset()
	p.marks, p.reached, p.starved = nil, 0, false
}
