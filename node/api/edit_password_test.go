package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"tandem/fsm"
	"tandem/node/client"
)

const (
	storedPassword = "correct-horse-7"
	wrongPassword  = "correct-horse-8"
)

// guessWorld returns a world whose phones 1001 and 1002, gateways and lookup have the password storedPassword.
func guessWorld(t *testing.T) *world {
	w := newWorld(t)
	w.business()
	admin := w.token(client.RoleAdmin)
	for _, r := range [][3]string{
		{http.MethodPut, "/phones/1001", `"account": "acme"`}, {http.MethodPut, "/phones/1002", `"account": "acme"`},
		{http.MethodPatch, "/gateways/mapping/acme-in", `"username": "acme"`}, {http.MethodPatch, "/gateways/routing/telco-out", `"username": "us"`},
		{http.MethodPut, "/lookups/lrn", `"url": "https://lrn.example.com/{callee}?key={password}"`},
	} {
		if res, text := w.request(r[0], client.Prefix+r[1], admin, fmt.Sprintf(`{%s, "password": %q}`, r[2], storedPassword)); res.StatusCode != http.StatusOK {
			t.Fatal(text)
		}
	}
	return w
}

func (w *world) auditEntries() (n uint64) {
	w.View(func(s *fsm.State) { n = s.Counts().Changes })
	return n
}

// tellsNothing fails if try gives another answer, or commits another number of commands, for the stored password than for a wrong one.
func (w *world) tellsNothing(name string, try func(password string) string) {
	w.t.Helper()
	var answers []string
	for _, password := range []string{storedPassword, wrongPassword} {
		index, audited := w.index, w.auditEntries()
		answers = append(answers, try(password)+fmt.Sprintf(" after %d commands and %d audit entries", w.index-index, w.auditEntries()-audited))
	}
	if answers[0] != answers[1] {
		w.t.Errorf("%s: the stored password gets %s, and a wrong one %s", name, answers[0], answers[1])
	}
}

func patchOf(id, settings, key string) client.ObjectRequest {
	return client.ObjectRequest{Method: http.MethodPatch, ID: id, Settings: json.RawMessage(settings), Key: key}
}

func passwordPatch(id, password, key string) client.ObjectRequest {
	return patchOf(id, fmt.Sprintf(`{"password": %q}`, password), key)
}

// sendBatch returns the statuses and ETags of the responses to a batch.
func (w *world) sendBatch(c *client.Client, collection string, requests ...client.ObjectRequest) (answers string) {
	w.t.Helper()
	body, _ := json.Marshal(client.ObjectBatch{Collection: collection, Requests: requests})
	text, _, err := c.Raw(w.t.Context(), http.MethodPost, "/batches", "", body)
	var out client.BatchResult
	if err != nil || json.Unmarshal(text, &out) != nil {
		w.t.Fatalf("%s: %v", text, err)
	}
	for _, r := range out.Responses {
		answers += fmt.Sprint(r.Status, " ", r.ETag, "; ")
	}
	return answers
}

func TestDryRunConfirmsNoPassword(t *testing.T) {
	w, ctx := guessWorld(t), t.Context()
	dry := func(name string, try func(c *client.Client, password string) string) {
		w.tellsNothing(name, func(password string) (answer string) {
			if err := w.admin.DryRun(ctx, func(c *client.Client) error { answer = try(c, password); return nil }); err != nil {
				t.Fatal(err)
			}
			return answer
		})
	}
	for collection, id := range map[string]string{"/phones": "1001", "/gateways/mapping": "acme-in", "/gateways/routing": "telco-out", "/lookups": "lrn"} {
		dry("batch of "+collection, func(c *client.Client, password string) string {
			return w.sendBatch(c, collection, passwordPatch(id, password, ""))
		})
		dry("PATCH of "+collection, func(c *client.Client, password string) string {
			if _, _, err := c.Raw(ctx, http.MethodPatch, collection+"/"+id, "", passwordPatch(id, password, "").Settings); err != nil {
				t.Fatal(err)
			}
			return w.sendBatch(c, collection, client.ObjectRequest{Method: http.MethodGet, ID: id})
		})
	}
	dry("import", func(c *client.Client, password string) string {
		_, err := c.ImportObjects(ctx, client.PhoneFiles, client.FileOf([]byte("number,password\n1001,"+password+"\n")), client.ObjectFileQuery{})
		return fmt.Sprint(err, w.sendBatch(c, "/phones", client.ObjectRequest{Method: http.MethodGet, ID: "1001"}))
	})
}

// A request that could not store a wrong password does not recognise the right one either.
func TestFailingChangeConfirmsNoPassword(t *testing.T) {
	w, ctx := guessWorld(t), t.Context()
	w.tellsNothing("after a patch that changes nothing", func(password string) string {
		return w.sendBatch(w.admin, "/phones", patchOf("1002", `{"account": "acme"}`, ""), passwordPatch("1001", password, ""))
	})
	w.sendBatch(w.admin, "/phones", patchOf("1002", `{"max_calls": 2}`, "used"))
	w.tellsNothing("a batch with a used key", func(password string) string {
		return w.sendBatch(w.admin, "/phones", passwordPatch("1001", password, "used"))
	})
	w.tellsNothing("a series with a used key", func(password string) string {
		return fmt.Sprint(w.admin.Batch(ctx, func(c *client.Client) error {
			_, _, err := c.Raw(ctx, http.MethodPatch, "/phones/1001", "used", passwordPatch("", password, "").Settings)
			return err
		}))
	})
	operator := w.as(client.RoleOperator)
	w.tellsNothing("an import without the right to set passwords", func(password string) string {
		file := client.FileOf([]byte("number,password,max_calls\n1001," + password + ",3\n"))
		_, err := operator.ImportObjects(ctx, client.PhoneFiles, file, client.ObjectFileQuery{DryRun: true})
		return fmt.Sprint(err)
	})
}

// A real run writes every secret other than the password of a phone or gateway, so a dry run must try that too.
func TestDryRunSkipsOnlyDevicePasswords(t *testing.T) {
	w := guessWorld(t)
	err := w.admin.DryRun(t.Context(), func(c *client.Client) error {
		for collection, id := range map[string]string{"/phones": "1001", "/lookups": "lrn"} {
			before := w.sendBatch(c, collection, client.ObjectRequest{Method: http.MethodGet, ID: id})
			if skipped := w.sendBatch(c, collection, passwordPatch(id, wrongPassword, "")) == before; skipped != (collection == "/phones") {
				t.Errorf("%s: skipped is %t", collection, skipped)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestBatchSkipsUnchangedPasswords(t *testing.T) {
	w := guessWorld(t)
	index, audited := w.index, w.auditEntries()
	w.sendBatch(w.admin, "/phones", passwordPatch("1002", wrongPassword, "a"), passwordPatch("1001", storedPassword, "b"))
	if w.index != index+1 || w.auditEntries() != audited+1 {
		t.Errorf("one new password takes %d commands and %d audit entries", w.index-index, w.auditEntries()-audited)
	}
}
