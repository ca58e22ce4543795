package export

import (
	"bytes"
	"encoding/base64"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/members"
	"tandem/node/data/segment"
)

var base64Text = regexp.MustCompile(`[A-Za-z0-9+/]{8,}=*`)

// readable returns all that a file of an export shows without the passphrase.
func readable(t *testing.T, dir string, f File, first uint64) []byte {
	content := must(os.ReadFile(filepath.Join(dir, f.Name)))(t)
	shown := bytes.Clone(content)
	for _, text := range base64Text.FindAllString(string(content), -1) {
		decoded, _ := base64.StdEncoding.DecodeString(text)
		shown = append(shown, decoded...)
	}
	if isAuditFile(f) {
		must(0, eachRow(segment.Audit(core.Serials{}), content, first, first+f.Rows-1, func(a *access.Audited) error {
			shown = core.Encode(shown, a)
			return nil
		}))(t)
	}
	return shown
}

func isAuditFile(f File) bool {
	return strings.HasPrefix(f.Name, "history/audit/") && strings.HasSuffix(f.Name, parquetEnding)
}

// checkHidden fails if an export shows one of the texts. It returns the number of readable rows of the audit trail.
func checkHidden(t *testing.T, name string, m Manifest, texts ...string) (changes uint64) {
	dir := unzipped(t, name)
	for _, f := range m.Files {
		first := changes + 1
		if f.Name == unsealedFile(history.Audit) {
			first = m.Rows("history/audit/") - f.Rows + 1
		} else if isAuditFile(f) {
			changes += f.Rows
		}
		shown := readable(t, dir, f, first)
		for _, text := range texts {
			if bytes.Contains(shown, []byte(text)) {
				t.Errorf("%s shows %s", f.Name, text)
			}
		}
	}
	return m.Rows("history/audit/")
}

// At feature level 1, the audit trail stores whole URLs.
func TestAuditTrailShowsNoSecret(t *testing.T) {
	s := newSite(t, "old key")
	s.state, s.at = fsm.New(fsm.Config{HashKey: [16]byte{1}, Level: 1}), core.Time(today.UnixMicro())
	s.must(&members.NodeUp{Node: "n1", Incarnation: 1, Level: 1})
	set := func(secret string) {
		channel := &alarms.Channel{ID: "chat", URL: "https://hooks.example.com/" + secret}
		s.must(&fsm.Change{Do: must(fsm.AppendBody(nil, "", &fsm.Put{Record: channel}))(t)})
	}
	set("sealed-canary")
	must(0, s.store.SyncAll(t.Context()))(t)
	s.must(&history.PutSegment{Segment: *must(s.store.Draft(t.Context(), history.Audit, 1))(t)})
	set("unsealed-canary")
	if !strings.Contains(strings.Join(s.rows(), ""), "/sealed-canary") {
		t.Fatal("the source's audit trail lacks the URL")
	}
	name, m := s.export()
	if changes := checkHidden(t, name, m, "canary"); changes != 2 {
		t.Errorf("%d changes are readable, want 2", changes)
	}
	got := must(imported(t, name, passphrase))(t)
	if diff := cmp.Diff(s.rows(), got.rows()); diff != "" {
		t.Errorf("(-source +imported):\n%s", diff)
	}
	if diff := cmp.Diff(s.records(), got.records()); diff != "" {
		t.Errorf("(-source +imported):\n%s", diff)
	}
}
