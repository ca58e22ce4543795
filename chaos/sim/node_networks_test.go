package sim_test

import (
	"testing"
	"time"

	"tandem/chaos/workload"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/lists"
	"tandem/sip/auth"
)

// TestWhoIsChallenged registers from one address while lists and bans change. The status 408 means no response.
func TestWhoIsChallenged(t *testing.T) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		phone, stop := o.peer("10.0.3.4")
		defer stop()
		list := func(id, network string, allow bool, accounts ...string) core.Body {
			p, err := core.ParsePrefix(network)
			if err != nil {
				t.Error(err)
			}
			return &fsm.Put{Record: &lists.NetworkList{ID: id, Networks: []core.Prefix{p}, Allow: allow, Accounts: accounts}}
		}
		o.do(&fsm.Put{Record: &directory.Phone{Number: "8671", Account: "acme", Secrets: secretsOf("8671", "tandem")}})
		phone.login = auth.Credentials{User: "8671", Password: phonePassword}
		for _, step := range []struct {
			what   string
			change core.Body
			want   int
		}{
			{"outside the geofence", list("fence", "10.0.2.0/255.255.255.0", true), 408},
			{"replies are on", &core.SetParameter{Name: "SS_REPLY_UNAUTHORIZED", Value: "1"}, 403},
			{"replies are off", &core.SetParameter{Name: "SS_REPLY_UNAUTHORIZED", Value: "0"}, 408},
			{"inside the customer's own geofence", list("branch", "10.0.3.0/24", true, "acme"), 200},
			{"on a deny list", list("feed", "10.0.3.0/24", false), 408},
			{"banned", &fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: "10.0.3.4", List: fraud.Addresses}, Forever: true}, 408},
			{"a neighbour is on the white list", list(lists.Whitelist, "10.0.3.5", false), 408},
			{"on the white list", list(lists.Whitelist, "10.0.3.4", false), 200},
			{"the white list lifts no geofence", list("branch", "10.0.4.0/24", true, "acme"), 408},
		} {
			o.do(step.change)
			time.Sleep(time.Second)
			o.wantStatus(step.what, phone.register(0, "3600"), step.want)
		}
	})
}
