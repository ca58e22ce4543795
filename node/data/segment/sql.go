package segment

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"tandem/fsm/core"
)

// Engines lists the programs for which [Definition] can write SQL.
func Engines() []string { return []string{"duckdb", "clickhouse", "trino"} }

// Table describes the files of one stream.
type Table struct {
	Name    string
	Columns []Column
}

// Tables returns the tables of the history. Each is a folder with its name.
func Tables() []Table {
	var none core.Serials
	return []Table{{"cdrs", CDRs(none).Columns()}, {"transfers", Transfers(none).Columns()}, {"audit", Audit(none).Columns()}}
}

// SQL returns the name of the type in standard SQL.
func (t Type) SQL() string {
	switch t {
	case Integer, Serial:
		return "BIGINT"
	case Decimal, Measure:
		return "DECIMAL(18, 6)"
	case Timestamp:
		return "TIMESTAMP(6)"
	}
	return "VARCHAR"
}

func (t Type) clickHouse() string {
	return cmp.Or(map[Type]string{
		Integer: "Int64", Serial: "Nullable(Int64)", Decimal: "Decimal(18, 6)", Timestamp: "Nullable(DateTime64(6, 'UTC'))",
		Measure: "Nullable(Decimal(18, 6))",
	}[t], "String")
}

// callsView leaves out the placeholders of purged CDRs, and the CDRs that a correction has replaced.
const callsView = `CREATE OR REPLACE VIEW calls AS
SELECT * FROM cdrs
WHERE billing_mode <> 'purged'
  AND id NOT IN (SELECT amends FROM cdrs WHERE amends IS NOT NULL)
  AND (amends IS NULL OR id IN (SELECT max(id) FROM cdrs WHERE amends IS NOT NULL GROUP BY amends));
`

// Definition returns the SQL that lets one of the [Engines] read the history. The location is a directory, or the URL of
// a folder in a bucket. The SQL contains no credentials. A table whose name is in empty has no files yet.
func Definition(engine, location, region string, empty []string) string {
	var b strings.Builder
	quote := func(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }
	path, reader := location, "file"
	if u, err := url.Parse(location); err == nil && u.Host != "" {
		if path, reader = "s3:/"+u.Path, "s3"; engine == "duckdb" {
			fmt.Fprintf(&b, "CREATE OR REPLACE SECRET tandem (TYPE s3, ENDPOINT %s, USE_SSL %v, URL_STYLE 'path', REGION %s,\n"+
				"  KEY_ID getenv('AWS_ACCESS_KEY_ID'), SECRET getenv('AWS_SECRET_ACCESS_KEY'));\n",
				quote(u.Host), u.Scheme == "https", quote(cmp.Or(region, "us-east-1")))
		}
	} else if engine == "trino" {
		path = "file://" + location
	}
	for _, t := range Tables() {
		columns := func(typeName func(Type) string) string {
			var lines []string
			for _, c := range t.Columns {
				lines = append(lines, "\n  "+c.Name+" "+typeName(c.Type))
			}
			return strings.Join(lines, ",")
		}
		switch files := "/" + t.Name + "/*.parquet"; {
		case slices.Contains(empty, t.Name):
			fmt.Fprintf(&b, "-- Table %s has no files yet.\n", t.Name)
		case engine == "duckdb":
			fmt.Fprintf(&b, "CREATE OR REPLACE VIEW %s AS SELECT * EXCLUDE (%s) FROM read_parquet(%s, union_by_name = true);\n", t.Name, remainderColumn, quote(path+files))
		case engine == "clickhouse":
			fmt.Fprintf(&b, "CREATE OR REPLACE VIEW %s AS SELECT * FROM %s(%s, 'Parquet', %s);\n",
				t.Name, reader, quote(location+files), quote(columns(Type.clickHouse)))
		default:
			fmt.Fprintf(&b, "CREATE TABLE %s (%s\n) WITH (format = 'PARQUET', external_location = %s);\n", t.Name, columns(Type.SQL), quote(path+"/"+t.Name))
		}
	}
	if !slices.Contains(empty, "cdrs") {
		b.WriteString(callsView)
	}
	return b.String()
}
