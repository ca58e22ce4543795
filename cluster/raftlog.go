package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// newRaftLogger makes raft write to slog.
func newRaftLogger(l *slog.Logger) hclog.Logger {
	if !l.Enabled(context.Background(), slog.LevelError) {
		return hclog.NewNullLogger()
	}
	out := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Output: io.Discard, Level: hclog.Error})
	out.RegisterSink(raftLog{l})
	return out
}

type raftLog struct{ *slog.Logger }

// Accept implements hclog.SinkAdapter. Raft's own messages are mainly for debugging, because the cluster's events
// already report the leader and absent members. Raft logs every lost connection as an error, but Accept logs it as a
// warning at most.
func (r raftLog) Accept(_ string, level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	if level >= hclog.Warn && !routine(msg) {
		to = slog.LevelWarn
	}
	for i := 1; i < len(args); i += 2 {
		if err, ok := args[i].(error); ok && (errors.Is(err, net.ErrClosed) || errors.Is(err, errAway)) {
			to = slog.LevelDebug // this node is stopping, or the peer is known to be down
		}
		if args[i-1] == slog.TimeKey {
			args[i-1] = "took" // avoid a duplicate of slog's own "time" key
		}
		args[i] = plain(args[i])
	}
	r.Log(context.Background(), to, "raft: "+msg, args...)
}

// routine reports whether a Raft warning is routine: Raft repeats it several times per second while a node is down, or
// logs it whenever a node returns. These warnings can be hidden safely, because the cluster's events already report a
// lost node and a lost leader.
func routine(msg string) bool {
	for _, prefix := range []string{
		"heartbeat timeout reached, starting election",
		"Election timeout reached",
		"failed to make requestVote RPC",
		"failed to heartbeat to",
		"failed to appendEntries to",
		"failed to pipeline appendEntries",
		"failed to get previous log", // caused by a commit hint that came too early
		"appendEntries rejected",
		"rejecting vote request since we have a leader",
		"rejecting pre-vote request since we have a leader",
	} {
		if strings.HasPrefix(msg, prefix) {
			return true
		}
	}
	return msg == "failed to contact"
}

// plain converts a value from Raft's log so that it is readable in JSON. Package hclog defers formatting, and slog's
// JSON handler ignores String methods.
func plain(v any) any {
	switch v := v.(type) {
	case hclog.Format:
		if len(v) > 0 {
			return fmt.Sprintf(fmt.Sprint(v[0]), v[1:]...)
		}
	case raft.Server:
		return string(v.ID)
	case error:
		return v.Error()
	case fmt.Stringer:
		return v.String()
	}
	return v
}
