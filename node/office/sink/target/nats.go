package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// duplicateWindow is how long a stream created by this package remembers message IDs to detect duplicates.
const duplicateWindow = time.Hour

// jetStream is a Target that publishes each record to NATS JetStream as a JSON message. The server drops duplicates by
// their message ID.
type jetStream struct {
	conn    *nats.Conn
	stream  nats.JetStreamContext
	subject string
	closed  chan struct{}
}

func openNATS(ctx context.Context, c Config) (_ Target, err error) {
	t := &jetStream{subject: cmp.Or(c.Subject, "tandem.cdr"), closed: make(chan struct{})}
	login := nats.Token(c.Password)
	if c.Username != "" {
		login = nats.UserInfo(c.Username, c.Password)
	}
	t.conn, err = nats.Connect(c.URL.Scheme+"://"+c.URL.Host, login, nats.Name("tandem"), nats.NoReconnect(),
		nats.SetCustomDialer(c.Dialer), nats.FlusherTimeout(dialTimeout),
		nats.ClosedHandler(func(*nats.Conn) { close(t.closed) }),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})) // keep errors off stderr; LastError reports them
	if err != nil {
		return nil, err
	}
	if err := t.createStream(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("stream of subject %s: %w", t.subject, err), t.conn.LastError(), t.Close())
	}
	return t, nil
}

func (t *jetStream) createStream(ctx context.Context) (err error) {
	if t.stream, err = t.conn.JetStream(nats.PublishAsyncMaxPending(2 * BatchSize("nats"))); err != nil {
		return err
	}
	if _, err = t.stream.StreamNameBySubject(t.subject, nats.Context(ctx)); errors.Is(err, nats.ErrNoMatchingStream) {
		name := strings.ToUpper(strings.ReplaceAll(t.subject, ".", "_"))
		_, err = t.stream.AddStream(&nats.StreamConfig{Name: name, Subjects: []string{t.subject}, Duplicates: duplicateWindow}, nats.Context(ctx))
	}
	return err
}

func (t *jetStream) Write(ctx context.Context, b Batch) error {
	acks := make([]nats.PubAckFuture, len(b.Records))
	for i := range b.Records {
		r := &b.Records[i]
		body, err := r.MarshalJSON()
		if err == nil {
			acks[i], err = t.stream.PublishAsync(t.subject, body, nats.MsgId(fmt.Sprintf("%s:%d", t.subject, r.id())))
		}
		if err != nil {
			return err
		}
	}
	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			return err
		case <-t.closed:
			return nats.ErrConnectionClosed
		case <-ctx.Done():
			return errors.Join(ctx.Err(), t.conn.LastError())
		}
	}
	return nil
}

func (t *jetStream) Close() error {
	if t.stream != nil {
		t.stream.CleanupPublisher()
	}
	t.conn.Close()
	return nil
}
