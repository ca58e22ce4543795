package migrate

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
)

// maxRows limits the rows of a [Snapshot], and the rates that are copied for private rate groups. Both are kept in memory.
const maxRows = 10_000_000

var errTooLarge = fmt.Errorf("the configuration has more than %d rows: delete unused rate groups from the copy", maxRows)

// Database is a connection to a VOS3000 database. It sends only SELECT statements.
type Database struct {
	// Progress is called during long reads with the number of rows. It may be nil.
	Progress func(task string, done, total uint64)

	db    *sql.DB
	sizes map[string]uint64 // number of rows by table; exact only for MyISAM
}

// Open connects to a database. The name has the form USER@tcp(HOST:PORT)/DATABASE or USER@unix(SOCKET)/DATABASE.
func Open(ctx context.Context, name, password string) (*Database, error) {
	cfg, err := mysql.ParseDSN(name)
	if err != nil || cfg.DBName == "" {
		return nil, errors.New("invalid database: write USER@tcp(HOST:3306)/DATABASE or USER@unix(SOCKET)/DATABASE")
	}
	cfg.Passwd = cmp.Or(cfg.Passwd, password)
	cfg.Timeout = cmp.Or(cfg.Timeout, 10*time.Second)
	cfg.ReadTimeout = cmp.Or(cfg.ReadTimeout, 5*time.Minute)
	cfg.Logger = &mysql.NopLogger{}
	// The tables are in utf8. Old servers do not know the driver's default, utf8mb4, and would fall back to Latin-1.
	if err := cfg.Apply(mysql.Charset("utf8", "utf8_general_ci")); err != nil {
		return nil, err
	}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	d := &Database{db: sql.OpenDB(connector), sizes: map[string]uint64{}}
	if err := d.findTables(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("database %s at %s: %w", cfg.DBName, cfg.Addr, err), d.Close())
	}
	return d, nil
}

// Close closes the connection.
func (d *Database) Close() error { return d.db.Close() }

func (d *Database) findTables(ctx context.Context) error {
	const query = "SELECT table_name, IFNULL(table_rows, 0) AS size FROM information_schema.tables WHERE table_schema = DATABASE()"
	err := d.query(ctx, query, "", "", func(r *row) error {
		d.sizes[r.get("table_name").text] = uint64(r.get("size").float())
		return nil
	})
	needed := strings.Fields(essentialTables)
	for table, companion := range companions {
		if d.sizes[table] > 0 {
			needed = append(needed, companion)
		}
	}
	return cmp.Or(err, d.require(needed...))
}

func (d *Database) require(tables ...string) error {
	for _, table := range tables {
		if _, ok := d.sizes[table]; !ok {
			return fmt.Errorf("table %s not found: check that the dump is complete, and that the user may read all tables", table)
		}
	}
	return nil
}

// IsCopy reports whether the server is read-only. A running VOS3000 needs a server that it can write to.
func (d *Database) IsCopy(ctx context.Context) (bool, error) {
	var state string
	err := d.db.QueryRowContext(ctx, "SELECT @@global.read_only").Scan(&state)
	return state != "0" && state != "OFF", err
}

// Read reads all configuration tables. It fails if the options name a table that does not exist.
func (d *Database) Read(ctx context.Context, o Options) (Snapshot, error) {
	if err := d.require(systemList); err != nil && o.deniesSystemList() {
		return nil, err
	}
	s, err := d.read(ctx, slices.Sorted(maps.Keys(required))...)
	for table := range d.sizes {
		if err == nil && required[table] == "" && !listed(logTables, table) {
			err = d.query(ctx, selectAll(table)+" LIMIT 1", table, "", func(r *row) error {
				s[table] = []*row{r}
				return nil
			})
		}
	}
	return s, err
}

func (d *Database) read(ctx context.Context, tables ...string) (Snapshot, error) {
	if d.size(tables) > maxRows {
		return nil, errTooLarge
	}
	s, count := Snapshot{}, 0
	return s, d.scan(ctx, "reading", tables, func(table string, r *row) error {
		if count++; count > maxRows { // the size may be an estimate
			return errTooLarge
		}
		s[table] = append(s[table], r)
		return nil
	})
}

// cdrTables returns e_cdr and the given number of the newest daily CDR tables.
func (d *Database) cdrTables(days int) []string {
	daily := slices.DeleteFunc(slices.Sorted(maps.Keys(d.sizes)), func(table string) bool {
		_, err := time.Parse("20060102", strings.TrimPrefix(table, "e_cdr_"))
		return err != nil
	})
	return append(daily[max(len(daily)-days, 0):], "e_cdr")
}

// scan reads all rows of the given tables. It skips tables that do not exist.
func (d *Database) scan(ctx context.Context, task string, tables []string, each func(table string, r *row) error) error {
	done, total := uint64(0), d.size(tables)
	for _, table := range tables {
		if _, ok := d.sizes[table]; !ok {
			continue
		}
		err := d.query(ctx, selectAll(table), table, cmp.Or(required[table], cdrColumns), func(r *row) error {
			if done++; d.Progress != nil && (done%1000 == 0 || done == total) {
				d.Progress(task, done, total)
			}
			return each(table, r)
		})
		if err != nil {
			return fmt.Errorf("read table %s: %w", table, err)
		}
	}
	return nil
}

func (d *Database) size(tables []string) (rows uint64) {
	for _, table := range tables {
		rows += d.sizes[table]
	}
	return rows
}

func selectAll(table string) string {
	return "SELECT * FROM `" + strings.ReplaceAll(table, "`", "``") + "`"
}

// query calls each for every row of a result. It fails if the result lacks one of the needed columns.
func (d *Database) query(ctx context.Context, query, table, needed string, each func(*row) error) error {
	rows, err := d.db.QueryContext(ctx, query)
	if err != nil {
		return err
	}
	defer rows.Close()
	types, err := rows.ColumnTypes()
	if err != nil {
		return err
	}
	columns, cells, targets := make([]column, len(types)), make([]sql.NullString, len(types)), make([]any, len(types))
	for i, t := range types {
		columns[i] = newColumn(table, t.Name(), listed("*INT DOUBLE FLOAT DECIMAL", t.DatabaseTypeName()))
		targets[i] = &cells[i]
	}
	for name := range strings.FieldsSeq(needed) {
		if !slices.ContainsFunc(columns, func(c column) bool { return c.name == name }) {
			return fmt.Errorf("column %s not found, so this version of VOS3000 is not supported", name)
		}
	}
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		r := newRow(columns)
		for i, cell := range cells {
			r.cells[i] = cell.String
		}
		if err := each(r); err != nil {
			return err
		}
	}
	return rows.Err()
}
