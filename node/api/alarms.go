package api

import (
	"cmp"
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/monitor"
	"tandem/node/notify/alarm"
)

func (s *server) addAlarms(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("alarms", openapi.Operation(api, method, path, id, summary, roles...))
	}
	resource[*alarms.AlarmRule, client.AlarmRuleSettings, client.AlarmRule]{
		server: s, tag: "alarms", roles: []string{client.RoleOperator},
		prepare: func(r *alarms.AlarmRule, _ map[string]any) error { return problem.WrongSettings(monitor.CheckRule(r)) },
		status: func(_ *fsm.State, r *alarms.AlarmRule, out *client.AlarmRule) {
			out.Text, out.Impact = monitor.ExplainRule(r)
		},
	}.serve(api)
	list := op(http.MethodGet, "/alarms", "list-alarms", "List the alarms that are not closed, most severe first")
	list.Metadata[openapi.MetaLocal] = true // alarms are needed most when there is no leader
	openapi.Register(api, list, s.listAlarms)
	openapi.Register(api, op(http.MethodPost, "/alarms", "raise-alarm", "Raise an alarm on behalf of an external system", client.RoleOperator), s.raiseAlarm)
	openapi.Register(api, op(http.MethodGet, "/alarms/{id}", "get-alarm", "Show an alarm, even if it is closed"), s.getAlarm)
	openapi.Register(api, op(http.MethodPost, "/alarms/{id}/state", "set-alarm-state", "Acknowledge, silence, reopen or close an alarm", client.RoleOperator), s.setAlarm)
	openapi.Register(api, op(http.MethodGet, "/alarm-events", "list-alarm-events", "List the last 10,000 alarm events, newest first"), s.alarmEvents)
	openapi.Register(api, op(http.MethodGet, "/deliveries", "list-deliveries", "List the alarm messages that have not been delivered", client.RoleOperator), s.deliveries)
}

// findings returns the problems that the checks on all nodes have found.
func (s *server) findings(ctx context.Context) []alarm.Alarm {
	if s.cfg.Alarms == nil {
		return nil
	}
	return s.cfg.Alarms(ctx)
}

func (s *server) listAlarms(ctx context.Context, _ *Reading) (out *page[client.Alarm], _ error) {
	seen := s.findings(ctx)
	s.cfg.State.View(func(st *fsm.State) { out = listed(ctx, monitor.Current(st, seen, s.logTime(st)), "", st.Index()) })
	return out, nil
}

type getAlarm struct {
	ID uint64 `path:"id" minimum:"1"`
	Reading
}

func (s *server) getAlarm(_ context.Context, in *getAlarm) (*object[client.Alarm], error) {
	return s.findAlarm(in.ID, 0)
}

// findAlarm returns an API response that holds one alarm. If the request modified the alarm, the second argument is the
// Raft log index of that modification.
func (s *server) findAlarm(id, changed uint64) (*object[client.Alarm], error) {
	out := &object[client.Alarm]{}
	s.cfg.State.View(func(st *fsm.State) { out.Index, out.Body = cmp.Or(changed, st.Index()), monitor.Find(st, id) })
	if out.Body.ID == 0 {
		return nil, problem.NotFound("alarm %d", id).WithHint("tandem alarm list")
	}
	return out, nil
}

type raiseAlarm struct {
	Keyed
	Body client.ExternalAlarm
}

func (s *server) raiseAlarm(ctx context.Context, in *raiseAlarm) (*object[client.Alarm], error) {
	b := &in.Body
	r, err := s.commit(ctx, in.Key, &alarms.RaiseAlarm{Subject: b.Subject, Severity: core.SeverityNamed(b.Severity), Text: alarms.SymptomText(b.Text), Next: alarms.SymptomText(b.Next)})
	if err != nil {
		return nil, err
	}
	return s.findAlarm(r.Count, r.Index)
}

type setAlarm struct {
	ID uint64 `path:"id" minimum:"1"`
	Keyed
	Body client.AlarmUpdate
}

func (s *server) setAlarm(ctx context.Context, in *setAlarm) (*object[client.Alarm], error) {
	by := authorOf(ctx)
	r, err := s.commit(ctx, in.Key, &alarms.SetAlarm{
		ID: in.ID, State: alarms.AlarmStateNamed(in.Body.State), For: in.Body.For.Duration(), By: cmp.Or(by.Name, by.Token), Note: alarms.SymptomText(in.Body.Note),
	})
	if err != nil {
		return nil, err
	}
	return s.findAlarm(in.ID, r.Index)
}

type alarmQuery struct {
	Paging
	Alarm uint64      `query:"alarm" doc:"Only events of this alarm"`
	Since client.Time `query:"since" doc:"Only events at or after this time"`
}

func (s *server) alarmEvents(ctx context.Context, in *alarmQuery) (*page[client.AlarmEvent], error) {
	before := pageSequence(ctx)
	match := func(e *alarms.AlarmEvent) bool {
		return (in.Alarm == 0 || e.Alarm.ID == in.Alarm) && (in.Since.IsZero() || e.At >= logTime(in.Since))
	}
	get := func(st *fsm.State, _ string, limit int) []alarms.AlarmEvent {
		return st.Alarms.AlarmEvents(before, limit, match)
	}
	return pageOf(ctx, s, &in.Paging, get, func(e *alarms.AlarmEvent) string { return sequenceKey(e.Seq) }, nil, monitor.ShowEvent)
}

func (s *server) deliveries(ctx context.Context, in *Paging) (*page[client.Delivery], error) {
	after := pageSequence(ctx)
	get := func(st *fsm.State, _ string, limit int) []alarms.Delivery { return st.Alarms.Deliveries(after, limit) }
	return pageOf(ctx, s, in, get, func(d *alarms.Delivery) string { return sequenceKey(d.ID) }, nil, func(d *alarms.Delivery) client.Delivery {
		e := monitor.ShowEvent(&d.Event)
		return client.Delivery{ID: d.ID, Channel: d.Channel, At: e.At, Change: e.Change, Alarm: e.Alarm, Attempts: d.Attempts, Due: view.Time(d.Due), Error: d.Error}
	})
}
