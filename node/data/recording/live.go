package recording

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"time"

	"tandem/fsm/core"
	"tandem/media/record"
)

const (
	// LongestListen is the time after which a live stream ends.
	LongestListen = 30 * time.Minute
	// pollEvery is how often a live stream fetches audio from the call's owner, and pollWait is the timeout for that.
	pollEvery, pollWait = 200 * time.Millisecond, time.Second
	// listenerLifetime is how long the node that relays a call keeps copying its audio after a live listener's last
	// poll.
	listenerLifetime = 5 * time.Second
	// maxListeners limits how many live-listening sessions can receive call audio from this node at the same time,
	// regardless of which node the listening users are connected to.
	maxListeners = 8 * MaxPlaying
)

// listener copies the audio of a call on this node for an operator who listens live. The operator may be connected to
// any node.
type listener struct {
	tap    *record.Tap
	polled time.Time
}

// Listen writes a live call to w as a stereo WAV stream, for at most LongestListen. A node failover causes a period of
// silence, and then the stream continues. The argument owner is a function that returns the node that relays the call.
// Listen calls it five times per second, and ends when it returns false.
func (s *Store) Listen(ctx context.Context, w io.Writer, id core.CallID, answered core.Time, owner func() (core.NodeID, bool)) error {
	start, began := s.cfg.Now().Sub(answered), time.Now()
	mixer, q := record.NewMixer(w, start, start+LongestListen), request{Call: id, Name: rand.Text()}
	_, err := w.Write(record.WAVHeader(LongestListen))
	for tick := time.Tick(pollEvery); err == nil && time.Since(began) < LongestListen; {
		node, live := owner()
		if !live {
			return mixer.Flush(start + time.Since(began))
		}
		asked := time.Since(began)
		polling, cancel := context.WithTimeout(ctx, pollWait)
		answer, _ := s.ask(polling, node, rpcListen, q) // an owner that does not answer is heard as silence
		cancel()
		chunk, _ := record.ParseChunk(answer)
		err = errors.Join(mixer.Add(chunk), mixer.Flush(start+asked-record.Slack))
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick:
		}
	}
	return err
}

// poll serves a user who is listening to a live call. It returns the audio captured since that user's previous request.
func (s *Store) poll(ctx context.Context, q request) ([]byte, error) {
	s.mu.Lock()
	if l := s.listeners[q.Name]; l != nil {
		defer s.mu.Unlock()
		l.polled = time.Now()
		c, open := l.tap.Drain(l.polled)
		if !open { // the call may continue in another session
			delete(s.listeners, q.Name)
		}
		return c.Append(nil), nil
	}
	s.mu.Unlock()
	tap, err := s.cfg.Tap(ctx, q.Call)
	if err != nil {
		return nil, err
	}
	defer s.wakeUp()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.listeners) >= maxListeners || s.listeners[q.Name] != nil {
		tap.Close()
		s.rejected.Add(1)
		return nil, errors.New("too many listeners")
	}
	s.listeners[q.Name] = &listener{tap, time.Now()}
	return nil, nil
}

// expireListeners stops each live audio stream whose listener has stopped polling for audio. The caller must hold s.mu.
func (s *Store) expireListeners() {
	for name, l := range s.listeners {
		if time.Since(l.polled) > listenerLifetime {
			l.tap.Close()
			delete(s.listeners, name)
		}
	}
}
