// Package target writes call records to other systems: hourly files, PostgreSQL, ClickHouse,
// webhooks, RADIUS accounting, NATS JetStream and OpenTelemetry collectors.
//
// It never retries and knows nothing of the cluster. A write that returns nil is acknowledged
// by the other system; any write may be repeated, and the record's id makes that harmless.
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
	"syscall"
	"time"
)

// Target is an open connection to another system, for one goroutine. After an error it is
// closed and opened again.
type Target interface {
	Write(context.Context, Batch) error
	Close() error
}

// Batch is records in the order of their ids. It may be empty.
type Batch struct {
	Records []Record
	// Until says that no record booked before it is expected any more.
	Until time.Time
	// Attempt is above 1 when an earlier one has failed.
	Attempt int
}

// Config says where records go. Each type reads the fields that concern it.
type Config struct {
	Type               string
	URL                *url.URL
	Username, Password string
	Dialer             *net.Dialer

	Table   string // an identifier that needs no quotes; empty: DefaultTable
	Subject string // empty: "tandem.cdr"

	Dir    string // of the files
	Format string // "csv", "jsonl" or "pipe"; empty: "csv"
	Epoch  int64  // when it grows, files take records again that they have had
}

// DefaultTable is the table of a sink that names none.
const DefaultTable = "tandem_cdr"

// Open connects to a target and creates the directory, table or stream that it lacks.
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
	return nil, fmt.Errorf("type %q takes no call records", c.Type)
}

// BatchSize returns how many records a type of target should get at once.
func BatchSize(kind string) int {
	switch kind {
	case "webhook", "otlp", "radius": // web servers refuse a megabyte, and RADIUS takes a round trip for each
		return 250
	}
	return 4000
}

// ParseURL reads the URL of a target. It refuses credentials, because URLs are shown, and
// the options of PostgreSQL that name files on the node or other hosts.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Fragment != "" {
		return nil, errors.New("want SCHEME://HOST[:PORT][/PATH]")
	}
	if u.User != nil || u.Query().Has("password") {
		return nil, errors.New("it is shown to staff: use the settings username and password")
	}
	modes := []string{"", "sslmode=disable", "sslmode=prefer", "sslmode=require", "sslmode=verify-ca", "sslmode=verify-full"}
	if u.Scheme != "http" && u.Scheme != "https" && !slices.Contains(modes, u.RawQuery) {
		return nil, errors.New("the only option is PostgreSQL's sslmode: disable, prefer, require, verify-ca or verify-full")
	}
	return u, nil
}

const dialTimeout = 5 * time.Second

// metadataIPv6 is the one well-known metadata service that is not link-local.
var metadataIPv6 = netip.MustParseAddr("fd00:ec2::254")

// Dialer returns a dialer that connects only to the allowed networks. Without any it refuses
// only link-local addresses, where clouds hand out the machine's credentials, and multicast.
// It checks the address after name resolution, so DNS cannot lead around it.
func Dialer(allowed []netip.Prefix) *net.Dialer {
	return &net.Dialer{Timeout: dialTimeout, Control: func(_, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return fmt.Errorf("%s is no IP address", address)
		}
		ip := to.Addr().Unmap().WithZone("")
		usual := ip.IsLoopback() || ip.IsGlobalUnicast() && ip != metadataIPv6
		if len(allowed) == 0 && usual || slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Contains(ip) }) {
			return nil
		}
		return errors.New("not allowed: see sinks.allow in the node's configuration")
	}}
}
