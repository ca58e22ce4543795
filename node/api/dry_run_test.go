package api

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/client"
)

func TestDryRunChangesOnlyItsCopy(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	billing, index := w.as(client.RoleBilling), w.index
	var ended *client.Client
	err := w.admin.DryRun(ctx, func(c *client.Client) error {
		ended = c
		if _, _, err := c.PutRateTable(ctx, "gold", client.RateTableSettings{Currency: "USD"}); err != nil {
			return err
		}
		_, _, err := billing.RateTable(ctx, "gold")
		wants(t, err, http.StatusNotFound, client.CodeNotFound)
		_, _, err = c.Cluster().TransferLeadership(ctx)
		wants(t, err, http.StatusForbidden, client.CodeForbidden)
		_, _, err = c.RateTable(ctx, "gold")
		return err
	})
	if err != nil || w.index != index || w.Status().Leader != "n1" {
		t.Fatalf("%v; %d commands were committed, and the leader is %s", err, w.index-index, w.Status().Leader)
	}
	_, _, err = ended.RateTable(ctx, "gold")
	wants(t, err, http.StatusConflict, client.CodeConflict)
}

func TestDryRunBelongsToOneTokenForALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newOfflineWorld(t, func(*Config) {})
		admin, other := w.token(client.RoleAdmin), w.token(client.RoleBilling)
		var made client.DryRunCopy
		gets := func(status int, token, method, path string) {
			t.Helper()
			r, res := httptest.NewRequest(method, client.Prefix+path, nil), httptest.NewRecorder()
			r.Header.Set("Authorization", "Bearer "+token)
			if w.handler.ServeHTTP(res, r); res.Code != status {
				t.Fatalf("%s %s: %d %s, want %d", method, path, res.Code, res.Body, status)
			}
			if path == "/dry-runs" && status == http.StatusOK {
				_ = json.Unmarshal(res.Body.Bytes(), &made) // the next request needs the ID
			}
		}
		gets(200, admin, "POST", "/dry-runs")
		inside := "/dry-runs/" + made.ID + client.Prefix + "/accounts"
		gets(429, other, "POST", "/dry-runs")
		gets(403, other, "GET", inside)
		gets(404, other, "DELETE", "/dry-runs/"+made.ID)
		for range 3 {
			time.Sleep(dryRunIdle - time.Second)
			gets(200, admin, "GET", inside)
		}
		time.Sleep(dryRunIdle + time.Second)
		gets(409, admin, "GET", inside)

		gets(200, other, "POST", "/dry-runs")
		w.must(&fsm.Delete{Entity: core.SubjectToken, ID: w.tokens[client.RoleBilling].ID})
		gets(401, other, "GET", "/dry-runs/"+made.ID+client.Prefix+"/accounts")
		time.Sleep(dryRunIdle + time.Second)
		if w.must(&fsm.Tick{}); w.state.Viewed() {
			t.Error("a dry run has not released its view of the state")
		}
	})
}
