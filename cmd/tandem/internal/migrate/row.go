package migrate

import (
	"math"
	"strconv"
	"strings"
)

// Snapshot holds the configuration tables of a database by name. Of a table that is not translated, it holds only the
// first row, which shows that the table is in use.
type Snapshot map[string][]*row

// by groups the rows of a table by the value of a column.
func (s Snapshot) by(table, column string) map[string][]*row {
	out := map[string][]*row{}
	for _, r := range s[table] {
		key := r.get(column).text
		out[key] = append(out[key], r)
	}
	return out
}

// row is a database row that remembers which of its columns have been read.
type row struct {
	columns []column // shared by the rows of a table
	cells   []string
	read    []bool
}

type column struct {
	name, path string // COLUMN and TABLE.COLUMN, in lower case
	numeric    bool   // 0 means that the column is not set; in a text column, it may be a prefix
	class      class
}

func newColumn(table, name string, numeric bool) column {
	name = strings.ToLower(name)
	return column{name, table + "." + name, numeric, classOf(table, name)}
}

func newRow(columns []column) *row {
	return &row{columns, make([]string, len(columns)), make([]bool, len(columns))}
}

// get returns the value of a column. The text is empty for NULL and for a column that this version of VOS3000 lacks.
func (r *row) get(name string) value {
	for i := range r.columns {
		if r.columns[i].name == name {
			r.read[i] = true
			return value{r.columns[i].path, r.cells[i]}
		}
	}
	return value{}
}

// value is the content of a cell, with the path of its column.
type value struct{ column, text string }

func (v value) zero() bool { return v.text == "" || v.float() == 0 }

// none reports whether a reference to another row is not set.
func (v value) none() bool { return v.zero() || v.text == "-1" }

// float returns NaN for NULL and for a text that is not a number.
func (v value) float() float64 {
	f, err := strconv.ParseFloat(v.text, 64)
	if err != nil {
		return math.NaN()
	}
	return f
}
