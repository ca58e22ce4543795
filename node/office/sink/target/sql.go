package target

import (
	"embed"
	"fmt"
	"strings"

	"tandem/billing"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/node/client"
)

//go:embed queries/*.sql
var queries embed.FS

// Queries returns ten SQL report queries for the given CDR table. The database is "postgres" or "clickhouse".
func Queries(database, table string) (string, error) {
	text, err := queries.ReadFile("queries/" + database + ".sql")
	return strings.ReplaceAll(string(text), DefaultTable, table), err
}

// Schema returns the statements that create a table with one row per CDR, and the view TABLE_calls, which omits CDRs
// that were replaced by amendments. The database is "postgres" or "clickhouse".
func Schema(database, table string) []string {
	template, typeOf := postgresSchema, postgresType
	if database == "clickhouse" {
		template, typeOf = clickHouseSchema, clickHouseType
	}
	var list strings.Builder
	for i, c := range columns {
		kind, unit := typeOf((&Record{CDR: new(cdrs.CDR)}).value(c)), "seconds"
		if inMilliseconds(c) {
			unit = "milliseconds"
		}
		if i < len(columns)-1 {
			kind += ","
		}
		fmt.Fprintf(&list, "  %-15s %-26s -- %s\n", c.Name, kind, c.Meaning(unit))
	}
	return strings.Split(fmt.Sprintf(template, table, &list), ";\n")
}

const postgresSchema = `CREATE TABLE %[1]s (
%[2]s);
ALTER TABLE %[1]s ADD PRIMARY KEY (id);
CREATE INDEX ON %[1]s USING brin (ended) WITH (autosummarize = on);
CREATE INDEX ON %[1]s (account, ended);
CREATE INDEX ON %[1]s (amends, id) WHERE amends <> 0;
CREATE VIEW %[1]s_calls AS SELECT * FROM %[1]s r WHERE NOT EXISTS (
  SELECT FROM %[1]s a WHERE a.amends <> 0 AND a.amends = coalesce(nullif(r.amends, 0), r.id) AND a.id > r.id)`

func postgresType(v any) string {
	switch v.(type) {
	case string:
		return "text NOT NULL"
	case bool:
		return "boolean NOT NULL"
	case uint16:
		return "integer NOT NULL"
	case billing.Amount, client.Seconds:
		return "numeric(19,6) NOT NULL"
	case core.Time:
		return "timestamptz NOT NULL"
	case optional:
		return "timestamptz"
	case measure:
		return "double precision"
	}
	return "bigint NOT NULL"
}

// clickHouseSchema uses only features that ClickHouse 18, the version in Debian, supports. The table engine merges
// duplicate rows in the background, and FINAL hides them until then. The view needs GLOBAL if the operator has created
// a Distributed table, because a CDR and its amendment can be on different shards.
const clickHouseSchema = `CREATE TABLE IF NOT EXISTS %[1]s (
%[2]s) ENGINE = ReplacingMergeTree PARTITION BY toYYYYMM(booked) ORDER BY (ended, id);
CREATE VIEW IF NOT EXISTS %[1]s_calls AS SELECT * FROM %[1]s FINAL
WHERE id GLOBAL NOT IN (SELECT amends FROM %[1]s WHERE amends != 0)
  AND (amends = 0 OR id GLOBAL IN (SELECT max(id) FROM %[1]s WHERE amends != 0 GROUP BY amends))`

func clickHouseType(v any) string {
	switch v.(type) {
	case string:
		return "String"
	case bool:
		return "UInt8"
	case uint16:
		return "UInt16"
	case int64:
		return "Int64"
	case billing.Amount, client.Seconds:
		return "Decimal(38,6)"
	case core.Time:
		return "DateTime('UTC')"
	case optional:
		return "Nullable(DateTime('UTC'))"
	case measure:
		return "Nullable(Float64)"
	}
	return "UInt64"
}

// tabSeparated encodes records in the tab-separated format that both PostgreSQL's COPY and ClickHouse accept.
func tabSeparated(records []Record, layout string) (b []byte) {
	for i := range records {
		for _, c := range columns {
			if v := records[i].value(c); isNull(v) {
				b = append(b, `\N`...)
			} else {
				b = append(b, strings.ReplaceAll(text(v, layout), `\`, `\\`)...)
			}
			b = append(b, '\t')
		}
		b[len(b)-1] = '\n'
	}
	return b
}
