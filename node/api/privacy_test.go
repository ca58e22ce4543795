package api

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/api/privacy"
	"tandem/node/api/view"
	"tandem/node/client"
)

const privateNumber = "8613800138765"

// hasWholeNumber looks for the ends of privateNumber and of the caller that [world.place] uses.
func hasWholeNumber(text string) bool {
	return strings.Contains(text, "0138765") || strings.Contains(text, "71234567")
}

// privateWorld returns a world that has privateNumber in many places, and an administrator's token with hide_numbers.
func privateWorld(t *testing.T) (w *world, hidden string) {
	w = newWorld(t)
	w.business()
	send := func(method, path, body string) string {
		res, text := w.request(method, client.Prefix+path, w.token(client.RoleAdmin), strings.ReplaceAll(body, "#", privateNumber), client.HeaderKey, path)
		if res.StatusCode >= 300 {
			t.Fatal(path, text)
		}
		return text
	}
	send("DELETE", "/calls/"+view.CallID(w.place(1, privateNumber)), "")
	w.place(2, privateNumber)
	unknown, _ := core.ParseAddr("198.51.100.99:5060")
	w.tryOwned(&calls.StartCall{Call: core.CallID{15: 3}, Source: unknown, SourceVia: "udp", Caller: "1", Callee: privateNumber, SIPCallID: privateNumber})
	w.kept.keep("INVITE sip:"+privateNumber+"@x SIP/2.0", "x@y")
	w.kept.keep("SIP/2.0 404 No "+privateNumber, "x@y")
	send("PUT", "/blacklist/"+privateNumber, `{"memo": "complaint by #"}`)
	send("PUT", "/blacklist/442071234567", `{}`)
	send("PUT", "/phones/"+privateNumber, `{"account": "acme", "password": "wide-blue-yonder-77"}`)
	send("PUT", "/number-lists/acme", `{"numbers": ["#"]}`)
	send("PATCH", "/accounts/acme", `{"note": "call #", "phone_book": [{"short": "11", "number": "#"}]}`)
	send("POST", "/accounts/acme/topups", `{"amount": "1", "memo": "for #"}`)
	send("POST", "/alarms", `{"subject": "#", "severity": "warning", "text": "calls to #"}`)
	var token client.Token
	created := send("POST", "/tokens", `{"name": "hidden", "role": "admin", "may_listen": true, "may_call": true, "hide_numbers": true}`)
	if err := json.Unmarshal([]byte(created), &token); err != nil || !token.HideNumbers {
		t.Fatal(err, created)
	}
	w.must(&core.SetParameter{Name: "API_RATE_LIMIT", Value: "10000"})
	return w, token.Secret
}

// Every operation is classified, and none shows a whole number to an administrator from whom numbers are hidden.
func TestHiddenNumbersInAllOperations(t *testing.T) {
	w, hidden := privateWorld(t)
	s := &server{cfg: Config{State: w, Cluster: w}, editors: map[core.SubjectKind]editor{}}
	s.addOperations(http.NewServeMux())
	masked := map[string]bool{}
	for _, op := range s.operations {
		class := privacy.ClassOf(op)
		if class == privacy.Unclassified {
			t.Errorf("%s: add the operation to a class in node/api/privacy/operations.go", op.OperationID)
		}
		if ok := op.Responses["200"]; class == privacy.Masked && ok != nil && (len(ok.Content) != 1 || ok.Content["application/json"] == nil) {
			t.Errorf("%s does not only return JSON, so its handler must mask the response", op.OperationID)
		}
		for _, id := range []string{"acme", "1", "illegal", view.CallID(core.CallID{15: 2})} {
			path := client.Prefix + strings.NewReplacer("{id}", id, "{number}", "1", "{seq}", "1", "/file/", "/file/", "/file", "/file?format=csv").Replace(op.Path)
			if class != privacy.Closed && op.Method != http.MethodGet {
				continue
			}
			res, body := w.request(op.Method, path, hidden, "")
			if hasWholeNumber(body) || strings.Contains(body, "see whole numbers to use") != (class == privacy.Closed) || res.StatusCode == 500 {
				t.Errorf("%s %s: %d %.600s", op.Method, path, res.StatusCode, body)
			}
			masked[op.OperationID] = masked[op.OperationID] || strings.Contains(body, "861380xxxxxxx")
		}
	}
	for id := range strings.FieldsSeq(`search-cdrs export-cdrs follow-cdrs get-cdr list-calls search-calls get-call trace-call list-blocks
		list-changes list-alarms get-account account-ledger list-payments get-report export-report`) {
		if !masked[id] {
			t.Errorf("%s shows no masked number", id)
		}
	}
	if privacy.ClassOf(&huma.Operation{Method: http.MethodGet, Path: "/accounts/{id}/new", OperationID: "new"}) != privacy.Unclassified {
		t.Error("a new operation has a class")
	}
}

