package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// clickHouse is a Target that inserts records into ClickHouse over HTTP. The URL's query may specify the database and
// settings.
type clickHouse struct {
	poster
	url, table string
}

var errNoClickHouse = errors.New("the server is not ClickHouse: check the url")

func openClickHouse(ctx context.Context, c Config) (Target, error) {
	c.Username = cmp.Or(c.Username, "default")
	// By default, a Distributed table acknowledges rows before its shards have them.
	u, settings := *c.URL, c.URL.Query()
	if !settings.Has("insert_distributed_sync") {
		settings.Set("insert_distributed_sync", "1")
	}
	u.RawQuery = settings.Encode()
	t := &clickHouse{newPoster(c), u.String(), cmp.Or(c.Table, DefaultTable)}
	if err := t.create(ctx); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}

func (t *clickHouse) create(ctx context.Context) error {
	for i, name := range []string{t.table, t.table + "_calls"} {
		exists, err := t.run(ctx, []byte("EXISTS TABLE "+name))
		switch {
		case err != nil, exists == "1\n":
		case exists == "0\n":
			_, err = t.run(ctx, []byte(Schema("clickhouse", t.table)[i]))
		default: // reject other servers, which could return 200 without storing the records
			err = errNoClickHouse
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *clickHouse) Write(ctx context.Context, b Batch) error {
	if len(b.Records) == 0 {
		return nil
	}
	answer, err := t.run(ctx, fmt.Appendf(nil, "INSERT INTO %s (%s) FORMAT TabSeparated\n%s", t.table, columnNames(), tabSeparated(b.Records, time.DateTime)))
	if err == nil && strings.TrimSpace(answer) != "" { // for example, the maintenance page of a proxy
		return errNoClickHouse
	}
	return err
}

// Newest implements [Keeper].
func (t *clickHouse) Newest(ctx context.Context, from, to uint64) (Mark, error) {
	row, err := t.run(ctx, fmt.Appendf(nil, "SELECT id, toUInt32(booked), call_id FROM %s WHERE id >= %d AND id <= %d "+
		"ORDER BY id DESC LIMIT 1 FORMAT TabSeparated", t.table, from, to))
	if err != nil {
		return Mark{}, err
	}
	return parseMark(row)
}

// run executes a statement. It returns a ClickHouse exception as an error, even if it came with status 200. A response
// body that is not a ClickHouse exception is never quoted in the error, because it may come from some other server.
func (t *clickHouse) run(ctx context.Context, sql []byte) (string, error) {
	answer, err := t.post(ctx, t.url, "text/plain", sql)
	if _, exception, ok := strings.Cut(answer, "DB::Exception: "); ok {
		return "", fmt.Errorf("clickhouse: %s", exception)
	}
	return answer, err
}
