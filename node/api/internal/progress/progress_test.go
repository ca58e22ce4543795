package progress

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/node/client"
	"tandem/node/data/cdr"
)

// pipes is a listener for virtual time.
type pipes chan net.Conn

func (p pipes) Addr() net.Addr { return new(net.TCPAddr) }
func (p pipes) Close() error   { close(p); return nil }

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

// export requests an export from a handler, with a timeout of 15 s on both sides. It returns the last reported progress.
func export(t *testing.T, out io.Writer, handler http.HandlerFunc) (done uint64, err error) {
	synctest.Test(t, func(t *testing.T) {
		listener, server := make(pipes), http.Server{Handler: Handler(handler), WriteTimeout: 15 * time.Second}
		go func() { _ = server.Serve(listener) }()
		defer server.Close()
		c, _ := client.New(client.Config{Addrs: []string{"http://node"}, HTTP: &http.Client{Transport: &http.Transport{
			DialContext: func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				listener <- far
				return near, nil
			},
		}}})
		c = c.Watched(client.Watcher{Timeout: 15 * time.Second, Progress: func(n, _ uint64) { done = n }})
		_, err = c.ExportCDRs(t.Context(), client.CDRQuery{}, "csv", out)
	})
	return done, err
}

func TestWorkOutlastsTheTimeouts(t *testing.T) {
	var out strings.Builder
	done, err := export(t, &out, func(w http.ResponseWriter, r *http.Request) {
		for i := range uint64(3) {
			_ = cdr.Progress(r.Context())(i, 3)
			time.Sleep(5 * time.Minute)
			fmt.Fprintln(w, i)
		}
	})
	if err != nil || done != 2 || out.String() != "0\n1\n2\n" {
		t.Errorf("progress %d, output %q, error %v", done, &out, err)
	}
}

func TestSilentNodeTimesOut(t *testing.T) {
	_, err := export(t, io.Discard, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
}

func TestCutIsNoticedBehindAProxy(t *testing.T) {
	_, err := export(t, io.Discard, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", client.FramesType)
		fmt.Fprint(w, `{"status":200}`+"\n"+`{"bytes":2}`+"\n1\n")
	})
	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Error(err)
	}
}

type stalled struct{}

func (stalled) Write(b []byte) (int, error) {
	time.Sleep(2 * stallTime)
	return len(b), nil
}

func TestStalledClientIsDisconnected(t *testing.T) {
	_, err := export(t, stalled{}, func(w http.ResponseWriter, r *http.Request) {
		for i := 0; i < 100 && cdr.Progress(r.Context())(0, 0) == nil; i++ {
			fmt.Fprintln(w, i)
		}
	})
	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Error(err)
	}
}