// A search either fails or gives the same result for a right and a wrong guess.
func TestHiddenNumbersCannotBeGuessed(t *testing.T) {
	w, hidden := privateWorld(t)
	for path := range strings.FieldsSeq(`/cdrs?number=# /cdrs?part=# /cdrs?p%61rt=# /cdrs?limit=1&part=#&part= /calls?number=#
		/calls/search?q=# /audit?id=# /accounts?q=# /payments?q=# /blacklist/# /phones/#`) {
		for token, want := range map[string]bool{hidden: false, w.token(client.RoleAdmin): true} {
			_, right := w.request("GET", client.Prefix+strings.ReplaceAll(path, "#", privateNumber), token, "")
			_, wrong := w.request("GET", client.Prefix+strings.ReplaceAll(path, "#", "8613800130000"), token, "")
			if differs := len(right) != len(wrong); differs != want {
				t.Errorf("%s: %.200s and %.200s", path, right, wrong)
			}
		}
	}
	forged := base64.RawURLEncoding.EncodeToString([]byte("1   8613800130000"))
	for path := range strings.FieldsSeq(`/accounts?sort=note /accounts?where=note=a /cdrs?gateway=phone:8613800130000 /cdrs?part=765;
		/traces/1?form=pcap /traces/1?form=text /traces/register%3A1001 /blacklist?cursor=` + forged) {
		if res, body := w.request("GET", client.Prefix+path, hidden, ""); res.StatusCode < 400 || res.StatusCode == 404 {
			t.Errorf("%s: %s", path, body)
		}
	}
	var page client.List[client.BlacklistEntry]
	for _, want := range []string{"442071xxxxxx", "861380xxxxxxx"} {
		_, body := w.request("GET", client.Prefix+"/blacklist?limit=1&cursor="+page.Next, hidden, "")
		err := json.Unmarshal([]byte(body), &page)
		if cursor, _ := base64.RawURLEncoding.DecodeString(page.Next); err != nil || hasWholeNumber(string(cursor)) || !strings.Contains(body, want) {
			t.Errorf("%v: %s", err, body)
		}
	}
}

func TestHiddenNumbersInEvents(t *testing.T) {
	w, hidden := privateWorld(t)
	req, _ := http.NewRequestWithContext(t.Context(), "GET", w.url+client.Prefix+"/events?topics=call", nil)
	req.Header.Set("Authorization", "Bearer "+hidden)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if _, err := w.admin.EndCall(t.Context(), view.CallID(core.CallID{15: 2})); err != nil {
		t.Fatal(err)
	}
	line := ""
	for lines := bufio.NewScanner(res.Body); !strings.HasPrefix(line, "data:") && lines.Scan(); {
		line = lines.Text()
	}
	if hasWholeNumber(line) || !strings.Contains(line, "861380xxxxxxx") {
		t.Error(line)
	}
}

func TestHiddenNumbersOfUsers(t *testing.T) {
	w, hidden := privateWorld(t)
	if res, _ := w.request("GET", "/metrics", hidden, ""); res.StatusCode != http.StatusForbidden {
		t.Errorf("metrics: %d", res.StatusCode)
	}
	for name, settings := range map[string]client.Patch{"boss": {"role": "admin"}, "shop": {"role": "portal", "account": "acme"}} {
		settings["hide_numbers"] = true
		v := w.user(name, settings)
		v.signIn(200, name, userPassword, "")
		reads := []string{"GET /cdrs?account=acme", "GET /calls/search?account=acme&q=861380"}
		if name == "boss" {
			reads = append(reads, "GET /traces/1?form=json")
		}
		for _, request := range reads {
			if body := v.gets(200, request, "").Body.String(); hasWholeNumber(body) || !strings.Contains(body, "861380xxxxxxx") {
				t.Errorf("%s: %s", request, body)
			}
		}
		v.gets(200, "GET /cdrs?account=acme&part="+strings.Repeat("a1", 16), "")
		v.gets(403, "PATCH /users/"+name, `{"hide_numbers": false}`)
		v.gets(403, "POST /tokens", `{"name": "mine", "role": "viewer"}`)
		v.gets(403, "POST /audit/1/undo", "")
		if body := v.gets(200, "GET /session", "").Body.String(); strings.Contains(body, "GET /backup") || !strings.Contains(body, `"hide_numbers":true`) {
			t.Error(body)
		}
	}
}
