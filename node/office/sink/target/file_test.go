package target

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

var noon = core.Time(time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC).UnixMicro())

// deliver reopens the files, as after a crash, and writes the records. IDs from 10 on belong to the next hour.
func deliver(dir string, epoch int64, until time.Duration, ids ...uint64) error {
	f, err := openFiles(Config{Dir: dir, Format: "pipe", Epoch: epoch})
	if err != nil {
		return err
	}
	defer f.Close()
	b := Batch{Until: noon.Add(until).Std()}
	for _, id := range ids {
		b.Records = append(b.Records, Record{CDR: &cdrs.CDR{Seq: id, At: noon.Add(time.Duration(id/10) * time.Hour)}})
	}
	return f.Write(context.Background(), b)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantFiles(t *testing.T, dir string, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	names, _ := filepath.Glob(filepath.Join(dir, "2*"))
	for _, name := range names {
		text, err := os.ReadFile(name)
		must(t, err)
		var ids []string
		for line := range strings.Lines(string(text)) {
			ids = append(ids, strings.TrimSpace(line[strings.LastIndex(line, "|")+1:]))
		}
		got[filepath.Base(name)] = strings.Join(ids, " ")
	}
	if !maps.Equal(got, want) {
		t.Errorf("files %q, want %q", got, want)
	}
}

func TestEachRecordIsInOneFile(t *testing.T) {
	dir := t.TempDir()
	must(t, deliver(dir, 1, 0, 1, 2))
	saved, err := os.ReadFile(filepath.Join(dir, checkpointName))
	must(t, err)
	must(t, deliver(dir, 1, 0, 3, 4))
	must(t, os.WriteFile(filepath.Join(dir, checkpointName), saved, 0o600)) // the node died before the checkpoint
	must(t, deliver(dir, 1, 0, 2, 3))
	must(t, deliver(dir, 1, 0, 4, 10))
	wantFiles(t, dir, map[string]string{"2026120112.txt": "1 2 3 4", "2026120113.txt.part": "10"})

	must(t, os.Remove(filepath.Join(dir, "2026120112.txt"))) // a collector has fetched it
	must(t, deliver(dir, 1, 2*time.Hour, 4, 10))
	must(t, deliver(dir, 1, 2*time.Hour, 11))
	wantFiles(t, dir, map[string]string{"2026120113.txt": "10", "2026120113-11.txt": "11"})
}

func TestStolenPartIsReported(t *testing.T) {
	dir := t.TempDir()
	must(t, deliver(dir, 1, 0, 1, 2))
	must(t, os.Remove(filepath.Join(dir, "2026120112.txt.part")))
	if deliver(dir, 1, 0, 3) == nil || deliver(dir, 1, time.Hour) == nil {
		t.Error("two records are gone without an error")
	}
	must(t, deliver(dir, 2, time.Hour, 1, 2, 3))
	wantFiles(t, dir, map[string]string{"2026120112-1.txt": "1 2 3"})
}

func TestFinishedFilesNeverChange(t *testing.T) {
	dir := t.TempDir()
	must(t, deliver(dir, 1, time.Hour, 1))
	must(t, deliver(dir, 2, time.Hour, 1, 2))
	must(t, deliver(dir, 3, time.Hour, 1))
	wantFiles(t, dir, map[string]string{"2026120112.txt": "1", "2026120112-1.txt": "1 2", "2026120112-1-3.txt": "1"})
}

func TestCallersCannotBreakALine(t *testing.T) {
	r := &Record{CDR: &cdrs.CDR{
		Seq: 8, Amends: 7, RawCaller: "=cmd|\"x\",\n\xff", RawCallee: "+4930", Started: noon, Ended: noon, Fee: 1_500_000,
		EndedBy: core.ByCallee, Mode: cdrs.ModeMapping, Reason: core.EndNormal,
	}}
	const clean = "=cmd|\"x\",\ufffd\ufffd"
	line, _ := appendCSV([]byte(formats["csv"].header), r)
	if rows, err := csv.NewReader(strings.NewReader(string(line))).ReadAll(); err != nil || rows[1][10] != "'"+clean || rows[1][11] != "+4930" {
		t.Errorf("%q, %v", rows, err)
	}
	var got map[string]any
	line, _ = appendJSON(nil, r)
	if must(t, json.Unmarshal(line, &got)); got["raw_caller"] != clean || got["fee"] != "1.50" || got["answered"] != nil || got["id"] != 8.0 {
		t.Errorf("%s", line)
	}
	if line, _ = appendPipe(nil, r); string(line) != "||2026-12-01 12:00:00|2026-12-01 12:00:00|0|normal|1|||||=cmd%7C\"x\",\ufffd\ufffd|+4930|||0|1|7\n" {
		t.Errorf("%s", line)
	}
}

func TestPipeBillingMethod(t *testing.T) {
	for _, c := range []struct {
		cdr  cdrs.CDR
		want string
	}{
		{cdrs.CDR{Mode: cdrs.ModeNone}, "0"}, {cdrs.CDR{Mode: cdrs.ModeMapping}, "0"},
		{cdrs.CDR{Mode: cdrs.ModeMapping, DID: "4930"}, "1"}, {cdrs.CDR{Mode: cdrs.ModeExternal}, "2"},
	} {
		if line, _ := appendPipe(nil, &Record{CDR: &c.cdr}); strings.Split(string(line), "|")[15] != c.want {
			t.Errorf("method %q: field 16 of %s is not %s", c.cdr.Method(), line, c.want)
		}
	}
}
