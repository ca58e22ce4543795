package target

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// postgres is a Target that copies each batch into a temporary table and inserts the new rows from there.
type postgres struct {
	conn  *pgconn.PgConn
	table string
}

// maxPostgresMessage is the maximum size of a server message, in bytes. It limits the memory that a server can make the
// node allocate.
const maxPostgresMessage = 1 << 20

// begin is the SQL that starts a transaction. It forces a durable commit regardless of the server's default, because
// the sink's cursor advances after the commit. Its timeouts keep a frozen node from holding locks for long.
const begin = `BEGIN; SET LOCAL idle_in_transaction_session_timeout = '20s'; SET LOCAL statement_timeout = '30s';
SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off';`

func openPostgres(ctx context.Context, c Config) (Target, error) {
	config, err := pgconn.ParseConfig(c.URL.String())
	if err != nil {
		return nil, err
	}
	config.User, config.Password, config.DialFunc = c.Username, c.Password, c.Dialer.DialContext
	config.RuntimeParams = map[string]string{"application_name": "tandem", "client_encoding": "UTF8"}
	config.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		f := pgproto3.NewFrontend(r, w)
		f.SetMaxBodyLen(maxPostgresMessage)
		return f
	}
	p := &postgres{table: cmp.Or(c.Table, DefaultTable)}
	if p.conn, err = pgconn.ConnectConfig(ctx, config); err != nil {
		return nil, causeOf(err)
	}
	// Require an encoding that accepts all characters. Otherwise a single unsupported character in a CDR, which a
	// calling party can cause, would block the sink.
	if encoding := p.conn.ParameterStatus("server_encoding"); encoding != "UTF8" && encoding != "SQL_ASCII" {
		return nil, errors.Join(fmt.Errorf("the database's encoding is %s: create one with ENCODING 'UTF8'", encoding), p.Close())
	}
	// Check for the table first, so that a user without the CREATE privilege can use an existing table.
	found, err := p.value(ctx, "SELECT to_regclass('"+p.table+"')")
	if err == nil && found == "" {
		_, err = p.value(ctx, begin+strings.Join(Schema("postgres", p.table), ";")+"; COMMIT")
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create table %s: %w", p.table, err), p.Close())
	}
	return p, nil
}

// causeOf extracts the underlying cause from a connection error that lists every attempt, with and without TLS.
func causeOf(err error) error {
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refusal
	}
	if network, ok := errors.AsType[*net.OpError](err); ok {
		return network
	}
	return err
}

func (p *postgres) Write(ctx context.Context, b Batch) error {
	if len(b.Records) == 0 {
		return nil
	}
	sql := strings.NewReplacer("$table", p.table, "$batch", "pg_temp."+p.table+"_batch", "$columns", columnNames()).Replace
	_, err := p.value(ctx, sql(begin+"CREATE TEMP TABLE IF NOT EXISTS $batch ON COMMIT DELETE ROWS AS SELECT $columns FROM $table WITH NO DATA"))
	if err != nil {
		return err
	}
	if _, err := p.conn.CopyFrom(ctx, bytes.NewReader(tabSeparated(b.Records, timeLayout)), sql("COPY $batch FROM STDIN")); err != nil {
		return err
	}
	// Detect a table that is shared by two clusters. Both clusters would use the same CDR IDs, and the insert below
	// would silently drop one cluster's records as duplicates.
	foreign, err := p.value(ctx, sql(fmt.Sprintf(
		"SELECT min(id) FROM $batch b JOIN $table t USING (id) WHERE t.id BETWEEN %d AND %d AND t.call_id <> b.call_id",
		b.Records[0].id(), b.Records[len(b.Records)-1].id())))
	if err != nil {
		return err
	}
	if foreign != "" {
		return fmt.Errorf("table %s already has a different call with id %s: give each cluster its own table", p.table, foreign)
	}
	_, err = p.value(ctx, sql("INSERT INTO $table ($columns) SELECT * FROM $batch ON CONFLICT DO NOTHING; COMMIT"))
	return err
}

// Newest implements [Keeper].
func (p *postgres) Newest(ctx context.Context, from, to uint64) (Mark, error) {
	row, err := p.value(ctx, fmt.Sprintf("SELECT concat_ws(' ', id, floor(extract(epoch FROM booked))::bigint, call_id) FROM %s "+
		"WHERE id BETWEEN %d AND %d ORDER BY id DESC LIMIT 1", p.table, from, to))
	if err != nil {
		return Mark{}, err
	}
	return parseMark(row)
}

// value executes SQL statements and returns the last row of their results as text. NULL is returned as "".
func (p *postgres) value(ctx context.Context, sql string) (last string, _ error) {
	results := p.conn.Exec(ctx, sql)
	for results.NextResult() {
		for rows := results.ResultReader(); rows.NextRow(); {
			last = string(bytes.Join(rows.Values(), nil))
		}
	}
	return last, results.Close()
}

func (p *postgres) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return p.conn.Close(ctx)
}
