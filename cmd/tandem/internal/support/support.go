// Package support writes a support bundle: a ZIP file with the diagnostics of each node, which an operator can give to
// someone outside the company.
//
// It requests only a fixed list of diagnostics, and never accounts, gateways, calls, CDRs or keys. Alarms and logs can
// still quote a telephone number or a URL, so every text is redacted before it enters the bundle.
package support

import (
	"archive/zip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"time"

	"tandem/cmd/tandem/internal/cli"
	"tandem/node/client"
)

// diagnostics lists the API paths that are read from each node. The nodes of a troubled cluster may disagree, so even
// replicated data is read from all of them.
var diagnostics = []string{
	"status", "members", "nodes", "addresses", "clock", "raft/peers", "raft/elections", "raft/hashes",
	"alarms", "findings", "params", "cdrs/history", "hosts",
}

// cpuProfile is the length of each node's CPU profile. The nodes are read one after another.
const cpuProfile = 2 * time.Second

// Bundle is a support bundle that is being written. It is complete only after [Bundle.Close].
type Bundle struct {
	// Nodes lists the names of the nodes that have responded.
	Nodes []string
	// Missing describes each part that could not be collected, and the reason.
	Missing []string

	archive *zip.Writer
	logs    int
	err     error // the first error from writing
}

// New starts a bundle that is written to w.
func New(w io.Writer) *Bundle { return &Bundle{archive: zip.NewWriter(w)} }

// AddNode adds the diagnostics of the node that c addresses. The timeout applies to each request. AddNode returns an
// error if the node does not report its status. That error and all later errors are also recorded in b.Missing.
func (b *Bundle) AddNode(ctx context.Context, c *client.Client, timeout time.Duration) error {
	first, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	status, _, err := c.Status(first)
	if err != nil {
		b.miss("a node", err)
		return err
	}
	b.Nodes = append(b.Nodes, status.Node)
	add := func(name string, get func(context.Context) ([]byte, error)) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		name = path.Join("/", status.Node, name)[1:]
		if content, err := get(ctx); err != nil {
			b.miss(name, err)
		} else {
			b.write(name, content)
		}
	}
	for _, diagnostic := range diagnostics {
		add(diagnostic+".json", func(ctx context.Context) ([]byte, error) {
			body, _, err := c.Raw(ctx, http.MethodGet, "/"+diagnostic, "", nil)
			if err != nil {
				return nil, err
			}
			return redactJSON(body, "  ")
		})
	}
	add("alarm-events.json", func(ctx context.Context) ([]byte, error) { return alarmHistory(ctx, c) })
	add("metrics.txt", func(ctx context.Context) ([]byte, error) {
		text, err := c.Cluster().Metrics(ctx)
		return redactMetrics(text), err
	})
	timeout += cpuProfile
	for _, kind := range []string{client.ProfileGoroutine, client.ProfileHeap, client.ProfileCPU} { // they hold only the names of functions
		add(kind+".pprof", func(ctx context.Context) ([]byte, error) { return c.Profile(ctx, kind, cpuProfile) })
	}
	return nil
}

// alarmHistory returns all pages of the alarm history, because a storm of alarms pushes its cause off the first page.
func alarmHistory(ctx context.Context, c *client.Client) ([]byte, error) {
	events, err := cli.Collect(0, client.Each(ctx, client.AlarmQuery{Page: cli.Page(0)}, c.AlarmEvents))
	if err != nil {
		return nil, err
	}
	document, err := json.Marshal(events)
	if err != nil {
		return nil, err
	}
	return redactJSON(document, "  ")
}

// AddLog adds a node's log, whose lines are JSON objects or plain text.
func (b *Bundle) AddLog(file string, log []byte) {
	b.logs++ // files from different directories may have the same name
	b.write(fmt.Sprintf("logs/%d-%s", b.logs, redact(path.Base(file))), redactLog(log))
}

// Close adds the list of missing parts and completes the archive. It returns the first error from writing.
func (b *Bundle) Close() error {
	if len(b.Missing) > 0 {
		b.write("missing.txt", []byte(strings.Join(b.Missing, "\n")+"\n"))
	}
	return errors.Join(b.err, b.archive.Close())
}

func (b *Bundle) miss(what string, why error) {
	b.Missing = append(b.Missing, what+": "+redact(why.Error()))
}

func (b *Bundle) write(name string, content []byte) {
	if b.err != nil {
		return
	}
	var w io.Writer
	if w, b.err = b.archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Now()}); b.err == nil {
		_, b.err = w.Write(content)
	}
}
