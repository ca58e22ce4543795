package api

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"layeh.com/radius"

	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/client/cdrfield"
	"tandem/node/data/segment"
	"tandem/node/office/cdrfile"
	"tandem/node/office/sink/target"
)

// releasedCDRs holds sample CDRs, and each output as version 0.1.0 wrote it for them. The files never change.
const releasedCDRs = "../client/cdrfield/testdata/0.1.0/"

// Each line of each output is the line of version 0.1.0. Only new columns may follow.
func TestCDROutputsStayAsReleased(t *testing.T) {
	rows, serials := sampleCDRs(t)
	for name, output := range textOutputs(t, rows, serials) {
		text, err := os.ReadFile(releasedCDRs + name)
		noError(t, err)
		if strings.HasSuffix(name, ".jsonl") { // JSON has two spellings of the character that replaces invalid UTF-8
			text, output = bytes.ReplaceAll(text, []byte(`\ufffd`), []byte("\ufffd")), bytes.ReplaceAll(output, []byte(`\ufffd`), []byte("\ufffd"))
		}
		got, want := strings.Split(string(output), "\n"), strings.Split(string(text), "\n")
		if len(got) != len(want) {
			t.Errorf("%s has %d lines, want %d", name, len(got), len(want))
			continue
		}
		for i := range want {
			columns := strings.TrimSuffix(strings.TrimSuffix(want[i], "}"), ") FORMAT TabSeparated")
			if got[i] != want[i] && !strings.HasPrefix(got[i], columns+",") && !strings.HasPrefix(got[i], columns+"\t") {
				t.Errorf("%s, line %d:\n got %s\nwant %s", name, i+1, got[i], want[i])
			}
		}
	}
}

// This version reads the history files of 0.1.0, and 0.1.0 finds all its columns unchanged in the files of this version.
func TestCDRHistoryFileStaysAsReleased(t *testing.T) {
	rows, serials := sampleCDRs(t)
	released, err := os.ReadFile(releasedCDRs + "cdrs.parquet")
	noError(t, err)
	file, err := segment.CDRs(serials).Open(bytes.NewReader(released), int64(len(released)), 1, uint64(len(rows)))
	noError(t, err)
	group, err := file.Rows(file.Groups[0], nil)
	noError(t, err)
	for i := range rows {
		var got cdrs.CDR
		if noError(t, group.Decode(rows[i].Seq, &got)); !reflect.DeepEqual(got, rows[i]) {
			t.Errorf("row %d:\n got %+v\nwant %+v", i+1, got, rows[i])
		}
	}
	if selected, err := file.Select(file.Groups[0], []segment.Condition{{Columns: []string{"audio_a"}, Added: true, Equal: []string{"loss"}}}); selected != nil || err != nil {
		t.Errorf("a condition on a new column selects %v, %v", selected, err)
	}
	written := parquetColumns(t, historyFile(t, rows, serials))
	for name, want := range parquetColumns(t, released) {
		if written[name] != want {
			t.Errorf("column %s:\n got %q\nwant %q", name, written[name], want)
		}
	}
}

