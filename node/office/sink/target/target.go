// Package target writes CDRs to other systems: hourly files, PostgreSQL, ClickHouse, webhooks, RADIUS accounting, NATS
// JetStream and OpenTelemetry collectors.
//
// It never retries and knows nothing about the cluster. If a write returns nil, the other system has acknowledged it.
// Any write may be repeated, because the record IDs make duplicates harmless.
//
//	t, err := target.Open(ctx, target.Config{Type: "postgres", URL: u, Dialer: target.Dialer(nil)})
//	err = t.Write(ctx, target.Batch{Records: records})
package target

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"tandem/fsm/core"
	"tandem/node/host/outbound"
)

// Target is an open connection to another system. It is not safe for concurrent use. After an error, the caller must
// close it and open a new Target.
type Target interface {
	Write(context.Context, Batch) error
	Close() error
}

// Dropped is the error of a write that the other system has accepted only in part, and that must not be repeated. It is the
// highest number of records that can be affected. The Target remains usable.
type Dropped int

func (d Dropped) Error() string {
	return fmt.Sprintf("the server has dropped up to %d records", int(d))
}

// Batch is a list of records in ascending order of ID. It may be empty.
type Batch struct {
	Records []Record
	// Until is an optional watermark: all records booked before this time should be in this batch or an earlier one.
	Until time.Time
	// Attempt counts the delivery attempts from 1. It is greater than 1 after a failed attempt.
	Attempt int
}

// Config describes where records are sent. Each type of target uses only the fields that apply to it.
type Config struct {
	Type               string
	URL                *url.URL
	Username, Password string
	Dialer             *net.Dialer
	// Dial replaces Dialer for the targets that use HTTP. It may be nil.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	Table   string // an SQL identifier that needs no quoting; defaults to DefaultTable
	Subject string // NATS subject; defaults to "tandem.cdr"

	Dir    string // output directory of a file target
	Format string // file format: "csv" (the default), "jsonl" or "pipe"
	Epoch  int64  // when it increases, a file target rewrites records that it already wrote
	// Branches is the cluster's ancestry. A file target stores the current branch with its position.
	Branches core.Ancestry
}

// DefaultTable is the table name used if a sink does not specify a table.
const DefaultTable = "tandem_cdr"

// Open connects to a target and creates its directory, table or stream if that does not exist.
func Open(ctx context.Context, c Config) (Target, error) {
	switch c.Type {
	case "file":
		return openFiles(c)
	case "postgres":
		return openPostgres(ctx, c)
	case "clickhouse":
		return openClickHouse(ctx, c)
	case "nats":
		return openNATS(ctx, c)
	case "radius":
		return accounting{c}, nil
	case "webhook":
		return hook{c.Endpoint()}, nil
	case "otlp":
		return newCollector(c), nil
	}
	return nil, fmt.Errorf("a sink of type %q does not receive CDRs", c.Type)
}

// BatchSize returns the maximum number of records per batch for a type of target.
func BatchSize(kind string) int {
	switch kind {
	case "webhook", "otlp", "radius": // web servers limit body size to 1 MB; RADIUS sends each record singly
		return 250
	}
	return 4000
}

// ParseURL parses the URL of a target. It rejects credentials, because URLs are displayed to users. It also rejects
// PostgreSQL options other than sslmode, because they could name files on the node or other hosts.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Fragment != "" {
		return nil, errors.New("must have the form SCHEME://HOST[:PORT][/PATH]")
	}
	if u.User != nil || u.Query().Has("password") {
		return nil, errors.New("must not contain credentials, because staff can read it: use the settings username and password")
	}
	modes := []string{"", "sslmode=disable", "sslmode=prefer", "sslmode=require", "sslmode=verify-ca", "sslmode=verify-full"}
	if u.Scheme != "http" && u.Scheme != "https" && !slices.Contains(modes, u.RawQuery) {
		return nil, errors.New("the only option is PostgreSQL's sslmode: disable, prefer, require, verify-ca or verify-full")
	}
	return u, nil
}

const dialTimeout = 5 * time.Second

// Dialer returns a dialer that connects only to the allowed networks. If allowed is empty, [outbound.Usual] applies.
func Dialer(allowed []netip.Prefix) *net.Dialer {
	return outbound.Config{Policy: outbound.Only(allowed, "sinks.allow in the node's configuration"), Timeout: dialTimeout}.Dialer()
}
