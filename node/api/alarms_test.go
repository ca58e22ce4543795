package api

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/node/client"
	"tandem/node/notify/webhook"
)

func TestAlarmOperations(t *testing.T) {
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.URL.Path != "/s3cret" || webhook.Verify("s3cret", r.Header, body, time.Now()) != nil {
			w.WriteHeader(http.StatusTeapot)
		}
	}))
	defer hook.Close()
	w := newWorld(t)
	admin, operator, auditor := w.token(client.RoleAdmin), w.token(client.RoleOperator), w.token(client.RoleAuditor)
	channel := `{"url":"` + hook.URL + `/{password}","password":"s3cret","alarms":"major"}`
	for _, step := range []struct {
		token, request, body string
		status               int
		want                 string
	}{
		{operator, "PUT /channels/c", channel, 403, ""},
		{admin, "PUT /channels/c", channel, 200, `"has_password":true`},
		{operator, "POST /channels/c/test", "", 200, `{"node":"n1"}`},
		{admin, "PATCH /channels/c", `{"url":"https://thief.example/{password}"}`, 422, "enter the password again"},
		{admin, "PATCH /channels/c", `{"url":"https://u:p@example.com"}`, 422, "put credentials into the settings"},
		{admin, "PATCH /channels/c", `{"template":"{nope}"}`, 422, "{summary}"},
		{admin, "PATCH /channels/c", `{"password":"other"}`, 200, ""},
		{operator, "POST /channels/c/test", "", 200, "418"},
		{admin, "PUT /channels/m", `{"url":"smtp://example.com"}`, 422, "sender"},

		{operator, "PUT /alarm-rules/mine", `{}`, 422, "no built-in check"},
		{operator, "PUT /alarm-rules/mine", `{"metric":"cpu"}`, 422, "threshold"},
		{operator, "PUT /alarm-rules/mine", `{"metric":"cpu","threshold":50,"clear_at":60}`, 422, "better than the threshold"},
		{operator, "PUT /alarm-rules/mine", `{"metric":"cpu","threshold":50,"channels":["c"]}`, 200, ""},
		{admin, "DELETE /channels/c", "", 409, "alarm rule mine"},

		{auditor, "POST /alarms", `{"subject":"ups","text":"fails"}`, 403, ""},
		{operator, "POST /alarms", `{"subject":"ups","text":"` + strings.Repeat("é", 256) + `"}`, 200, `"id":1,`},
		{operator, "POST /alarms", `{"subject":"ups","text":"fails"}`, 200, `"id":1,`},
		{operator, "GET /deliveries", "", 200, `"channel":"c"`},
		{auditor, "POST /alarms/1/state", `{"state":"closed"}`, 403, ""},
		{operator, "POST /alarms/1/state", `{"state":"silenced","for":60,"note":"known"}`, 200, `"until"`},
		{auditor, "GET /status", "", 200, `"note":"known"`},
		{operator, "POST /alarms/1/state", `{"state":"closed"}`, 200, `"closed":"`},
		{operator, "POST /alarms/1/state", `{"state":"open"}`, 404, ""},
		{auditor, "GET /alarms", "", 200, `"items":[]`},
		{auditor, "GET /alarm-events?limit=2", "", 200, `"change":"silenced"`},
		{auditor, "GET /audit", "", 200, `"set alarm"`},
	} {
		method, path, _ := strings.Cut(step.request, " ")
		resp, body := w.request(method, client.Prefix+path, step.token, step.body)
		if resp.StatusCode != step.status || !strings.Contains(body, step.want) || strings.Contains(body, "s3cret") {
			t.Errorf("%s %s: %d %s", step.request, step.body, resp.StatusCode, body)
		}
	}
}