func TestCDROutputsHaveOnlyDescribedColumns(t *testing.T) {
	rows, serials := sampleCDRs(t)
	outputs := textOutputs(t, rows, serials)
	firstLine := func(name string) string { line, _, _ := strings.Cut(string(outputs[name]), "\n"); return line }
	var api []string
	for f := range reflect.TypeFor[client.CDR]().Fields() {
		api = append(api, strings.Split(f.Tag.Get("json"), ",")[0])
	}
	var message map[string]any
	noError(t, json.Unmarshal([]byte(firstLine("sink.jsonl")), &message))
	history := parquetColumns(t, historyFile(t, rows, serials))
	delete(history, "internal")
	for _, c := range []struct {
		output cdrfield.Output
		names  []string
	}{
		{cdrfield.API, api},
		{cdrfield.Export, strings.Split(firstLine("export.csv"), ",")},
		{cdrfield.Sinks, strings.Split(firstLine("sink.csv"), ",")},
		{cdrfield.Sinks, slices.Collect(maps.Keys(message))},
		{cdrfield.Parquet, slices.Collect(maps.Keys(history))},
	} {
		var described []string
		for _, column := range cdrfield.Columns(c.output) {
			described = append(described, column.Name)
		}
		slices.Sort(described)
		if slices.Sort(c.names); !slices.Equal(c.names, described) {
			t.Errorf("%s has\n%v, but package cdrfield describes\n%v", c.output, c.names, described)
		}
	}
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sampleCDRs returns the released samples, and serials by which they follow a restore.
func sampleCDRs(t testing.TB) (rows []cdrs.CDR, _ core.Serials) {
	text, err := os.ReadFile(releasedCDRs + "cdrs.hex")
	noError(t, err)
	for line := range strings.FieldsSeq(string(text)) {
		var r cdrs.CDR
		b, err := hex.DecodeString(line)
		noError(t, errors.Join(err, core.Decode(b, &r)))
		rows = append(rows, r)
	}
	var h core.Header
	noError(t, h.BeginGeneration(2))
	return rows, h.Serials()
}

// exported returns the CDRs of the API as an export. Like the server, it adds the fields that come from the state.
func exported(t testing.TB, format, account string, rows []cdrs.CDR, serials core.Serials) []byte {
	items := make([]client.CDR, len(rows))
	for i := range rows {
		if view.SetCDR(&items[i], &rows[i], serials); i%2 == 0 {
			items[i].AreaName, items[i].SourceAccount, items[i].Profit, items[i].ProfitCurrency = "Berlin", "acme", 1234, "EUR"
		}
	}
	file := cdrfile.New(format, account)
	noError(t, file.Add(items))
	return file.Bytes()
}

// sent returns what a sink sends to its server or writes to its files, one record after the other.
func sent(t testing.TB, kind, format string, rows []cdrs.CDR, serials core.Serials) []byte {
	var got bytes.Buffer
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); bytes.HasPrefix(body, []byte("EXISTS")) {
			fmt.Fprintln(w, 1)
		} else {
			fmt.Fprintf(&got, "%s\n", body)
		}
	}))
	defer web.Close()
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	noError(t, err)
	packets := make(chan *radius.Packet, 1)
	accounting := radius.PacketServer{SecretSource: radius.StaticSecretSource([]byte("secret"))}
	accounting.Handler = radius.HandlerFunc(func(w radius.ResponseWriter, r *radius.Request) {
		select {
		case packets <- r.Packet:
		default: // a retransmission
		}
		_ = w.Write(r.Response(radius.CodeAccountingResponse)) // the sink reports a missing answer
	})
	go accounting.Serve(udp)
	defer udp.Close()
	defer accounting.Shutdown(t.Context())

	u, _ := target.ParseURL(cmp.Or(map[string]string{"radius": "udp://" + udp.LocalAddr().String()}[kind], web.URL))
	dir := t.TempDir()
	to, err := target.Open(t.Context(), target.Config{Type: kind, URL: u, Password: "secret", Dialer: target.Dialer(nil), Dir: dir, Format: format})
	noError(t, err)
	defer to.Close()
	for i := range rows {
		r := target.Record{CDR: &rows[i], Serials: serials, Failed: rows[i].Reason != core.EndNormal}
		noError(t, to.Write(t.Context(), target.Batch{Records: []target.Record{r}}))
		if kind == "radius" {
			for _, a := range (<-packets).Attributes {
				fmt.Fprintf(&got, "%d %q\n", a.Type, a.Attribute)
			}
		}
	}
	names, _ := filepath.Glob(filepath.Join(dir, "[0-9]*"))
	for _, name := range names {
		text, err := os.ReadFile(name)
		noError(t, err)
		got.Write(text)
	}
	return got.Bytes()
}

// tableOf returns the names and types of the columns in a database's table, as one line.
func tableOf(database string) []byte {
	var columns []string
	for _, m := range regexp.MustCompile(`(?m)^  (\S+) +(.+?),? +--`).FindAllStringSubmatch(target.Schema(database, "t")[0], -1) {
		columns = append(columns, m[1]+" "+m[2])
	}
	return []byte(strings.Join(columns, ",") + "\n")
}

// textOutputs returns each output that is a text, by the name of its file in releasedCDRs.
func textOutputs(t testing.TB, rows []cdrs.CDR, serials core.Serials) map[string][]byte {
	var history []string
	for _, c := range segment.CDRs(serials).Columns() {
		history = append(history, c.Name+" "+c.Type.SQL())
	}
	return map[string][]byte{
		"api.jsonl":            exported(t, "ndjson", "", rows, serials),
		"export.csv":           exported(t, "csv", "", rows, serials),
		"export-reseller.csv":  exported(t, "csv", "near", rows, serials),
		"sink.csv":             sent(t, "file", "csv", rows, serials),
		"sink.jsonl":           sent(t, "file", "jsonl", rows, serials),
		"sink-pipe.txt":        sent(t, "file", "pipe", rows, serials),
		"sink-clickhouse.txt":  sent(t, "clickhouse", "", rows, serials),
		"sink-otlp.jsonl":      sent(t, "otlp", "", rows, serials),
		"sink-radius.txt":      sent(t, "radius", "", rows, serials),
		"table-postgres.txt":   tableOf("postgres"),
		"table-clickhouse.txt": tableOf("clickhouse"),
		"table-parquet.txt":    []byte(strings.Join(history, ",") + "\n"),
	}
}

func historyFile(t *testing.T, rows []cdrs.CDR, serials core.Serials) []byte {
	var b bytes.Buffer
	w, err := segment.CDRs(serials).NewWriter(&b, len(rows))
	noError(t, err)
	for i := range rows {
		noError(t, w.Write(&rows[i]))
	}
	noError(t, w.Close(nil))
	return b.Bytes()
}

// parquetColumns returns the type, the encodings and the values of each column of a small file, by the column's name.
func parquetColumns(t *testing.T, b []byte) map[string]string {
	file, err := parquet.OpenFile(bytes.NewReader(b), int64(len(b)))
	noError(t, err)
	columns := map[string]string{}
	for i, f := range file.Schema().Fields() {
		values := make([]parquet.Value, file.NumRows())
		reader := parquet.NewColumnChunkValueReader(file.RowGroups()[0].ColumnChunks()[i])
		if n, err := reader.ReadValues(values); n != len(values) {
			t.Fatalf("column %s: %d values, %v", f.Name(), n, err)
		}
		columns[f.Name()] = fmt.Sprint(f.Type(), f.Optional(), file.Metadata().RowGroups[0].Columns[i].MetaData.Encoding, values)
		noError(t, reader.Close())
	}
	return columns
}
